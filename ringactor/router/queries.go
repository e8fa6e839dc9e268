package router

import (
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/pacing/loadshedding"
	"github.com/hupe1980/rivven-cluster/internal/status/finding"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/reports/overloadreport"
)

const queryReviewInterval = 3 * time.Second

// queries admits this node's index queries to kinds with several partitions. It outlives a restart of the
// actor, as their callers do.
type queries struct {
	gates   map[queriedIndex]*loadshedding.Gate // only those that aren't idle
	tickets map[*protocol.BeginQuery]*loadshedding.Ticket

	refusedKind string // the last one since the last review
	reviews     int    // in a row that have found a refusal
}

// Each index has its own gate, so that queries which wait for one to catch up don't hold up the others.
type queriedIndex struct{ kind, name string }

type reviewQueries struct{}

func (r *router) beginQuery(ctx actor.Context, m *protocol.BeginQuery) {
	qs, caller, index := &r.queries, ctx.Sender(), queriedIndex{m.Kind, m.Index}
	if qs.gates == nil {
		qs.gates, qs.tickets = map[queriedIndex]*loadshedding.Gate{}, map[*protocol.BeginQuery]*loadshedding.Ticket{}
	}
	if qs.gates[index] == nil {
		qs.gates[index] = &loadshedding.Gate{}
	}
	qs.tickets[m] = &loadshedding.Ticket{Timeout: m.Timeout, Decide: func(admitted bool) {
		if admitted {
			ctx.Send(caller, m)
			return
		}
		r.noteRefusedQuery(ctx, m.Kind)
		ctx.Send(caller, overloadreport.Refusal())
	}}
	qs.gates[index].Enter(qs.tickets[m], r.env.Boot())
}

func (qs *queries) end(m *protocol.EndQuery, now time.Duration) {
	index := queriedIndex{m.Query.Kind, m.Query.Index}
	gate, ticket := qs.gates[index], qs.tickets[m.Query]
	delete(qs.tickets, m.Query)
	if gate == nil || ticket == nil {
		return
	}
	gate.Leave(ticket, m.Succeeded, now)
	if gate.IsIdle() {
		delete(qs.gates, index)
	}
}

func (r *router) noteRefusedQuery(ctx actor.Context, kind string) {
	if route := r.kinds[kind]; route != nil {
		route.metrics.count(partition.CodeBusy)
	}
	if r.queries.refusedKind == "" && r.queries.reviews == 0 {
		r.env.After(queryReviewInterval, ctx.Self(), &reviewQueries{})
	}
	r.queries.refusedKind = kind
}

// review reports refusals that have gone on since before the last review, and withdraws that when they end.
func (qs *queries) review(ctx actor.Context, env actors.Env) {
	problem := actors.Problem{Cause: finding.Overloaded.Cause}
	if qs.refusedKind == "" {
		qs.reviews = 0
	} else {
		qs.reviews++
		env.After(queryReviewInterval, ctx.Self(), &reviewQueries{})
	}
	if qs.reviews > 1 {
		problem.Message = fmt.Sprintf("kind %s is overloaded, and queries of its indexes are refused", qs.refusedKind)
		problem.NextStep = "send fewer queries, or narrow them; more partitions won't help, because each query asks all of them"
	}
	qs.refusedKind = ""
	actors.ReportProblem(ctx.ActorSystem(), problem)
}
