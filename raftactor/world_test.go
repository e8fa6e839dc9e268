package raftactor

import (
	crand "crypto/rand"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	sim "github.com/hupe1980/rivven-cluster/testkit/world"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
	"github.com/hupe1980/rivven-cluster/raftactor/ticker"
)

// world is a simulated world of nodes with one group each.
type world struct {
	*sim.World
	t         testing.TB
	rng       *rand.Rand
	nodes     []*node
	cut       map[[2]int]bool
	classes   map[string]time.Duration                 // when the last message arrives, by sender, receiver and class
	filter    func(from, to int, m proto.Message) bool // false: lost
	delay     func(from, to int, m proto.Message) time.Duration
	distance  time.Duration // added to each way; unlike delay, it holds up no later message
	refuse    bool          // machines run on when a process has exited, and refuse its messages
	oversized int           // messages that no frame of the remote holds, lost
	log       *zap.Logger

	beforeTurn func(*sim.Host) // called before an actor of that host handles a message

	entries map[uint64]string // what was applied at an index, on whichever node came first
	leaders map[uint64]uint64 // by term
}

const (
	netLatency  = 200 * time.Microsecond
	syncLatency = 300 * time.Microsecond
	frameMax    = 4 << 20 // of the remote's, but for bulk
)

func newWorld(t testing.TB, seed uint64) *world {
	w := &world{
		t: t, cut: map[[2]int]bool{}, classes: map[string]time.Duration{},
		entries: map[uint64]string{}, leaders: map[uint64]uint64{}, log: zap.NewNop(),
	}
	w.World = sim.New(sim.Config{Seed: seed, AllowPanics: true, TurnTime: w.turnTime, BeforeTurn: w.noteTurn})
	w.rng = w.SeededRand("test")
	if os.Getenv("RAFT_LOG") != "" {
		w.log, _ = zap.NewDevelopment(zap.AddStacktrace(zap.FatalLevel))
	}
	real := crand.Reader
	crand.Reader = rand.NewChaCha8([32]byte{byte(seed)})
	t.Cleanup(func() { crand.Reader = real })
	return w
}

func (w *world) noteTurn(h *sim.Host, _ string, _ any) {
	if w.beforeTurn != nil {
		w.beforeTurn(h)
	}
}

func (w *world) turnTime(h *sim.Host, actor string) time.Duration {
	for _, n := range w.nodes {
		if n.Host == h && strings.HasSuffix(actor, "/apply") {
			return n.applyTime
		}
	}
	return 0
}

// until runs the world until ok or until max virtual time has passed.
func (w *world) until(what string, most time.Duration, ok func() bool) {
	w.t.Helper()
	if !w.runUntil(most, ok) {
		w.t.Fatalf("after %v: not within %v: %s\n%s", w.Now(), most, what, w.describe())
	}
}

func (w *world) run(d time.Duration) { w.runUntil(d, func() bool { return false }) }

// runUntil asks ok whenever no actor has a message, so that ok may ask actors itself.
func (w *world) runUntil(most time.Duration, ok func() bool) bool {
	over := false
	alarm := w.After(most, func() { over = true })
	defer alarm.Stop()
	for {
		w.Settle()
		if f := w.Failure(); f != nil {
			w.t.Fatal(f)
		}
		if ok() {
			return true
		}
		if over {
			return false
		}
		w.Step()
	}
}

func (w *world) describe() string {
	var b strings.Builder
	for _, n := range w.nodes {
		if n.Up() {
			fmt.Fprintf(&b, "node %d: %v\n", n.id, n.status())
		}
	}
	return b.String()
}

// node is a host. Its disk outlives its processes.
type node struct {
	*sim.Host
	w       *world
	id      int
	dir     actors.ID
	address string
	store   *slowStore
	files   snapshots.Files
	// unreadable makes its machine fail as one does that can't read its state file.
	unreadable error
	// applyTime is what the state machine's actor takes for each message.
	applyTime time.Duration

	sys     *actors.System
	cfg     Config
	group   *actor.PID
	spawn   func(*actor.Props) *actor.PID // as a supervised child of the process
	machine *kv
	metrics *metrics
	spans   spans
	clients int
	gaveUp  any
}

// slowStore is a memory store whose writes take their time. Writes in progress are lost when the process dies.
type slowStore struct {
	logstore.Store
	n     *node
	fail  error         // the next Submits fail
	delay time.Duration // instead of syncLatency
	last  time.Duration
	note  func(logstore.Completion)
	syncs int
	hook  func([]logstore.GroupWrite)
}

func (s *slowStore) Attach(f func(logstore.Completion)) { s.note = f; s.Store.Attach(f) }

func (s *slowStore) Submit(batch []logstore.GroupWrite, seq uint64) {
	life, n, d := s.n.Life(), s.n, s.delay
	if d == 0 {
		d = syncLatency
	}
	s.last = max(s.last, n.w.Now()+d)
	s.syncs++
	n.w.After(s.last-n.w.Now(), func() {
		switch {
		case n.Life() != life:
		case s.fail != nil:
			s.note(logstore.Completion{Seq: seq, Err: s.fail})
		default:
			if s.hook != nil {
				s.hook(batch)
			}
			s.Store.Submit(batch, seq)
		}
	})
}

func (w *world) newNode() *node {
	id := len(w.nodes) + 1
	n := &node{Host: w.NewHost(), w: w, id: id, address: fmt.Sprintf("node%d:9093", id)}
	w.nodes = append(w.nodes, n)
	n.wipe()
	return n
}

// wipe gives the node a new disk, which makes it another replica.
func (n *node) wipe() {
	for i := range n.dir {
		n.dir[i] = byte(n.w.rng.Uint32())
	}
	n.format()
}

// format erases the disk but keeps its identity, which no operator should do.
func (n *node) format() {
	n.store = &slowStore{Store: logstore.NewMemory(logstore.Identity{DirectoryID: n.dir, NodeID: uint64(n.id)}), n: n}
	n.files = snapshots.NewMemory()
}

func (n *node) replica() uint64 { return actors.ReplicaID(n.dir) }
func (n *node) peer() Peer {
	return Peer{NodeID: uint64(n.id), Replica: n.replica(), Address: n.address}
}

func peersOf(nodes []*node) []Peer {
	var out []Peer
	for _, n := range nodes {
		out = append(out, n.peer())
	}
	return out
}

// start starts a process. change modifies the group's configuration.
func (n *node) start(peers []Peer, change ...func(*Config)) {
	n.w.t.Helper()
	n.boot()
	n.gaveUp = nil
	var root *actor.PID
	props := actor.PropsFromFunc(func(ctx actor.Context) {
		if p, ok := ctx.Message().(*actor.Props); ok {
			pid, err := ctx.SpawnNamed(p, "x")
			if err != nil {
				n.w.t.Fatal(err)
			}
			ctx.Respond(pid)
		}
	}, actor.WithSupervisor(actors.Supervise(actors.Supervision{
		GiveUp: func(_ actor.Supervisor, _ *actor.PID, reason, _ any) { n.gaveUp = reason },
	})))
	root = n.sys.Root.Spawn(props)
	spawn := func(p *actor.Props) *actor.PID {
		a := n.askPID(root, p)
		n.w.until("spawn", 0, func() bool { return a.got != nil })
		return a.got.(*actor.PID)
	}
	n.spawn = spawn
	handle := NodeStorage{
		Writer: spawn(logstore.Props(n.store, logstore.Config{})), Reader: n.store,
		Snapshots: spawn(snapshots.Props(n.files, snapshots.Config{})), Files: n.files,
	}
	spawn(ticker.Props())
	n.cfg = Config{Group: "kv", Store: handle, Peers: peers, RequestTimeout: 2 * time.Second, ElectionTimeoutMin: electionMin, HeartbeatInterval: beatEvery}
	n.cfg.Machine = func() consensus.Machine { n.machine = newKV(n); return n.machine }
	for _, f := range change {
		f(&n.cfg)
	}
	p, err := Props(n.cfg)
	if err != nil {
		n.w.t.Fatal(err)
	}
	n.group = spawn(p)
}

// crash ends the process as kill -9 does.
func (n *node) crash() {
	n.Kill()
	n.store.last = 0
}

// boot starts a process without actors.
func (n *node) boot() {
	n.metrics = newMetrics()
	n.sys = n.Boot(actors.WithLogger(n.w.log.With(zap.Int("node", n.id))), actors.WithMetrics(n.metrics), actors.WithTracer(&n.spans))
	n.sys.ProcessRegistry.Address = n.address
	life := n.Life()
	n.sys.ProcessRegistry.RegisterAddressResolver(func(*actor.PID) (actor.Process, bool) { return &link{n: n, life: life}, true })
}

// link is the network as seen from one process: every message is marshalled, each class keeps its order.
type link struct {
	n    *node
	life int
}

func (l *link) Stop(*actor.PID)                   {}
func (l *link) SendSystemMessage(*actor.PID, any) {}
func (l *link) SendUserMessage(pid *actor.PID, m any) {
	l.SendClass(actors.Default, pid, actor.WrapEnvelope(m))
}

func (l *link) SendClass(class actors.Class, pid *actor.PID, e *actor.MessageEnvelope) {
	w := l.n.w
	m, ok := e.Message.(proto.Message)
	if !ok {
		w.t.Fatalf("%T goes over the wire to %v", e.Message, pid)
	}
	data, err := proto.Marshal(m)
	if err != nil {
		w.t.Fatal(err)
	}
	if len(data) > frameMax {
		w.oversized++
		return
	}
	var to *node
	for _, n := range w.nodes {
		if n.address == pid.Address {
			to = n
		}
	}
	if to == nil || l.life != l.n.Life() || w.filter != nil && !w.filter(l.n.id, to.id, m) {
		return
	}
	from, life, id := l.n, l.life, pid.Id
	sender, header := e.Sender, e.Header
	if w.refuse && !to.Up() {
		w.After(2*netLatency, func() { from.noteExit(life, to, id, sender) })
		return
	}
	path := fmt.Sprint(from.id, to.id, class)
	w.classes[path] = max(w.classes[path], w.Now()+w.distance+netLatency+time.Duration(w.rng.Int64N(int64(netLatency))))
	if w.delay != nil {
		w.classes[path] += w.delay(from.id, to.id, m)
	}
	fresh := m.ProtoReflect().New().Interface()
	if err := proto.Unmarshal(data, fresh); err != nil {
		w.t.Fatal(err)
	}
	w.After(w.classes[path]-w.Now(), func() {
		if life == from.Life() && to.Up() && !w.cut[[2]int{from.id, to.id}] {
			to.arriveWith(header, from, class, id, fresh, sender)
		}
	})
}

// noteExit does what the remote does after a refusal: it reports the exit, and answers the sender.
func (n *node) noteExit(life int, exited *node, id string, sender *actor.PID) {
	if n.Life() != life {
		return
	}
	n.reportExit(exited)
	if sender != nil {
		n.Deliver(actor.NewPID(sender.Address, sender.Id), &actor.DeadLetterResponse{Target: actor.NewPID(exited.address, id)})
	}
}

// reportExit tells the node's timer that the process of another node has exited.
func (n *node) reportExit(exited *node) {
	info := &actors.PeerInfo{NodeID: uint64(exited.id), DirectoryID: exited.dir, Address: exited.address}
	n.Deliver(n.sys.NewLocalPID(actors.NameTicks), &actors.PeerDown{Peer: info, Exited: true})
}

func (n *node) arrive(from *node, class actors.Class, id string, m proto.Message, sender *actor.PID) {
	n.arriveWith(nil, from, class, id, m, sender)
}

func (n *node) arriveWith(header map[string]string, from *node, class actors.Class, id string, m proto.Message, sender *actor.PID) {
	process, ok := n.sys.ProcessRegistry.GetLocal(id)
	if !ok {
		if sender != nil {
			from.Deliver(actor.NewPID(sender.Address, sender.Id), &actor.DeadLetterResponse{Target: actor.NewPID(n.address, id)})
		}
		return
	}
	var msg any = m
	if actors.Reserved(id) {
		msg = &actors.Inbound{Class: class, Message: m, Peer: &actors.PeerInfo{
			NodeID: uint64(from.id), DirectoryID: from.dir, Generation: uint64(from.Life()), Address: from.address}}
	}
	e := &actor.MessageEnvelope{Message: msg, Header: header}
	if sender != nil {
		e.Sender = actor.NewPID(sender.Address, sender.Id)
	}
	process.SendUserMessage(n.sys.NewLocalPID(id), e)
}

// isolate cuts a node off in both directions. heal restores all connections.
func (w *world) isolate(n *node) {
	for _, m := range w.nodes {
		if m != n {
			w.cut[[2]int{n.id, m.id}], w.cut[[2]int{m.id, n.id}] = true, true
		}
	}
}

// write sets keys at the leader, one after the other.
func (w *world) write(keys int) {
	w.t.Helper()
	for i := range keys {
		w.leader().set(fmt.Sprintf("k%d", i), "v")
	}
}

func (w *world) heal() { clear(w.cut) }

// answer is what a client of a node gets.
type answer struct {
	got any
	all []any
}

func (a *answer) SendUserMessage(_ *actor.PID, m any) {
	_, msg, _ := actor.UnwrapEnvelope(m)
	if a.got == nil {
		a.got = msg
	}
	a.all = append(a.all, msg)
}
func (a *answer) SendSystemMessage(*actor.PID, any) {}
func (a *answer) Stop(*actor.PID)                   {}

func (n *node) askPID(to *actor.PID, m any) *answer {
	a := &answer{}
	n.clients++
	pid, _ := n.sys.ProcessRegistry.Add(a, fmt.Sprintf("client%d", n.clients))
	n.sys.Root.RequestWithCustomSender(to, m, pid)
	return a
}

func (n *node) ask(m any) *answer { return n.askPID(n.group, m) }

// await asks and runs the world until the answer is there.
func (n *node) await(m any) any {
	n.w.t.Helper()
	a := n.ask(m)
	n.w.until(fmt.Sprintf("answer of node %d to %T", n.id, m), 10*time.Second, func() bool { return a.got != nil })
	return a.got
}

func (n *node) status() *consensus.Status {
	a := n.ask(&consensus.GetStatus{})
	n.w.runUntil(0, func() bool { return a.got != nil })
	s, _ := a.got.(*consensus.Status)
	return s
}
