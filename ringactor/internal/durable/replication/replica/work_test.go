package replica_test

import (
	"bytes"
	"maps"
	"os"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/fixture"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/replies"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
)

// workState has one record of each sort that long work adds, with every field set.
func workState(t *testing.T) replica.State {
	message := &anypb.Any{TypeUrl: "type.googleapis.com/shop.Reserve", Value: []byte{8, 1}}
	call := &messages.Pending{
		Number: 7, Place: messages.Inbox, Key: "stock", OtherKind: "order", OtherKey: "o-1", Message: message, Call: true,
		Name: "line-3", Awaited: 5, Tenant: "acme", NeedsRoom: true, DueMs: 900,
	}
	fork := new(store.Tx).Fork()
	replies.Deferred.Put(fork, &replies.OpenRequest{Key: "stock", Id: []byte("id"), IdIsRandom: true, Nonce: 9, Request: call})
	messages.AwaitedTable.Put(fork, &messages.Awaited{
		Key: "stock", Name: "draft", Id: 6, OtherKind: "model", OtherKey: "m", Message: message, SinceMs: 1, DeadlineMs: 2000, Cancelled: true, Progress: message,
	})
	state, err := replica.State{}.Apply(1, &entry.Entry{Id: 1, Term: 1, Clock: &entry.Clock{ElapsedMs: 1000}, Effects: []*entry.Change{entry.Put(call)}, Records: fork.Changes()})
	fixture.Must(t, err)
	return state
}

func TestTheRecordsOfLongWorkKeepTheirFormat(t *testing.T) {
	golden, err := os.ReadFile("testdata/work.snapshot")
	fixture.Must(t, err)
	var written bytes.Buffer
	_, err = workState(t).WriteTo(&written)
	fixture.Must(t, err)
	if !bytes.Equal(written.Bytes(), golden) {
		t.Errorf("the snapshot is now %x", written.Bytes())
	}
	state, err := replica.ReadState(bytes.NewReader(golden))
	fixture.Must(t, err)
	if replies.DeferredByToken(state.Tx(), "stock", "AAAAAAAAAAlpZA") == nil {
		t.Error("a stored token doesn't find its request")
	}
	if deadlines, waiting := maps.Collect(messages.Deadlines(state.Tx())), maps.Collect(messages.Scheduled(state.Tx(), messages.RoomLane)); messages.AwaitingKeyAt(deadlines[2000]) != "stock" || waiting[7] != 900 {
		t.Errorf("the deadlines are %v, and %v wait for room", deadlines, waiting)
	}
}

func TestTheRecordsOfLingeringWorkKeepTheirFormat(t *testing.T) {
	result := &anypb.Any{TypeUrl: "type.googleapis.com/shop.Reserved", Value: []byte{8, 1}}
	record := &messages.Awaited{Key: "o-1", Name: "1/2", Id: 6, Route: 7, Lingering: &messages.Lingering{Attempt: 8, StraysMs: 9, Result: result, Handled: true}}
	fork := new(store.Tx).Fork()
	messages.AwaitedTable.Put(fork, record)
	e := &entry.Entry{Id: 1, Term: 1, Clock: &entry.Clock{ElapsedMs: 1000}, Records: fork.Changes()}
	for _, m := range []proto.Message{
		&messages.Inquiry{Name: "1/2", Awaited: 6}, &messages.InquiryReply{Open: true}, &messages.Late{Outcome: consensus.Pack(&messages.Failure{Refused: true})},
	} {
		e.Effects = append(e.Effects, entry.Put(&messages.Pending{Number: uint64(len(e.Effects) + 1), Place: messages.Inbox, Key: "o-1", Message: consensus.Pack(m)}))
	}
	state, err := replica.State{}.Apply(1, e)
	fixture.Must(t, err)
	var written bytes.Buffer
	_, err = state.WriteTo(&written)
	fixture.Must(t, err)
	golden, err := os.ReadFile("testdata/lingering.snapshot")
	fixture.Must(t, err)
	if !bytes.Equal(written.Bytes(), golden) {
		t.Errorf("the snapshot is now %x", written.Bytes())
	}
	state, err = replica.ReadState(bytes.NewReader(golden))
	fixture.Must(t, err)
	if read := messages.AwaitedTable.Get(state.Tx(), record.Position()); !proto.Equal(read, record) {
		t.Errorf("the record reads as %v", read)
	}
}

func TestTheLayoutOfAnActivityKeepsItsFormat(t *testing.T) {
	const golden = "\x10\x03\x68\x03\xf8\x01\x02\x82\x02\x081F6HjoG6"
	it := &messages.Pending{}
	fixture.Must(t, it.UnmarshalVT([]byte(golden)))
	if again, _ := it.Rescheduled(0).MarshalVT(); it.GetLayout() != "1F6HjoG6" || it.FailedAttempts() != 1 || string(again) != golden {
		t.Errorf("the record reads as %v, and is written as %q", it, again)
	}
}

func TestThePolicyOfAnActivityKeepsItsFormat(t *testing.T) {
	const golden = "\x10\x03\x8a\x02\x0a\x08\x00\x10\x02\x18\x03\x20\x04\x28\x05"
	it := &messages.Pending{}
	fixture.Must(t, it.UnmarshalVT([]byte(golden)))
	want := &messages.Policy{Attempts: new(int64(0)), TimeoutNs: 2, ProgressTimeoutNs: new(int64(3)), ShortestPauseNs: 4, LongestPauseNs: 5}
	if again, _ := it.Rescheduled(0).MarshalVT(); !proto.Equal(it.GetPolicy(), want) || string(again) != golden {
		t.Errorf("the record reads as %v, and is written as %q", it, again)
	}
}

func TestAPostponedMessageKeepsItsFormat(t *testing.T) {
	const golden = "\x0a\x01a\x12\x02id\x30\x03\x3a\x06follow"
	open := &replies.OpenRequest{}
	fixture.Must(t, open.UnmarshalVT([]byte(golden)))
	want := &replies.OpenRequest{Key: "a", Id: []byte("id"), Order: 3, Label: "follow"}
	if written, _ := want.MarshalVT(); !proto.Equal(open, want) || !open.IsPostponed() || string(written) != golden {
		t.Errorf("the record reads as %v, and is written as %q", open, written)
	}
}
