package ringactor_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

type (
	text = wrapperspb.StringValue
	// scripts says what a key does for a text.
	scripts map[string]func(t *ringactor.Turn) (proto.Message, error)
)

var say = wrapperspb.String

// diary is a kind whose keys write down their messages, with the time for those that begin with @.
func diary(s scripts, options ...ringactor.KindOption) ringactor.Kind {
	return ringactor.Durable("diary", func(t *ringactor.Turn, state *text, message proto.Message) (proto.Message, error) {
		var line string
		switch m := message.(type) {
		case *text:
			if line = m.GetValue(); strings.HasPrefix(line, "@") {
				line += t.Time().UTC().Format("(Jan 2 15:04:05)")
			}
		case *ringactor.Failure:
			line = fmt.Sprintf("failure(%s,%s)", m.Message.(*text).GetValue(), m.Reason)
		case *emptypb.Empty:
			line = "empty"
		default:
			return nil, ringactor.Unhandled(message)
		}
		if _, from := t.Sender(); from != "" {
			line += "<" + from
		}
		state.Value = strings.TrimSpace(state.GetValue() + " " + line)
		if m, ok := message.(*text); ok && s[m.GetValue()] != nil {
			return s[m.GetValue()](t)
		}
		return nil, nil
	}, options...)
}

func do(f func(t *ringactor.Turn)) func(*ringactor.Turn) (proto.Message, error) {
	return func(t *ringactor.Turn) (proto.Message, error) {
		f(t)
		return nil, nil
	}
}

type rig struct {
	*ringactor.Harness
	t    *testing.T
	kind ringactor.Kind
}

func newRig(t *testing.T, s scripts, options ...ringactor.KindOption) rig {
	kind := diary(s, options...)
	return rig{ringactor.NewHarness(t, kind), t, kind}
}

func (r rig) try(key, line string) error {
	_, err := ringactor.Request[proto.Message](r.t.Context(), r.Harness, r.kind, key, say(line))
	return err
}

func (r rig) tell(key, line string) {
	r.t.Helper()
	if err := r.try(key, line); err != nil {
		r.t.Fatal(err)
	}
}

func (r rig) expect(key, want string) {
	r.t.Helper()
	got := ""
	for state, err := range ringactor.Scan[*text](r.t.Context(), r.Harness, r.kind, ringactor.Prefix(key)) {
		if err != nil {
			r.t.Fatal(err)
		}
		if state.Key == key {
			got = state.State.GetValue()
		}
	}
	if got != want {
		r.t.Errorf("key %s has\n%.300s, want\n%s", key, got, want)
	}
}

func (r rig) expectStuck(want ...string) {
	r.t.Helper()
	if got := r.Stuck(); !slices.EqualFunc(got, want, strings.Contains) {
		r.t.Errorf("stuck are %q, want %q", got, want)
	}
}

func TestEachCallGetsOneAnswerOrFailure(t *testing.T) {
	r := newRig(t, scripts{
		"go": do(func(t *ringactor.Turn) {
			t.Call("diary", "b", say("ping"))
			t.Call("diary", "b", say("quiet"))
			t.Call("diary", "b", say("no"))
			t.Send("diary", "b", say("ping"))
			t.Send("diary", "b", say("no"))
		}),
		"lost": do(func(t *ringactor.Turn) {
			t.Call("nowhere", "b", say("called"))
			t.Send("nowhere", "b", say("sent"))
		}),
		"ping": func(*ringactor.Turn) (proto.Message, error) { return say("pong"), nil },
		"no": func(t *ringactor.Turn) (proto.Message, error) {
			t.Send("diary", "c", say("from a refused turn"))
			return nil, ringactor.Refuse("closed", "not today")
		},
	})
	r.tell("a", "go")
	r.tell("a", "lost")
	r.expect("a", "go pong<b empty<b failure(no,closed)<b lost failure(called,no_such_kind)<b")
	r.expect("b", "ping<a quiet<a ping<a")
	r.expect("c", "")
	r.expectStuck(`diary "b": dead letter google.protobuf.StringValue: closed: not today`, `diary "a": dead letter google.protobuf.StringValue: no_such_kind`)
}

func TestFailingMessageHoldsUpOnlyItsPair(t *testing.T) {
	var attempts []time.Duration
	var r rig
	start, broken := time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC), true
	r = newRig(t, scripts{
		"go": do(func(t *ringactor.Turn) {
			t.Send("diary", "b", say("first"))
			t.Send("diary", "b", say("second"))
			t.Send("diary", "c", say("other"))
		}),
		"poke": do(func(t *ringactor.Turn) { t.Send("diary", "b", say("poked")) }),
		"first": func(t *ringactor.Turn) (proto.Message, error) {
			if attempts = append(attempts, t.Time().Sub(start)/time.Second); broken && len(attempts)%2 == 0 {
				panic("a bug")
			} else if broken {
				return nil, errors.New("not yet")
			}
			return nil, nil
		},
	})
	r.tell("a", "go")
	r.tell("d", "poke")
	r.tell("b", "outside")
	r.Advance(3 * time.Minute)
	r.expect("b", "poked<d outside")
	r.expect("c", "other<a")
	r.expectStuck("panicked")
	if want := []time.Duration{0, 1, 3, 7, 15, 31, 63, 123}; !slices.Equal(attempts, want) {
		t.Errorf("attempts after %d seconds, want %d", attempts, want)
	}
	broken = false
	r.Advance(time.Minute)
	r.expect("b", "poked<d outside first<a second<a")
	r.expectStuck()
}

func TestActivityKeepsItsIDUntilItEnds(t *testing.T) {
	ids := map[string][]string{}
	work := func(_ context.Context, id string, m *text) (*text, error) {
		ids[m.GetValue()] = append(ids[m.GetValue()], id)
		switch attempt := len(ids[m.GetValue()]); {
		case m.GetValue() == "declined":
			return nil, ringactor.Refuse("declined", "no")
		case m.GetValue() == "silent":
			return nil, nil
		case attempt == 1:
			panic("a bug")
		case attempt == 2 || m.GetValue() == "down":
			return nil, errors.New("timeout")
		}
		return say("done"), nil
	}
	r := newRig(t, scripts{"go": do(func(t *ringactor.Turn) {
		for _, name := range []string{"flaky", "declined", "silent", "down"} {
			t.Run(say(name))
		}
	})}, ringactor.Activity(func(context.Context, string, *text) (*text, error) { return say("replaced"), nil }), ringactor.Activity(work, ringactor.MaxAttempts(4)))
	r.tell("a", "go")
	r.expect("a", "go failure(declined,declined) empty")
	r.expectStuck("panicked", "panicked")
	r.Advance(7 * time.Second)
	r.expect("a", "go failure(declined,declined) empty done failure(down,attempts)")
	r.expectStuck()
	seen := map[string]bool{}
	for name, attempts := range map[string]int{"flaky": 3, "declined": 1, "silent": 1, "down": 4} {
		if got := ids[name]; len(got) != attempts || len(slices.Compact(got)) != 1 || seen[got[0]] {
			t.Errorf("%s has the ids %q, want %d equal ones of its own", name, got, attempts)
		}
		seen[ids[name][0]] = true
	}
}

func TestFullOutboxRefusesRequestsFirst(t *testing.T) {
	run := func(n int) func(*ringactor.Turn) (proto.Message, error) {
		return do(func(t *ringactor.Turn) {
			for range n {
				t.Run(wrapperspb.Bool(true)) // the kind has no activity, so they stay open
			}
		})
	}
	r := newRig(t, scripts{
		"run": run(1), "five": run(5),
		"call": do(func(t *ringactor.Turn) { t.Call("diary", "b", say("run")) }),
		"fan": do(func(t *ringactor.Turn) {
			t.Call("diary", "e", say("spread"))
			t.Send("diary", "e", say("x"))
		}),
		"spread": do(func(t *ringactor.Turn) {
			t.Send("diary", "f", say("x"))
			t.Send("diary", "f", say("x"))
		}),
	}, ringactor.OutboxLimit(2))
	if err := r.try("a", "five"); !errors.Is(err, ringactor.ErrTooLarge) {
		t.Errorf("a turn above the hard limit: %v", err)
	}
	r.tell("a", "run")
	r.tell("a", "run")
	if err := r.try("a", "run"); !errors.Is(err, ringactor.ErrBusy) {
		t.Errorf("a request at the limit: %v", err)
	}
	for range 3 {
		r.tell("c", "call")
	}
	r.expect("a", "run run")
	r.expect("b", "run<c run<c run<c") // accepted work is not refused
	r.tell("d", "fan")
	r.expect("d", "fan empty<e")
	r.expect("f", "x<e x<e")

	// Keys a and b have caused the backlog, so others may add their own.
	r.tell("g", "run")
	r.tell("h", "run")
	for _, key := range []string{"a", "b", "i"} {
		if err := r.try(key, "run"); !errors.Is(err, ringactor.ErrBusy) {
			t.Errorf("a request to %s at the limit: %v", key, err)
		}
	}
	r.expectStuck(slices.Repeat([]string{"no activity for google.protobuf.BoolValue"}, 7)...)
}

func TestNamedRemindersAreReplacedAndCancelledAlone(t *testing.T) {
	r := newRig(t, scripts{
		"set": do(func(t *ringactor.Turn) {
			t.Remind("x", time.Minute, say("@replaced in its turn"))
			t.Remind("x", 2*time.Minute, say("@replaced later"))
			t.Remind("y", 3*time.Minute, say("@cancelled"))
			t.RemindAt("z", t.Time().Add(4*time.Minute), say("@z"))
			t.After(5*time.Minute, say("@plain"))
		}),
		"change": do(func(t *ringactor.Turn) {
			t.Remind("x", 6*time.Minute, say("@x"))
			t.Cancel("y")
			t.Cancel("unknown")
		}),
	})
	r.tell("a", "set")
	r.tell("a", "change")
	r.tell("b", "change")
	r.Advance(time.Hour)
	r.expect("a", "set change @z(Jan 1 00:04:00) @plain(Jan 1 00:05:00) @x(Jan 1 00:06:00)")
	r.expect("b", "change @x(Jan 1 00:06:00)")
}

func TestRemindersRepeatUntilTheyAreCancelled(t *testing.T) {
	ticks, failures := 0, 0
	r := newRig(t, scripts{
		"every": do(func(t *ringactor.Turn) { t.Every("tick", time.Hour, say("@tick")) }),
		"@tick": do(func(t *ringactor.Turn) {
			if ticks++; ticks == 3 {
				t.Cancel("tick")
			}
		}),
		"cron": do(func(t *ringactor.Turn) { t.Cron("report", "CRON_TZ=Etc/GMT-2 30 9 * * MON,TUE", say("@report")) }),
		"@report": func(*ringactor.Turn) (proto.Message, error) {
			if failures++; failures == 1 {
				return nil, errors.New("not yet")
			}
			return nil, nil
		},
		"delete": do((*ringactor.Turn).Delete),
	})
	r.tell("a", "every")
	r.tell("b", "cron")
	r.Advance(10 * 24 * time.Hour)
	r.expect("a", "every @tick(Jan 1 01:00:00) @tick(Jan 1 02:00:00) @tick(Jan 1 03:00:00)")
	r.expect("b", "cron @report(Jan 3 07:30:01) @report(Jan 4 07:30:00) @report(Jan 10 07:30:00)")
	r.tell("b", "delete")
	r.Advance(10 * 24 * time.Hour)
	r.expect("b", "")
}

func TestWrongEffectsFailTheirTurn(t *testing.T) {
	large := say(strings.Repeat("x", 1<<20-4)) // exactly the limit
	for name, c := range map[string]struct {
		f    func(*ringactor.Turn)
		want error
	}{
		"no kind":      {func(t *ringactor.Turn) { t.Send("", "b", say("")) }, ringactor.ErrInvalid},
		"no key":       {func(t *ringactor.Turn) { t.Send("diary", "", say("")) }, ringactor.ErrInvalid},
		"binary key":   {func(t *ringactor.Turn) { t.Call("diary", "\xff", say("")) }, ringactor.ErrInvalid},
		"long key":     {func(t *ringactor.Turn) { t.Call("diary", strings.Repeat("k", 1025), say("")) }, ringactor.ErrInvalid},
		"nil message":  {func(t *ringactor.Turn) { t.Send("diary", "b", nil) }, ringactor.ErrInvalid},
		"nil event":    {func(t *ringactor.Turn) { t.Publish(nil) }, ringactor.ErrInvalid},
		"binary text":  {func(t *ringactor.Turn) { t.Run(say("\xff")) }, ringactor.ErrRefused},
		"no name":      {func(t *ringactor.Turn) { t.Remind("", 0, say("")) }, ringactor.ErrInvalid},
		"binary name":  {func(t *ringactor.Turn) { t.Remind("\xff", 0, say("")) }, ringactor.ErrInvalid},
		"no interval":  {func(t *ringactor.Turn) { t.Every("x", 0, say("")) }, ringactor.ErrInvalid},
		"six fields":   {func(t *ringactor.Turn) { t.Cron("x", "* * * * * *", say("")) }, ringactor.ErrInvalid},
		"only a zone":  {func(t *ringactor.Turn) { t.Cron("x", "TZ=UTC", say("")) }, ringactor.ErrInvalid},
		"local zone":   {func(t *ringactor.Turn) { t.Cron("x", "TZ=Local * * * * *", say("")) }, ringactor.ErrInvalid},
		"never":        {func(t *ringactor.Turn) { t.Cron("x", "0 0 30 2 *", say("")) }, ringactor.ErrInvalid},
		"largest":      {func(t *ringactor.Turn) { t.Publish(large) }, nil},
		"too large":    {func(t *ringactor.Turn) { t.Publish(say(large.GetValue() + "x")) }, ringactor.ErrTooLarge},
		"large in sum": {func(t *ringactor.Turn) { t.Publish(large); t.Run(large); t.Send("diary", "b", large) }, ringactor.ErrTooLarge},
	} {
		r := newRig(t, scripts{"go": do(c.f)})
		if err := r.try("a", "go"); !errors.Is(err, c.want) {
			t.Errorf("%s: got %.200v, want %v", name, err, c.want)
		}
		if c.want != nil {
			r.expect("a", "")
		}
	}
}

func collect(events iter.Seq2[ringactor.Event, error]) (lines string, all []ringactor.Event, err error) {
	for e, err := range events {
		if err != nil {
			return lines, all, err
		}
		lines += e.Key + e.Message.(*text).GetValue() + " "
		all = append(all, e)
	}
	return strings.TrimSpace(lines), all, nil
}

func TestWatchContinuesFromACursorOrSaysThatItIsLost(t *testing.T) {
	n := 0
	r := newRig(t, scripts{
		"note":   do(func(t *ringactor.Turn) { n++; t.Publish(say(fmt.Sprint(n))) }),
		"delete": do((*ringactor.Turn).Delete),
	}, ringactor.EventRetention(time.Hour, 0))
	ctx := t.Context()
	atStart, err := ringactor.CurrentCursor(ctx, r.Harness, r.kind)
	if err != nil {
		t.Fatal(err)
	}
	r.tell("a", "note")
	r.tell("b", "note")
	r.tell("a", "delete")
	r.Advance(59 * time.Minute)
	r.tell("a", "note")
	_, ofA, _ := collect(ringactor.Watch(ctx, r.Harness, r.kind, "a"))
	_, ofKind, _ := collect(ringactor.WatchKind(ctx, r.Harness, r.kind))
	if len(ofA) != 2 || ofA[0].Sequence >= ofA[1].Sequence || !ofA[1].Time.Equal(r.Now()) {
		t.Fatalf("the events of a key that was deleted in between: %v", ofA)
	}
	expect := func(key string, since ringactor.Cursor, want string, wantErr error) {
		t.Helper()
		events := ringactor.Watch(ctx, r.Harness, r.kind, key, ringactor.Since(since))
		if key == "*" {
			events = ringactor.WatchKind(ctx, r.Harness, r.kind, ringactor.Since(since))
		}
		if got, _, err := collect(events); got != want || !errors.Is(err, wantErr) {
			t.Errorf("got %q, %v; want %q, %v", got, err, want, wantErr)
		}
	}
	expect("*", atStart, "a1 b2 a3", nil)
	expect("a", ofA[0].Cursor(), "a3", nil)
	expect("b", ofKind[0].Cursor(), "b2", nil)
	expect("b", ofA[0].Cursor(), "", ringactor.ErrInvalid)
	expect("*", ofA[0].Cursor(), "", ringactor.ErrInvalid)
	expect("a", "nonsense", "", ringactor.ErrInvalid)
	expect("", "", "", ringactor.ErrInvalid)

	r.Advance(2 * time.Minute)
	r.tell("c", "note")
	expect("*", "", "a3 c4", nil)
	expect("*", ofKind[1].Cursor(), "a3 c4", nil)
	expect("*", ofKind[0].Cursor(), "", ringactor.ErrCursorLost)
	expect("*", atStart, "", ringactor.ErrCursorLost)
}

func TestScanListsARangeInOrder(t *testing.T) {
	r := newRig(t, nil)
	var want []string
	for i := range 2500 { // several pages
		key := fmt.Sprintf("eu/%04d", i)
		r.tell(key, "x")
		want = append(want, key)
	}
	for _, key := range []string{"eu", "eu0", "us/1"} {
		r.tell(key, "x")
	}
	for _, c := range []struct {
		after string
		want  []string
	}{{"", want}, {"a", want}, {"eu/0007", want[8:]}, {"eu/2499", nil}, {"f", nil}} {
		var got []string
		for state, err := range ringactor.Scan[*text](t.Context(), r.Harness, r.kind, ringactor.Prefix("eu/"), ringactor.AfterKey(c.after)) {
			if err != nil {
				t.Fatal(err)
			}
			got = append(got, state.Key)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("after %q: %d keys, want %d", c.after, len(got), len(c.want))
		}
	}
	for _, err := range ringactor.Scan[*emptypb.Empty](t.Context(), r.Harness, r.kind) {
		if !errors.Is(err, ringactor.ErrInvalid) {
			t.Errorf("a scan with the wrong type of state: %v", err)
		}
	}
}

// recorder is a test that is expected to fail.
type recorder struct {
	*testing.T
	errors string
}

func (r *recorder) Errorf(format string, args ...any) { r.errors += fmt.Sprintf(format, args...) }

func TestWrongOptionsAreRefused(t *testing.T) {
	work := func(context.Context, string, *text) (*text, error) { return nil, nil }
	for want, kind := range map[string]ringactor.Kind{
		"limit of the outbox": diary(nil, ringactor.OutboxLimit(-1)),
		"events are kept":     diary(nil, ringactor.EventRetention(-1, 0)),
		"a concurrency of":    diary(nil, ringactor.Activity(work, ringactor.Concurrency(4097))),
		"needs a function":    diary(nil, ringactor.Activity[*text, *text](nil)),
		"is renamed":          diary(nil, ringactor.Renamed("shop", "shop.v2")),
		"want a durable kind": ringactor.Machine("locks", nil, ringactor.Activity(work)),
	} {
		r := &recorder{T: t}
		if ringactor.NewHarness(r, kind); !strings.Contains(r.errors, want) {
			t.Errorf("got %q, want %q in it", r.errors, want)
		}
	}
}
