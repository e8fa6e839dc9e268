package leader

import (
	"cmp"
	"errors"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/fixture"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/keystates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/replies"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	sim "github.com/hupe1980/rivven-cluster/testkit/world"
)

var one = wrapperspb.Int64(1)

// with returns add, except that a BoolValue runs f.
func with(f func(*turn.Turn) (proto.Message, error)) options {
	return options{Handler: func(t *turn.Turn, state []byte, m proto.Message) ([]byte, proto.Message, error) {
		if _, special := m.(*wrapperspb.BoolValue); !special {
			return add(t, state, m)
		}
		answer, err := f(t)
		return state, answer, err
	}}
}

var special = wrapperspb.Bool(true)

func TestIDOutlastsManyOthers(t *testing.T) {
	await.Medium(t)
	s := newSolo(t, options{Handler: add})
	s.expect("a", "payment-1", 1, 1)
	for range 100 {
		s.addWithIDs(1000)
	}
	fixture.AnswerOf(t, s.addWithIDs(2000))
	s.expect("a", "payment-1", 1, 1)
}

func TestIDIsKeptForItsTimeWhateverTheClockSays(t *testing.T) {
	for _, retention := range []time.Duration{0, time.Second, 2 * time.Hour} {
		s := newSolo(t, options{Handler: add, IDRetention: retention})
		s.expect("a", "x", 1, 1)
		s.host.JumpClock(24 * time.Hour)
		s.expect("b", "", 1, 1)
		s.host.JumpClock(-24 * time.Hour)
		s.RunFor(cmp.Or(retention, replies.IDRetention) - 300*ms)
		s.expect("b", "", 1, 2)
		s.expect("a", "x", 1, 1)
		s.RunFor(3 * renewInterval)
		s.expect("a", "x", 1, 2)
	}
}

func TestIDWithAnotherTypeIsRefused(t *testing.T) {
	s := newSolo(t, options{Handler: add})
	fixture.WantCode(t, s.run(s.request("a", "x", one), s.request("a", "x", special)), partition.CodeInvalid)
	fixture.WantCode(t, s.run(s.request("a", "x", special)), partition.CodeInvalid)
	s.expect("a", "x", 1, 1)
}

func TestNoRefusalWhileAnEarlierEvaluationCanCommit(t *testing.T) {
	for _, restart := range []bool{false, true} {
		s := newSolo(t, options{Handler: func(t *turn.Turn, state []byte, m proto.Message) ([]byte, proto.Message, error) {
			if t.Time().After(sim.Epoch.Add(5 * time.Second)) {
				return nil, nil, errors.New("closed")
			}
			return add(t, state, m)
		}})
		s.stalled = true
		bid := s.request("auction", "", one)
		s.send(bid)
		s.RunFor(7 * time.Second)
		if restart {
			s.system.Env().After(0, s.server, &actor.Restart{})
			s.RunFor(ms)
			s.position = 0
			s.send(bid)
		}
		s.RunFor(7 * time.Second)
		s.commit()
		s.RunFor(time.Second)
		if got := fixture.AnswerOf(t, s.replies[1]); got != 1 || keystates.Table.Len(s.replica.State().Tx()) != 1 {
			t.Errorf("restart %v: the answer is %d, want the stored bid", restart, got)
		}
	}
}

func TestLargeReadsAreNotRepeatedBehindAWrite(t *testing.T) {
	calls := 0
	s := newSolo(t, with(func(*turn.Turn) (proto.Message, error) {
		calls++
		return wrapperspb.Bytes(make([]byte, 100_000)), nil
	}))
	var requests []*protocol.Request
	for range 50 {
		requests = append(requests, s.request("a", "", special))
	}
	for range 2 { // without a write they are answered again
		fixture.WantCode(t, s.run(requests...), 0)
		s.answered = 0
	}
	s.expect("a", "", 1, 1)
	s.answered, calls = 0, 0
	fixture.WantCode(t, s.run(requests...), partition.CodeUnavailable)
	if fixture.WantCode(t, s.replies[1], 0); calls != 0 {
		t.Errorf("%d reads ran behind the write", calls)
	}
}

func TestBusyRequestDoesNotRunBehindALaterOne(t *testing.T) {
	s := newSolo(t, options{Handler: add, MaxOpen: 1})
	first, refused := s.request("a", "", one), s.request("a", "", one)
	fixture.WantCode(t, s.run(first, refused), partition.CodeBusy)
	s.answered = 0
	s.expect("a", "", 1, 2)
	s.answered = 0
	fixture.WantCode(t, s.run(refused), partition.CodeBusy)
}

func TestBadValuesStayWithTheirRequest(t *testing.T) {
	const bad = "caf\xe9"
	for name, c := range map[string]struct {
		key      string
		answer   proto.Message
		reminder proto.Message
		err      error
		want     partition.Code
	}{
		"key":        {key: bad, reminder: one, want: partition.CodeInvalid},
		"answer":     {answer: wrapperspb.String(bad), want: partition.CodeRefused},
		"reminder":   {reminder: wrapperspb.String(bad), want: partition.CodeRefused},
		"error":      {err: errors.New(bad), want: partition.CodeRefused},
		"long error": {err: errors.New(strings.Repeat("€", 2<<20)), want: partition.CodeRefused},
		"refusal":    {err: &consensus.Refusal{Reason: bad, Message: bad}, want: partition.CodeRefused},
		"no code":    {err: &partition.Error{Message: bad}, want: partition.CodeRefused},
		"nil error":  {err: (*partition.Error)(nil), want: partition.CodePanicked},
		"panic":      {key: "panic", want: partition.CodePanicked},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSolo(t, with(func(t *turn.Turn) (proto.Message, error) {
				if t.Key() == "panic" {
					panic(bad)
				}
				if c.reminder != nil {
					t.After(0, c.reminder)
				}
				return c.answer, c.err
			}))
			fixture.AnswerOf(t, s.run(s.request(cmp.Or(c.key, "a"), "", special), s.request("a", bad, one)))
			fixture.WantCode(t, s.replies[1], c.want)
			fixture.Reread(t, *s.replica.State())
		})
	}
}

func TestLargestTurnWithAnID(t *testing.T) {
	s := newSolo(t, options{Handler: func(*turn.Turn, []byte, proto.Message) ([]byte, proto.Message, error) {
		return make([]byte, protocol.MaxState), wrapperspb.Bytes(make([]byte, protocol.MaxMessage-4)), nil
	}})
	for range 2 {
		r := s.run(s.request(strings.Repeat("k", protocol.MaxKey), strings.Repeat("i", protocol.MaxRequestID), one))
		if got := len(r.GetMessage().GetValue()); got != protocol.MaxMessage {
			t.Errorf("the answer has %d bytes: %v", got, r.GetFailed())
		}
	}
	fixture.Reread(t, *s.replica.State())
}

// Around the limit, either the server or the group finds that a turn is too large.
func TestTurnsAroundTheLargestEntry(t *testing.T) {
	outcomes := map[partition.Code]bool{}
	for size := protocol.MaxMessage - 160; size < protocol.MaxMessage-40; size += 20 {
		s := newSolo(t, with(func(t *turn.Turn) (proto.Message, error) {
			if t.Key() == "reminded" && t.Time().Before(sim.Epoch.Add(time.Second)) {
				t.After(time.Second, special)
				return nil, nil
			}
			for range 3 {
				t.After(time.Hour, wrapperspb.Bytes(make([]byte, size)))
			}
			return nil, nil
		}))
		r := s.run(s.request("a", "", one), s.request("reminded", "", special), s.request("b", "", special))
		outcomes[r.GetFailed().GetCode()] = true
		s.RunFor(1500 * ms)
		s.expect("a", "", 1, 2)
	}
	if !maps.Equal(outcomes, map[partition.Code]bool{0: true, partition.CodeTooLarge: true}) {
		t.Errorf("got %v, want turns that fit and turns that are too large", outcomes)
	}
}

func TestOverloadedKeyLeavesTimeForOthers(t *testing.T) {
	var s *solo
	var waited time.Duration
	s = newSolo(t, with(func(t *turn.Turn) (proto.Message, error) {
		if t.Key() == "other" {
			waited = s.worked
		} else {
			s.worked += 20 * ms
		}
		t.After(time.Hour, one)
		return nil, nil
	}))
	s.expect("a", "", 1, 1)
	requests := make([]*protocol.Request, 9000)
	for i := range requests {
		requests[i] = s.request("hot", "", special)
		requests[i].TimeoutMs = 1000
	}
	s.send(requests...)
	other := s.request("other", "", special)
	other.TimeoutMs = 1000
	s.send(other)
	s.RunFor(5 * time.Second)
	fixture.WantCode(t, s.replies[s.number], 0)
	fixture.WantCode(t, s.replies[3000], partition.CodeBusy)
	fixture.WantCode(t, s.replies[9000], partition.CodeBusy)
	if waited > 40*ms || s.worked < 800*ms || s.worked > time.Second {
		t.Errorf("the hot key ran for %v, and for %v before the other one", s.worked, waited)
	}
}

func TestFailingRemindersAreLoggedRarely(t *testing.T) {
	await.Medium(t)
	s := newSolo(t, with(func(t *turn.Turn) (proto.Message, error) {
		for range 5000 {
			t.After(0, wrapperspb.String("fail"))
		}
		t.After(0, wrapperspb.String("panic"))
		return nil, nil
	}))
	s.run(s.request("a", "", special))
	if s.RunFor(29 * time.Second); s.logs.Len() != 2 {
		t.Errorf("%d log lines, want one for the failures and one for the panics", s.logs.Len())
	}
	if got := reminders.Failing.Get(fixture.Reread(t, *s.replica.State()).Tx()); got != 5001 {
		t.Errorf("%d reminders count as failing", got)
	}
	s.run(s.request("a", "", wrapperspb.String("cancel")), s.request("a", "", wrapperspb.String("remind")))
	if state := s.replica.State(); reminders.Table.Len(state.Tx()) != 1 {
		t.Errorf("%d reminders wait, want the one that was set after the cancel", reminders.Table.Len(state.Tx()))
	}
}

func TestTimeOfAReminderIsNotBeforeItsDeadline(t *testing.T) {
	const delay = time.Second + 500*time.Microsecond
	for _, jump := range []time.Duration{0, -700 * ms, -5 * time.Second} {
		var times []time.Time
		s := newSolo(t, with(func(t *turn.Turn) (proto.Message, error) {
			if times = append(times, t.Time()); len(times) == 1 {
				t.After(delay, special)
			}
			return nil, nil
		}))
		s.run(s.request("a", "", special))
		s.host.JumpClock(jump)
		if s.RunFor(time.Second); len(times) != 2 || times[1].Sub(times[0]) < delay {
			t.Errorf("with a jump of %v the turns were at %v", jump, times)
		}
	}
}

func TestTimeDoesNotGoBackBehindARead(t *testing.T) {
	s := newSolo(t, with(func(t *turn.Turn) (proto.Message, error) { return wrapperspb.Int64(t.Time().UnixMilli()), nil }))
	first := fixture.AnswerOf(t, s.run(s.request("a", "", special)))
	s.host.JumpClock(-time.Minute)
	if second := fixture.AnswerOf(t, s.run(s.request("a", "", special))); second < first || s.replica.State().Last != 0 {
		t.Errorf("the reads were at %d and %d, and the last entry is %x", first, second, s.replica.State().Last)
	}
}
