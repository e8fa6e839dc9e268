package worlds_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// sideApp is an app with clients and a model of its own, which runs in the extended worlds of TestWorkflows and
// TestDeployments. Each kind takes time to simulate, so a seed has only one such app.
type sideApp interface {
	// kinds returns one of two releases. The patched one takes further steps, so a rollback parks its runs.
	kinds(patched bool, options ...ringactor.KindOption) []ringactor.Kind
	// play starts the clients. It is called again when the cluster has gone back to a backup.
	play(*sideEra)
}

func drawSideApp(r *rand.Rand, s *testkit.Scenario) sideApp {
	if r.IntN(5) < 3 {
		return &tabModel{}
	}
	s.Chaos.Jump, s.Chaos.Skew = 0, 0 // the model compares the times of runs
	return &shiftModel{}
}

// sideEra runs the clients of a sideApp until a restore or a repair makes their knowledge void.
type sideEra struct {
	*testkit.World
	rand   *rand.Rand
	period time.Duration // over which the clients spread their work
	lost   []string      // the kinds that a repair has taken back in time
	isOver bool
	open   []*sideJob
}

// sideJob is a call that is repeated until it succeeds. As an error, it says why it hasn't yet.
type sideJob struct {
	name string
	last error
}

func (j *sideJob) Error() string { return fmt.Sprintf("%s: %v", j.name, j.last) }

type sideCall = func(context.Context, *node.Node) error

func newSideEra(w *testkit.World, period time.Duration, lost []string) *sideEra {
	return &sideEra{World: w, rand: w.Rand("side"), period: period, lost: lost}
}

func (e *sideEra) upTo(d time.Duration) time.Duration { return time.Duration(e.rand.Int64N(int64(d))) }

// do starts a job after a delay. Its attempts overlap if a fault holds one up.
func (e *sideEra) do(name string, delay time.Duration, call sideCall, then func()) {
	job := &sideJob{name: name}
	e.open = append(e.open, job)
	attempt := func(ctx context.Context, n *node.Node) error {
		if e.isOver || !slices.Contains(e.open, job) {
			return nil
		}
		job.last = call(ctx, n)
		return job.last
	}
	e.After(delay, func() {
		repeatOnAnyNode(e.World, e.rand, attempt, func() {
			e.open = slices.DeleteFunc(e.open, func(other *sideJob) bool { return other == job })
			if !e.isOver {
				then()
			}
		})
	})
}

func (e *sideEra) require(invariant string, ok bool, format string, args ...any) {
	e.Require(invariant, ok || e.isOver, format, args...)
}

func (e *sideEra) settled(testkit.View) error {
	if len(e.open) > 0 {
		return e.open[0]
	}
	return nil
}
