package durable

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/effects"
)

// operated is a server whose handler fails on request, until it is mended.
type operated struct {
	*solo
	mended   bool
	turns    []string // that have succeeded
	findings map[string]string
	sent     uint64 // the number of the last message from another partition
}

func newOperated(t *testing.T, settings effects.Settings) *operated {
	o := &operated{findings: map[string]string{}}
	o.solo = newSolo(t, Config{Handler: o.handle, Settings: settings})
	o.system.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		if p, ok := ctx.Message().(*actors.Problem); ok {
			if o.findings[p.Cause] = p.Message; p.Message == "" {
				delete(o.findings, p.Cause)
			}
		}
	}, actors.Named(actors.NameHealth)))
	return o
}

func (o *operated) handle(t *Turn, state []byte, message proto.Message) ([]byte, proto.Message, error) {
	text, _ := message.(*wrapperspb.StringValue)
	step := text.GetValue()
	if f, ok := message.(*Failure); ok {
		step = f.Reason
	}
	switch {
	case step == "remind":
		t.Every("tick", time.Second, wrapperspb.String("fail"))
	case step == "run":
		t.Run(wrapperspb.Int64(1))
	case step == "send":
		t.Send("nowhere", "k", text)
	case step == "fail" && !o.mended:
		return nil, nil, errors.New("out of order")
	case step == "refuse" && !o.mended:
		return nil, nil, &consensus.Refusal{Reason: "no", Message: "never"}
	}
	o.turns = append(o.turns, step)
	return state, nil, nil
}

func operate[T proto.Message](o *operated, request proto.Message) T {
	o.t.Helper()
	reply := o.run(o.request("", "", request))
	answer, err := consensus.Unpack(reply.GetMessage())
	if err != nil {
		o.t.Fatalf("%T: %v", request, reply.GetFailed())
	}
	return answer.(T)
}

func (o *operated) deliver(key string, steps ...string) {
	m := &effects.Deliver{Kind: "other", Epoch: &effects.Epoch{Id: 1}}
	for _, step := range steps {
		o.sent++
		m.Messages = append(m.Messages, &effects.Item{Number: o.sent, Place: effects.Outbox, Key: "from", OtherKey: key, Message: consensus.Pack(wrapperspb.String(step))})
	}
	operate[*effects.Delivered](o, m)
}

func (o *operated) stuck() []*effects.ItemView {
	return operate[*effects.ItemList](o, &effects.ListItems{Selection: &effects.Selection{Stuck: true}, Limit: 100}).GetItems()
}

func (o *operated) resolveAll(s *effects.Selection, drop bool) (count uint32) {
	for from := (&effects.Bookmark{}); from != nil; {
		page := operate[*effects.ResolvedItems](o, &effects.ResolveItems{Selection: s, From: from, Drop: drop})
		count, from = count+page.GetCount(), page.GetNext()
	}
	return count
}

func (o *operated) expectFinding(after time.Duration, cause, part string) {
	o.t.Helper()
	o.RunFor(after)
	if got := o.findings[cause]; (got == "") != (part == "") || !strings.Contains(got, part) {
		o.t.Fatalf("the finding %s is %q, want %q", cause, got, part)
	}
}

func TestAMessageThatKeepsFailingIsReportedUntilItIsRetried(t *testing.T) {
	o := newOperated(t, effects.Settings{})
	o.deliver("a", "fail", "second")
	o.expectFinding(25*time.Second, causeMessagesFailing, "")
	o.expectFinding(15*time.Second, causeMessagesFailing, "(1): the oldest, a google.protobuf.StringValue, has failed 6 times")
	items := o.stuck()
	if len(items) != 2 || !strings.Contains(items[0].Error, "out of order") || items[1].WaitsFor != items[0].Ref.Number || string(items[1].Message.Json) != `"second"` {
		t.Fatalf("stuck are %v", items)
	}
	o.mended = true
	if n := o.resolveAll(&effects.Selection{Key: "b"}, false); n != 0 {
		t.Errorf("%d items of another key were retried", n)
	}
	if n := o.resolveAll(&effects.Selection{Key: "a"}, false); n != 1 || !slices.Equal(o.turns, []string{"fail", "second"}) {
		t.Errorf("%d retried, with the turns %q", n, o.turns)
	}
	o.expectFinding(renewInterval, causeMessagesFailing, "")
}

func TestAnActivityThatKeepsFailingIsReportedUntilItIsDropped(t *testing.T) {
	run := func(context.Context, string, proto.Message) (proto.Message, error) { return nil, errors.New("down") }
	o := newOperated(t, effects.Settings{Activities: []effects.Activity{{Message: wrapperspb.Int64(0).ProtoReflect().Type(), Run: run}}})
	o.run(o.request("a", "", wrapperspb.String("run")))
	o.expectFinding(14*time.Second, causeActivitiesFailing, "")
	o.expectFinding(30*time.Second, causeActivitiesFailing, "activities keep failing (1)")
	if n := o.resolveAll(&effects.Selection{Type: "google.protobuf.Int64Value"}, true); n != 1 || !slices.Equal(o.turns, []string{"run", reasonDropped}) {
		t.Errorf("%d dropped, with the turns %q", n, o.turns)
	}
	o.expectFinding(renewInterval, causeActivitiesFailing, "")
}

func TestDeadLettersThatAreRefusedAgainAreRetriedOnce(t *testing.T) {
	const count = maxPageKeys + 200
	o := newOperated(t, effects.Settings{})
	for i := range 2 {
		o.deliver(fmt.Sprint(i), slices.Repeat([]string{"refuse"}, count/2)...)
	}
	o.expectFinding(renewInterval, causeDeadLetters, fmt.Sprintf("(%d)", count))
	if n := o.resolveAll(nil, false); n != count {
		t.Errorf("%d were retried", n)
	}
	lost := &effects.Deliver{Kind: "other", Epoch: &effects.Epoch{Id: 1}, Confirmed: &effects.Stream{Epoch: 1, Number: 5000}}
	operate[*effects.Delivered](o, lost)
	o.expectFinding(renewInterval, causeDeadLetters, "reports (1) that a repair")
	if n := o.resolveAll(&effects.Selection{Place: "dead_letters"}, true); n != count+1 {
		t.Errorf("%d were dropped", n)
	}
	o.expectFinding(renewInterval, causeDeadLetters, "")
}

func TestAnOutboxThatDoesNotDrainIsReported(t *testing.T) {
	o := newOperated(t, effects.Settings{})
	o.run(o.request("a", "", wrapperspb.String("send")))
	o.expectFinding(outboxPatience-time.Second, causeOutboxStuck, "")
	o.expectFinding(3*renewInterval, causeOutboxStuck, "there is no durable kind nowhere")
	if items, dropped := o.stuck(), o.resolveAll(nil, true); len(items) != 1 || dropped != 0 {
		t.Errorf("%d dropped of %v", dropped, items)
	}
	o.system.Root.Send(o.server, &consensus.LeaderChanged{Term: 2, Leader: &consensus.Peer{NodeId: 2}})
	o.expectFinding(ms, causeOutboxStuck, "")
}

func TestAFailingReminderIsRetriedAndDropped(t *testing.T) {
	o := newOperated(t, effects.Settings{})
	o.run(o.request("a", "", wrapperspb.String("remind")))
	o.expectFinding(20*time.Second, causeRemindersFailing, "1 reminders")
	before := o.stuck()[0]
	if before.Name != "tick" || !strings.Contains(before.Error, "out of order") {
		t.Errorf("the reminder is %v", before)
	}
	o.run(o.request("", "", &effects.ResolveReminder{Ref: before.Ref}))
	if after := o.stuck()[0]; after.Failures != before.Failures+1 || after.EveryMs != 1000 {
		t.Errorf("%v after a retry of %v", after, before)
	}
	if r := o.run(o.request("", "", &effects.ResolveReminder{Ref: before.Ref, Drop: true})); r.GetFailed().GetCode() != partition.CodeNotFound {
		t.Errorf("with its old id: %v", r)
	}
	if n := o.resolveAll(&effects.Selection{Place: effects.PlaceReminders}, true); n != 1 || o.replica.State().Reminders() != 0 {
		t.Errorf("%d dropped", n)
	}
	o.expectFinding(renewInterval, causeRemindersFailing, "")
}

// panicking is a type whose messages can't be made.
type panicking struct{ protoreflect.MessageType }

func (panicking) New() protoreflect.Message { panic("no") }

var durationType = (&durationpb.Duration{}).ProtoReflect().Type()

func TestPayloadsHaveTheirEncodingWhereJSONLosesSomething(t *testing.T) {
	for name, c := range map[string]struct {
		of      protoreflect.MessageType
		encoded string
		json    string
		binary  bool
	}{
		"plain":         {durationType, "\x08\x02", `"2s"`, false},
		"unknown field": {durationType, "\x08\x02\x78\x01", `"2s"`, true},
		"damaged":       {durationType, "\x08", "", true},
		"unknown type":  {nil, "", "", true},
		"panic":         {panicking{durationType}, "\x08\x02", "", true},
	} {
		p := show(&effects.Payload{}, c.of, []byte(c.encoded))
		if string(p.Json) != c.json || (p.Binary != nil) != c.binary || c.binary && string(p.Binary) != c.encoded {
			t.Errorf("%s: %v", name, p)
		}
	}
}

// spent is a budget that admits nothing.
type spent struct{ consensus.Budget }

func (spent) Admit(uint64) error { return errors.New("full") }

func TestImportRefusesWhatNoTurnCouldStore(t *testing.T) {
	o := newOperated(t, effects.Settings{State: durationType, Renames: effects.Renames{{Old: "old", New: "google.protobuf"}}})
	state := &effects.Payload{Type: "old.Duration", Json: []byte(`"2s"`)}
	reminding := func(r ...*effects.ReminderRecord) *effects.KeyRecord {
		return &effects.KeyRecord{Key: "b", Reminders: r}
	}
	store := func(records ...*effects.KeyRecord) *effects.ImportedKeys {
		return operate[*effects.ImportedKeys](o, &effects.ImportKeys{Records: records})
	}
	if got := store(&effects.KeyRecord{Key: "a", State: state}); got.Done != 1 || string(o.replica.State().Get("a")) != "\x08\x02" {
		t.Fatalf("a state with its former name: %v", got)
	}
	for want, record := range map[string]*effects.KeyRecord{
		`key "a" exists`:               {Key: "a", State: state},
		"want 1 to 1024 bytes":         {State: state},
		`of type "shop.Cart"`:          {Key: "b", State: &effects.Payload{Type: "shop.Cart", Binary: []byte{}}},
		"is no google.protobuf.Durat":  {Key: "b", State: &effects.Payload{Binary: []byte{8}}},
		"Duration: unexpected token 7": {Key: "b", State: &effects.Payload{Json: []byte("7")}},
		"needs a name":                 reminding(&effects.ReminderRecord{Cron: "@daily", Message: state}),
		"no cron expression":           reminding(&effects.ReminderRecord{Name: "n", Cron: "daily", Message: state}),
		"every_ms is -1":               reminding(&effects.ReminderRecord{Name: "n", EveryMs: -1, Message: state}),
		"reminder 2: an earlier one":   reminding(&effects.ReminderRecord{Name: "n", Message: state}, &effects.ReminderRecord{Name: "n", Message: state}),
		"doesn't have this type":       reminding(&effects.ReminderRecord{Message: &effects.Payload{Type: "shop.Late", Json: []byte("{}")}}),
		"want a full name":             reminding(&effects.ReminderRecord{Message: &effects.Payload{Json: []byte("{}")}}),
	} {
		if got := store(record); got.Done != 0 || !strings.Contains(got.Text, want) {
			t.Errorf("got %v, want %q", got, want)
		}
	}
	o.machine.(consensus.Budgeted).UseBudget(spent{})
	if got := store(&effects.KeyRecord{Key: "b", State: state}); got.Reason != consensus.ReasonOverBudget {
		t.Errorf("at the budget: %v", got)
	}
	if r := o.run(o.request("", "", &effects.DeleteKey{Key: "a"})); r.Failed != nil || o.replica.State().Len()+o.replica.State().Reminders() != 0 {
		t.Errorf("a deletion at the budget: %v", r)
	}
}

func TestImportStoresAtOnceOnlyIfAllRecordsPass(t *testing.T) {
	o := newOperated(t, effects.Settings{State: (&wrapperspb.BytesValue{}).ProtoReflect().Type()})
	state, tick := &effects.Payload{Json: []byte(`"YQ=="`)}, &effects.Payload{Type: "google.protobuf.Duration", Json: []byte(`"2s"`)}
	plain := func(key string) *effects.KeyRecord { return &effects.KeyRecord{Key: key, State: state} }
	reminding := func(key string) *effects.KeyRecord {
		return &effects.KeyRecord{Key: key, Reminders: []*effects.ReminderRecord{{DueMs: 1 << 50, Message: tick}}}
	}
	large := func(key string) *effects.KeyRecord {
		encoded, _ := proto.Marshal(wrapperspb.Bytes(make([]byte, maxImportedAtOnce/2)))
		return &effects.KeyRecord{Key: key, State: &effects.Payload{Binary: encoded}}
	}
	for _, c := range []struct {
		name            string
		records         []*effects.KeyRecord
		done, skipped   int
		stored          bool
		keys, reminders int // afterwards
	}{
		{"the last is wrong", []*effects.KeyRecord{plain("a"), reminding("b"), {Key: "c", State: tick}}, 2, 0, false, 0, 0},
		{"too large for an entry", []*effects.KeyRecord{large("a"), large("b")}, 2, 0, false, 0, 0},
		{"all are right", []*effects.KeyRecord{plain("a"), reminding("b"), reminding("c"), plain("d")}, 4, 0, true, 2, 2},
		{"two exist", []*effects.KeyRecord{plain("b"), plain("e"), reminding("a")}, 3, 2, true, 3, 2},
	} {
		got := operate[*effects.ImportedKeys](o, &effects.ImportKeys{Records: c.records, Existing: effects.ImportKeys_EXISTING_SKIP, Check: true, ThenStore: true})
		s := o.replica.State()
		if int(got.Done) != c.done || len(got.Skipped) != c.skipped || got.Stored != c.stored || s.Len() != c.keys || s.Reminders() != c.reminders {
			t.Errorf("%s: %v, and there are %d keys and %d reminders", c.name, got, s.Len(), s.Reminders())
		}
	}
	if got := string(o.replica.State().Get("e")); got != "\x0a\x01a" {
		t.Errorf("the state is %q", got)
	}
}

func TestImportMeasuresBeforeItDecodes(t *testing.T) {
	list := &structpb.ListValue{}
	o := newOperated(t, effects.Settings{State: list.ProtoReflect().Type()})
	lists := func(n int) *effects.Payload {
		return &effects.Payload{Type: "google.protobuf.ListValue", Json: []byte("[" + strings.Repeat("[],", n) + "[]]")}
	}
	store := func(record *effects.KeyRecord) *effects.ImportedKeys {
		return operate[*effects.ImportedKeys](o, &effects.ImportKeys{Records: []*effects.KeyRecord{record}})
	}
	part := &effects.NamedValue{Name: "a", Value: lists(200_000)}
	for name, record := range map[string]*effects.KeyRecord{
		"JSON":     {Key: "a", State: lists(600_000)},
		"binary":   {Key: "a", State: &effects.Payload{Binary: []byte(strings.Repeat("\x0a\x00", 1_000_000))}},
		"reminder": {Key: "a", Reminders: []*effects.ReminderRecord{{Message: lists(600_000)}}},
		"items":    {Key: "a", Collections: []*effects.CollectionView{{Name: "c", Type: part.Value.Type, Items: []*effects.NamedValue{part, part, part}}}},
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		got := store(record)
		runtime.ReadMemStats(&after)
		if allocated := (after.TotalAlloc - before.TotalAlloc) >> 20; partition.Code(got.Code) != partition.CodeTooLarge || allocated > 24 {
			t.Errorf("%s: got %v after %d MiB were allocated", name, got, allocated)
		}
	}
	if got := store(&effects.KeyRecord{Key: "a", State: lists(1000)}); got.Done != 1 {
		t.Errorf("a state of the usual size: %v", got)
	}
}

func TestStatsAreOfTheLastMinute(t *testing.T) {
	o := newOperated(t, effects.Settings{})
	for _, key := range []string{"a", "b", "a"} {
		o.run(o.request(key, "", wrapperspb.String("")))
	}
	o.stalled = true
	o.send(o.request("a", "", wrapperspb.String("remind")))
	o.RunFor(50 * ms)
	o.commit()
	o.RunFor(ms)
	o.run(o.request("c", "", wrapperspb.String("refuse")))
	stats := operate[*effects.Stats](o, &effects.GetStats{})
	if stats.Requests != 5 || stats.FailedRequests != 1 || stats.HotKeys[0].Key != "a" || stats.HotKeys[0].Turns != 3 || stats.Latencies[effects.LatencyBucket(50*ms)] != 1 {
		t.Errorf("got %v", stats)
	}
	o.RunFor(2*loadPeriod + renewInterval)
	if stats = operate[*effects.Stats](o, &effects.GetStats{}); stats.Requests != 0 || stats.Reminders == 0 || stats.SpanMs < 30_000 || stats.SpanMs > 65_000 {
		t.Errorf("after a minute: %v", stats)
	}
}

func TestHotKeysAreFoundAmongManyWithFewSamples(t *testing.T) {
	const turns = 200_000
	var l load
	for i := range turns {
		key := fmt.Sprint(i)
		if i%10 == 0 {
			key = "hot"
		}
		l.countMessage(key)
	}
	stats := &effects.Stats{}
	l.describe(stats, time.Minute)
	if len(stats.HotKeys) != 1 || stats.HotKeys[0].Key != "hot" || stats.HotKeys[0].Turns < turns/10*0.8 || stats.HotKeys[0].Turns > turns/10*1.2 {
		t.Errorf("the hot keys are %v", stats.HotKeys)
	}
	if i := slices.IndexFunc(l.current.samples.keys[:], func(k hotKey) bool { return k.key == "hot" }); l.current.samples.keys[i].hits > turns/10/20 {
		t.Errorf("more than a twentieth of the turns was sampled: %+v", l.current.samples.keys[i])
	}
	if n := testing.AllocsPerRun(5000, func() { l.countMessage("other") }); n != 0 {
		t.Errorf("%v allocations for a turn", n)
	}
}

func TestLatencyBucketsAreAQuarterWide(t *testing.T) {
	for d := 4 * time.Microsecond; d < 30*time.Minute; d += d / 7 {
		if bound := effects.LatencyBound(effects.LatencyBucket(d)); bound <= d || bound > d+d/4 {
			t.Errorf("%v is in the bucket up to %v", d, bound)
		}
	}
}
