package worlds_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/world"
)

const flowSchedule = "minutely"

// playSchedule sets the clocks so that a schedule is due during the faults. After them, all nodes are down for
// one or more due times, and each sets the schedule again as it starts.
func (f *flows) playSchedule() {
	ahead := time.Minute - f.period*2/3
	wall := func() time.Time { return world.Epoch.Add(ahead + f.Now()) }
	for _, n := range f.Nodes() {
		n.JumpClock(ahead)
	}
	set := func(ctx context.Context, n *node.Node) error {
		return f.app.part.Schedule(ctx, n, flowSchedule, "* * * * *", program{})
	}
	var first time.Time
	f.repeat(set, func() { first = wall().Add(time.Minute + time.Second).Truncate(time.Minute) })
	f.RunFor(f.period)
	f.Heal()
	f.Await(flowsSettle, 5*time.Minute, f.settled) // or the clients would keep asking throughout the outage

	for _, n := range f.Nodes() {
		n.Crash(testkit.LoseUnsynced)
	}
	last := wall().Truncate(time.Minute).Add(time.Duration(1+f.rand.IntN(3)) * time.Minute)
	f.RunFor(last.Sub(wall()) + 5*time.Second)
	for _, n := range f.Nodes() {
		n.Restart()
		n.Go("schedule", func(ctx context.Context, n *node.Node) error {
			_ = set(ctx, n) // it is set already
			return nil
		})
	}
	err := errors.New("no node answers")
	f.repeat(func(ctx context.Context, n *node.Node) error {
		err = f.checkDueTimes(ctx, n, first, last)
		return err
	}, func() {})
	f.Await(flowsDueTimes, 2*time.Minute, func(testkit.View) error { return err })
}

// checkDueTimes returns an error until each time has either a run or a skip. A time may only be skipped for a later one.
func (f *flows) checkDueTimes(ctx context.Context, n *node.Node, first, last time.Time) error {
	skips, err := f.app.part.Skips(ctx, n, flowSchedule)
	if err != nil {
		return err
	}
	for due, skipped := first, false; skipped || !due.After(last); due = due.Add(time.Minute) {
		skipped = slices.ContainsFunc(skips, func(s workflow.Skip) bool { return !due.Before(s.First) && !due.After(s.Last) })
		_, err := f.app.part.Run(n, flowSchedule+due.Format("/2006-01-02T15:04Z")).Result(ctx)
		f.Require(flowsDueTimes, !skipped || err != nil, "%v has a run, and is among the skips %v", due, skips)
		if err != nil && (!skipped || !errors.Is(err, ringactor.ErrNotFound)) {
			return fmt.Errorf("%v, with the skips %v: %w", due, skips, err)
		}
	}
	return nil
}
