package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

const (
	// never is longer than any test, and than the time between a release and the tests of its data.
	never = 100 * 365 * 24 * time.Hour
	// deferredWait is for how long the route "defer" waits for the reply.
	deferredWait = 200 * time.Millisecond
	// drainTimeout is short, because a node waits for its activities until five seconds before it, and they never end.
	drainTimeout = 10 * time.Second
)

// tokens has the token of the request that a counter has deferred.
var tokens = ringactor.Items[string, *wrapperspb.StringValue]("tokens")

// Since feature level 4, counters also defer replies, name their calls and activities, keep a history, have an index
// and unique values, take part in transactions, and expire.
func init() {
	kinds[0] = ringactor.Durable(counters.Name, countWithLongWork, ringactor.Partitions(counters.Partitions), endlessWork, ringactor.History(3, never), ringactor.ExpireAfter(never))
	ringactor.Index(kinds[0], "value", func(counter number) ringactor.Tuple { return ringactor.Values(counter.GetValue()) })
	ringactor.Unique(kinds[0], "large", largeValue)
	routes["transact"] = transact
	for _, command := range []string{"call", "reply", "run-named", "cancel"} {
		routes[command] = func(ctx context.Context, n *node.Node, r request) (number, error) {
			return ringactor.Request[number](ctx, n, counters, r.Key, wrapperspb.String(command), r.options()...)
		}
	}
	shutDown = func(n *node.Node) error {
		ctx, cancel := context.WithTimeout(context.Background(), drainTimeout)
		defer cancel()
		return n.Shutdown(ctx)
	}
	routes["defer"] = func(ctx context.Context, n *node.Node, r request) (number, error) {
		ctx, cancel := context.WithTimeout(ctx, deferredWait)
		defer cancel()
		answer, err := ringactor.Request[number](ctx, n, counters, r.Key, wrapperspb.String("defer"), r.options()...)
		if errors.Is(err, ringactor.ErrUnknownOutcome) {
			return wrapperspb.Int64(0), nil
		}
		return answer, err
	}
}

// largeValue makes the values of counters unique between 2^50 and 2^50 + 2^40. Other counters hold fencing tokens, which are higher.
func largeValue(counter number) string {
	if counter.GetValue()>>40 != 1<<10 {
		return ""
	}
	return fmt.Sprint(counter.GetValue())
}

// transact adds the amount to three counters and a sheet, so the transaction has at least two partitions. All four must
// then have the same value, which it returns.
func transact(ctx context.Context, n *node.Node, r request) (number, error) {
	id, sheet := "", mark.On(r.Key, r.Amount)
	if r.ID != 0 {
		id = fmt.Sprint(r.ID)
	}
	counter := func(suffix string) *ringactor.StepOf[number] {
		return ringactor.On[number](counters, r.Key+suffix, wrapperspb.Int64(r.Amount))
	}
	a, b, c := counter(".a"), counter(".b"), counter(".c")
	if err := ringactor.TransactWithID(ctx, n, id, a, b, c, sheet); err != nil {
		return nil, err
	}
	if want := sheet.Result(); a.Result().GetValue() != want || b.Result().GetValue() != want || c.Result().GetValue() != want {
		return nil, fmt.Errorf("the counters are %v, %v and %v, and the sheet is %d", a.Result(), b.Result(), c.Result(), want)
	}
	return a.Result(), nil
}

// countWithLongWork obeys the commands in a StringValue. The counter becomes 1 when its work has ended.
func countWithLongWork(t *ringactor.Turn, counter number, message proto.Message) (proto.Message, error) {
	if failure, ok := message.(*ringactor.Failure); ok && failure.Reason == "cancelled" && t.Cause() == "long" {
		counter.Value++
		return counter, nil
	}
	command, _ := message.(*wrapperspb.StringValue)
	switch command.GetValue() {
	case "call":
		t.CallWith(counters.Name, t.Key()+".receiver", wrapperspb.String("defer"), ringactor.Named("long"), ringactor.Timeout(never))
	case "defer":
		tokens.Put(t, "open", wrapperspb.String(t.Defer()))
	case "reply":
		token, _ := tokens.Get(t, "open")
		t.Reply(token.GetValue(), wrapperspb.Int64(1))
		counter.Value++
	case "run-named":
		t.RunWith(&Work{Key: t.Key()}, ringactor.Named("long"), ringactor.Tenant("acme"), ringactor.Timeout(never))
	case "cancel":
		t.CancelRun("long")
	default:
		return countWithEffects(t, counter, message)
	}
	return counter, nil
}
