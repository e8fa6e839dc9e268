package leader

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/fixture"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	sim "github.com/hupe1980/rivven-cluster/testkit/world"
)

const ms = time.Millisecond

var testGroup = partition.Group{Kind: "sum", KindID: 1, Partition: 0}

// cluster runs the servers of one partition on three nodes in virtual time. The group is simulated: it has one log, whose tail a new leader may lose.
type cluster struct {
	*sim.World
	t       testing.TB
	options options
	random  *rand.Rand
	nodes   []*testNode
	term    uint64
	leader  *testNode // of the latest term
	log     []logged
	commit  int
	begin   int  // length of the log when the present leader was elected; all of it is committed before the leader answers reads
	calm    bool // no more faults
	refuse  bool // every proposal
	refused int

	// What clients have seen, to judge whether requests are linearizable and counted once.
	started    int   // requests that add
	highest    int64 // the highest sum that was answered
	answers    map[int64]bool
	unanswered int
}

type logged struct {
	term    uint64
	command proto.Message
	from    *testNode
	answer  func(error)
}

// testNode is a node with a replica of the group, a server and a router with clients.
type testNode struct {
	*sim.Host
	c       *cluster
	id      uint64
	system  *actors.System
	replica *replica.Replica
	machine consensus.Machine
	applied int
	// The term and leader that the node knows, which may be outdated.
	term        uint64
	leader      *testNode
	subscribers []*actor.PID
	waiting     []func() bool // linearizable requests; each reports whether it is done
	group       *actor.PID
	starts      uint64
}

func newCluster(t testing.TB, seed uint64) *cluster {
	return newClusterWith(t, seed, options{Handler: add})
}

func newClusterWith(t testing.TB, seed uint64, o options) *cluster {
	c := &cluster{World: sim.New(sim.Config{Seed: seed}), t: t, options: o, answers: map[int64]bool{}}
	c.random = c.SeededRand("faults")
	for i := range 3 {
		c.nodes = append(c.nodes, &testNode{Host: c.NewHost(), c: c, id: uint64(i + 1)})
	}
	for _, n := range c.nodes {
		n.start()
	}
	return c
}

func (n *testNode) address() string { return fmt.Sprintf("n%d:1", n.id) }

func (n *testNode) peer() *consensus.Peer {
	if n == nil {
		return nil
	}
	return &consensus.Peer{NodeId: n.id, Address: n.address()}
}

func (n *testNode) start() {
	n.starts++
	n.system = n.Boot()
	n.system.ProcessRegistry.Address = n.address()
	life := n.Life()
	n.system.ProcessRegistry.RegisterAddressResolver(func(pid *actor.PID) (actor.Process, bool) { return &link{n, life}, true })
	n.replica = &replica.Replica{}
	n.machine, n.applied, n.term, n.leader, n.subscribers, n.waiting = n.replica.NewMachine(nil), 0, 0, nil, nil, nil
	spawn := func(p *actor.Props) *actor.PID {
		pid, err := n.system.Root.SpawnNamed(p, "x")
		if err != nil {
			n.c.t.Fatal(err)
		}
		return pid
	}
	n.group = spawn(actor.PropsFromFunc(n.serveGroup, actors.Named(actors.RaftName(testGroup.Name()))))
	spawn(n.c.options.props(n.replica))
	spawn(actor.PropsFromProducer(func() actor.Actor { return &testRouter{n: n, target: n.id} }, actors.Named("router")))
	n.learn()
	n.c.After(time.Duration(n.c.random.IntN(20))*ms, func() { n.apply(life) })
}

// link carries messages to other nodes, in order, and loses some.
type link struct {
	n    *testNode
	life int
}

func (l *link) SendUserMessage(pid *actor.PID, message any) {
	_, m, sender := actor.UnwrapEnvelope(message)
	c := l.n.c
	if !c.calm && c.random.IntN(50) == 0 {
		return
	}
	i := slices.IndexFunc(c.nodes, func(n *testNode) bool { return n.address() == pid.Address })
	to := c.nodes[i]
	life := to.Life()
	c.After(2*ms, func() {
		if to.Up() && to.Life() == life {
			in := &actors.Inbound{Peer: &actors.PeerInfo{NodeID: l.n.id, Address: l.n.address()}, Message: m}
			to.system.Root.RequestWithCustomSender(to.system.NewLocalPID(pid.Id), in, sender)
		}
	})
}

func (l *link) SendSystemMessage(*actor.PID, any) {}

func (l *link) Stop(*actor.PID) {}

func (n *testNode) publish() {
	for _, pid := range n.subscribers {
		n.system.Root.Send(pid, &consensus.LeaderChanged{Group: testGroup.Name(), Term: n.term, Leader: n.leader.peer()})
	}
}

// learn tells a node the present term and leader.
func (n *testNode) learn() {
	if n.term != n.c.term {
		n.term, n.leader = n.c.term, n.c.leader
		n.publish()
	}
}

// elect makes a node the leader of a new term. Entries that are not committed may be lost.
func (c *cluster) elect(n *testNode) {
	if c.random.IntN(2) == 0 {
		for _, e := range c.log[c.commit:] {
			e.answer(consensus.ErrUnknownOutcome)
		}
		c.log = c.log[:c.commit]
	}
	c.term++
	c.leader, c.begin = n, len(c.log)
	n.learn()
	for _, other := range c.nodes {
		life := other.Life()
		c.After(time.Duration(c.random.IntN(300))*ms, func() {
			if other.Up() && other.Life() == life {
				other.learn()
			}
		})
	}
}

// serveGroup is the group's actor.
func (n *testNode) serveGroup(ctx actor.Context) {
	from, life := ctx.Sender(), n.Life()
	respond := func(m any) {
		if n.Up() && n.Life() == life {
			n.system.Root.Send(from, m)
		}
	}
	switch m := ctx.Message().(type) {
	case *consensus.Subscribe:
		if !slices.ContainsFunc(n.subscribers, from.Equal) {
			n.subscribers = append(n.subscribers, from)
		}
		respond(&consensus.Subscribed{Self: n.peer()})
		respond(&consensus.LeaderChanged{Group: testGroup.Name(), Term: n.term, Leader: n.leader.peer()})
	case *consensus.GetStatus:
		status := &consensus.Status{}
		for _, voter := range n.c.nodes {
			status.Voters = append(status.Voters, voter.peer())
		}
		respond(status)
	case *consensus.Propose:
		command, err := consensus.Unpack(m.GetCommand())
		if err != nil {
			n.c.t.Fatal(err)
		}
		if n.c.refuse {
			n.c.refused++
			respond(consensus.NewFailed(consensus.CodeRefused, "", nil))
			return
		}
		// A leader that does not know that it was replaced forwards the proposal once it does.
		n.whenLeaderKnown(func() {
			if !n.c.calm && n.c.random.IntN(40) == 0 {
				n.c.After(time.Duration(n.c.random.IntN(20))*ms, func() { respond(consensus.NewFailed(consensus.CodeDropped, "", nil)) })
				return
			}
			lost := !n.c.calm && n.c.random.IntN(20) == 0
			n.c.log = append(n.c.log, logged{n.c.term, command, n, func(err error) {
				switch {
				case lost:
					respond(consensus.NewFailed(consensus.CodeUnknownOutcome, "", nil))
				case err != nil:
					respond(consensus.FailedFrom(err))
				default:
					respond(&consensus.Proposed{})
				}
			}})
			index := len(n.c.log)
			n.c.After(time.Duration(1+n.c.random.IntN(5))*ms, func() { n.c.committed(index) })
		})
	case *consensus.Query, *consensus.ReadIndex:
		n.whenLeaderKnown(func() {
			index := max(n.c.commit, n.c.begin)
			n.await(func() bool { return n.applied >= index }, func() {
				if _, query := m.(*consensus.Query); query {
					respond(&consensus.Answer{Result: consensus.Pack(&replica.Info{})})
				} else {
					respond(&consensus.ReadIndexed{Index: uint64(index)})
				}
			})
		})
	}
}

func (n *testNode) whenLeaderKnown(f func()) {
	n.await(func() bool { return n.term == n.c.term && n.leader != nil }, f)
}

func (n *testNode) await(condition func() bool, f func()) {
	life := n.Life()
	if !n.Up() {
		return
	}
	if condition() {
		f()
		return
	}
	n.c.After(ms, func() {
		if n.Life() == life {
			n.await(condition, f)
		}
	})
}

func (c *cluster) committed(index int) {
	if index <= len(c.log) {
		c.commit = max(c.commit, index)
	}
}

// apply applies what is committed, a little later on each node.
func (n *testNode) apply(life int) {
	if n.Life() != life || !n.Up() {
		return
	}
	for n.applied < n.c.commit {
		e := n.c.log[n.applied]
		n.applied++
		_, err := n.machine.Apply(consensus.Entry{Index: uint64(n.applied), Term: e.term, Command: e.command})
		if n == e.from {
			e.answer(err)
		}
	}
	n.c.After(time.Duration(1+n.c.random.IntN(4))*ms, func() { n.apply(life) })
}

// testRouter sends requests of three clients to the leader, as the protocol says.
type testRouter struct {
	n                *testNode
	env              actors.Env
	target           uint64 // the node that leads, as far as it is known
	term             uint64
	stream, position uint64
	number, answered uint64
	open             []*protocol.Request
	clients          map[uint64]func(*protocol.Reply)
	progress         time.Duration
}

type check struct{}

func (r *testRouter) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		r.env, r.clients, r.stream = actors.EnvOf(ctx), map[uint64]func(*protocol.Reply){}, 1
		for range 3 {
			r.next(ctx)
		}
		r.env.After(100*ms, ctx.Self(), &check{})
	case *check:
		if r.env.Boot()-r.progress > 150*ms {
			r.target = r.target%3 + 1
			r.again(ctx)
		}
		r.env.After(100*ms, ctx.Self(), &check{})
	case *protocol.Replies, *protocol.Redirect:
		r.handle(ctx, m)
	case *actors.Inbound:
		r.handle(ctx, m.Message)
	}
}

func (r *testRouter) handle(ctx actor.Context, message any) {
	switch m := message.(type) {
	case *protocol.Redirect:
		if m.GetStream() == r.stream && m.GetTerm() >= r.term {
			r.term = m.GetTerm()
			if m.GetLeader() != nil {
				r.target = m.GetLeader().GetNodeId()
				r.again(ctx)
			}
		}
	case *protocol.Replies:
		if m.GetStream() != r.stream || m.GetIncarnation() != r.n.starts {
			return
		}
		r.progress = r.env.Boot()
		for _, reply := range m.GetReplies() {
			i := slices.IndexFunc(r.open, func(q *protocol.Request) bool { return q.GetNumber() == reply.GetNumber() })
			if i < 0 {
				r.n.c.t.Errorf("request %d was answered twice in a stream", reply.GetNumber())
				return
			}
			r.open = slices.Delete(r.open, i, i+1)
			r.answered = r.number
			if len(r.open) > 0 {
				r.answered = r.open[0].GetNumber() - 1
			}
			done := r.clients[reply.GetNumber()]
			delete(r.clients, reply.GetNumber())
			done(reply)
			r.next(ctx)
		}
	}
}

func (r *testRouter) again(ctx actor.Context) {
	r.stream, r.position, r.progress = r.stream+1, 0, r.env.Boot()
	r.send(ctx, r.open)
}

func (r *testRouter) send(ctx actor.Context, requests []*protocol.Request) {
	if len(requests) == 0 {
		return
	}
	r.position++
	ctx.Request(actor.NewPID(fmt.Sprintf("n%d:1", r.target), actors.DurablePrefix+testGroup.Name()),
		&protocol.Requests{Incarnation: r.n.starts, Term: r.term, Stream: r.stream, Position: r.position, Answered: r.answered, Requests: slices.Clone(requests)})
}

// next sends another request of a client: it adds 1 to a sum, or reads it.
func (r *testRouter) next(ctx actor.Context) {
	c := r.n.c
	if c.calm && c.started > 0 && len(r.open) == 0 && c.random.IntN(3) > 0 {
		return
	}
	r.number++
	amount := int64(c.random.IntN(2))
	c.started += int(amount)
	c.unanswered++
	before := c.highest
	q := &protocol.Request{Number: r.number, Key: "k", Message: consensus.Pack(wrapperspb.Int64(amount))}
	r.clients[r.number] = func(reply *protocol.Reply) {
		c.unanswered--
		got := fixture.AnswerOf(c.t, reply)
		if got < before+amount || got > int64(c.started) {
			c.Fail("linearizable", "a request that adds %d was answered with %d: %d had been answered before it began, %d requests that add have begun", amount, got, before, c.started)
		}
		if amount == 1 {
			if c.answers[got] {
				c.Fail("once", "two requests that add were answered with %d", got)
			}
			c.answers[got] = true
		}
		c.highest = max(c.highest, got)
	}
	r.open = append(r.open, q)
	r.send(ctx, []*protocol.Request{q})
}

func TestRequestsTakeEffectOnceUnderFaults(t *testing.T) {
	answered := 0
	seeds := await.Scale(6, 60)
	for seed := range uint64(seeds) {
		c := newCluster(t, seed)
		c.elect(c.nodes[c.random.IntN(3)])
		for range 40 {
			c.RunFor(time.Duration(c.random.IntN(200)) * ms)
			n := c.nodes[c.random.IntN(3)]
			switch c.random.IntN(8) {
			case 0, 1, 2:
				if n.Up() {
					c.elect(n)
				}
			case 3:
				if n != c.leader {
					c.unanswered -= 3 // its clients are gone
					n.Kill()
					n.start()
				}
			case 4:
				n.Pause(time.Duration(c.random.IntN(500)) * ms)
			}
			if f := c.Failure(); f != nil {
				t.Fatalf("seed %d: %v\n%s", seed, f, strings.Join(c.Last(80), "\n"))
			}
		}
		answered += len(c.answers)
	}
	t.Logf("%d requests were answered", answered)
	if answered < 34_000*seeds/60 { // a fifth fewer are answered if requests that wait for others waited until the next message
		t.Errorf("only %d requests were answered", answered)
	}
}

// A server whose entries are refused again and again doesn't propose them without a pause.
func TestRefusedEntriesAreProposedAgainAfterAPause(t *testing.T) {
	c := newCluster(t, 1)
	c.elect(c.nodes[0])
	c.calm, c.refuse = true, true
	c.RunFor(time.Second)
	if c.refused < 3 || c.refused > int(time.Second/retryDelay)+2 {
		t.Fatalf("%d proposals in a second", c.refused)
	}
	c.refuse = false
	before := len(c.answers)
	c.RunFor(time.Second)
	if len(c.answers) == before {
		t.Fatal("no request was answered after that")
	}
}
