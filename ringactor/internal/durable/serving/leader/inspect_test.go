package leader

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/settings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/views"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/epochs"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/keystates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// operated is a server whose handler fails on request, until it is mended.
type operated struct {
	*solo
	mended   bool
	turns    []string // that have succeeded
	findings map[string]string
	sent     uint64 // the number of the last message from another partition
}

func newOperated(t *testing.T, s settings.Settings) *operated {
	o := &operated{findings: map[string]string{}}
	o.solo = newSolo(t, options{Handler: o.handle, Settings: s})
	o.system.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		if p, ok := ctx.Message().(*actors.Problem); ok {
			if o.findings[p.Cause] = p.Message; p.Message == "" {
				delete(o.findings, p.Cause)
			}
		}
	}, actors.Named(actors.NameHealth)))
	return o
}

func (o *operated) handle(t *turn.Turn, state []byte, message proto.Message) ([]byte, proto.Message, error) {
	text, _ := message.(*wrapperspb.StringValue)
	step := text.GetValue()
	if f, ok := message.(*turn.Failure); ok {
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
	m := &messages.Deliver{Kind: "other", Epoch: &epochs.Epoch{Id: 1}}
	for _, step := range steps {
		o.sent++
		m.Messages = append(m.Messages, &messages.Pending{Number: o.sent, Place: messages.Outbox, Key: "from", OtherKey: key, Message: consensus.Pack(wrapperspb.String(step))})
	}
	operate[*messages.Delivered](o, m)
}

func (o *operated) stuck() []*protocol.PendingView {
	return operate[*protocol.PendingList](o, &protocol.ListPending{Selection: &protocol.Selection{Stuck: true}, Limit: 100}).GetPending()
}

func (o *operated) resolveAll(s *protocol.Selection, drop bool) (count uint32) {
	for from := (&protocol.Bookmark{}); from != nil; {
		page := operate[*protocol.ResolvedPending](o, &protocol.ResolvePending{Selection: s, From: from, Drop: drop})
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
	o := newOperated(t, settings.Settings{})
	o.deliver("a", "fail", "second")
	o.expectFinding(25*time.Second, causeMessagesFailing, "")
	o.expectFinding(15*time.Second, causeMessagesFailing, "(1): the oldest, a google.protobuf.StringValue, has failed 6 times")
	items := o.stuck()
	if len(items) != 2 || !strings.Contains(items[0].Error, "out of order") || items[1].WaitsFor != items[0].Ref.Number || string(items[1].Message.Json) != `"second"` {
		t.Fatalf("stuck are %v", items)
	}
	o.mended = true
	if n := o.resolveAll(&protocol.Selection{Key: "b"}, false); n != 0 {
		t.Errorf("%d items of another key were retried", n)
	}
	if n := o.resolveAll(&protocol.Selection{Key: "a"}, false); n != 1 || !slices.Equal(o.turns, []string{"fail", "second"}) {
		t.Errorf("%d retried, with the turns %q", n, o.turns)
	}
	o.expectFinding(renewInterval, causeMessagesFailing, "")
}

func TestAnActivityThatKeepsFailingIsReportedUntilItIsDropped(t *testing.T) {
	run := func(context.Context, string, proto.Message) (proto.Message, error) { return nil, errors.New("down") }
	o := newOperated(t, settings.Settings{Activities: []settings.Activity{{Message: wrapperspb.Int64(0).ProtoReflect().Type(), Run: run}}})
	o.run(o.request("a", "", wrapperspb.String("run")))
	o.expectFinding(14*time.Second, causeActivitiesFailing, "")
	o.expectFinding(30*time.Second, causeActivitiesFailing, "activities keep failing (1)")
	if n := o.resolveAll(&protocol.Selection{Type: "google.protobuf.Int64Value"}, true); n != 1 || !slices.Equal(o.turns, []string{"run", messages.ReasonDropped}) {
		t.Errorf("%d dropped, with the turns %q", n, o.turns)
	}
	o.expectFinding(renewInterval, causeActivitiesFailing, "")
}

func TestDeadLettersThatAreRefusedAgainAreRetriedOnce(t *testing.T) {
	const count = views.MaxPageKeys + 200
	o := newOperated(t, settings.Settings{})
	for i := range 2 {
		o.deliver(fmt.Sprint(i), slices.Repeat([]string{"refuse"}, count/2)...)
	}
	o.expectFinding(renewInterval, causeDeadLetters, fmt.Sprintf("(%d)", count))
	if n := o.resolveAll(nil, false); n != count {
		t.Errorf("%d were retried", n)
	}
	lost := &messages.Deliver{Kind: "other", Epoch: &epochs.Epoch{Id: 1}, Confirmed: &messages.Stream{Epoch: 1, Number: 5000}}
	operate[*messages.Delivered](o, lost)
	o.expectFinding(renewInterval, causeDeadLetters, "reports (1) that a repair")
	if n := o.resolveAll(&protocol.Selection{Place: "dead_letters"}, true); n != count+1 {
		t.Errorf("%d were dropped", n)
	}
	o.expectFinding(renewInterval, causeDeadLetters, "")
}

func TestAnOutboxThatDoesNotDrainIsReported(t *testing.T) {
	o := newOperated(t, settings.Settings{})
	o.run(o.request("a", "", wrapperspb.String("send")))
	o.expectFinding(messages.OutboxPatience-time.Second, causeOutboxStuck, "")
	o.expectFinding(3*renewInterval, causeOutboxStuck, "there is no durable kind nowhere")
	if items, dropped := o.stuck(), o.resolveAll(nil, true); len(items) != 1 || dropped != 0 {
		t.Errorf("%d dropped of %v", dropped, items)
	}
	o.system.Root.Send(o.server, &consensus.LeaderChanged{Term: 2, Leader: &consensus.Peer{NodeId: 2}})
	o.expectFinding(ms, causeOutboxStuck, "")
}

func TestAFailingReminderIsRetriedAndDropped(t *testing.T) {
	o := newOperated(t, settings.Settings{})
	o.run(o.request("a", "", wrapperspb.String("remind")))
	o.expectFinding(20*time.Second, causeRemindersFailing, "1 reminders")
	before := o.stuck()[0]
	if before.Name != "tick" || !strings.Contains(before.Error, "out of order") {
		t.Errorf("the reminder is %v", before)
	}
	o.run(o.request("", "", &protocol.ResolveReminder{Ref: before.Ref}))
	if after := o.stuck()[0]; after.Failures != before.Failures+1 || after.EveryMs != 1000 {
		t.Errorf("%v after a retry of %v", after, before)
	}
	if r := o.run(o.request("", "", &protocol.ResolveReminder{Ref: before.Ref, Drop: true})); r.GetFailed().GetCode() != partition.CodeNotFound {
		t.Errorf("with its old id: %v", r)
	}
	if n := o.resolveAll(&protocol.Selection{Place: messages.PlaceReminders}, true); n != 1 || reminders.Table.Len(o.replica.State().Tx()) != 0 {
		t.Errorf("%d dropped", n)
	}
	o.expectFinding(renewInterval, causeRemindersFailing, "")
}

// spent is a budget that admits nothing.
type spent struct{ consensus.Budget }

func (spent) Admit(uint64) error { return errors.New("full") }

func TestImportRefusesWhatNoTurnCouldStore(t *testing.T) {
	o := newOperated(t, settings.Settings{State: (&durationpb.Duration{}).ProtoReflect().Type(), Renames: settings.Renames{{Old: "old", New: "google.protobuf"}}})
	state := &protocol.Payload{Type: "old.Duration", Json: []byte(`"2s"`)}
	reminding := func(r ...*protocol.ReminderRecord) *protocol.KeyRecord {
		return &protocol.KeyRecord{Key: "b", Reminders: r}
	}
	store := func(records ...*protocol.KeyRecord) *protocol.ImportedKeys {
		return operate[*protocol.ImportedKeys](o, &protocol.ImportKeys{Records: records})
	}
	if got := store(&protocol.KeyRecord{Key: "a", State: state}); got.Done != 1 || string(keystates.Get(o.replica.State().Tx(), "a")) != "\x08\x02" {
		t.Fatalf("a state with its former name: %v", got)
	}
	for want, record := range map[string]*protocol.KeyRecord{
		`key "a" exists`:               {Key: "a", State: state},
		"want 1 to 1024 bytes":         {State: state},
		`of type "shop.Cart"`:          {Key: "b", State: &protocol.Payload{Type: "shop.Cart", Binary: []byte{}}},
		"is no google.protobuf.Durat":  {Key: "b", State: &protocol.Payload{Binary: []byte{8}}},
		"Duration: unexpected token 7": {Key: "b", State: &protocol.Payload{Json: []byte("7")}},
		"needs a name":                 reminding(&protocol.ReminderRecord{Cron: "@daily", Message: state}),
		"no cron expression":           reminding(&protocol.ReminderRecord{Name: "n", Cron: "daily", Message: state}),
		"every_ms is -1":               reminding(&protocol.ReminderRecord{Name: "n", EveryMs: -1, Message: state}),
		"reminder 2: an earlier one":   reminding(&protocol.ReminderRecord{Name: "n", Message: state}, &protocol.ReminderRecord{Name: "n", Message: state}),
		"doesn't have this type":       reminding(&protocol.ReminderRecord{Message: &protocol.Payload{Type: "shop.Late", Json: []byte("{}")}}),
		"want a full name":             reminding(&protocol.ReminderRecord{Message: &protocol.Payload{Json: []byte("{}")}}),
	} {
		if got := store(record); got.Done != 0 || !strings.Contains(got.Text, want) {
			t.Errorf("got %v, want %q", got, want)
		}
	}
	o.machine.(consensus.Budgeted).UseBudget(spent{})
	if got := store(&protocol.KeyRecord{Key: "b", State: state}); got.Reason != consensus.ReasonOverBudget {
		t.Errorf("at the budget: %v", got)
	}
	if r := o.run(o.request("", "", &protocol.DeleteKey{Key: "a"})); r.Failed != nil || keystates.Table.Len(o.replica.State().Tx())+reminders.Table.Len(o.replica.State().Tx()) != 0 {
		t.Errorf("a deletion at the budget: %v", r)
	}
}
