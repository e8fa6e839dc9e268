package durable

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/wrapperspb"
	"pgregory.net/rapid"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/records"
)

// add adds an Int64Value to the key's sum and answers with the new sum. A StringValue is a command by name.
func add(t *Turn, state []byte, message proto.Message) ([]byte, proto.Message, error) {
	sum := &wrapperspb.Int64Value{}
	if err := proto.Unmarshal(state, sum); err != nil {
		return nil, nil, err
	}
	switch m := message.(type) {
	case *wrapperspb.Int64Value:
		sum.Value += m.GetValue()
	case *wrapperspb.StringValue:
		switch m.GetValue() {
		case "fail":
			sum.Value = -1
			return nil, nil, errors.New("no")
		case "panic":
			panic("oh")
		case "delete":
			t.Delete()
		case "remind":
			t.After(time.Second, wrapperspb.Int64(100))
		case "remind to fail":
			t.After(time.Second, wrapperspb.String("fail"))
		case "cancel":
			t.CancelReminders()
		case "large":
			return make([]byte, MaxState+1), nil, nil
		}
	}
	next, err := proto.Marshal(sum)
	return next, wrapperspb.Int64(sum.GetValue()), err
}

func pack(t testing.TB, m proto.Message) *anypb.Any {
	t.Helper()
	a, err := anypb.New(m)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// partitionState applies batches one after the other, as a group does.
type partitionState struct {
	t       testing.TB
	state   State
	now     time.Time
	number  uint64
	routers map[uint64]*router
}

func newPartitionState(t testing.TB) *partitionState {
	return &partitionState{t: t, now: time.UnixMilli(1_000_000), routers: map[uint64]*router{}}
}

func (p *partitionState) router(node uint64) *router {
	if p.routers[node] == nil {
		p.routers[node] = &router{node: node, incarnation: 1}
	}
	return p.routers[node]
}

func (p *partitionState) request(node uint64, key string, m proto.Message) *request {
	p.number++
	return &request{router: p.router(node), number: p.number, key: key, message: pack(p.t, m)}
}

// run evaluates requests as one batch, applies its entry and returns the answers.
func (p *partitionState) run(requests ...*request) []*Reply {
	p.t.Helper()
	b := newBatch(p.state, add, p.now)
	for _, r := range requests {
		b.run(r)
	}
	if b.changes() {
		b.entry.Id, b.entry.Term = rand.Uint64()|1, 1
		if err := Check(b.entry); err != nil {
			p.t.Fatal(err)
		}
		next, err := p.state.Apply(1, b.entry)
		if err != nil {
			p.t.Fatal(err)
		}
		p.state = next
	}
	return b.replies
}

func (p *partitionState) sum(key string) int64 {
	p.t.Helper()
	v := &wrapperspb.Int64Value{}
	if err := proto.Unmarshal(p.state.Get(key), v); err != nil {
		p.t.Fatal(err)
	}
	return v.GetValue()
}

func answerOf(t testing.TB, r *Reply) int64 {
	t.Helper()
	if r.GetFailed() != nil {
		t.Fatalf("request %d failed: %v", r.GetNumber(), r.GetFailed())
	}
	v := &wrapperspb.Int64Value{}
	if err := r.GetMessage().UnmarshalTo(v); err != nil {
		t.Fatal(err)
	}
	return v.GetValue()
}

func TestRequestsOfABatchSeeEachOther(t *testing.T) {
	p := newPartitionState(t)
	replies := p.run(p.request(1, "a", wrapperspb.Int64(1)), p.request(2, "a", wrapperspb.Int64(2)), p.request(1, "b", wrapperspb.Int64(5)))
	if got := [3]int64{answerOf(t, replies[0]), answerOf(t, replies[1]), answerOf(t, replies[2])}; got != [3]int64{1, 3, 5} {
		t.Errorf("answers %v, want 1 3 5", got)
	}
	if p.sum("a") != 3 || p.sum("b") != 5 || p.state.Len() != 2 {
		t.Errorf("a is %d, b is %d, %d keys", p.sum("a"), p.sum("b"), p.state.Len())
	}
}

func TestRepeatedRequestReceivesItsFirstAnswer(t *testing.T) {
	p := newPartitionState(t)
	r := p.request(1, "a", wrapperspb.Int64(1))
	p.run(r)
	p.run(p.request(1, "a", wrapperspb.Int64(10)))
	if got := answerOf(t, p.run(r)[0]); got != 1 {
		t.Errorf("the repeated request is answered with %d, want 1", got)
	}
	if p.sum("a") != 11 {
		t.Errorf("a is %d, want 11", p.sum("a"))
	}
	// Another request with the same id, from another node.
	first, second := p.request(1, "a", wrapperspb.Int64(100)), p.request(2, "a", wrapperspb.Int64(100))
	first.id, second.id = []byte("x"), []byte("x")
	if a, b := answerOf(t, p.run(first)[0]), answerOf(t, p.run(second)[0]); a != 111 || b != 111 {
		t.Errorf("answers %d and %d, want 111 twice", a, b)
	}
	p.now = p.now.Add(IDRetention + time.Second)
	p.run(p.request(1, "b", wrapperspb.Int64(1)))
	if p.state.requestID("a", []byte("x")) != nil {
		t.Error("the id is remembered for longer than IDRetention")
	}
}

func TestAnsweredRequestsAreForgotten(t *testing.T) {
	p := newPartitionState(t)
	for range 10 {
		p.run(p.request(1, "a", wrapperspb.Int64(1)))
	}
	p.router(1).answered = 8
	p.run(p.request(1, "a", wrapperspb.Int64(1)))
	if n := p.state.answers.Len(); n != 3 {
		t.Errorf("%d answers are kept, want 3", n)
	}
	late := &request{router: p.router(1), number: 9, key: "a", message: pack(t, wrapperspb.Int64(1))}
	p.router(1).incarnation = 2 // the node restarted
	p.run(p.request(1, "a", wrapperspb.Int64(1)))
	if n := p.state.answers.Len(); n != 1 {
		t.Errorf("%d answers are kept after the router's restart, want 1", n)
	}
	late.router = &router{node: 1, incarnation: 1}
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

func TestDeleteRemovesStateAndReminders(t *testing.T) {
	p := newPartitionState(t)
	p.run(p.request(1, "a", wrapperspb.Int64(7)), p.request(1, "a", wrapperspb.String("remind")), p.request(1, "b", wrapperspb.String("remind")))
	if p.state.Reminders() != 2 {
		t.Fatalf("%d reminders, want 2", p.state.Reminders())
	}
	p.run(p.request(1, "a", wrapperspb.String("remind")), p.request(1, "a", wrapperspb.String("delete")))
	if p.state.Reminders() != 1 || p.state.Len() != 0 {
		t.Errorf("%d reminders and %d keys, want 1 and 0", p.state.Reminders(), p.state.Len())
	}
}

func TestReminderIsDeliveredOnce(t *testing.T) {
	p := newPartitionState(t)
	p.run(p.request(1, "a", wrapperspb.String("remind")))
	next := p.state.nextDue(false)
	if want := p.now.Add(time.Second).UnixMilli(); next.GetId().GetDueMs() != want {
		t.Errorf("due at %d, want %d", next.GetId().GetDueMs(), want)
	}
	r := &request{key: next.GetKey(), message: next.GetMessage(), reminder: next.GetId()}
	p.run(r, r)
	p.run(r)
	if p.sum("a") != 100 || p.state.Reminders() != 0 {
		t.Errorf("a is %d with %d reminders, want 100 and 0", p.sum("a"), p.state.Reminders())
	}
}

func TestFailedReminderIsDeliveredAgainLater(t *testing.T) {
	p := newPartitionState(t)
	p.run(p.request(1, "a", wrapperspb.String("remind to fail")))
	var delays []time.Duration
	for range 12 {
		next := p.state.nextDue(false)
		delays = append(delays, time.UnixMilli(next.GetId().GetDueMs()).Sub(p.now))
		p.now = time.UnixMilli(next.GetId().GetDueMs())
		p.run(&request{key: next.GetKey(), message: next.GetMessage(), reminder: next.GetId()})
	}
	if p.state.Reminders() != 1 {
		t.Errorf("%d reminders wait, want 1", p.state.Reminders())
	}
	want := []time.Duration{time.Second, time.Second, 2 * time.Second, 4 * time.Second}
	if !slices.Equal(delays[:4], want) || delays[11] != reminderRetryMax {
		t.Errorf("delivered after %v, want %v first and %v last", delays, want, reminderRetryMax)
	}
}

func TestEntryAppliesOnlyToItsBaseAndTerm(t *testing.T) {
	var s State
	first := &Entry{Id: 1, Term: 3, Keys: []*Key{{Key: "a", State: []byte("x")}}}
	s, err := s.Apply(3, first)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		base, term uint64
	}{{0, 3}, {2, 3}, {1, 4}} {
		_, err := s.Apply(c.term, &Entry{Id: 9, Base: c.base, Term: 3})
		var refusal *consensus.Refusal
		if !errors.As(err, &refusal) || refusal.Reason != ReasonStale {
			t.Errorf("an entry on base %d in term %d: %v, want a refusal", c.base, c.term, err)
		}
	}
}

func TestSnapshotHasTheWholeState(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		p := newPartitionState(t)
		for range rapid.IntRange(0, 30).Draw(rt, "batches") {
			var requests []*request
			for range rapid.IntRange(1, 5).Draw(rt, "requests") {
				var m proto.Message = wrapperspb.Int64(rapid.Int64Range(-3, 3).Draw(rt, "n"))
				if rapid.IntRange(0, 3).Draw(rt, "kind") == 0 {
					m = wrapperspb.String(rapid.SampledFrom([]string{"delete", "remind", "cancel", "fail"}).Draw(rt, "command"))
				}
				r := p.request(uint64(rapid.IntRange(1, 3).Draw(rt, "node")), fmt.Sprint("k", rapid.IntRange(0, 4).Draw(rt, "key")), m)
				if rapid.Bool().Draw(rt, "with id") {
					r.id = []byte{byte(rapid.IntRange(0, 9).Draw(rt, "id"))}
				}
				requests = append(requests, r)
			}
			p.run(requests...)
			if rapid.IntRange(0, 4).Draw(rt, "answered") == 0 {
				p.router(1).answered = p.number - 1
			}
			p.now = p.now.Add(time.Duration(rapid.IntRange(0, 300).Draw(rt, "seconds")) * time.Second)
		}
		var first, second bytes.Buffer
		if _, err := p.state.WriteTo(&first); err != nil {
			rt.Fatal(err)
		}
		data := bytes.Clone(first.Bytes())
		restored, err := ReadState(&first)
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
		if _, err := ReadState(bytes.NewReader(damaged)); !errors.Is(err, records.ErrInvalid) {
			rt.Fatalf("a damaged snapshot: %v", err)
		}
	})
}
