package turn_test

import (
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/fixture"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/harness"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/settings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/keystates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/replies"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

var (
	add       turn.Handler = fixture.Add[*turn.Turn]
	one                    = wrapperspb.Int64(1)
	testGroup              = partition.Group{Kind: "sum", KindID: 1}
)

// newBatch returns a batch without a budget.
func newBatch(s replica.State, handler turn.Handler, now time.Time) *turn.Batch {
	p := &turn.Partition{
		Group: testGroup, Handler: handler, Settings: settings.Settings{}.WithDefaults(), IDRetention: replies.IDRetention,
		Directory: func() keymap.Directory { return keymap.NoDirectory }, Decoding: &atomic.Int64{}, Runner: harness.KindOf(harness.NewLocal(now, []turn.Partition{{}}), "").Runner,
	}
	clock := &entry.Clock{ElapsedMs: now.UnixMilli(), WallMs: now.UnixMilli()}
	return turn.NewBatch(p, turn.Start{State: s, TimeMs: now.UnixMilli(), Clock: clock})
}

// partitionState applies batches one after the other, as a group does.
type partitionState struct {
	t       testing.TB
	state   replica.State
	now     time.Time
	number  uint64
	callers map[uint64]*turn.Caller
}

func newPartitionState(t testing.TB) *partitionState {
	return &partitionState{t: t, now: time.UnixMilli(1_000_000), callers: map[uint64]*turn.Caller{}}
}

func (p *partitionState) caller(node uint64) *turn.Caller {
	if p.callers[node] == nil {
		p.callers[node] = &turn.Caller{Node: node, Incarnation: 1}
	}
	return p.callers[node]
}

func (p *partitionState) request(node uint64, key string, m proto.Message) *turn.Request {
	p.number++
	return &turn.Request{Caller: p.caller(node), Number: p.number, Key: key, Message: consensus.Pack(m)}
}

// run evaluates requests as one batch, applies its entry and returns the answers.
func (p *partitionState) run(requests ...*turn.Request) []*protocol.Reply {
	p.t.Helper()
	b := newBatch(p.state, add, p.now)
	var replies []*protocol.Reply
	for _, r := range requests {
		replies = append(replies, b.Run(r))
	}
	if b.Changes() {
		b.Entry.Id, b.Entry.Term = rand.Uint64()|1, 1
		if err := replica.Check(b.Entry); err != nil {
			p.t.Fatal(err)
		}
		next, err := p.state.Apply(1, b.Entry)
		if err != nil {
			p.t.Fatal(err)
		}
		sameAfter(p.t, b, next)
		p.state = next
	}
	return replies
}

func (p *partitionState) sum(key string) int64 {
	p.t.Helper()
	v := &wrapperspb.Int64Value{}
	if err := proto.Unmarshal(keystates.Get(p.state.Tx(), key), v); err != nil {
		p.t.Fatal(err)
	}
	return v.GetValue()
}

// sums is one partition of the handler add, whose batches a test makes itself.
type sums struct {
	*harness.Local
	*harness.Kind
	t *testing.T
}

func newSums(t *testing.T, cfg turn.Partition) sums {
	cfg.Group, cfg.Settings, cfg.IDRetention = testGroup, cfg.Settings.WithDefaults(), replies.IDRetention
	if cfg.Handler == nil {
		cfg.Handler = add
	}
	l := harness.NewLocal(time.UnixMilli(1000), []turn.Partition{cfg})
	return sums{l, harness.KindOf(l, testGroup.Kind), t}
}

// take delivers messages with these numbers, each of which adds its number to the key "k".
func (s sums) take(m *messages.Deliver, numbers ...uint64) (position uint64) {
	m.Kind = "other"
	for _, n := range numbers {
		m.Messages = append(m.Messages, &messages.Pending{Number: n, Place: messages.Outbox, Key: "from", OtherKey: "k", Message: consensus.Pack(wrapperspb.Int64(int64(n)))})
	}
	s.Commit(func(b *turn.Batch) { position = b.Inbox.Deliver(&turn.Request{}, m).GetNumber() })
	return position
}

func (s sums) expect(sum int64, deadLetters ...string) {
	s.t.Helper()
	if got := fixture.AnswerOf(s.t, s.Request(testGroup.Kind, "k", consensus.Pack(wrapperspb.Int64(0)), nil)); got != sum {
		s.t.Errorf("the sum is %d, want %d", got, sum)
	}
	if got := s.Stuck(); !slices.EqualFunc(got, deadLetters, strings.Contains) {
		s.t.Errorf("stuck are %q, want %q", got, deadLetters)
	}
}

// serve has the partition answer a request of the runtime.
func serve[T proto.Message](s sums, request proto.Message) T {
	s.t.Helper()
	answer, err := s.Serve(testGroup.Kind, request)
	fixture.Must(s.t, err)
	return answer.(T)
}
