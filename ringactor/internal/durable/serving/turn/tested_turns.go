package turn

import (
	"bytes"
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/boundary"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/settings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/transactions"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/plain"
)

// TestOf returns the test in which a turn runs, or nil outside of a harness and a simulation.
func TestOf(t *Turn) *boundary.Test { return t.invoker.p.Test }

// IsInHarness reports whether a turn runs in a harness, and not on a real or simulated node.
func IsInHarness(t *Turn) bool { return t.invoker != nil && t.invoker.p.InHarness }

// told collects the descriptions of turns for the transcript of a test.
type told struct {
	deeds []string // what the current turn has done: see Tell
	lines []*boundary.Line
}

// Tell adds something that a turn has done to its line in the transcript of a test.
func Tell(t *Turn, deed string) { t.invoker.told.deeds = append(t.invoker.told.deeds, deed) }

// Confirm tells the test, if there is one, that the turns of the batch are committed.
func (b *Batch) Confirm() {
	for _, line := range b.invoker.told.lines {
		line.Unconfirmed = false
	}
}

// guarded calls [invoker.callHandler]. In a test it also adds the turn to the transcript, and may call the handler twice
// as an injected fault.
func (iv *invoker) guarded(r *Request) (changes, result) {
	test := iv.p.Test
	if test == nil {
		return iv.callHandler(r)
	}
	actor := boundary.Actor{Kind: iv.p.Group.Kind, Key: r.Key}
	fault := test.Faults.Draw(boundary.Occasion{Actor: actor, What: "a turn for " + nameOf(r.Message)}, boundary.RepeatedTurn)
	if fault.Sort != "" {
		test.Tell(boundary.Line{Actor: actor, IsFault: true}, "the handler runs twice for %s, and only the second call counts", nameOf(r.Message))
		observed := iv.report.Observed
		iv.callHandler(r)
		iv.report.Observed = observed
	}
	iv.told.deeds = nil
	e, res := iv.callHandler(r)
	if test.Listens() && iv.p.hasAppCode() {
		iv.tellTurn(actor, r, &e, res)
	}
	if res.stack != "" {
		iv.guard.reportPanic(r, nameOf(r.Message)+": "+res.failed.GetMessage(), res.stack)
	}
	return e, res
}

// delayInTest returns for how long a test's injected delay keeps a new message from another key in the inbox, or 0.
// Later messages between the same keys wait for it, and all others overtake it.
func (in *inbox) delayInTest(it *messages.Pending) time.Duration {
	test := in.p.Test
	if test == nil || test.Faults == nil || !it.IsFromKey() || it.GetIsHop() || isInquiry(it) {
		return 0
	}
	to, from := boundary.Actor{Kind: in.p.Group.Kind, Key: it.GetKey()}, boundary.Actor{Kind: it.GetOtherKind(), Key: it.GetOtherKey()}
	if from == to || messages.FirstInInbox(in.tx, it) != nil {
		return 0
	}
	what := fmt.Sprintf("%s from %s", nameOf(it.GetMessage()), from)
	fault := test.Faults.Draw(boundary.Occasion{Actor: to, What: "the arrival of " + what}, boundary.SlowMessage)
	if fault.Sort != "" {
		test.Tell(boundary.Line{Actor: to, IsFault: true}, "%s is delayed by %v", what, fault.Delay)
	}
	return fault.Delay
}

// reportPanic tells the test, if there is one, that the app's code has panicked on an input, which may be nil.
func (g *guard) reportPanic(r *Request, text, stack string) {
	p := boundary.Panic{Actor: boundary.Actor{Kind: g.p.Group.Kind}, Text: text, Stack: stack}
	if r != nil {
		p.Key, p.HasCaller = r.Key, r.Caller != nil || r.IsStep
	}
	g.p.Test.Panicked(p)
}

func (iv *invoker) tellTurn(actor boundary.Actor, r *Request, e *changes, res result) {
	deeds := []string{"fails: " + res.failed.GetMessage()}
	if res.failed == nil {
		deeds = append(iv.deedsOf(e), iv.told.deeds...)
	}
	isRead, staysParked := len(deeds) == 0 && r.Caller != nil, res.failed != nil && r.Message.MessageName() == iv.p.Settings.Workflow.Resume
	if isRead || staysParked { // the transcript already shows the answer to a read, and why a run is parked
		return
	}
	text := "turn for " + shown{r.Message}.String()
	switch {
	case r.IsStep:
		text += " in a transaction"
	case r.Delivered != nil:
		text += ", a reminder"
	case r.Pending.IsFromKey():
		text += fmt.Sprintf(" from %s/%s", r.Pending.GetOtherKind(), r.Pending.GetOtherKey())
	}
	if len(deeds) > 0 {
		text += ": " + strings.Join(deeds, "; ")
	}
	line := &boundary.Line{Actor: actor, Text: text, Unconfirmed: res.failed == nil}
	iv.told.lines = append(iv.told.lines, line)
	iv.p.Test.OnLine(line)
}

// deedsOf describes the changes of a turn for a test's transcript. For a workflow it lists only messages and activities,
// because the rest is the runtime's bookkeeping.
func (iv *invoker) deedsOf(e *changes) (deeds []string) {
	add := func(format string, args ...any) { deeds = append(deeds, fmt.Sprintf(format, args...)) }
	s := &iv.p.Settings
	for _, it := range e.pending {
		switch {
		case it.GetPlace() == messages.Activities:
			add("starts %v", shown{it.GetMessage()})
		case it.GetMessage().MessageName() != s.Workflow.Resume:
			add("sends %v to %s/%s", shown{it.GetMessage()}, it.GetOtherKind(), it.GetOtherKey())
		}
	}
	if s.Workflow.Is() {
		return deeds
	}
	for _, r := range e.added {
		add("sets the reminder %v", shown{r.GetMessage()})
	}
	for _, event := range e.events {
		add("publishes %v", shown{event.GetMessage()})
	}
	if len(e.draft.Changes()) > 0 {
		add("changes items")
	}
	if e.deleted {
		add("deletes the key")
	} else if s.State != nil && !bytes.Equal(e.before, e.after) {
		add("stores %v", shown{settings.Named(s.State.Descriptor().FullName(), e.after)})
	}
	return deeds
}

// nameOf returns the name that the app has given to a message, such as Add or Add.Result.
func nameOf(m *anypb.Any) string {
	name := m.MessageName()
	if name.Name() == "Result" {
		return string(name.Parent().Name()) + ".Result"
	}
	return string(name.Name())
}

// maxShown is how many characters of a value a test shows.
const maxShown = 120

// shown formats a message for a test's transcript, as its name and its shortened content.
type shown struct{ packed *anypb.Any }

func (s shown) String() string {
	if s.packed == nil {
		return "nothing"
	}
	var parts []string
	message, _ := consensus.Unpack(s.packed) // for an unknown type, only the name is shown
	switch m := message.(type) {
	case nil:
	case *plain.Value:
		if text := string(m.JSON()); text != "{}" {
			parts = append(parts, text)
		}
	case *messages.Failure:
		return fmt.Sprintf("the failure of %s (%s)", nameOf(m.GetMessage()), m.GetReason())
	case *messages.Late:
		return fmt.Sprintf("the end of a step that was given up, with %v", shown{m.GetOutcome()})
	case *transactions.Transaction:
		for _, step := range m.GetSteps() {
			parts = append(parts, fmt.Sprintf("%v to %s/%s", shown{step.GetMessage()}, step.GetKind(), step.GetKey()))
		}
	case *transactions.Results:
		for _, answer := range m.GetAnswers() {
			parts = append(parts, shown{answer}.String())
		}
	default:
		parts = append(parts, strings.ReplaceAll(fmt.Sprint(m), "  ", " ")) // protobuf varies its spaces
	}
	content := strings.Join(parts, ", ")
	if cut := fmt.Sprintf("%.*s", maxShown, content); cut != content {
		content = cut + "…"
	}
	return nameOf(s.packed) + "(" + content + ")"
}

// Show formats a message for a test.
func Show(m *anypb.Any) string { return shown{m}.String() }
