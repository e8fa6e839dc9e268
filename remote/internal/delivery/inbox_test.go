package delivery

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"
	"pgregory.net/rapid"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/remote/internal/wire"
	"github.com/hupe1980/rivven-cluster/remote/transport"
	"github.com/hupe1980/rivven-cluster/testkit/world"
)

// sink is an Inbox over a system whose every target keeps what it gets.
type sink struct {
	*Inbox
	got []*actor.MessageEnvelope
}

type sinkProcess struct{ *sink }

func (s sinkProcess) SendUserMessage(_ *actor.PID, m any) {
	s.got = append(s.got, actor.WrapEnvelope(m))
}

func (s sinkProcess) SendSystemMessage(*actor.PID, any) {}

func (s sinkProcess) Stop(*actor.PID) {}

func newSink(t testing.TB, ids ...string) *sink {
	w := world.New(world.Config{Seed: 1})
	h := w.NewHost("b:1")
	h.Boot()
	manager, err := h.Spawn(actor.PropsFromFunc(func(actor.Context) {}), actors.NameRemote)
	if err != nil {
		t.Fatal(err)
	}
	installed, _ := actors.From(h.System())
	c := New(Config{
		System: h.System(), Env: installed.Env(), Log: zap.NewNop(), Metrics: installed.Metrics(), Classes: new(Classes),
		Limits: Limits{QueuedBytes: [actors.Classes]int{1 << 20, 1 << 20, 1 << 20, 1 << 20, 1 << 20}, Peers: 100, Watches: 100, Requests: 100, ReservedBytes: 1 << 20},
	})
	c.Manager = manager
	c.Self.Store(&actors.PeerInfo{NodeID: 2, ClusterID: "c", Address: "b:1"})
	h.System().ProcessRegistry.Address = "b:1"
	h.System().ProcessRegistry.RegisterAddressResolver(c.ResolveProcess)
	s := &sink{Inbox: c.Peers.Get("a:1").NewInbox(&actors.PeerInfo{NodeID: 1, ClusterID: "c", Address: "a:1"}, actors.Default)}
	for _, id := range ids {
		h.System().ProcessRegistry.Add(sinkProcess{s}, id)
	}
	return s
}

// Sender and receiver agree on the names in their tables, whatever names repeat or share a slot.
func TestTablesAgree(t *testing.T) {
	ids := []string{"future$1", "ask$2", strings.Repeat("l", wire.InternMax+1)}
	for i := range 3000 { // three for each slot
		ids = append(ids, fmt.Sprintf("actor/%d", i))
	}
	s := newSink(t, ids...)
	rapid.Check(t, func(t *rapid.T) {
		s.Inbox = s.peer.NewInbox(s.from, actors.Default)
		e := wire.NewEncoder("a:1", 2000, true)
		id := rapid.SampledFrom(ids)
		actorID := rapid.SampledFrom(ids[2:]) // futures and asks get no message under their own ids
		address := rapid.SampledFrom([]string{"a:1", "nonhost", "b:1", "c:1"})
		for range rapid.IntRange(1, 60).Draw(t, "frames") {
			target := &actor.PID{Address: "b:1", Id: actorID.Draw(t, "target"), RequestId: rapid.Uint32Range(0, 2).Draw(t, "request")}
			var sender *actor.PID
			if rapid.Bool().Draw(t, "sender") {
				sender = &actor.PID{Address: address.Draw(t, "address"), Id: id.Draw(t, "id"), RequestId: rapid.Uint32Range(0, 2).Draw(t, "r")}
			}
			var msg proto.Message = text(strings.Repeat("x", rapid.IntRange(0, 300).Draw(t, "length")))
			if rapid.Bool().Draw(t, "other") {
				msg = wrapperspb.UInt64(rapid.Uint64().Draw(t, "value"))
			}
			it := testItem(target, sender, msg)
			if rapid.IntRange(0, 9).Draw(t, "broken") == 0 {
				it = testItem(target, sender, text(strings.Repeat("x", 3000)))
				if b, err := e.Append([]byte("before"), it); err == nil || string(b) != "before" {
					t.Fatalf("a frame over the limit: %d bytes, %v", len(b), err)
				}
				continue
			}
			b, err := e.Append(nil, it)
			if err != nil {
				t.Fatal(err)
			}
			s.got = nil
			if err := transport.NewDeframer(actors.Default, s).Feed(b); err != nil {
				t.Fatal(err)
			}
			if len(s.got) != 1 || !proto.Equal(s.got[0].Message.(proto.Message), msg) {
				t.Fatalf("got %v, want %v", s.got, msg)
			}
			from := s.got[0].Sender
			switch {
			case sender == nil && from != nil:
				t.Fatalf("sender %v, want none", from)
			case sender == nil:
			case from.Id != sender.Id || from.RequestId != sender.RequestId || from.Address != strings.Replace(sender.Address, "nonhost", "a:1", 1):
				t.Fatalf("sender %v, want %v", from, sender)
			}
		}
	})
}

// A peer could guess the id of a future, and answer a request that it never got.
func TestFuturesGetNoMessageUnderTheirOwnIDs(t *testing.T) {
	for id, want := range map[string]int{"future$1": 0, "ask$2": 0, "actor/1": 1} {
		s := newSink(t, id)
		frame, err := wire.NewEncoder("a:1", 2000, true).Append(nil, testItem(actor.NewPID("b:1", id), nil, text("")))
		if err != nil {
			t.Fatal(err)
		}
		if err := transport.NewDeframer(actors.Default, s).Feed(frame); err != nil || len(s.got) != want {
			t.Errorf("%s got %d messages, want %d: %v", id, len(s.got), want, err)
		}
	}
}

// FuzzEnvelope feeds a stream with one frame after the other, so that the tables are filled with what came.
func FuzzEnvelope(f *testing.F) {
	e := wire.NewEncoder("a:1", transport.StreamFrameMax, true)
	var stream []byte
	for _, it := range []*wire.Item{
		testItem(actor.NewPID("b:1", "x"), actor.NewPID("a:1", "z"), text("hello")),
		testItem(actor.NewPID("b:1", "x"), nil, text("hello")),
		{Kind: uint8(wire.Frame_WATCH), Target: actor.NewPID("b:1", "x"), Sender: actor.NewPID("a:1", "z")},
		{Kind: uint8(wire.Frame_STOP), Target: actor.NewPID("b:1", "cluster$remote")},
		{Kind: uint8(wire.Frame_TERMINATED), Target: actor.NewPID("b:1", "x"), Sender: actor.NewPID("a:1", "z")},
	} {
		stream, _ = e.Append(stream, it)
	}
	f.Add(stream)
	s := newSink(f, "x")
	f.Fuzz(func(t *testing.T, b []byte) {
		s.Inbox = s.peer.NewInbox(s.from, actors.Default)
		s.got = nil
		_ = transport.NewDeframer(actors.Default, s).Feed(b)
		for _, m := range s.got {
			if _, system := m.Message.(actor.SystemMessage); system {
				t.Fatalf("a system message came as %v", m.Message)
			}
		}
		s.peer.DropQueued(actors.Default, DropLost)
		s.peer.DropIncomingWatches()
	})
}

func bulkSink(s *sink) *Inbox { return s.peer.NewInbox(s.from, actors.Bulk) }

func TestChunksThatAreNone(t *testing.T) {
	s := newSink(t, "x")
	frame := func(f *wire.Frame) []byte {
		b, err := proto.Marshal(f)
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	first := &wire.Frame{TargetId: "x", TypeName: "google.protobuf.BytesValue", Total: 10, Payload: []byte{1, 2, 3}}
	part := func(n int) *wire.Frame { return &wire.Frame{Kind: wire.Frame_CHUNK, Payload: make([]byte, n)} }
	for name, c := range map[string]struct {
		class  actors.Class
		frames []*wire.Frame
		want   transport.Code
	}{
		"a chunk of no message":    {actors.Bulk, []*wire.Frame{part(3)}, transport.CodeProtocol},
		"on another stream":        {actors.Default, []*wire.Frame{first}, transport.CodeProtocol},
		"nothing in the first":     {actors.Bulk, []*wire.Frame{{TargetId: "x", TypeName: "t", Total: 10}}, transport.CodeProtocol},
		"all in the first":         {actors.Bulk, []*wire.Frame{{TargetId: "x", TypeName: "t", Total: 3, Payload: []byte{1, 2, 3}}}, transport.CodeProtocol},
		"more than a message":      {actors.Bulk, []*wire.Frame{{TargetId: "x", TypeName: "t", Total: wire.BulkMessageMax + 1, Payload: []byte{1}}}, transport.CodeFrameTooLarge},
		"an empty chunk":           {actors.Bulk, []*wire.Frame{first, part(0)}, transport.CodeProtocol},
		"more than the total":      {actors.Bulk, []*wire.Frame{first, part(8)}, transport.CodeProtocol},
		"another message between":  {actors.Bulk, []*wire.Frame{first, {TargetId: "x", TypeName: "t"}}, transport.CodeProtocol},
		"a heartbeat between":      {actors.Bulk, []*wire.Frame{first, {Kind: wire.Frame_HEARTBEAT}}, transport.CodeProtocol},
		"a chunk after the end":    {actors.Bulk, []*wire.Frame{first, part(7), part(1)}, transport.CodeProtocol},
		"a total that grew":        {actors.Bulk, []*wire.Frame{first, {TargetId: "x", Total: 100, TypeName: "t", Payload: []byte{1}}}, transport.CodeProtocol},
		"bytes that are no such":   {actors.Bulk, []*wire.Frame{first, part(7)}, transport.CodeDone},
		"a type that nobody knows": {actors.Bulk, []*wire.Frame{{TargetId: "x", TypeName: "t", Total: 3, Payload: []byte{1}}, part(2)}, transport.CodeDone},
	} {
		t.Run(name, func(t *testing.T) {
			in := s.peer.NewInbox(s.from, c.class)
			s.got = nil
			for i, f := range c.frames {
				err := in.Receive(frame(f))
				switch last := i == len(c.frames)-1; {
				case err == nil && last && c.want != transport.CodeDone:
					t.Fatal("it was taken")
				case err == nil:
				case !last || transport.CloseErrorOf(err).Code != c.want:
					t.Fatalf("frame %d: %v, want code %s", i, err, c.want)
				}
			}
			if len(s.got) != 0 {
				t.Fatalf("delivered %v", s.got)
			}
		})
	}
}

// FuzzChunk sends fuzzed bytes to a stream of class Bulk, and a message in chunks of any size. The stream keeps no more than it received,
// and the message arrives complete.
func FuzzChunk(f *testing.F) {
	s := newSink(f, "x")
	seed := func(limit, size int) []byte {
		e := wire.NewEncoder("a:1", limit, true)
		e.ChunkedMax = wire.BulkMessageMax
		stream, err := e.AppendFirst(nil, testItem(actor.NewPID("b:1", "x"), actor.NewPID("a:1", "y"), pattern(size)))
		if err != nil {
			f.Fatal(err)
		}
		for len(e.ChunkRest) > 0 {
			stream = e.AppendChunk(stream)
		}
		return stream
	}
	f.Add(seed(110, 150), uint32(1000), uint16(300), uint16(7))
	f.Add(seed(110, 100)[:105], uint32(10000), uint16(4095), uint16(4096))
	f.Fuzz(func(t *testing.T, hostile []byte, size uint32, limit, cut uint16) {
		in := bulkSink(s)
		s.got = nil
		d := transport.NewDeframer(actors.Bulk, in)
		fed, step := 0, int(cut)+1
		for rest := hostile; len(rest) > 0; {
			n := min(step, len(rest))
			err := d.Feed(rest[:n])
			fed, rest = fed+n, rest[n:]
			if in.partial != nil && (len(in.partial.bytes) > fed || cap(in.partial.bytes) > 2*fed+1024 || in.partial.total > wire.BulkMessageMax) {
				t.Fatalf("a message of %d bytes in a buffer of %d after %d bytes", in.partial.total, cap(in.partial.bytes), fed)
			}
			if err != nil {
				break
			}
		}
		s.peer.DropQueued(actors.Default, DropLost)
		s.peer.DropIncomingWatches()
		joinsAgain(t, s, int(size)%(16<<10), int(limit)%(4<<10), step)
	})
}

// joinsAgain sends one message in chunks through an encoder and a new inbox.
func joinsAgain(t *testing.T, s *sink, size, limit, step int) {
	t.Helper()
	e := wire.NewEncoder("a:1", limit, true)
	e.ChunkedMax = wire.BulkMessageMax
	it := testItem(actor.NewPID("b:1", "x"), nil, pattern(size))
	if limit == 0 || !e.Splits(it) {
		return
	}
	stream, err := e.AppendFirst(nil, it)
	if err != nil {
		return // the limit leaves no room for an envelope
	}
	for len(e.ChunkRest) > 0 {
		stream = e.AppendChunk(stream)
	}
	s.got = nil
	d := transport.NewDeframer(actors.Bulk, bulkSink(s))
	for len(stream) > 0 {
		n := min(step, len(stream))
		if err := d.Feed(stream[:n]); err != nil {
			t.Fatal(err)
		}
		stream = stream[n:]
	}
	if len(s.got) != 1 || !bytes.Equal(s.got[0].Message.(*wrapperspb.BytesValue).Value, it.Msg.(*wrapperspb.BytesValue).Value) {
		t.Fatalf("%d bytes over frames of %d: got %d messages", size, limit, len(s.got))
	}
}

func testItem(target, sender *actor.PID, msg proto.Message) *wire.Item {
	return &wire.Item{Target: target, Sender: sender, Msg: msg, Size: uint32(proto.Size(msg))}
}

func text(s string) *wrapperspb.StringValue { return wrapperspb.String(s) }

// pattern is n bytes of which no two itemQueue are the same.
func pattern(n int) *wrapperspb.BytesValue {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(i ^ i>>8 ^ i>>16)
	}
	return wrapperspb.Bytes(b)
}
