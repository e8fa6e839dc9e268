package router

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	sim "github.com/hupe1980/rivven-cluster/testkit/world"
)

// world runs routers and simulated partitions in virtual time. The network delays, loses and repeats messages as the test says.
type world struct {
	*sim.World
	t      testing.TB
	rand   *rand.Rand
	nodes  []*node
	table  *table
	groups map[string]*group

	latency    sim.Dist
	loss       float64 // share of the messages between nodes
	repetition float64 // of answers
	late       float64 // share of the messages that take up to a second longer
}

type node struct {
	*sim.Host
	w      *world
	id     uint64
	system *actors.System
	router *actor.PID
	// cutOff drops all messages from and to the node.
	cutOff bool
	// cutFrom drops the messages between the node and another one.
	cutFrom *node
}

// table is the metadata.
type table struct {
	kinds      map[string]*metadata.Kind
	partitions map[string][]*metadata.KindPartition
	nodes      map[uint64]*metadata.Node
}

func (t *table) Kind(name string) *metadata.Kind { return t.kinds[name] }
func (t *table) Node(id uint64) *metadata.Node   { return t.nodes[id] }
func (t *table) KindPartition(kind string, p uint32) *metadata.KindPartition {
	if int(p) < len(t.partitions[kind]) {
		return t.partitions[kind][p]
	}
	return nil
}

func newWorld(t testing.TB, seed uint64, nodes int, limits Limits) *world {
	w := &world{World: sim.New(sim.Config{Seed: seed}), t: t, groups: map[string]*group{}, latency: sim.Dist{Min: time.Millisecond}}
	w.rand = w.SeededRand("test")
	w.table = &table{kinds: map[string]*metadata.Kind{}, partitions: map[string][]*metadata.KindPartition{}, nodes: map[uint64]*metadata.Node{}}
	for i := range nodes {
		n := &node{w: w, id: uint64(i + 1)}
		n.Host = w.NewHost(n.address())
		n.system = n.Boot()
		n.system.ProcessRegistry.Address = n.address()
		Register(n.system.ActorSystem)
		n.system.ProcessRegistry.RegisterAddressResolver(func(*actor.PID) (actor.Process, bool) { return &wire{n}, true })
		props, err := Props(Config{NodeID: n.id, Incarnation: 2, Limits: limits})
		if err != nil {
			t.Fatal(err)
		}
		if n.router, err = n.Spawn(props, "any"); err != nil {
			t.Fatal(err)
		}
		w.table.nodes[n.id] = &metadata.Node{NodeId: n.id, Address: n.address()}
		w.nodes = append(w.nodes, n)
	}
	return w
}

func (n *node) address() string { return fmt.Sprintf("n%d:1", n.id) }

func (w *world) run(d time.Duration) {
	w.t.Helper()
	w.RunFor(d)
	if f := w.Failure(); f != nil {
		w.t.Fatal(f)
	}
}

// publish gives the routers the present metadata.
func (w *world) publish() {
	for _, n := range w.nodes {
		n.system.Root.Send(n.router, &Table{State: w.table})
	}
}

// addKind adds a kind whose partitions have their replicas on the first nodes, and are led by the first one.
func (w *world) addKind(name string, id uint64, partitions uint32, replicas int) {
	w.table.kinds[name] = &metadata.Kind{Name: name, Id: id, Type: metadata.KindType_KIND_TYPE_DURABLE, Partitions: partitions}
	w.table.partitions[name] = nil
	for p := range partitions {
		record := &metadata.KindPartition{Kind: name, Partition: p}
		g := &group{w: w, name: partition.Group{Kind: name, KindID: id, Partition: p}.Name(), term: 1, leader: w.nodes[0], answers: map[uint64]map[uint64]*protocol.Reply{}}
		for _, n := range w.nodes[:replicas] {
			record.Replicas = append(record.Replicas, &metadata.KindReplica{NodeId: n.id})
			w.table.nodes[n.id].Kinds = append(w.table.nodes[n.id].Kinds, name)
			g.replicas = append(g.replicas, n)
			g.serve(n)
		}
		w.table.partitions[name] = append(w.table.partitions[name], record)
		w.groups[g.name] = g
	}
}

// wire carries messages to other nodes. As the real remote, it wraps those to reserved actors.
type wire struct{ from *node }

func (x *wire) Stop(*actor.PID)                   {}
func (x *wire) SendSystemMessage(*actor.PID, any) {}
func (x *wire) SendUserMessage(pid *actor.PID, message any) {
	w := x.from.w
	host := w.HostAt(pid.Address)
	if host == nil {
		w.t.Fatalf("a message for %v left node %d", pid, x.from.id)
	}
	to := w.nodes[host.ID()-1]
	_, content, sender := actor.UnwrapEnvelope(message)
	if sender != nil {
		sender = actor.NewPID(sender.Address, sender.Id) // the old one has its process cached
	}
	if actors.Reserved(pid.Id) {
		content = &actors.Inbound{Peer: &actors.PeerInfo{NodeID: x.from.id, Address: x.from.address()}, Message: content}
	}
	copies := 1
	if pid.Id == actors.NameRouter && w.rand.Float64() < w.repetition {
		copies = 2
	}
	for range copies {
		if w.rand.Float64() < w.loss || x.from.cutOff || to.cutOff || x.from.cutFrom == to || to.cutFrom == x.from {
			continue
		}
		life, latency := to.Life(), w.latency.Draw(w.rand)
		if w.rand.Float64() < w.late {
			latency += time.Duration(w.rand.IntN(1000)) * time.Millisecond
		}
		w.After(latency, func() {
			if to.Life() == life && !to.cutOff {
				process, _ := to.system.ProcessRegistry.GetLocal(pid.Id)
				process.SendUserMessage(pid, &actor.MessageEnvelope{Message: content, Sender: sender})
			}
		})
	}
}

// group is a partition's replicated state. Its servers follow the protocol that requests.proto describes.
type group struct {
	w        *world
	name     string
	term     uint64
	leader   *node // nil during an election
	replicas []*node

	// What the group has committed: the answers by node and number, and the effects in their order.
	answers map[uint64]map[uint64]*protocol.Reply
	effects []effect

	evaluated []*evaluation // by the present leader, in order, not committed yet
	busy      float64       // share of the requests that the server refuses before it looks at them
	refusals  float64       // share of the requests that the handler refuses
	delay     sim.Dist      // until a write is committed
}

type effect struct {
	node, number uint64
	key, value   string
}

type evaluation struct {
	effect
	reply *protocol.Reply
	write bool
}

// server is the actor that serves a group on one node.
type server struct {
	g       *group
	n       *node
	term    uint64
	streams map[uint64]*stream
}

type stream struct {
	id, position uint64
	router       *actor.PID
}

func (g *group) serve(n *node) *actor.PID {
	pid, err := n.Spawn(actor.PropsFromProducer(func() actor.Actor { return &server{g: g, n: n} }, actors.Named(actors.DurablePrefix+g.name)), "any")
	if err != nil {
		g.w.t.Fatal(err)
	}
	return pid
}

// elect ends the term. Some of what the old leader has evaluated is committed, in order, and the rest is lost.
func (g *group) elect(n *node) {
	g.commit(g.w.rand.IntN(len(g.evaluated) + 1))
	g.evaluated = nil
	g.term++
	g.leader = n
}

// commit records the first evaluations. Those that only answered count, too, so that they aren't repeated behind later writes.
func (g *group) commit(n int) {
	for _, e := range g.evaluated[:n] {
		if g.answers[e.node] == nil {
			g.answers[e.node] = map[uint64]*protocol.Reply{}
		}
		g.answers[e.node][e.number] = e.reply
		if e.write {
			g.effects = append(g.effects, e.effect)
		}
	}
	g.evaluated = g.evaluated[n:]
}

func (s *server) Receive(ctx actor.Context) {
	from, message := s.n.id, ctx.Message()
	if in, ok := message.(*actors.Inbound); ok {
		from, message = in.Peer.NodeID, in.Message
	}
	switch m := message.(type) {
	case *protocol.Requests:
		s.onRequests(ctx, from, m)
	case *committed:
		if m.term == s.g.term {
			s.onCommitted(ctx, m.evaluation)
		}
	}
}

func (s *server) onRequests(ctx actor.Context, from uint64, m *protocol.Requests) {
	g := s.g
	if g.leader != s.n || m.GetTerm() != g.term {
		s.redirect(ctx, m)
		return
	}
	if s.term != g.term {
		s.term, s.streams = g.term, map[uint64]*stream{}
	}
	st := s.streams[from]
	if st == nil || m.GetStream() > st.id {
		st = &stream{id: m.GetStream(), router: ctx.Sender()}
		s.streams[from] = st
	}
	switch {
	case m.GetStream() < st.id || m.GetPosition() <= st.position:
		return
	case m.GetPosition() > st.position+1:
		s.redirect(ctx, m)
		return
	}
	st.position++
	for _, q := range m.GetRequests() {
		if q.GetNumber() <= m.GetAnswered() {
			g.w.t.Errorf("request %d was sent although all up to %d are answered", q.GetNumber(), m.GetAnswered())
		}
		s.evaluate(ctx, from, q)
	}
}

func (s *server) redirect(ctx actor.Context, m *protocol.Requests) {
	answer := &protocol.Redirect{Group: s.g.name, Stream: m.GetStream(), Term: s.g.term}
	if s.g.leader != nil {
		answer.Leader = &consensus.Peer{NodeId: s.g.leader.id, Address: s.g.leader.address()}
	}
	ctx.Respond(answer)
}

func (s *server) evaluate(ctx actor.Context, from uint64, q *protocol.Request) {
	g := s.g
	if g.w.rand.Float64() < g.busy {
		s.reply(ctx, from, &protocol.Reply{Number: q.GetNumber(), Failed: failed(partition.CodeBusy, "busy")})
		return
	}
	if known := g.answers[from][q.GetNumber()]; known != nil {
		s.reply(ctx, from, known)
		return
	}
	if i := slices.IndexFunc(g.evaluated, func(e *evaluation) bool { return e.node == from && e.number == q.GetNumber() }); i >= 0 {
		if !g.evaluated[i].write { // a write is answered when it is committed
			s.reply(ctx, from, g.evaluated[i].reply)
		}
		return
	}
	value, err := consensus.Unpack(q.GetMessage())
	if err != nil {
		g.w.t.Fatal(err)
	}
	e := &evaluation{effect: effect{from, q.GetNumber(), q.GetKey(), value.(*wrapperspb.StringValue).GetValue()}}
	if e.value == "one too many" {
		s.reply(ctx, from, protocol.Settled(&protocol.Reply{Number: q.GetNumber(), Failed: failed(partition.CodeBusy, "no room")}))
		return
	}
	e.reply = &protocol.Reply{Number: q.GetNumber(), Message: consensus.Pack(wrapperspb.String("did " + e.value))}
	g.evaluated = append(g.evaluated, e)
	if g.w.rand.Float64() < g.refusals {
		e.reply = &protocol.Reply{Number: q.GetNumber(), Failed: failed(partition.CodeRefused, "refused %s", e.value)}
		s.reply(ctx, from, e.reply)
		return
	}
	e.write = true
	actors.EnvOf(ctx).After(g.delay.Draw(g.w.rand), ctx.Self(), &committed{g.term, e})
}

// committed is the message that a majority has an evaluation, and all before it.
type committed struct {
	term       uint64
	evaluation *evaluation
}

func (s *server) onCommitted(ctx actor.Context, last *evaluation) {
	i := slices.Index(s.g.evaluated, last)
	done := slices.Clone(s.g.evaluated[:i+1])
	s.g.commit(i + 1)
	for _, e := range done {
		if e.write {
			s.reply(ctx, e.node, e.reply)
		}
	}
}

// reply answers a request, after a late answer to one of an earlier process with the same numbers.
func (s *server) reply(ctx actor.Context, node uint64, reply *protocol.Reply) {
	if st := s.streams[node]; st != nil {
		earlier := &protocol.Reply{Number: reply.GetNumber(), Message: consensus.Pack(wrapperspb.String("answer to another request"))}
		ctx.Request(st.router, &protocol.Replies{Group: s.g.name, Incarnation: 1, Stream: st.id, Replies: []*protocol.Reply{earlier}})
		ctx.Request(st.router, &protocol.Replies{Group: s.g.name, Incarnation: 2, Stream: st.id, Replies: []*protocol.Reply{reply}})
	}
}

// caller is an actor that sends requests and records the answers.
type caller struct {
	n       *node
	pid     *actor.PID
	answers []proto.Message
}

func (n *node) caller() *caller {
	c := &caller{n: n}
	pid, err := n.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		switch m := ctx.Message().(type) {
		case *send:
			ctx.Request(m.to, m.message)
		case proto.Message:
			c.answers = append(c.answers, m)
		}
	}), fmt.Sprintf("caller%d", n.w.rand.Uint64()))
	if err != nil {
		n.w.t.Fatal(err)
	}
	c.pid = pid
	return c
}

type send struct {
	to      *actor.PID
	message any
}

func (c *caller) request(kind, key string, message any) {
	c.n.system.Root.Send(c.pid, &send{PID(kind, key), message})
}

func (c *caller) text() string {
	var lines []string
	for _, a := range c.answers {
		switch m := a.(type) {
		case *wrapperspb.StringValue:
			lines = append(lines, m.GetValue())
		case *partition.Failed:
			lines = append(lines, fmt.Sprintf("%v: %s", m.GetCode(), m.GetMessage()))
		default:
			lines = append(lines, fmt.Sprintf("%T", m))
		}
	}
	return fmt.Sprintf("%q", lines)
}
