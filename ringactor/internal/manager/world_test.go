package manager

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	sim "github.com/hupe1980/rivven-cluster/testkit/world"
)

// world runs the partition managers of several nodes on one goroutine in virtual time. The network, the metadata group and the membership are simulated: the group has one log
// that all replicas apply, and the test sends the membership's events.
type world struct {
	*sim.World
	t      testing.TB
	nodes  []*node
	log    []*consensus.Entry
	leader *node
	// dropAnswers drops the answers to proposals, which are committed nevertheless.
	dropAnswers bool
	// dropEvents drops the events of the metadata group.
	dropEvents bool
	committed  []string // the committed commands as text
	groups     map[string]*group
	noGroups   bool // no group is created
	cfg        Config
}

type node struct {
	*sim.Host
	w           *world
	id          uint64
	generation  uint64
	tags        map[string]string
	system      *actors.System
	swim, meta  *actor.PID
	ring        *actor.PID
	props       *actor.Props
	machine     *metadata.Machine
	applied     int
	exports     int // number of copies of the whole state
	unreachable bool
	// paused stops the replica from applying commands.
	paused      bool
	subscribers []*actor.PID // of the group
	observers   []*actor.PID // of the membership
	seen        membership.View
	kinds       []Kind
	checkTags   func(map[string]string) error
	running     map[string]bool // servers, by the name of the group
	diskFree    *uint64
	directories int    // earlier data directories
	routes      Routes // the last state that the router received
}

const latency = time.Millisecond

func newWorld(t testing.TB, count int, cfg Config) *world {
	w := &world{World: sim.New(sim.Config{Seed: 1, InOrder: true, AllowPanics: true}), t: t, cfg: cfg, groups: map[string]*group{}}
	for i := range count {
		n := &node{Host: w.NewHost(), w: w, id: uint64(i + 1), tags: map[string]string{TagZone: "z" + fmt.Sprint(i%3), TagFeatureLevel: fmt.Sprint(metadata.FeatureLevel)}}
		for _, k := range cfg.Kinds {
			n.runs(k)
		}
		w.nodes = append(w.nodes, n)
	}
	return w
}

// run lets d pass, and what is due by then happen.
func (w *world) run(d time.Duration) {
	w.RunFor(d)
	w.Settle()
	if f := w.Failure(); f != nil {
		w.t.Fatal(f)
	}
}

func (w *world) node(id uint64) *node { return w.nodes[id-1] }

func (w *world) at(address string) *node {
	for _, n := range w.nodes {
		if n.address() == address {
			return n
		}
	}
	return nil
}

func (n *node) address() string { return fmt.Sprintf("n%d:1", n.id) }

func (n *node) member(state membership.State) *membership.Member {
	return &membership.Member{NodeId: n.id, DirectoryId: slices.Repeat([]byte{byte(n.id)}, 15), Name: fmt.Sprintf("node%d", n.id),
		Generation: n.generation, Address: n.address(), Tags: n.tags, State: state}
}

// start starts the node, with a new generation.
func (n *node) start() {
	n.generation++
	n.machine, n.applied = metadata.New().(*metadata.Machine), 0
	n.subscribers, n.observers = nil, nil
	n.running = map[string]bool{}
	n.seen = membership.View{}
	for _, other := range n.w.nodes {
		if other.Up() {
			n.seen.Apply(&membership.Joined{Member: other.directory(membership.StateAlive)})
		}
	}
	n.system = n.Boot()
	life := n.Life()
	n.system.ProcessRegistry.Address = n.address()
	n.system.ProcessRegistry.RegisterAddressResolver(func(*actor.PID) (actor.Process, bool) { return &wire{from: n, life: life}, true })
	n.swim = n.spawn(actor.PropsFromFunc(n.membership, actors.Named(actors.NameSwim)))
	n.spawn(actor.PropsFromFunc(n.hosting, actors.Named(actors.NameGroups)))
	n.spawn(actor.PropsFromFunc(n.router, actors.Named(actors.NameRouter)))
	n.meta = n.spawn(actor.PropsFromFunc(n.group, actors.Named(actors.RaftName(actors.GroupMeta))))
	cfg := n.w.cfg
	cfg.NodeID = n.id
	cfg.Kinds, cfg.CheckTags = n.kinds, n.checkTags
	cfg.Servers = testServers{}
	props, err := Props(cfg)
	if err != nil {
		n.w.t.Fatal(err)
	}
	n.props = props
	n.ring = n.spawn(props)
	n.w.After(latency, func() { n.replicate(life) })
	n.w.announce(&membership.Joined{Member: n.directory(membership.StateAlive)})
}

func (n *node) directory(state membership.State) *membership.Member {
	m := n.member(state)
	m.DirectoryId = append(m.DirectoryId, 0xff-byte(n.directories))
	return m
}

func (n *node) spawn(p *actor.Props) *actor.PID {
	pid, err := n.system.Root.SpawnNamed(p, "any")
	if err != nil {
		n.w.t.Fatal(err)
	}
	return pid
}

func (n *node) crash() {
	n.Kill()
	if n.w.leader == n {
		n.w.leader = nil
	}
}

// announce sends an event to the subscribers of the membership on all live nodes.
func (w *world) announce(event any) {
	for _, n := range w.nodes {
		if n.Up() {
			n.seen.Apply(event)
			for _, pid := range n.observers {
				n.system.Root.Send(pid, event)
			}
		}
	}
}

func (n *node) membership(c actor.Context) {
	if update, ok := c.Message().(*nodeview.ReplaceTags); ok {
		n.tags = update.Apply(n.directory(membership.StateAlive).GetTags())
		n.w.announce(&membership.Updated{Member: n.directory(membership.StateAlive)})
	}
	if _, ok := c.Message().(*membership.Subscribe); ok {
		if !slices.ContainsFunc(n.observers, c.Sender().Equal) {
			n.observers = append(n.observers, c.Sender())
		}
		c.Respond(&membership.Snapshot{Self: n.id, Members: n.seen.Sorted()})
	}
}

func (w *world) elect(n *node) {
	w.leader = n
	for _, other := range w.nodes {
		if other.Up() {
			other.publish(w.leaderChanged())
		}
	}
}

func (w *world) leaderChanged() *consensus.LeaderChanged {
	e := &consensus.LeaderChanged{Group: actors.GroupMeta, Term: 1}
	if w.leader != nil {
		e.Leader = &consensus.Peer{NodeId: w.leader.id, Address: w.leader.address()}
	}
	return e
}

func (n *node) publish(event any) {
	if n.w.dropEvents {
		return
	}
	for _, pid := range n.subscribers {
		n.system.Root.Send(pid, event)
	}
}

// group simulates a replica of the metadata group. The leader appends commands to the common log, and all replicas apply them.
func (n *node) group(c actor.Context) {
	switch msg := c.Message().(type) {
	case *consensus.Subscribe:
		if !slices.ContainsFunc(n.subscribers, c.Sender().Equal) {
			n.subscribers = append(n.subscribers, c.Sender())
		}
		c.Respond(&consensus.Subscribed{Applied: uint64(n.applied)})
		c.Respond(n.w.leaderChanged())
	case *nodeview.GetState:
		c.Respond(&nodeview.State{Index: uint64(n.applied), View: n.machine.View()})
	case *consensus.Query:
		request, err := consensus.Unpack(msg.GetRequest())
		if err != nil {
			c.Respond(consensus.FailedFrom(err))
			return
		}
		if _, whole := request.(*metadata.GetExport); whole {
			n.exports++
		}
		result, err := n.machine.Query(request)
		if err != nil {
			c.Respond(consensus.FailedFrom(err))
			return
		}
		c.Respond(&consensus.Answer{Index: uint64(n.applied), Result: consensus.Pack(result)})
	case *consensus.OpenSession:
		c.Respond(&consensus.Session{Id: 1})
	case *consensus.Propose:
		n.propose(c, msg)
	case *consensus.GetStatus:
		c.Respond(&consensus.Status{StateDiskFreeBytes: n.diskFree})
	}
}

func (n *node) propose(c actor.Context, msg *consensus.Propose) {
	if n.w.leader != n {
		c.Respond(consensus.NewFailed(consensus.CodeNotLeader, "", nil))
		return
	}
	command, err := consensus.Unpack(msg.GetCommand())
	if err != nil {
		c.Respond(consensus.NewFailed(consensus.CodeInvalid, err.Error(), nil))
		return
	}
	w, sender, life := n.w, c.Sender(), n.Life()
	w.log = append(w.log, &consensus.Entry{Group: actors.GroupMeta, Index: uint64(len(w.log) + 1), Term: 1, Command: command})
	index := len(w.log)
	for _, other := range w.nodes {
		if other.Up() {
			otherLife := other.Life()
			w.After(latency, func() { other.replicate(otherLife) })
		}
	}
	w.After(2*latency, func() { n.answer(life, index, sender) })
}

// replicate applies the new entries of the log.
func (n *node) replicate(life int) {
	if n.Life() != life || n.paused {
		return
	}
	for n.applied < len(n.w.log) {
		e := *n.w.log[n.applied]
		n.applied++
		result, err := n.machine.Apply(e)
		if n == n.w.leader {
			n.w.recordCommand(&e, err)
		}
		n.publish(&consensus.Applied{Entry: e, Result: result, Err: err, State: n.machine.View()})
	}
}

func (n *node) answer(life, index int, sender *actor.PID) {
	if n.Life() != life || n.w.dropAnswers {
		return
	}
	// The result of the command is found by applying the whole log to a new machine.
	machine := metadata.New()
	var result proto.Message
	var err error
	for _, e := range n.w.log[:index] {
		result, err = machine.Apply(*e)
	}
	if err != nil {
		n.system.Root.Send(sender, consensus.FailedFrom(err))
		return
	}
	n.system.Root.Send(sender, &consensus.Proposed{Index: uint64(index), Result: consensus.Pack(result)})
}

func (w *world) recordCommand(e *consensus.Entry, err error) {
	line := describe(e.Command)
	if err != nil {
		line += " REFUSED " + err.Error()
	}
	w.committed = append(w.committed, fmt.Sprintf("%v #%d %s", w.Now(), e.Index, line))
}

func describe(command proto.Message) string {
	switch c := command.(type) {
	case *metadata.Batch:
		lines := make([]string, len(c.Commands))
		for i, packed := range c.Commands {
			inner, err := packed.UnmarshalNew()
			if err != nil {
				return err.Error()
			}
			lines[i] = "\n  " + describe(inner)
		}
		return "batch" + strings.Join(lines, "")
	case *metadata.RegisterNode:
		line := fmt.Sprintf("register node %d generation %d zone %s", c.Node.NodeId, c.Node.Generation, c.Node.Zone)
		if len(c.Node.Kinds) > 0 {
			line += " kinds " + strings.Join(c.Node.Kinds, ",")
		}
		return line
	case *metadata.UpdateNode:
		return fmt.Sprintf("node %d is %s", c.NodeId, strings.ToLower(strings.TrimPrefix(c.GetState().String(), "NODE_STATE_")))
	case *metadata.CreateTopic:
		return fmt.Sprintf("create %s: %d partitions of %d replicas", c.Name, len(c.Assignments), c.ReplicationFactor)
	case *metadata.DeleteTopic:
		return "delete " + c.Name
	case *metadata.UpdatePartitionLeader:
		return fmt.Sprintf("%s/%d: leader %d after epoch %d, isr %v", c.Topic, c.Partition, c.Leader.NodeId, c.LeaderEpoch, c.Isr)
	case *metadata.CreateKind:
		return fmt.Sprintf("create kind %s with %d partitions", c.Name, len(c.Partitions))
	case *metadata.SettleKindPartition:
		return fmt.Sprintf("%s/%d has the replicas of version %d", c.Kind, c.Partition, c.Version)
	case *metadata.MoveKindPartition:
		return fmt.Sprintf("%s/%d: replicas %v after version %d, %s", c.Kind, c.Partition, nodeIDs(c.Replicas), c.Version, c.Reason)
	case *metadata.UpdatePartitionISR:
		return fmt.Sprintf("%s/%d: isr %v", c.Topic, c.Partition, c.Isr)
	case *metadata.ReassignPartition:
		return fmt.Sprintf("%s/%d: replicas %v, leader %d", c.Topic, c.Partition, c.Replicas, c.Leader.NodeId)
	}
	return string(command.ProtoReflect().Descriptor().Name())
}

// ask sends a request to a node's partition manager and returns the answer, nil if there is none within the limit.
func (w *world) ask(id uint64, request proto.Message, limit time.Duration) any {
	n := w.node(id)
	var answer any
	asker := n.spawn(actor.PropsFromFunc(func(c actor.Context) {
		switch c.Message().(type) {
		case *actor.Started:
			c.Request(n.system.NewLocalPID(actors.NameRing), request)
		case proto.Message:
			if answer != nil {
				w.t.Errorf("%T got a second answer: %v", request, c.Message())
			}
			answer = c.Message()
		}
	}, actors.Named("asker"+n.system.ProcessRegistry.NextId())))
	for end := w.Now() + limit; answer == nil && w.Now() < end; {
		w.run(latency)
	}
	n.system.Root.Stop(asker)
	return answer
}

func proposeOf(command proto.Message) *consensus.Propose { return consensus.NewPropose(command) }
