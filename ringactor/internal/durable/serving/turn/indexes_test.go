package turn_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"
	"pgregory.net/rapid"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/lowered"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/fixture"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/harness"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/settings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/indexes"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/keystates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// shelf is one partition whose program a test can replace. The state of a key is the text of its last message.
type shelf struct {
	*harness.Local
	*harness.Kind
	t rapid.TB
}

func newShelf(t rapid.TB) shelf {
	l := harness.NewLocal(time.UnixMilli(1000), []turn.Partition{{
		Group: testGroup, Settings: settings.Settings{State: (*wrapperspb.StringValue)(nil).ProtoReflect().Type()}.WithDefaults(), IDRetention: time.Minute,
		Handler: func(tn *turn.Turn, state []byte, m proto.Message) ([]byte, proto.Message, error) {
			text := m.(*wrapperspb.StringValue).GetValue()
			if wait, err := time.ParseDuration(text); err == nil {
				tn.After(wait, wrapperspb.String("reminded"))
			} else if text != "read" {
				next, err := proto.Marshal(m)
				return next, wrapperspb.Bytes(state), err
			}
			return state, wrapperspb.Bytes(state), nil
		},
	}})
	return shelf{l, harness.KindOf(l, testGroup.Kind), t}
}

func textOf(state []byte) string {
	m := &wrapperspb.StringValue{}
	_ = proto.Unmarshal(state, m)
	return m.GetValue()
}

// deploy begins a term with a program. Index n has the letters of a state from the nth on.
func (s shelf) deploy(expireAfter time.Duration, versions ...uint32) {
	declared := &indexes.Declared{Decode: func(state []byte) (any, error) { return textOf(state), nil }}
	for _, version := range versions {
		declared.All = append(declared.All, &indexes.Definition{Name: fmt.Sprint(version), Version: version, Tuples: func(value any, add func([]any)) {
			for i, letter := range value.(string) {
				if letter == '!' {
					panic("oh")
				} else if i+1 >= int(version) {
					add([]any{string(letter)})
				}
			}
		}})
	}
	s.Settings.Indexes, s.Settings.ExpireAfter = declared, expireAfter
	s.Jobs.Reset()
}

// tendIndexes takes one step of that job, if one is due.
func (s shelf) tendIndexes() {
	for task, wait := range s.Planned() {
		if _, ok := task.Progress().(turn.TendIndexes); ok && wait <= 0 {
			s.Step(task)
		}
	}
}

// put returns the text that the handler has seen.
func (s shelf) put(key, text string) string {
	seen := &wrapperspb.BytesValue{}
	reply := s.Request(testGroup.Kind, key, consensus.Pack(wrapperspb.String(text)), nil)
	if err := reply.GetMessage().UnmarshalTo(seen); err != nil {
		s.t.Fatalf("%v", reply)
	}
	return textOf(seen.GetValue())
}

func (s shelf) advance(d time.Duration) {
	if err := s.Advance(context.Background(), d); err != nil {
		s.t.Fatal(err)
	}
}

func (s shelf) keys() (all string) {
	for key := range keystates.From(s.State.Tx(), "") {
		all += key
	}
	return all
}

// query describes the entries of an index as "letter:key", or returns the reason why it doesn't answer.
func (s shelf) query(version uint32) (entries []string, reason string) {
	m := &protocol.QueryIndex{Name: fmt.Sprint(version), Version: version, To: []byte(indexes.Whole.To), Limit: 1000, Bytes: 2 << 20}
	page, err := s.Serve(testGroup.Kind, m)
	if failed, ok := errors.AsType[*partition.Error](err); ok {
		return nil, failed.Reason
	}
	for _, hit := range page.(*protocol.IndexPage).GetHits() {
		entries = append(entries, indexes.TextsAt(string(hit.GetPosition()))[0]+":"+indexes.KeyAt(string(hit.GetPosition())))
	}
	return entries, ""
}

func (s shelf) scan(version uint32) (entries []string) {
	for key, state := range keystates.From(s.State.Tx(), "") {
		for i, letter := range textOf(state) {
			if i+1 >= int(version) {
				entries = append(entries, string(letter)+":"+key)
			}
		}
	}
	slices.Sort(entries)
	return slices.Compact(entries)
}

func (s shelf) importAll(check bool, keysAndTexts ...string) *protocol.ImportedKeys {
	m := &protocol.ImportKeys{Check: check, ThenStore: check, Existing: protocol.ImportKeys_EXISTING_OVERWRITE}
	for pair := range slices.Chunk(keysAndTexts, 2) {
		m.Records = append(m.Records, &protocol.KeyRecord{Key: pair[0], State: &protocol.Payload{Json: []byte(strconv.Quote(pair[1]))}})
	}
	answer, err := s.Serve(testGroup.Kind, m)
	if err != nil {
		s.t.Fatal(err)
	}
	return answer.(*protocol.ImportedKeys)
}

func TestAnIndexThatAnswersEqualsAScan(t *testing.T) {
	keys, texts := rapid.StringMatching(`[A-F]`), rapid.StringMatching(`[xyz]{0,3}`)
	rapid.Check(t, func(t *rapid.T) {
		s := newShelf(t)
		s.Low = &lowered.Limits{lowered.StepRecords: 2}
		t.Repeat(map[string]func(*rapid.T){
			"turn": func(t *rapid.T) { s.put(keys.Draw(t, "key"), texts.Draw(t, "text")) },
			"import": func(t *rapid.T) {
				s.importAll(rapid.Bool().Draw(t, "check"), "A", texts.Draw(t, "text"), "D", texts.Draw(t, "text"))
			},
			"delete": func(t *rapid.T) { _, _ = s.Serve(testGroup.Kind, &protocol.DeleteKey{Key: keys.Draw(t, "key")}) },
			"deploy": func(t *rapid.T) {
				s.deploy(rapid.SampledFrom([]time.Duration{0, time.Hour}).Draw(t, "expiry"), rapid.SliceOfDistinct(rapid.Uint32Range(1, 3), rapid.ID).Draw(t, "indexes")...)
			},
			"step":    func(*rapid.T) { s.tendIndexes() },
			"rebuild": func(*rapid.T) { _, _ = s.Serve(testGroup.Kind, &protocol.RebuildIndex{Name: "1"}) },
			"time":    func(*rapid.T) { harness.Stall(s.Local, 40*time.Minute) },
			"": func(t *rapid.T) {
				for version := range uint32(3) {
					if got, reason := s.query(version + 1); reason == "" && !slices.Equal(got, s.scan(version+1)) {
						t.Fatalf("index %d has %v, want %v", version+1, got, s.scan(version+1))
					}
				}
			},
		})
		s.tendIndexes()
		s.advance(0)
		for _, def := range s.Settings.Indexes.List() {
			if got, reason := s.query(def.Version); reason != "" || !slices.Equal(got, s.scan(def.Version)) {
				t.Fatalf("at rest index %d has %v: %s", def.Version, got, reason)
			}
		}
		s.deploy(0)
		if s.advance(indexes.Grace); s.State.Tx().Totals() != nil {
			t.Fatalf("%v are left of removed indexes and stamps", s.State.Tx().Totals())
		}
	})
}

func TestAnIndexThatNoProgramHasStaysForAnHour(t *testing.T) {
	s := newShelf(t)
	s.deploy(0, 1)
	s.tendIndexes()
	s.put("A", "x")
	for range 2 { // the hour begins again
		s.deploy(0)
		s.advance(time.Hour - time.Millisecond)
		if _, reason := s.query(1); reason != "" {
			t.Fatal(reason)
		}
		s.deploy(0, 1)
		s.advance(0)
	}
	s.deploy(0)
	s.advance(time.Hour)
	if _, reason := s.query(1); reason != protocol.ReasonIndexUnknown || indexes.HasCatalog(s.State.Tx()) {
		t.Errorf("after an hour the index answers %q", reason)
	}
}

func TestAnImportIsIndexedOrRefused(t *testing.T) {
	s := newShelf(t)
	s.deploy(0, 1)
	s.tendIndexes()
	if got := s.importAll(true, "A", "x", "B", "!"); got.GetStored() || !strings.Contains(got.GetText(), `index "1"`) || s.keys() != "" {
		t.Errorf("the import says %v, and has stored %q", got, s.keys())
	}
	s.importAll(false, "A", strings.Repeat("x", 600<<10), "B", strings.Repeat("y", 600<<10), "C", "z")
	if _, reason := s.query(1); reason != protocol.ReasonIndexBehind {
		t.Errorf("after a large entry the index answers %q, want it to catch up", reason)
	}
	s.advance(0)
	if got, reason := s.query(1); fmt.Sprint(got) != "[x:A y:B z:C]" {
		t.Errorf("the index has %v: %s", got, reason)
	}
}

func TestChangesThatMustNotFailAreMarked(t *testing.T) {
	s := newShelf(t)
	s.deploy(0, 1)
	s.tendIndexes()
	s.Commit(func(b *turn.Batch) {
		state, _ := proto.Marshal(wrapperspb.String("!"))
		fixture.Must(t, b.CommitState("A", state))
	})
	s.advance(0)
	if _, reason := s.query(1); reason != protocol.ReasonIndexFailing {
		t.Errorf("the index answers %q", reason)
	}
}

func TestAFillWaitsAtTheBudget(t *testing.T) {
	s := newShelf(t)
	s.put("A", "x")
	s.deploy(time.Hour, 1)
	var rest turn.Rest
	s.Commit(func(b *turn.Batch) {
		b.SetBudget(noRoomAtAll{})
		_, rest = turn.TendIndexes{}.Step(b, &turn.Request{})
	})
	if _, reason := s.query(1); rest.Pause == 0 || reason != protocol.ReasonIndexFilling || indexes.Table.Len(s.State.Tx())+indexes.Stamps.Len(s.State.Tx()) > 0 {
		t.Errorf("the index answers %q after %+v", reason, rest)
	}
	s.advance(0)
	harness.Stall(s.Local, time.Hour)
	s.Commit(func(b *turn.Batch) {
		b.SetBudget(noRoomAtAll{})
		turn.ExpireKeys{}.Step(b, &turn.Request{})
	})
	if got, reason := s.query(1); reason != "" || len(got) > 0 || s.keys() != "" {
		t.Errorf("at the budget %q and %v have not expired: %s", s.keys(), got, reason)
	}
}

type noRoomAtAll struct{ consensus.Budget }

func (noRoomAtAll) Admit(uint64) error { return errors.New("it is full") }

func TestExpiryFollowsItsSetting(t *testing.T) {
	s := newShelf(t)
	expect := func(after time.Duration, want string) {
		t.Helper()
		if s.advance(after); s.keys() != want {
			t.Fatalf("at %v the keys are %q, want %q", s.Now().UTC(), s.keys(), want)
		}
	}
	s.put("A", "x")
	s.put("B", "x")
	expect(24*time.Hour, "AB")
	s.deploy(30 * time.Minute)
	s.tendIndexes()
	expect(10*time.Minute, "AB")
	s.deploy(0) // a rollback keeps the stamps right
	s.put("B", "y")
	s.importAll(true, "C", "x")
	expect(25*time.Minute, "ABC")
	s.deploy(30 * time.Minute)
	expect(0, "BC")
	s.deploy(time.Hour)
	expect(35*time.Minute-time.Millisecond, "BC")
	expect(time.Millisecond, "")
}

func TestATurnNeverSeesAKeyWhoseTimeHasCome(t *testing.T) {
	s := newShelf(t)
	s.deploy(time.Hour)
	s.tendIndexes()
	for key, reminder := range map[string]string{"A": "read", "B": "50m", "C": "70m"} {
		s.put(key, "x")
		s.put(key, reminder)
	}
	harness.Stall(s.Local, 2*time.Hour) // an outage
	if seen := s.put("A", "read"); seen != "" {
		t.Errorf("the handler has seen %q", seen)
	}
	for r := range reminders.OfKey(s.State.Tx(), "C", nil) {
		s.Commit(func(b *turn.Batch) { b.Run(&turn.Request{Key: "C", Reminder: r}) })
	}
	s.Commit(func(b *turn.Batch) { turn.ExpireKeys{}.Step(b, &turn.Request{}) })
	if s.advance(0); s.keys() != "B" || s.put("B", "read") != "reminded" {
		t.Errorf("the keys are %q, want only the one whose reminder was due before its time", s.keys())
	}
}

func TestKeysThatArePutOffHoldUpNoOthers(t *testing.T) {
	s := newShelf(t)
	s.deploy(time.Hour)
	s.tendIndexes()
	setPauses := func(paused bool) {
		for i := range turn.RecordsPerStep + 1 {
			_, err := s.Serve(testGroup.Kind, &protocol.SetPause{Key: fmt.Sprint(i), Paused: paused})
			fixture.Must(t, err)
		}
	}
	for i := range turn.RecordsPerStep + 1 {
		s.put(fmt.Sprint(i), "x")
	}
	s.put("A", "x")
	setPauses(true)
	s.advance(time.Hour + 2*time.Second)
	if left := keystates.Table.Len(s.State.Tx()); left != turn.RecordsPerStep+1 {
		t.Errorf("%d keys are left, want the paused ones", left)
	}
	setPauses(false)
	if s.advance(time.Second); s.keys() != "" {
		t.Errorf("a second after the pause %.20q are left", s.keys())
	}
}
