package remote

import (
	"fmt"
	"testing"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/remote/internal/wire"
	"github.com/hupe1980/rivven-cluster/remote/transport"
)

func testItem(target, sender *actor.PID, msg proto.Message) *wire.Item {
	return &wire.Item{Target: target, Sender: sender, Msg: msg, Size: uint32(proto.Size(msg))}
}

func body(t testing.TB, framed []byte) []byte {
	t.Helper()
	length, n := protowire.ConsumeVarint(framed)
	if n < 0 || int(length) != len(framed)-n {
		t.Fatalf("a length of %d before %d bytes", length, len(framed)-n)
	}
	return framed[n:]
}

// The frames that are written by hand match the schema.
func TestFramesFollowTheSchema(t *testing.T) {
	e := wire.NewEncoder("a:1", transport.StreamFrameMax, true)
	it := testItem(actor.NewPID("b:1", "x"), &actor.PID{Address: "a:1", Id: "y", RequestId: 7}, text("hello"))
	it.Headers = map[string]string{"b": "2", "a": "1"}
	payload, _ := proto.Marshal(it.Msg.(proto.Message))
	name := "google.protobuf.StringValue"
	slotX, slotY := wire.SlotOf("", "x"), wire.SlotOf("", "y")
	for i, want := range []*wire.Frame{
		{Target: slotX, TargetId: "x", Sender: slotY, SenderId: "y", SenderRequestId: 7, Type: 1, TypeName: name, Headers: []string{"a", "1", "b", "2"}, Payload: payload},
		{Target: slotX, Sender: slotY, SenderRequestId: 7, Type: 1, Headers: []string{"a", "1", "b", "2"}, Payload: payload},
	} {
		b, err := e.Append(nil, it)
		if err != nil {
			t.Fatal(err)
		}
		var got wire.Frame
		if err := proto.Unmarshal(body(t, b), &got); err != nil || !proto.Equal(&got, want) {
			t.Errorf("frame %d: %v, %v; want %v", i, &got, err, want)
		}
	}
	for _, it := range []*wire.Item{
		{Kind: uint8(wire.Frame_WATCH), Target: actor.NewPID("b:1", "x"), Sender: actor.NewPID("nonhost", "y")},
		{Kind: uint8(wire.Frame_UNWATCH), Target: actor.NewPID("b:1", "x"), Sender: actor.NewPID("c:1", "y")},
		{Kind: uint8(wire.Frame_TERMINATED), Target: actor.NewPID("b:1", "x"), Sender: actor.NewPID("a:1", "y"), Reason: 2},
		{Kind: uint8(wire.Frame_STOP), Target: actor.NewPID("b:1", "x")},
		{Kind: uint8(wire.Frame_HEARTBEAT)},
	} {
		b, err := wire.NewEncoder("a:1", transport.StreamFrameMax, false).Append(nil, it)
		if err != nil {
			t.Fatal(err)
		}
		kind := wire.Frame_Kind(it.Kind)
		want := &wire.Frame{Kind: kind, Reason: uint32(it.Reason)}
		if it.Target != nil {
			want.TargetId = it.Target.Id
		}
		if it.Sender != nil {
			want.SenderId = it.Sender.Id
			if it.Sender.Address == "c:1" {
				want.SenderAddress = "c:1"
			}
		}
		if kind == wire.Frame_HEARTBEAT {
			want.Padding = make([]byte, wire.HeartbeatPaddingSize)
			if len(b) < 24 {
				t.Errorf("a heartbeat of %d bytes: a stateless reset needs 24 and more", len(b))
			}
		}
		var got wire.Frame
		if err := proto.Unmarshal(body(t, b), &got); err != nil || !proto.Equal(&got, want) {
			t.Errorf("%v: %v, %v; want %v", kind, &got, err, want)
		}
	}
}

func TestDeframerTakesAnyCut(t *testing.T) {
	var stream []byte
	var want []int
	for i := range 200 {
		n := i * i % 7000
		stream = append(stream, transport.AppendLength(make([]byte, n))...)
		want = append(want, n)
	}
	for _, cut := range []int{1, 2, 7, 1000, 4096, 100000, len(stream)} {
		in := &lengths{}
		d := transport.NewDeframer(actors.Default, in)
		for rest := stream; len(rest) > 0; {
			n := min(cut, len(rest))
			if err := d.Feed(rest[:n]); err != nil {
				t.Fatal(err)
			}
			rest = rest[n:]
		}
		if fmt.Sprint(in.got) != fmt.Sprint(want) {
			t.Fatalf("cut at %d: %v", cut, in.got)
		}
		if partial, frames := d.Partial(); partial || frames != 200 {
			t.Fatalf("cut at %d: partial %v after %d frames", cut, partial, frames)
		}
	}
	d := transport.NewDeframer(actors.Default, &lengths{})
	if err := d.Feed([]byte{0x80, 0x80, 0x80, 0x02, 1, 2}); err != nil || len(d.Buf) > transport.ReadBufferMin {
		t.Fatalf("4 MiB announced and two bytes sent: %v, a buffer of %d", err, len(d.Buf))
	}
}

type lengths struct{ got []int }

func (l *lengths) Receive(b []byte) error { l.got = append(l.got, len(b)); return nil }

func FuzzFrame(f *testing.F) {
	e := wire.NewEncoder("a:1", transport.StreamFrameMax, true)
	var stream []byte
	for _, to := range []string{"x", "y", "x"} {
		stream, _ = e.Append(stream, testItem(actor.NewPID("b:1", to), actor.NewPID("a:1", "z"), text("hello")))
	}
	f.Add(stream, uint8(3))
	f.Add([]byte{0x81, 0x80, 0x80, 0x02, 0}, uint8(1))
	f.Fuzz(func(t *testing.T, b []byte, cut uint8) {
		in := &lengths{}
		d := transport.NewDeframer(actors.Bulk, in)
		step := int(cut) + 1
		for len(b) > 0 {
			n := min(step, len(b))
			if d.Feed(b[:n]) != nil {
				return
			}
			b = b[n:]
		}
		if len(d.Buf) > 2*(transport.BulkFrameMax+transport.ReadBufferMax) {
			t.Fatalf("a buffer of %d bytes", len(d.Buf))
		}
		for _, n := range in.got {
			if n > transport.BulkFrameMax {
				t.Fatalf("a frame of %d bytes got through", n)
			}
		}
	})
}

// A stream of large frames reuses its buffers and keeps none when it is idle.
func TestLargeFramesReuseTheirBuffers(t *testing.T) {
	in := &lengths{}
	d := transport.NewDeframer(actors.Bulk, in)
	frame := transport.AppendLength(make([]byte, transport.BulkFrameMax))
	feed := func() {
		in.got = in.got[:0]
		if err := d.Feed(frame); err != nil {
			t.Fatal(err)
		}
	}
	feed()
	if n := testing.AllocsPerRun(50, feed); n > 6 { // heads of pooled buffers, and a collection may empty the pool
		t.Errorf("%v allocations for a frame", n)
	}
	if n := len(d.Space()); n > transport.ReadBufferMax {
		t.Errorf("an idle stream keeps %d bytes", n)
	}
	b := transport.TakeLarge(transport.BulkFrameMax)
	transport.GiveLarge(b)
	transport.GiveLarge(make([]byte, 10)) // none of its kinds
	if len(b) < transport.BulkFrameMax || len(transport.TakeLarge(3)) != transport.LargeBufMin || len(transport.TakeLarge(32<<20+1)) <= 32<<20 {
		t.Error("a buffer is of another size than was asked for")
	}
}
