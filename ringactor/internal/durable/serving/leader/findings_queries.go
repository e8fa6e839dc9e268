package leader

import (
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/status/finding"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
)

// failedQueryMemory is for how long the status reports a query whose run couldn't be replayed.
const failedQueryMemory = 5 * time.Minute

// failedQueries counts the queries that this leader's program has refused because it can't replay their runs. A query
// stores nothing, and an ended run can't be parked, so the leader's memory is the only record of them.
type failedQueries struct {
	count   int
	lastRun string
	lastAt  time.Duration // on Env.Boot
}

func (f *findings) noteFailedQuery(ctx actor.Context, o turn.QueryFailed) {
	f.queries = failedQueries{count: f.queries.count + 1, lastRun: o.Run, lastAt: f.env.Boot()}
	if f.queries.count == 1 {
		f.review(ctx)
	}
}

func (f *findings) queryProblem() actors.Problem {
	p := actors.Problem{Cause: finding.QueriesFailing.Cause}
	if f.queries.count == 0 || f.env.Boot()-f.queries.lastAt >= failedQueryMemory {
		f.queries = failedQueries{}
		return p
	}
	p.Message = fmt.Sprintf("queries have failed (%d), because the deployed function can't replay their runs", f.queries.count)
	p.Private = fmt.Sprintf("the last was for the run %.100q", f.queries.lastRun)
	p.NextStep = fmt.Sprintf(`see how many runs don't match, and why, with "rivven-node deploy check %s"; deploy a function that matches them, `+
		`and switch an unwanted patch off with PatchedIf instead of removing it`, f.p.Group.Kind)
	return p
}
