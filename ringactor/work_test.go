package ringactor_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

// gate is a diary whose keys defer the answer to "wait", and note the cause of each turn that has one.
type gate struct {
	rig
	tokens []string
	causes []string
}

func newGate(t *testing.T, s scripts, options ...ringactor.KindOption) *gate {
	g := &gate{}
	s["wait"] = do(func(t *ringactor.Turn) { g.tokens = append(g.tokens, t.Defer()) })
	s["open"] = do(func(t *ringactor.Turn) {
		answer := say("")
		for i, token := range g.tokens {
			answer.Value = fmt.Sprint("in-", i)
			t.Reply(token, answer)
			t.Reply(token, say("twice"))
		}
	})
	s["close"] = do(func(t *ringactor.Turn) { t.Reject(g.tokens[len(g.tokens)-1], ringactor.Refuse("closed", "not today")) })
	s["delete"] = do((*ringactor.Turn).Delete)
	s["caused"] = do(func(t *ringactor.Turn) { g.causes = append(g.causes, t.Cause()) })
	g.rig = newRig(t, s, options...)
	return g
}

func (g *gate) ask(key, line, id string) (string, error) {
	answer, err := ringactor.Request[*text](g.t.Context(), g.Harness, g.kind, key, say(line), ringactor.WithRequestID(id))
	return answer.GetValue(), err
}

func (g *gate) expectAnswer(key, id, want string, wantErr error) {
	g.t.Helper()
	if got, err := g.ask(key, "wait", id); got != want || !errors.Is(err, wantErr) {
		g.t.Errorf("request %s gets %q, %v; want %q, %v", id, got, err, want, wantErr)
	}
}

func TestADeferredRequestGetsOneAnswerUnderItsID(t *testing.T) {
	g := newGate(t, scripts{}, ringactor.RequestIDRetention(time.Minute))
	g.expectAnswer("g", "1", "", ringactor.ErrUnknownOutcome)
	g.expectAnswer("g", "2", "", ringactor.ErrUnknownOutcome)
	g.Advance(time.Hour) // the retention has not begun
	g.expectAnswer("g", "1", "", ringactor.ErrUnknownOutcome)
	if _, err := ringactor.Request[*text](t.Context(), g.Harness, g.kind, "g", wrapperspb.Bool(true), ringactor.WithRequestID("1")); !errors.Is(err, ringactor.ErrInvalid) {
		t.Errorf("the same id with another type: %v", err)
	}
	g.tell("other", "open") // the tokens are not its own
	g.expectAnswer("g", "1", "", ringactor.ErrUnknownOutcome)
	g.tell("g", "open")
	g.Advance(time.Minute - time.Second)
	g.expectAnswer("g", "1", "in-0", nil)
	g.expectAnswer("g", "2", "in-1", nil)
	g.expect("g", "wait wait open")

	// The id is free again, and the old token doesn't answer its new request.
	g.Advance(2 * time.Second)
	g.expectAnswer("g", "1", "", ringactor.ErrUnknownOutcome)
	g.tell("g", "open")
	g.expectAnswer("g", "1", "in-2", nil)
}

func TestALateRefusalIsNoRefusal(t *testing.T) {
	g := newGate(t, scripts{"wait and go": do(func(t *ringactor.Turn) { t.Defer(); t.Delete() })})
	for _, step := range [][2]string{{"close", "closed"}, {"delete", "deleted"}} {
		g.expectAnswer("g", step[0], "", ringactor.ErrUnknownOutcome)
		g.tell("g", step[0])
		if _, err := g.ask("g", "wait", step[0]); !errors.Is(err, ringactor.ErrRejected) || errors.Is(err, ringactor.ErrRefused) || ringactor.RefusalReason(err) != step[1] {
			t.Errorf("after %s: %v", step[0], err)
		}
	}
	if err := g.try("g", "wait and go"); ringactor.RefusalReason(err) != "deleted" {
		t.Errorf("a turn that defers and deletes its key: %v", err)
	}
}

func TestARequestWaitsForTheResultOfAnActivity(t *testing.T) {
	var token string
	g := newGate(t, scripts{
		"order":  do(func(t *ringactor.Turn) { token = t.Defer(); t.Run(say("charge")) }),
		"result": do(func(t *ringactor.Turn) { t.Reply(token, say("paid")) }),
	}, ringactor.Activity(func(context.Context, string, *text) (*text, error) { return say("result"), nil }))
	if got, err := g.ask("a", "order", ""); got != "paid" || err != nil {
		t.Errorf("the answer is %q, %v", got, err)
	}
}

func TestAKeyHasABoundedNumberOfDeferredRequests(t *testing.T) {
	g := newGate(t, scripts{})
	for i := range 1024 {
		g.expectAnswer("g", fmt.Sprint(i), "", ringactor.ErrUnknownOutcome)
	}
	g.expectAnswer("g", "more", "", ringactor.ErrBusy)
	g.expectAnswer("h", "more", "", ringactor.ErrUnknownOutcome)
	g.tell("g", "delete")
	g.expectAnswer("g", "1023", "", ringactor.ErrRejected)
}

func TestACallGetsItsLateAnswerOrItsTimeout(t *testing.T) {
	call := func(timeout time.Duration) func(*ringactor.Turn) (proto.Message, error) {
		return do(func(t *ringactor.Turn) { t.CallWith("diary", "g", say("wait"), ringactor.Timeout(timeout)) })
	}
	g := newGate(t, scripts{"patient": call(time.Hour), "hasty": call(time.Minute), "send": do(func(t *ringactor.Turn) { t.Send("diary", "g", say("wait")) })})
	g.tell("a", "patient")
	g.tell("b", "hasty")
	g.tell("c", "send")
	g.tell("d", "patient")
	g.Advance(time.Minute - time.Millisecond)
	g.expect("b", "hasty")
	g.Advance(time.Millisecond)
	g.tell("g", "close")
	g.tell("g", "open")
	g.Advance(2 * time.Hour)
	g.expect("a", "patient in-0<g")
	g.expect("b", "hasty failure(wait,timeout)<g")
	g.expect("c", "send")
	g.expect("d", "patient failure(wait,closed)<g")
	g.expectStuck()
}

func TestNamesComeBackWithOutcomes(t *testing.T) {
	var seen ringactor.Attempt
	g := newGate(t, scripts{
		"go": do(func(t *ringactor.Turn) {
			t.CallWith("diary", "b", say("echo"), ringactor.Named("line-3"))
			t.RunWith(say("work"), ringactor.Named("draft"), ringactor.Tenant("acme"))
			t.Call("diary", "b", say("echo"))
		}),
		"echo": func(t *ringactor.Turn) (proto.Message, error) { return say("caused" + t.Cause()), nil },
		"long": do(func(t *ringactor.Turn) { t.RunWith(say("work"), ringactor.Named(strings.Repeat("n", 257))) }),
	}, ringactor.Activity(func(ctx context.Context, _ string, _ *text) (*text, error) {
		seen = ringactor.ActivityOf(ctx)
		return say("caused"), nil
	}))
	g.tell("a", "go")
	if want := []string{"line-3", "", "draft"}; !slices.Equal(g.causes, want) {
		t.Errorf("the causes are %q, want %q", g.causes, want)
	}
	if got := fmt.Sprint(seen.Kind, seen.Key, seen.Name, seen.Tenant, seen.Number); got != "diaryadraftacme1" {
		t.Errorf("the attempt is %+v", seen)
	}
	if err := g.try("a", "long"); !errors.Is(err, ringactor.ErrInvalid) {
		t.Errorf("a long name: %v", err)
	}
}

func TestAnActivityContinuesFromItsProgressUntilItEnds(t *testing.T) {
	var attempts []string
	work := func(ctx context.Context, _ string, _ *text) (*text, error) {
		a := ringactor.ActivityOf(ctx)
		last, _ := a.LastProgress.(*text)
		attempts = append(attempts, fmt.Sprintf("%s %d %s", a.Key, a.Number, last.GetValue()))
		return nil, errors.Join(a.Progress(ctx, say(last.GetValue()+"x")), a.Emit(ctx, say("token")), errors.New("down"))
	}
	g := newGate(t, scripts{
		"run":    do(func(t *ringactor.Turn) { t.RunWith(say("work"), ringactor.Named("w")) }),
		"timed":  do(func(t *ringactor.Turn) { t.RunWith(say("work"), ringactor.Timeout(time.Minute)) }),
		"cancel": do(func(t *ringactor.Turn) { t.CancelRun("w"); t.CancelRun("unknown") }),
		"undo":   do(func(t *ringactor.Turn) { t.RunWith(say("work"), ringactor.Named("w")); t.CancelRun("w") }),
	}, ringactor.Activity(work, ringactor.Backoff(time.Hour, time.Hour)))
	g.tell("a", "run")
	g.tell("b", "timed")
	g.tell("c", "undo")
	g.Advance(29 * time.Minute)
	if len(attempts) != 2 {
		t.Errorf("before half of the backoff the attempts are %q", attempts)
	}
	for len(attempts) < 4 {
		g.Advance(time.Minute)
	}
	g.tell("a", "cancel")
	g.tell("a", "cancel")
	g.Advance(3 * time.Hour)
	if want := []string{"a 1 ", "b 1 ", "a 2 x", "a 3 xx"}; !slices.Equal(attempts, want) {
		t.Errorf("the attempts are %q, want %q", attempts, want)
	}
	g.expect("a", "run cancel failure(work,cancelled) cancel")
	g.expect("b", "timed failure(work,timeout)")
	g.expect("c", "undo failure(work,cancelled)")
	emitted := 0
	for range ringactor.Watch(t.Context(), g.Harness, g.kind, "a") {
		emitted++
	}
	if emitted != 3 {
		t.Errorf("%d events of three attempts are kept", emitted)
	}
	g.expectStuck()
}
