package ringactor_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

func TestAnActivityThatCanNeverSucceedRunsOnce(t *testing.T) {
	other := newRig(t, scripts{
		"no":    func(*ringactor.Turn) (proto.Message, error) { return nil, ringactor.Refuse("closed", "not today") },
		"plain": func(*ringactor.Turn) (proto.Message, error) { return nil, errors.New("not yet") },
	})
	attempts := map[string]int{}
	work := func(_ context.Context, _ string, m *text) (*text, error) {
		attempts[m.GetValue()]++
		switch m.GetValue() {
		case "large":
			return say(strings.Repeat("x", 1_100_000)), nil
		case "garbled":
			return say("\xff"), nil
		}
		return nil, fmt.Errorf("asking: %w", other.try("k", m.GetValue()))
	}
	r := newRig(t, scripts{"go": do(func(t *ringactor.Turn) {
		for _, name := range []string{"large", "garbled", "no", "plain"} {
			t.Run(say(name))
		}
	})}, ringactor.Activity(work))
	r.tell("a", "go")
	r.Advance(time.Minute)
	r.expect("a", "go failure(large,bad_result) failure(garbled,bad_result) failure(no,closed)")
	r.expectStuck("not yet")
	if attempts["large"] != 1 || attempts["garbled"] != 1 || attempts["no"] != 1 || attempts["plain"] < 5 {
		t.Errorf("attempts: %v", attempts)
	}
}

func TestAnErrorWithAReasonEndsACall(t *testing.T) {
	r := newRig(t, scripts{
		"go": do(func(t *ringactor.Turn) { t.Call("diary", "b", say("no")) }),
		"no": func(*ringactor.Turn) (proto.Message, error) { return nil, &ringactor.Error{Reason: "closed"} },
	})
	r.tell("a", "go")
	r.expect("a", "go failure(no,closed)<b")
}

func TestAMessageThatIsGivenTwiceArrivesWithBothValues(t *testing.T) {
	echo := func(_ context.Context, _ string, m *text) (*text, error) { return m, nil }
	r := newRig(t, scripts{"go": do(func(t *ringactor.Turn) {
		m, once := say(""), say("early")
		for i, give := range []func(){
			func() { t.Publish(m) },
			func() { t.Publish(m) },
			func() { t.Send("diary", "b", m) },
			func() { t.Call("diary", "b", m) },
			func() { t.Run(m) },
			func() { t.After(time.Second, m) },
			func() { t.Remind("name", 2*time.Second, m) },
			func() { t.Publish(once) },
		} {
			m.Value = fmt.Sprint(i)
			give()
		}
		once.Value = "late"
	})}, ringactor.Activity(echo))
	r.tell("a", "go")
	r.Advance(time.Minute)
	r.expect("a", "go empty<b 4 5 6")
	r.expect("b", "2<a 3<a")
	var published []string
	for e, err := range ringactor.Watch(t.Context(), r.Harness, r.kind, "a") {
		if err != nil {
			t.Fatal(err)
		}
		published = append(published, e.Message.(*text).GetValue())
	}
	if want := []string{"0", "1", "late"}; !slices.Equal(published, want) {
		t.Errorf("the events are %q, want %q", published, want)
	}
}

func TestATurnShowsBothValuesOfAMessage(t *testing.T) {
	turn, m := ringactor.NewTurn("a", time.Time{}), say("first")
	turn.Publish(m)
	m.Value = "second"
	turn.Publish(m)
	if got := turn.Published(); !proto.Equal(got[0], say("first")) || !proto.Equal(got[1], say("second")) {
		t.Errorf("published are %v", got)
	}
}

func TestAnActivityMayCallItsHarness(t *testing.T) {
	var r rig
	running := 0 // the race detector checks that activities run one after the other
	work := func(ctx context.Context, _ string, m *text) (*text, error) {
		running++
		defer func() { running-- }()
		elsewhere := make(chan error)
		go func() {
			_, err := ringactor.Request[proto.Message](ctx, r.Harness, r.kind, m.GetValue()+"-b", say("forward"))
			elsewhere <- err
		}()
		err := errors.Join(<-elsewhere, r.try(m.GetValue()+"-b", "second")) // that one has the test's context
		r.Advance(time.Second)
		return say(fmt.Sprint(running, len(r.Stuck()), r.Now().Year())), err
	}
	r = newRig(t, scripts{
		"go":      do(func(t *ringactor.Turn) { t.Run(say(t.Key())) }),
		"forward": do(func(t *ringactor.Turn) { t.Send("diary", t.Key()+"-c", say("forwarded")) }),
	}, ringactor.Activity(work))
	var callers sync.WaitGroup
	for _, key := range []string{"x", "y", "z"} {
		callers.Go(func() {
			if err := r.try(key, "go"); err != nil {
				t.Error(err)
			}
			r.expect(key, "go 1 0 2000")
		})
	}
	callers.Wait()
	r.expect("x-b", "forward second")
	r.expect("x-b-c", "forwarded<x-b")
	if got := r.Now().Second(); got != 3 {
		t.Errorf("the clock has advanced by %d seconds, want 3", got)
	}
}
