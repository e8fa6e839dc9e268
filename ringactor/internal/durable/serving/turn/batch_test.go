package turn_test

import (
	"bytes"
	"errors"
	"fmt"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/wrapperspb"
	"pgregory.net/rapid"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/fixture"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/settings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/events"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/keystates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/replies"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/records"
)

func TestRequestsOfABatchSeeEachOther(t *testing.T) {
	p := newPartitionState(t)
	replies := p.run(p.request(1, "a", wrapperspb.Int64(1)), p.request(2, "a", wrapperspb.Int64(2)), p.request(1, "b", wrapperspb.Int64(5)))
	if got := [3]int64{fixture.AnswerOf(t, replies[0]), fixture.AnswerOf(t, replies[1]), fixture.AnswerOf(t, replies[2])}; got != [3]int64{1, 3, 5} {
		t.Errorf("answers %v, want 1 3 5", got)
	}
	if p.sum("a") != 3 || p.sum("b") != 5 || keystates.Table.Len(p.state.Tx()) != 2 {
		t.Errorf("a is %d, b is %d, %d keys", p.sum("a"), p.sum("b"), keystates.Table.Len(p.state.Tx()))
	}
}

func TestRepeatedRequestReceivesItsFirstAnswer(t *testing.T) {
	p := newPartitionState(t)
	r := p.request(1, "a", wrapperspb.Int64(1))
	p.run(r)
	p.run(p.request(1, "a", wrapperspb.Int64(10)))
	if got := fixture.AnswerOf(t, p.run(r)[0]); got != 1 {
		t.Errorf("the repeated request is answered with %d, want 1", got)
	}
	if p.sum("a") != 11 {
		t.Errorf("a is %d, want 11", p.sum("a"))
	}
	// Another request with the same id, from another node.
	first, second := p.request(1, "a", wrapperspb.Int64(100)), p.request(2, "a", wrapperspb.Int64(100))
	first.ID, second.ID = []byte("x"), []byte("x")
	if a, b := fixture.AnswerOf(t, p.run(first)[0]), fixture.AnswerOf(t, p.run(second)[0]); a != 111 || b != 111 {
		t.Errorf("answers %d and %d, want 111 twice", a, b)
	}
	p.now = p.now.Add(replies.IDRetention + time.Second)
	p.run(p.request(1, "b", wrapperspb.Int64(1)))
	if replies.ByID(p.state.Tx(), "a", []byte("x")) != nil {
		t.Error("the id is remembered for longer than IDRetention")
	}
}

func TestAnsweredRequestsAreForgotten(t *testing.T) {
	p := newPartitionState(t)
	for range 10 {
		p.run(p.request(1, "a", wrapperspb.Int64(1)))
	}
	p.caller(1).Answered = 8
	p.run(p.request(1, "a", wrapperspb.Int64(1)))
	if n := replies.Answers.Len(p.state.Tx()); n != 3 {
		t.Errorf("%d answers are kept, want 3", n)
	}
	late := &turn.Request{Caller: p.caller(1), Number: 9, Key: "a", Message: consensus.Pack(wrapperspb.Int64(1))}
	p.caller(1).Incarnation = 2 // the node restarted
	p.run(p.request(1, "a", wrapperspb.Int64(1)))
	if n := replies.Answers.Len(p.state.Tx()); n != 1 {
		t.Errorf("%d answers are kept after the router's restart, want 1", n)
	}
	late.Caller = &turn.Caller{Node: 1, Incarnation: 1}
	if replies := p.run(late); replies[0] != nil || p.sum("a") != 12 {
		t.Errorf("a late request of the earlier process is answered with %v, a is %d, want 12", replies[0], p.sum("a"))
	}
}

func TestFailedRequestChangesNothing(t *testing.T) {
	p := newPartitionState(t)
	p.run(p.request(1, "a", wrapperspb.Int64(7)))
	before := p.state.Digest()
	for command, want := range map[string]partition.Code{"fail": partition.CodeRefused, "panic": partition.CodePanicked, "large": partition.CodeTooLarge} {
		if got := p.run(p.request(1, "a", wrapperspb.String(command)))[0].GetFailed().GetCode(); got != want {
			t.Errorf("%s: %v, want %v", command, got, want)
		}
	}
	if p.state.Digest() != before {
		t.Error("a failed request changed the state")
	}
	p.run(p.request(1, "a", wrapperspb.Int64(0)))
	if p.state.Digest() != before {
		t.Error("a read changed the state")
	}
}

func TestSnapshotHasTheWholeState(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		p := newPartitionState(t)
		for range rapid.IntRange(0, 30).Draw(rt, "batches") {
			var requests []*turn.Request
			for range rapid.IntRange(1, 5).Draw(rt, "requests") {
				var m proto.Message = wrapperspb.Int64(rapid.Int64Range(-3, 3).Draw(rt, "n"))
				if rapid.IntRange(0, 3).Draw(rt, "kind") == 0 {
					m = wrapperspb.String(rapid.SampledFrom([]string{"delete", "remind", "cancel", "fail"}).Draw(rt, "command"))
				}
				r := p.request(uint64(rapid.IntRange(1, 3).Draw(rt, "node")), fmt.Sprint("k", rapid.IntRange(0, 4).Draw(rt, "key")), m)
				if rapid.Bool().Draw(rt, "with id") {
					r.ID = []byte{byte(rapid.IntRange(0, 9).Draw(rt, "id"))}
				}
				requests = append(requests, r)
			}
			p.run(requests...)
			if rapid.IntRange(0, 4).Draw(rt, "answered") == 0 {
				p.caller(1).Answered = p.number - 1
			}
			p.now = p.now.Add(time.Duration(rapid.IntRange(0, 300).Draw(rt, "seconds")) * time.Second)
		}
		var first, second bytes.Buffer
		if _, err := p.state.WriteTo(&first); err != nil {
			rt.Fatal(err)
		}
		data := bytes.Clone(first.Bytes())
		restored, err := replica.ReadState(&first)
		if err != nil {
			rt.Fatal(err)
		}
		if restored.Digest() != p.state.Digest() {
			rt.Fatal("the restored state has another digest")
		}
		if _, err := restored.WriteTo(&second); err != nil || !bytes.Equal(second.Bytes(), data) {
			rt.Fatalf("the restored state writes another snapshot: %v", err)
		}
		damaged := bytes.Clone(data)
		damaged[rapid.IntRange(0, len(damaged)-1).Draw(rt, "at")] ^= 1 << rapid.IntRange(0, 7).Draw(rt, "bit")
		if _, err := replica.ReadState(bytes.NewReader(damaged)); !errors.Is(err, records.ErrInvalid) {
			rt.Fatalf("a damaged snapshot: %v", err)
		}
	})
}

// The package google.protobuf stands for one that had the name "google" before.
func TestRenamedPackageKeepsWhatIsStored(t *testing.T) {
	renames := settings.Renames{{Old: "google", New: "google.protobuf"}}
	old := func(n int64) *anypb.Any { return renames.Former(consensus.Pack(wrapperspb.Int64(n)))[0] }
	s := newSums(t, turn.Partition{Settings: settings.Settings{Renames: renames}, Handler: func(tn *turn.Turn, state []byte, m proto.Message) ([]byte, proto.Message, error) {
		if f, ok := m.(*turn.Failure); ok {
			m = f.Message
		}
		return add(tn, state, m)
	}})
	s.Commit(func(b *turn.Batch) {
		b.AddDueReminder("k", old(1))
		b.Enqueue(&messages.Pending{Place: messages.Inbox, Key: "k", OtherKind: "other", OtherKey: "a", Message: old(2)})
		b.Enqueue(&messages.Pending{Place: messages.Inbox, Key: "k", OtherKind: "other", OtherKey: "a", Message: turn.FailureOf(old(4), "", "")})
		b.Publish([]*events.Event{{Key: "k", Message: old(0)}})
		b.AddID(&turn.Request{Key: "k", ID: []byte("x"), Message: old(8)}, &protocol.Reply{Message: old(99)})
	})
	if err := s.Advance(t.Context(), time.Second); err != nil {
		t.Fatal(err)
	}
	request := consensus.Pack(wrapperspb.Int64(8))
	stored := s.Request(testGroup.Kind, "k", request, []byte("x")).GetMessage()
	if got := fixture.AnswerOf(t, &protocol.Reply{Message: renames.AnswerTo(request, stored)}); got != 99 {
		t.Errorf("the repeated id is answered with %d", got)
	}
	if got := renames.AnswerTo(old(8), request).MessageName(); got != "google.Int64Value" {
		t.Errorf("an old caller is answered with %s", got)
	}
	page, err := s.Serve(testGroup.Kind, &events.ReadEvents{})
	if err != nil || page.(*events.EventPage).GetEvents()[0].GetMessage().MessageName() != "google.protobuf.Int64Value" {
		t.Errorf("the events are %v, %v", page, err)
	}
	s.expect(7)
}
