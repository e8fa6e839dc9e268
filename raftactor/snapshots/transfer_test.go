package snapshots

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/testkit/world"

	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/disk/logbase"
)

// testHost is a host of a simulated world, with one actor system.
type testHost struct {
	*world.World
	*world.Host
	*actors.System
}

func newTestHost(w *world.World, options ...actors.Option) *testHost {
	h := w.NewHost()
	return &testHost{w, h, h.Boot(options...)}
}

func newTestWorld() *world.World {
	return world.New(world.Config{Seed: 1, InOrder: true, AllowPanics: true})
}

// testNode is a node with a snapshot actor. The test can change what it sends to others.
type testNode struct {
	*testHost
	name  string
	files Files
	pid   *actor.PID
	probe *world.Probe
	info  *actors.PeerInfo
}

type testNetwork struct {
	*world.World
	log   *zap.Logger // of the nodes that are added
	nodes map[string]*testNode
	// onWire changes or drops (nil) what travels.
	onWire func(from, to string, msg proto.Message) proto.Message
	link
}

func newTestNetwork(t *testing.T, cfg Config, names ...string) *testNetwork {
	t.Helper()
	net := &testNetwork{World: newTestWorld(), log: zap.NewNop(), nodes: make(map[string]*testNode)}
	for _, name := range names {
		net.add(name, cfg)
	}
	return net
}

func (net *testNetwork) add(name string, cfg Config) {
	n := &testNode{testHost: newTestHost(net.World, actors.WithLogger(net.log)), name: name, files: NewMemory(), info: &actors.PeerInfo{NodeID: uint64(len(net.nodes) + 1), Address: name}}
	n.ProcessRegistry.Address = name
	n.ProcessRegistry.RegisterAddressResolver(func(pid *actor.PID) (actor.Process, bool) { return &testRemote{net, n, pid.Address}, true })
	n.pid = n.Root.Spawn(Props(n.files, cfg))
	n.runGroup("meta")
	n.probe = n.Probe()
	net.nodes[name] = n
	net.Settle()
}

// runGroup spawns what stands for the replica of a group.
func (n *testNode) runGroup(name string) {
	n.Root.Spawn(actor.PropsFromFunc(func(actor.Context) {}, actors.Named(actors.RaftName(name))))
}

// advance lets time pass, and runs what is due at its end.
func (net *testNetwork) advance(d time.Duration) {
	net.Settle()
	net.RunFor(d)
	net.Settle()
}

type testRemote struct {
	net  *testNetwork
	from *testNode
	to   string
}

func (w *testRemote) SendUserMessage(pid *actor.PID, message any) {
	panic(fmt.Sprintf("not in class bulk: %v", message))
}
func (w *testRemote) SendSystemMessage(*actor.PID, any) {}
func (w *testRemote) Stop(*actor.PID)                   {}

func (w *testRemote) SendClass(class actors.Class, pid *actor.PID, envelope *actor.MessageEnvelope) {
	if class != actors.Bulk || pid.Id != actors.NameSnapshots {
		panic(fmt.Sprintf("%s to %s", class, pid))
	}
	msg := envelope.Message.(proto.Message)
	if w.net.onWire != nil {
		if msg = w.net.onWire(w.from.name, w.to, msg); msg == nil {
			return
		}
	}
	data, err := proto.Marshal(msg)
	if err != nil {
		panic(err)
	}
	got := msg.ProtoReflect().New().Interface()
	if err := proto.Unmarshal(data, got); err != nil {
		panic(err)
	}
	to := w.net.nodes[w.to]
	w.net.After(w.net.travelTime(len(data)), func() { to.Deliver(to.pid, &actors.Inbound{Peer: w.from.info, Class: class, Message: got}) })
}

func (n *testNode) save(t *testing.T, index uint64, data []byte) logbase.SnapshotRef {
	t.Helper()
	ref := logbase.SnapshotRef{Group: "meta", Index: index, Term: 2, ConfState: &raftpb.ConfState{Voters: []uint64{1, 2}}, Peers: []byte("peers")}
	n.probe.Request(n.pid, &Save{Ref: ref, Data: bytes.NewBuffer(data)})
	n.Settle()
	got := n.probe.Take()
	if len(got) != 1 || got[0].(*Saved).Err != nil {
		t.Fatalf("save: %+v", got)
	}
	return got[0].(*Saved).Ref
}

func (n *testNode) sendTo(to string, ref logbase.SnapshotRef, token uint64) {
	n.probe.Request(n.pid, &Send{Ref: ref, To: actor.NewPID(to, actors.NameSnapshots), Token: token})
}

func (n *testNode) sent(t *testing.T) *Sent {
	t.Helper()
	got := n.probe.Take()
	if len(got) != 1 {
		t.Fatalf("got %v", got)
	}
	return got[0].(*Sent)
}

func (n *testNode) mustHave(t *testing.T, ref logbase.SnapshotRef, data []byte) {
	t.Helper()
	f, err := n.files.Open(ref)
	if err != nil {
		t.Fatal(err)
	}
	got, err := io.ReadAll(f)
	if err != nil || !bytes.Equal(got, data) {
		t.Fatalf("%d bytes instead of %d: %v", len(got), len(data), err)
	}
	refs, err := n.files.List(ref.Group)
	if err != nil || len(refs) == 0 || !proto.Equal(refs[0].ConfState, ref.ConfState) || string(refs[0].Peers) != string(ref.Peers) {
		t.Fatalf("listed %+v: %v", refs, err)
	}
}

func testData(n int) []byte {
	out := make([]byte, n)
	for i := range out {
		out[i] = byte(i * i >> 3)
	}
	return out
}

func TestTransferStaysWithinTheWindow(t *testing.T) {
	net := newTestNetwork(t, Config{ChunkBytes: 4096, WindowChunks: 3}, "a", "b")
	a, b := net.nodes["a"], net.nodes["b"]
	inFlight, most := 0, 0
	net.onWire = func(_, _ string, msg proto.Message) proto.Message {
		switch m := msg.(type) {
		case *logbase.Chunk:
			inFlight += len(m.Data)
			most = max(most, inFlight)
		case *logbase.Ack:
			inFlight = max(0, inFlight-4096)
		}
		return msg
	}
	data := testData(100_001)
	ref := a.save(t, 10, data)
	a.sendTo("b", ref, 7)
	net.advance(time.Millisecond)
	if got := a.sent(t); got.Err != nil || got.Token != 7 {
		t.Fatalf("got %+v", got)
	}
	b.mustHave(t, ref, data)
	if most > 3*4096 {
		t.Fatalf("%d bytes in flight, the window is %d", most, 3*4096)
	}
	a.sendTo("b", ref, 8)
	net.onWire = func(_, _ string, msg proto.Message) proto.Message {
		if _, ok := msg.(*logbase.Chunk); ok {
			t.Error("data sent to a receiver that has it")
		}
		return msg
	}
	net.advance(time.Millisecond)
	if got := a.sent(t); got.Err != nil || got.Token != 8 {
		t.Fatalf("got %+v", got)
	}
}

func TestTransferShowsItsProgress(t *testing.T) {
	net := newTestNetwork(t, Config{ChunkBytes: minChunk, WindowChunks: 1}, "a", "b")
	a := net.nodes["a"]
	var percent atomic.Uint32
	var seen []uint32
	net.onWire = func(_, _ string, msg proto.Message) proto.Message {
		if _, ok := msg.(*logbase.Chunk); ok {
			seen = append(seen, percent.Load())
		}
		return msg
	}
	a.probe.Request(a.pid, &Send{Ref: a.save(t, 10, testData(4*minChunk)), To: actor.NewPID("b", actors.NameSnapshots), Percent: &percent})
	net.advance(time.Millisecond)
	if want := []uint32{0, 25, 50, 75}; !slices.Equal(seen, want) {
		t.Fatalf("got %v, want %v", seen, want)
	}
}

func TestTransferResumesWhereItBroke(t *testing.T) {
	net := newTestNetwork(t, Config{ChunkBytes: 4096}, "a", "b")
	a, b := net.nodes["a"], net.nodes["b"]
	data := testData(100_000)
	ref := a.save(t, 10, data)
	var sent uint64
	broken := true
	net.onWire = func(from, _ string, msg proto.Message) proto.Message {
		if c, ok := msg.(*logbase.Chunk); ok {
			if broken && c.Offset >= 40_960 {
				return nil
			}
			sent += uint64(len(c.Data))
		}
		return msg
	}
	a.sendTo("b", ref, 1)
	net.advance(time.Second)
	if len(a.probe.Messages()) != 0 {
		t.Fatalf("got %v", a.probe.Messages())
	}
	broken = false
	net.advance(10 * time.Second)
	if got := a.sent(t); got.Err != nil {
		t.Fatalf("got %+v", got)
	}
	b.mustHave(t, ref, data)
	if sent != uint64(len(data)) {
		t.Fatalf("%d bytes arrived for %d", sent, len(data))
	}
}

func TestTransferWithoutProgressFails(t *testing.T) {
	net := newTestNetwork(t, Config{}, "a", "b")
	a, b := net.nodes["a"], net.nodes["b"]
	ref := a.save(t, 10, testData(1000))
	net.onWire = func(_, to string, msg proto.Message) proto.Message {
		if to == "a" {
			return nil
		}
		if _, ok := msg.(*logbase.Chunk); ok {
			t.Error("data sent before it was asked for")
		}
		return msg
	}
	a.sendTo("b", ref, 1)
	a.sendTo("b", ref, 2)
	net.advance(29 * time.Second)
	if len(a.probe.Messages()) != 0 {
		t.Fatalf("got %v", a.probe.Messages())
	}
	net.advance(5 * time.Second)
	got := a.probe.Take()
	if len(got) != 2 || !errors.Is(got[0].(*Sent).Err, errStalled) || got[1].(*Sent).Token != 2 {
		t.Fatalf("got %v", got)
	}
	net.advance(3 * time.Minute)
	if refs, _ := b.files.List("meta"); len(refs) != 0 {
		t.Fatalf("half a snapshot is listed: %v", refs)
	}
}

func TestSnapshotReceiverChecksWhatArrives(t *testing.T) {
	meddle := func(change func(*logbase.Chunk)) func(_, _ string, msg proto.Message) proto.Message {
		return func(_, _ string, msg proto.Message) proto.Message {
			if c, ok := msg.(*logbase.Chunk); ok {
				c = proto.Clone(c).(*logbase.Chunk)
				change(c)
				return c
			}
			return msg
		}
	}
	offer := func(change func(*logbase.Offer)) func(_, _ string, msg proto.Message) proto.Message {
		return func(_, _ string, msg proto.Message) proto.Message {
			if o, ok := msg.(*logbase.Offer); ok {
				o = proto.Clone(o).(*logbase.Offer)
				change(o)
				return o
			}
			return msg
		}
	}
	for name, c := range map[string]struct {
		onWire func(_, _ string, msg proto.Message) proto.Message
		reason logbase.Reason
	}{
		"flipped chunk":     {meddle(func(c *logbase.Chunk) { c.Data[3] ^= 1 }), logbase.Reason_REASON_CHECKSUM},
		"wrong sum":         {offer(func(o *logbase.Offer) { o.Ref.Checksum++ }), logbase.Reason_REASON_CHECKSUM},
		"too much":          {offer(func(o *logbase.Offer) { o.Ref.Size-- }), logbase.Reason_REASON_CHECKSUM},
		"too large":         {offer(func(o *logbase.Offer) { o.Ref.Size = 2_000_000 }), logbase.Reason_REASON_TOO_LARGE},
		"no size":           {offer(func(o *logbase.Offer) { o.Ref.Size = 0 }), logbase.Reason_REASON_INVALID},
		"no group":          {offer(func(o *logbase.Offer) { o.Ref.Group = "" }), logbase.Reason_REASON_INVALID},
		"garbled ConfState": {offer(func(o *logbase.Offer) { o.Ref.ConfState = []byte{0xff} }), logbase.Reason_REASON_INVALID},
		"no reference":      {offer(func(o *logbase.Offer) { o.Ref = nil }), logbase.Reason_REASON_INVALID},
		"empty chunk":       {meddle(func(c *logbase.Chunk) { c.Data = nil }), logbase.Reason_REASON_INVALID},
		"huge chunk":        {meddle(func(c *logbase.Chunk) { c.Data = make([]byte, maxChunk+1) }), logbase.Reason_REASON_INVALID},
	} {
		t.Run(name, func(t *testing.T) {
			net := newTestNetwork(t, Config{MaxBytes: 1_000_000, ChunkBytes: 4096}, "a", "b")
			a, b := net.nodes["a"], net.nodes["b"]
			ref := a.save(t, 10, testData(5000))
			net.onWire = c.onWire
			a.sendTo("b", ref, 1)
			net.advance(40 * time.Second)
			var refused *RefusedError
			if got := a.sent(t); !errors.As(got.Err, &refused) || refused.Reason != c.reason {
				t.Fatalf("got %v", got.Err)
			}
			if refs, _ := b.files.List("meta"); len(refs) != 0 {
				t.Fatalf("kept %v", refs)
			}
		})
	}
}

func TestSnapshotReceiverBoundsTransfersAndWindow(t *testing.T) {
	net := newTestNetwork(t, Config{MaxReceives: 1}, "a", "b", "c")
	a, b, c := net.nodes["a"], net.nodes["b"], net.nodes["c"]
	data := testData(5000)
	refA, refB := a.save(t, 10, data), b.save(t, 11, data)
	block := true
	busy := 0
	net.onWire = func(from, _ string, msg proto.Message) proto.Message {
		if r, ok := msg.(*logbase.Refuse); ok && r.Reason == logbase.Reason_REASON_BUSY {
			busy++
		}
		if _, ok := msg.(*logbase.Chunk); ok && block && from == "a" {
			return nil
		}
		return msg
	}
	a.sendTo("c", refA, 1)
	net.advance(time.Millisecond)
	b.sendTo("c", refB, 1)
	net.advance(time.Second)
	if busy != 1 || len(b.probe.Messages()) != 0 {
		t.Fatalf("%d refusals, %v", busy, b.probe.Messages())
	}
	block = false
	net.advance(20 * time.Second)
	if got := a.sent(t); got.Err != nil {
		t.Fatal(got.Err)
	}
	if got := b.sent(t); got.Err != nil {
		t.Fatal(got.Err)
	}
	c.mustHave(t, refB, data)

	huge := &logbase.Ref{Group: "meta", Index: 1, Term: 1, Size: 100 << 20, Checksum: 1}
	c.Deliver(c.pid, &actors.Inbound{Peer: a.info, Class: actors.Bulk, Message: &logbase.Offer{Transfer: 99, Ref: huge}})
	var reasons []logbase.Reason
	net.onWire = func(_, _ string, msg proto.Message) proto.Message {
		if r, ok := msg.(*logbase.Refuse); ok {
			reasons = append(reasons, r.Reason)
		}
		return msg
	}
	for range 2 * maxUnstored / maxChunk {
		c.Deliver(c.pid, &actors.Inbound{Peer: a.info, Class: actors.Bulk, Message: &logbase.Chunk{Transfer: 99, Data: make([]byte, maxChunk)}})
	}
	net.Settle()
	if !slices.Contains(reasons, logbase.Reason_REASON_INVALID) {
		t.Fatalf("a flood was taken: %v", reasons)
	}
}

// A transfer whose sender is gone gives way to another one, long before it would end by itself.
func TestARefusedTransferGivesWayToOthers(t *testing.T) {
	net := newTestNetwork(t, Config{MaxSends: 1}, "a", "b", "c")
	a, data := net.nodes["a"], testData(5000)
	ref := a.save(t, 10, data)
	net.onWire = func(from, _ string, msg proto.Message) proto.Message {
		if accept, ok := msg.(*logbase.Accept); ok && from == "b" {
			return &logbase.Refuse{Transfer: accept.GetTransfer(), Reason: logbase.Reason_REASON_BUSY}
		}
		return msg
	}
	a.sendTo("b", ref, 1)
	a.sendTo("c", ref, 2)
	net.advance(15 * time.Second)
	net.nodes["c"].mustHave(t, ref, data)
}

func TestReceiverReplacesASilentTransfer(t *testing.T) {
	net := newTestNetwork(t, Config{MaxReceives: 1}, "a", "b", "c")
	a, b, c := net.nodes["a"], net.nodes["b"], net.nodes["c"]
	data := testData(5000)
	refA, refB := a.save(t, 10, data), b.save(t, 11, data)
	net.onWire = func(from, _ string, msg proto.Message) proto.Message {
		if _, offer := msg.(*logbase.Offer); from == "a" && !offer {
			return nil // it offers and dies
		}
		return msg
	}
	a.sendTo("c", refA, 1)
	net.advance(time.Millisecond)
	net.onWire = func(from, _ string, msg proto.Message) proto.Message {
		if from == "a" {
			return nil
		}
		return msg
	}
	b.sendTo("c", refB, 1)
	net.advance(12 * time.Second)
	c.mustHave(t, refB, data)
}

func TestSenderAcceptsAnswersOnlyFromItsReceiver(t *testing.T) {
	net := newTestNetwork(t, Config{}, "a", "b", "c")
	a, c := net.nodes["a"], net.nodes["c"]
	ref := a.save(t, 10, testData(5000))
	hold := true
	var transfer uint64
	net.onWire = func(_, _ string, msg proto.Message) proto.Message {
		if chunk, ok := msg.(*logbase.Chunk); ok {
			transfer = chunk.Transfer
			if hold {
				return nil
			}
		}
		return msg
	}
	a.sendTo("b", ref, 1)
	net.advance(time.Millisecond)
	a.Deliver(a.pid, &actors.Inbound{Peer: c.info, Class: actors.Bulk, Message: &logbase.Complete{Transfer: transfer}})
	a.Deliver(a.pid, &actors.Inbound{Peer: c.info, Class: actors.Bulk, Message: &logbase.Complete{Transfer: transfer + 1}})
	net.Settle()
	if len(a.probe.Messages()) != 0 {
		t.Fatal("a third node ended the transfer")
	}
	hold = false
	net.advance(10 * time.Second)
	if got := a.sent(t); got.Err != nil {
		t.Fatal(got.Err)
	}
}

func TestPruneKeepsThreeAndWhatIsBeingSent(t *testing.T) {
	net := newTestNetwork(t, Config{}, "a", "b")
	a := net.nodes["a"]
	var refs []logbase.SnapshotRef
	for i := range uint64(6) {
		refs = append(refs, a.save(t, 10+i, testData(100)))
	}
	net.onWire = func(_, to string, msg proto.Message) proto.Message { return nil }
	a.sendTo("b", refs[0], 1)
	net.Settle()
	a.probe.Request(a.pid, &Prune{Ref: refs[4]})
	net.Settle()
	indexes := func() (out []uint64) {
		left, _ := a.files.List("meta")
		for _, r := range left {
			out = append(out, r.Index)
		}
		return out
	}
	if got := indexes(); !slices.Equal(got, []uint64{15, 14, 13, 12, 10}) {
		t.Fatalf("left %v", got)
	}
	net.advance(time.Minute)
	if got := indexes(); !slices.Equal(got, []uint64{15, 14, 13, 12}) {
		t.Fatalf("left after the transfer %v", got)
	}
}

type failingData struct{ panics bool }

func (f failingData) WriteTo(w io.Writer) (int64, error) {
	if f.panics {
		panic("machine is broken")
	}
	return 0, errors.New("machine is broken")
}

func TestSaveReportsFailuresAndGoesOn(t *testing.T) {
	net := newTestNetwork(t, Config{MaxSaves: 1}, "a")
	a := net.nodes["a"]
	for _, panics := range []bool{false, true} {
		a.probe.Request(a.pid, &Save{Ref: logbase.SnapshotRef{Group: "meta", Index: 1}, Data: failingData{panics}})
		net.Settle()
		if got := a.probe.Take(); len(got) != 1 || got[0].(*Saved).Err == nil {
			t.Fatalf("panics %v: %v", panics, got)
		}
	}
	ref := a.save(t, 5, testData(10))
	a.mustHave(t, ref, testData(10))
	if empty := a.save(t, 6, nil); empty.Size != 0 {
		t.Fatalf("empty snapshot has %d bytes", empty.Size)
	}
	a.sendTo("nowhere", logbase.SnapshotRef{Group: "meta", Index: 6}, 3)
	net.Settle()
	if got := a.sent(t); got.Err != nil {
		t.Fatalf("a snapshot without a file was not sent: %v", got.Err)
	}
}

func TestRestartFailsWaitingRequests(t *testing.T) {
	net := newTestNetwork(t, Config{MaxSends: 1}, "a", "b")
	a := net.nodes["a"]
	first, second := a.save(t, 1, testData(100)), a.save(t, 2, testData(100))
	drop := true
	net.onWire = func(_, _ string, msg proto.Message) proto.Message {
		if drop {
			return nil
		}
		return msg
	}
	a.sendTo("b", first, 1)
	a.sendTo("b", second, 2)
	net.Settle()
	a.Deliver(a.pid, &actor.Restart{})
	net.Settle()
	got := a.probe.Take()
	if len(got) != 2 || !errors.Is(got[0].(*Sent).Err, ErrInterrupted) || !errors.Is(got[1].(*Sent).Err, ErrInterrupted) {
		t.Fatalf("got %v", got)
	}
	drop = false
	a.sendTo("b", second, 3)
	net.advance(time.Second)
	if got := a.sent(t); got.Err != nil || got.Token != 3 {
		t.Fatalf("got %+v", got)
	}
}
