package durable

import (
	"bytes"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/effects"
)

// sums is one partition of the handler add, whose batches a test makes itself.
type sums struct {
	*Local
	*localKind
	t *testing.T
}

func newSums(t *testing.T, cfg Config) sums {
	cfg.Group = testGroup
	if cfg.Handler == nil {
		cfg.Handler = add
	}
	l := NewLocal(time.UnixMilli(1000), []Config{cfg})
	return sums{l, l.kinds[testGroup.Kind], t}
}

// take delivers messages with these numbers, each of which adds its number to the key "k".
func (s sums) take(m *effects.Deliver, numbers ...uint64) (position uint64) {
	m.Kind = "other"
	for _, n := range numbers {
		m.Messages = append(m.Messages, &effects.Item{Number: n, Place: effects.Outbox, Key: "from", OtherKey: "k", Message: consensus.Pack(wrapperspb.Int64(int64(n)))})
	}
	s.commit(s.localKind, func(b *batch) { position = b.deliver(&request{}, m).GetNumber() })
	return position
}

func (s sums) expect(sum int64, deadLetters ...string) {
	s.t.Helper()
	if got := answerOf(s.t, s.Request(testGroup.Kind, "k", consensus.Pack(wrapperspb.Int64(0)), nil)); got != sum {
		s.t.Errorf("the sum is %d, want %d", got, sum)
	}
	if got := s.Stuck(); !slices.EqualFunc(got, deadLetters, strings.Contains) {
		s.t.Errorf("stuck are %q, want %q", got, deadLetters)
	}
}

func TestRepairIsReportedOnceAndStreamsResume(t *testing.T) {
	s, first := newSums(t, Config{}), &effects.Epoch{Id: 1}
	s.take(&effects.Deliver{Epoch: first}, 1, 2)
	s.take(&effects.Deliver{Epoch: first, Confirmed: &effects.Stream{Epoch: 1, Number: 1}}, 2, 4)
	s.expect(7)

	// This partition had confirmed 8 before it went back in time.
	for range 2 {
		s.take(&effects.Deliver{Epoch: first, Confirmed: &effects.Stream{Epoch: 1, Number: 8}}, 16)
		s.expect(23, "are lost")
	}
	// The sender goes back to number 4, and uses 5 again.
	for range 2 {
		s.take(&effects.Deliver{Epoch: &effects.Epoch{Id: 3, Previous: 1, PreviousLast: 4}}, 5)
		s.expect(28, "are lost", "undone the turns that sent them")
	}
	// Both are restored from one backup.
	s.take(&effects.Deliver{Epoch: &effects.Epoch{Id: 5, Previous: 3, PreviousLast: 5}, Confirmed: &effects.Stream{Epoch: 3, Number: 5}}, 6)
	s.expect(34, "are lost", "undone")
}

func TestHoldStopsMessagesAndEntriesInFlight(t *testing.T) {
	s := newSums(t, Config{})
	hold := func(step Hold_Step) bool {
		var held *Held
		s.state, held = s.state.applyHold(&Hold{Id: 9, Step: step})
		return held.GetLasted()
	}
	if hold(Hold_STEP_RENEW) || hold(Hold_STEP_END) {
		t.Error("a hold that has not begun has lasted")
	}
	inFlight := &Entry{Id: 77, Base: s.state.last}
	hold(Hold_STEP_BEGIN)
	if _, err := s.state.Apply(0, inFlight); err == nil {
		t.Error("an entry from before the hold applies behind it")
	}
	if got := s.take(&effects.Deliver{Epoch: &effects.Epoch{Id: 1}}, 1); got != 0 {
		t.Errorf("message %d was taken under a hold", got)
	}
	if !hold(Hold_STEP_RENEW) || !hold(Hold_STEP_END) || hold(Hold_STEP_END) {
		t.Error("the hold didn't last from its beginning to its end")
	}
	s.take(&effects.Deliver{Epoch: &effects.Epoch{Id: 1}}, 1)
	s.expect(1)
}

func TestHoldExpiresUnlessItIsRenewed(t *testing.T) {
	s := newSolo(t, Config{Handler: add})
	hold := func(step Hold_Step) bool {
		held, _ := s.machine.Apply(consensus.Entry{Term: 1, Command: &Hold{Id: 9, Group: testGroup.Name(), Step: step}})
		return held.(*Held).GetLasted()
	}
	hold(Hold_STEP_BEGIN)
	for i := range int64(4) {
		s.expect("k", "", 1, i+1)
		if s.RunFor(holdLifetime - time.Second); !hold(Hold_STEP_RENEW) {
			t.Fatal("the hold has ended early")
		}
	}
	if s.RunFor(holdLifetime + 2*renewInterval); hold(Hold_STEP_END) {
		t.Error("the hold has not expired")
	}
}

func TestFullInboxStopsItsStream(t *testing.T) {
	broken := true
	s := newSums(t, Config{Handler: func(turn *Turn, state []byte, m proto.Message) ([]byte, proto.Message, error) {
		if _, from := turn.Sender(); broken && from != "" {
			return nil, nil, errors.New("not yet")
		}
		return add(turn, state, m)
	}})
	var position uint64
	for range 100 {
		numbers := make([]uint64, deliveryMessages)
		for i := range numbers {
			numbers[i] = position + uint64(i) + 1
		}
		position = s.take(&effects.Deliver{Epoch: &effects.Epoch{Id: 1}}, numbers...)
	}
	if position != maxKept {
		t.Fatalf("%d messages were taken", position)
	}
	broken = false
	if err := s.Advance(t.Context(), time.Second); err != nil {
		t.Fatal(err)
	}
	s.expect(maxKept * (maxKept + 1) / 2)
}

func TestMissedTimesOfARepeatingReminderComeOnce(t *testing.T) {
	for name, c := range map[string]struct {
		set  func(*Turn)
		want []int64 // seconds
	}{
		"every": {func(t *Turn) { t.Every("x", time.Minute, wrapperspb.Int64(1)) }, []int64{1000, 1021, 1081}},
		"cron":  {func(t *Turn) { t.Cron("x", "* * * * *", wrapperspb.Int64(1)) }, []int64{1000, 1020, 1080}},
	} {
		var got []int64
		s := newSums(t, Config{Handler: func(turn *Turn, _ []byte, m proto.Message) ([]byte, proto.Message, error) {
			if _, reminded := m.(*wrapperspb.Int64Value); reminded {
				got = append(got, turn.Time().Unix())
			} else {
				c.set(turn)
			}
			return nil, nil, nil
		}})
		s.Request(testGroup.Kind, "k", consensus.Pack(wrapperspb.Bool(true)), nil)
		s.nowMs = 1_000_000
		if err := s.Advance(t.Context(), 100*time.Second); err != nil || !slices.Equal(got, c.want) {
			t.Errorf("%s: at %v, want %v: %v", name, got, c.want, err)
		}
	}
}

func TestNameIsReplacedWithinABatch(t *testing.T) {
	s := newSums(t, Config{Handler: func(turn *Turn, state []byte, m proto.Message) ([]byte, proto.Message, error) {
		if set, ok := m.(*wrapperspb.Int32Value); ok {
			turn.Remind("x", time.Second, wrapperspb.Int64(int64(set.GetValue())))
			return state, nil, nil
		}
		return add(turn, state, m)
	}})
	for _, values := range [][]int32{{1}, {2, 4, 8}} {
		s.commit(s.localKind, func(b *batch) {
			for _, v := range values {
				b.call(&request{key: "k", message: consensus.Pack(wrapperspb.Int32(v))})
			}
		})
	}
	if err := s.Advance(t.Context(), time.Minute); err != nil {
		t.Fatal(err)
	}
	s.expect(8)
}

func TestEffectsNeedTheirFeatureLevel(t *testing.T) {
	b := newBatch(State{}, func(turn *Turn, _ []byte, m proto.Message) ([]byte, proto.Message, error) {
		turn.Publish(m)
		return []byte{1}, nil, nil
	}, time.UnixMilli(1))
	if _, failed := b.call(&request{key: "k", message: pack(t, one)}); failed.GetCode() != partition.CodeUnavailable || b.changes() {
		t.Errorf("got %v and the entry %v", failed, b.entry)
	}
}

// The package google.protobuf stands for one that had the name "google" before.
func TestRenamedPackageKeepsWhatIsStored(t *testing.T) {
	renames := effects.Renames{{Old: "google", New: "google.protobuf"}}
	old := func(n int64) *anypb.Any { return renames.Former(consensus.Pack(wrapperspb.Int64(n)))[0] }
	s := newSums(t, Config{Settings: effects.Settings{Renames: renames}, Handler: func(turn *Turn, state []byte, m proto.Message) ([]byte, proto.Message, error) {
		if f, ok := m.(*Failure); ok {
			m = f.Message
		}
		return add(turn, state, m)
	}})
	s.commit(s.localKind, func(b *batch) {
		b.addReminder(b.newReminder("k", old(1), 0, false))
		b.enqueue(&effects.Item{Place: effects.Inbox, Key: "k", OtherKind: "other", OtherKey: "a", Message: old(2)})
		b.enqueue(&effects.Item{Place: effects.Inbox, Key: "k", OtherKind: "other", OtherKey: "a", Message: failureOf(old(4), "", "")})
		b.addEffects(effect{events: []*effects.Event{{Key: "k", Message: old(0)}}})
		b.addID(&request{key: "k", id: []byte("x"), message: old(8)}, &Reply{Message: old(99)})
	})
	if err := s.Advance(t.Context(), time.Second); err != nil {
		t.Fatal(err)
	}
	request := consensus.Pack(wrapperspb.Int64(8))
	stored := s.Request(testGroup.Kind, "k", request, []byte("x")).GetMessage()
	if got := answerOf(t, &Reply{Message: renames.AnswerTo(request, stored)}); got != 99 {
		t.Errorf("the repeated id is answered with %d", got)
	}
	if got := renames.AnswerTo(old(8), request).MessageName(); got != "google.Int64Value" {
		t.Errorf("an old caller is answered with %s", got)
	}
	page, err := s.Serve(testGroup.Kind, &effects.ReadEvents{})
	if err != nil || page.(*effects.EventPage).GetEvents()[0].GetMessage().MessageName() != "google.protobuf.Int64Value" {
		t.Errorf("the events are %v, %v", page, err)
	}
	s.expect(7)
}

// The file is stored data: it is never written again.
func TestGoldenSnapshotWithEffects(t *testing.T) {
	message := pack(t, one)
	state, err := State{}.Apply(0, &Entry{
		Id: 1, TimeMs: 3000, Clock: &Clock{ElapsedMs: 1500, WallMs: 3000},
		Added: []*Reminder{
			{Id: &ReminderID{DueMs: 9000, Number: 1}, Key: "a", Message: message, Name: "daily", Cron: "@daily"},
			{Id: &ReminderID{DueMs: 2500, Number: 2, Relative: true}, Key: "a", Message: message, Name: "tick", EveryMs: 1000},
		},
		Effects: []*effects.Change{
			effects.Begin(&effects.Epoch{Id: 5, Origin: 6, Floor: 100, Previous: 3, PreviousLast: 50}),
			effects.Put(&effects.Item{Number: 101, Place: effects.Outbox, Key: "a", OtherKind: "k", OtherKey: "b", Message: message, Call: true, Epoch: 5, KindId: 7}),
			effects.Put(&effects.Item{Number: 102, Place: effects.Inbox, Key: "a", OtherKind: "k", OtherKey: "b", Message: failureOf(message, "r", "t"), Failures: 1, Error: "e", DueMs: 2500}),
			effects.Put(&effects.Item{Number: 103, Place: effects.Activities, Key: "a", Message: message, Id: "id", SinceMs: 3000}),
			effects.Put(&effects.Item{Number: 104, Place: effects.DeadLetters, Key: "a", Message: message, Outgoing: true}),
			effects.Advance(&effects.Stream{Kind: "k", Partition: 1, Epoch: 9, Number: 20}),
			effects.Advance(&effects.Stream{Kind: "k", Partition: 1, Epoch: 3, Number: 40, KindId: 7}),
			effects.Publish(&effects.Event{Number: 105, Key: "a", Message: message}),
			effects.Publish(&effects.Event{Number: 106, Key: "a", Message: message, TimeMs: 3000, ElapsedMs: 1500}),
			effects.DropEvents(105),
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	state, _ = state.applyHold(&Hold{Id: 8, ClusterId: "c", Group: "g"})
	var got bytes.Buffer
	if _, err := state.WriteTo(&got); err != nil {
		t.Fatal(err)
	}
	const file = "testdata/snapshot-v3.bin"
	if want, err := os.ReadFile(file); err != nil || !bytes.Equal(got.Bytes(), want) {
		t.Errorf("the snapshot differs from %s: %v", file, err)
	}
	if reread(t, state).Digest() != state.Digest() {
		t.Errorf("%s has another digest than its state", file)
	}
}

func TestEventsAtTheirSizeCostFewEntries(t *testing.T) {
	const limit, events = 64 << 10, 1000
	s := newSolo(t, Config{Settings: effects.Settings{EventBytes: limit}, Handler: func(turn *Turn, _ []byte, m proto.Message) ([]byte, proto.Message, error) {
		turn.Publish(m)
		return nil, nil, nil
	}})
	drops, before := 0, int64(0)
	for range events {
		s.run(s.request("k", "", one))
		bytes := s.replica.effects().EventBytes()
		if bytes > limit {
			t.Fatalf("the events have %d bytes", bytes)
		}
		if bytes <= before {
			drops++
		}
		before = bytes
	}
	if drops == 0 || drops > events/10 {
		t.Errorf("%d of %d events were followed by a drop", drops, events)
	}
}
