package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// Released data contains these kinds. Never change them.
var (
	clerks  = ringactor.Actors("clerk", actor.PropsFromFunc(clerk), ringactor.Partitions(2))
	notary  = ringactor.Singleton("notary", actor.PropsFromFunc(tellToken))
	tellers = ringactor.PerPartition("teller", 2, actor.PropsFromFunc(tellToken))
)

func init() {
	kinds = append(kinds, clerks, notary, tellers)
	routes["clerk"] = func(ctx context.Context, n *node.Node, r request) (number, error) {
		return askOrdinary(ctx, n, clerks, r.Key, fmt.Sprintln(r.ID, r.Amount), r.ID != 0 || r.Amount == 0)
	}
	routes["notary"] = func(ctx context.Context, n *node.Node, _ request) (number, error) {
		return askOrdinary(ctx, n, notary, "", "", true)
	}
	routes["teller"] = func(ctx context.Context, n *node.Node, r request) (number, error) {
		return askOrdinary(ctx, n, tellers, r.Key, "", true)
	}
}

// attemptTimeout is well below the time limit of a route.
const attemptTimeout = 10 * time.Second

// askOrdinary repeats an idempotent request whose actor has moved meanwhile, or whose answer is lost. That
// happens when a busy machine makes one node take the other for dead, and close their connection.
func askOrdinary(ctx context.Context, n *node.Node, kind ringactor.Kind, key, text string, idempotent bool) (number, error) {
	for {
		attempt, cancel := context.WithTimeout(ctx, attemptTimeout)
		answer, err := ringactor.Request[number](attempt, n, kind, key, wrapperspb.String(text))
		cancel()
		again := errors.Is(err, context.DeadlineExceeded) // without an effect
		if errors.Is(err, ringactor.ErrUnknownOutcome) {
			again = idempotent
		}
		if !again || ctx.Err() != nil {
			return answer, err
		}
	}
}

// clerk passes a request on to the counter of its key.
func clerk(ctx actor.Context) {
	m, ok := ctx.Message().(*wrapperspb.StringValue)
	if !ok {
		return
	}
	var r request
	if _, err := fmt.Sscan(m.GetValue(), &r.ID, &r.Amount); err != nil {
		ctx.Respond(err)
		return
	}
	call := &ringactor.Call{Message: wrapperspb.Int64(r.Amount)}
	if r.ID != 0 {
		call.ID = fmt.Sprint(r.ID)
	}
	ctx.RequestWithCustomSender(counters.PID(ringactor.IdentityOf(ctx).Key), call, ctx.Sender())
}

func tellToken(ctx actor.Context) {
	if _, ok := ctx.Message().(*wrapperspb.StringValue); ok {
		ctx.Respond(wrapperspb.Int64(int64(ringactor.IdentityOf(ctx).Token))) //nolint:gosec // below 2^53
	}
}
