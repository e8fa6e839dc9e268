package worlds_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/load"
)

// desk is the state of a key of an [office]. Each turn checks its message against it, because every
// state that a handler sees has a valid history, even if that is never committed.
type desk struct {
	Tokens   map[int]string // of the open orders
	Outcomes map[int]string
	Counted  int
	Notes    string `json:",omitempty"`
}

func readDesk(state string) *desk {
	l := &desk{Tokens: map[int]string{}, Outcomes: map[int]string{}}
	_ = json.Unmarshal([]byte(state), l) // an empty state leaves it empty
	return l
}

func (o *office) newKind(r *rand.Rand) ringactor.Kind {
	partitions, outbox := 1+r.Uint32N(2), []int{0, fanOut/2 + 1}[r.IntN(2)]
	options := []ringactor.ActivityOption{ringactor.Concurrency(o.concurrency), ringactor.AttemptTimeout(time.Second), ringactor.Backoff(10*time.Millisecond, time.Second)}
	if o.limited = r.IntN(3) == 0; o.limited {
		options = append(options, ringactor.Under(ringactor.Limit("office", ringactor.Running(o.concurrency))))
	}
	return ringactor.Durable("office", func(t *ringactor.Turn, state *wrapperspb.StringValue, message proto.Message) (proto.Message, error) {
		l := readDesk(state.GetValue())
		var err error
		switch m := message.(type) {
		case *wrapperspb.StringValue:
			if t.Cause() == "" {
				err = o.obey(t, l, m.GetValue()) // the answers to broadcasts are no commands, and do nothing
			} else {
				o.conclude(t, l, m.GetValue())
			}
		case *ringactor.Failure:
			o.Require(workRoom, m.Reason != "outbox_full", "%s: %s", t.Key(), m.Text)
			o.conclude(t, l, m.Reason)
		default:
			o.conclude(t, l, "done")
		}
		l.Notes = load.Ballast(t.Key())
		encoded, _ := json.Marshal(l)
		state.Value = string(encoded)
		return state, err
	}, ringactor.Partitions(partitions), ringactor.OutboxLimit(outbox), ringactor.History(r.IntN(2)*3, time.Minute), ringactor.Activity(o.attempt, options...))
}

func sayTo(verb string, number int) *wrapperspb.StringValue {
	return wrapperspb.String(fmt.Sprint(verb, " ", number))
}

func (o *office) obey(t *ringactor.Turn, l *desk, command string) error {
	verb, digits, _ := strings.Cut(command, " ")
	number, _ := strconv.Atoi(digits)
	switch verb {
	case "begin", "serve":
		_, open := l.Tokens[number]
		o.Require(workOnce, !open && l.Outcomes[number] == "", "%s gets %q again", t.Key(), command)
		l.Tokens[number] = t.Defer()
		if verb == "serve" {
			t.After(o.orders[number].takes, sayTo("finish", number))
			return nil
		}
		o.begin(t, l, o.orders[number])
	case "finish":
		o.reply(t, l, number, o.orders[number].ends)
	case "cancel":
		t.CancelRun(digits)
	case "relay":
		for range fanOut {
			t.Send(o.kind.Name, "counter", sayTo("count", 0))
		}
	case "count":
		l.Counted++
	case "hog": // a backlog of activities that never end, and of messages behind one that always fails
		for range fanOut {
			t.Run(wrapperspb.Int64(-1))
			t.Send(o.kind.Name, "counter", sayTo("fail", 0))
		}
	case "fail":
		return errors.New("it always does")
	}
	return nil
}

func (o *office) begin(t *ringactor.Turn, l *desk, x *order) {
	x.seen = cmp.Or(x.seen, o.Now())
	options := []ringactor.WorkOption{ringactor.Named(fmt.Sprint(x.number))}
	if x.timeout > 0 {
		options = append(options, ringactor.Timeout(x.timeout))
	}
	switch x.sort {
	case "run":
		t.RunWith(wrapperspb.Int64(int64(x.number)), options...)
		if x.cancel > 0 {
			t.After(x.cancel, sayTo("cancel", x.number))
		}
	case "call":
		t.CallWith(o.kind.Name, fmt.Sprint("clerk/", x.number), sayTo("serve", x.number), options...)
	default:
		for i := range x.spread {
			t.Call(o.kind.Name, fmt.Sprint("relay/", i), sayTo("relay", 0))
		}
		o.reply(t, l, x.number, "done")
	}
}

// conclude handles the outcome of a call or an activity.
func (o *office) conclude(t *ringactor.Turn, l *desk, outcome string) {
	number, err := strconv.Atoi(t.Cause())
	if err != nil {
		o.Require(workOutcome, false, "%s gets %q without a cause", t.Key(), outcome)
		return
	}
	x := o.orders[number]
	_, open := l.Tokens[number]
	o.Require(workOutcome, open, "%+v gets %q after %q", *x, outcome, l.Outcomes[number])
	timedOut := outcome == "timeout" && x.timeout > 0 && o.Now()-x.seen >= x.timeout*9/10-time.Millisecond // clocks drift
	o.Require(workOutcome, outcome == x.ends || timedOut || outcome == "cancelled" && x.cancel > 0, "%+v gets %q", *x, outcome)
	o.reply(t, l, number, outcome)
}

func (o *office) reply(t *ringactor.Turn, l *desk, number int, outcome string) {
	switch token := l.Tokens[number]; {
	case outcome == "done":
		t.Reply(token, wrapperspb.String(outcome))
	case outcome == "deleted" && strings.HasPrefix(t.Key(), "clerk/"):
		t.Delete()
	default:
		t.Reject(token, ringactor.Refuse(outcome, "it has not worked out"))
	}
	delete(l.Tokens, number)
	l.Outcomes[number] = outcome
}

// attempt is the activity.
func (o *office) attempt(ctx context.Context, _ string, m *wrapperspb.Int64Value) (*wrapperspb.BoolValue, error) {
	o.running++
	defer func() { o.running-- }()
	o.Require(workLimited, !o.calm || !o.limited || o.running <= o.concurrency, "%d attempts run under a limit of %d", o.running, o.concurrency)
	if o.calm && !o.splits {
		partitions := len(slices.Collect(o.View().Table().KindPartitionsOf(o.kind.Name)))
		o.Require(workLimited, o.running <= partitions*o.concurrency, "%d attempts run in %d partitions", o.running, partitions)
	}
	if m.GetValue() < 0 {
		return nil, testkit.Sleep(ctx, time.Hour)
	}
	x, a := o.orders[m.GetValue()], ringactor.ActivityOf(ctx)
	x.attempts++
	own := x.attempts
	last, _ := a.LastProgress.(*wrapperspb.Int64Value)
	o.Require(workProgress, !o.calm || int(last.GetValue()) >= x.saved, "attempt %d of %+v gets %v", own, *x, last)
	o.Require(workUncut, !o.calm || own == a.Number, "attempt %d of %+v has the number %d", own, *x, a.Number)
	if a.Progress(ctx, wrapperspb.Int64(int64(own))) == nil {
		x.saved = max(x.saved, own)
	}
	_ = testkit.Sleep(ctx, x.takes)

	// A careless activity goes on although its context has ended.
	superseded := x.heard > own || len(x.answers) > 0
	if a.Emit(context.WithoutCancel(ctx), wrapperspb.Int64(int64(own))) == nil {
		o.Require(workSilenced, !superseded, "attempt %d of %+v is heard", own, *x)
		x.heard = max(x.heard, own)
	}
	switch {
	case a.Number <= x.failures:
		return nil, errors.New("the other service is down")
	case x.ends == "refused":
		return nil, ringactor.Refuse("refused", "the other service says no")
	}
	return wrapperspb.Bool(true), nil
}
