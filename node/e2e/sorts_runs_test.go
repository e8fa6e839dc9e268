//go:build long

package e2e

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

// These are the rows of stateSorts for composed runs and schedules. They call the workflow of internal/app/composed.go
// as a service does.
var (
	review    = workflow.DefineUpdate[struct{}, int64]("Review")
	reviewing = workflow.DefineQuery[struct{}, bool]("Reviewing")
	errands   = workflow.Define("errand", func(*workflow.Run, struct{}) (int64, error) { return 0, errors.ErrUnsupported },
		workflow.Updates(review), workflow.Queries(reviewing))
)

func (c *appCluster) service() ringactor.Node { return ringactor.Via(c.api) }

// sendReview starts the run if necessary. Its request id gets it the result of the first update.
func sendReview(ctx context.Context, c *appCluster, i item) (int64, error) {
	return review.Send(ctx, errands.OrStart(struct{}{}).Run(c.service(), i.key), struct{}{}, ringactor.WithRequestID("1"))
}

// openUpdate has taken a step, and waits for a branch.
var openUpdate = openWork{
	begin: func(ctx context.Context, c *appCluster, i item) error {
		ctx, cancel := context.WithTimeout(ctx, 300*time.Millisecond)
		defer cancel()
		if _, err := sendReview(ctx, c, i); !errors.Is(err, ringactor.ErrUnknownOutcome) {
			return err
		}
		return nil
	},
	isOpen: func(ctx context.Context, c *appCluster, i item) error {
		open, err := reviewing.Ask(ctx, errands.Run(c.service(), i.key), struct{}{})
		if err == nil && !open {
			return errors.New("no update is open")
		}
		return err
	},
	finish: waitingRun.finish,
	outcome: func(ctx context.Context, c *appCluster, i item) (int64, error) {
		if c.isTooOldToRepeat(i) { // the run ends only after its update
			return 1, hasPhase(ctx, c, i, workflow.Completed)
		}
		return sendReview(ctx, c, i)
	},
}

func (i item) child() item { return item{"child." + i.key, i.value} }

func hasPhase(ctx context.Context, c *appCluster, i item, want workflow.Phase) error {
	status, err := askRun[workflow.Status](ctx, c, i, "Status")
	if err == nil && status.Phase != want {
		return fmt.Errorf("the run is %+v, want %s", status, want)
	}
	return err
}

// detachedChild has a timeout, and a parent that has ended.
var detachedChild = openWork{
	begin: func(ctx context.Context, c *appCluster, i item) error {
		_, err := errands.Using(workflow.Timeout(time.Hour)).Start(ctx, c.service(), i.key, struct{}{})
		return err
	},
	isOpen: func(ctx context.Context, c *appCluster, i item) error {
		return errors.Join(hasPhase(ctx, c, i, workflow.Completed), waitingRun.isOpen(ctx, c, i.child()))
	},
	finish: func(ctx context.Context, c *appCluster, i item) error { return waitingRun.finish(ctx, c, i.child()) },
	outcome: func(ctx context.Context, c *appCluster, i item) (int64, error) {
		return waitingRun.outcome(ctx, c, i.child())
	},
}

// delayedRun has only the step of its delay, with a reminder.
var delayedRun = openWork{
	begin: func(ctx context.Context, c *appCluster, i item) error {
		_, err := errands.Using(workflow.Delay(24*time.Hour)).Start(ctx, c.service(), i.key, struct{}{})
		return err
	},
	isOpen: func(ctx context.Context, c *appCluster, i item) error {
		page, err := c.api.Durable("errand").Pending(ctx, client.PendingOptions{Filter: client.PendingFilter{Key: i.key, Place: client.PlaceReminders}})
		if err != nil {
			return err
		}
		status, err := askRun[workflow.Status](ctx, c, i, "Status")
		if err == nil && (status.Phase != workflow.Running || status.Steps != 1 || len(page.Pending) != 1) {
			return fmt.Errorf("the run is %+v, with the reminders %+v", status, page.Pending)
		}
		return err
	},
	finish: commandForRun("Cancel"),
	outcome: func(ctx context.Context, c *appCluster, i item) (int64, error) {
		return 1, hasPhase(ctx, c, i, workflow.Cancelled)
	},
}

func (i item) dueIn(year int) item {
	return item{fmt.Sprintf("%s/%d-01-01T00:00Z", i.key, year), i.value}
}

// runsYear returns an error unless the schedule is still paused, and has got to this year of 2001 and 2002.
func runsYear(ctx context.Context, c *appCluster, i item, year int) error {
	s, err := errands.Scheduled(c.service(), i.key).Describe(ctx)
	if err != nil {
		return err
	}
	if !s.Paused || s.Note != "moving" || s.Policy.Overlap != workflow.OverlapQueue || len(s.Recent) != year-2001 || len(s.Open) != 1 || len(s.Waiting) != 2002-year {
		return fmt.Errorf("the schedule is %+v", s)
	}
	return waitingRun.isOpen(ctx, c, i.dueIn(year))
}

// pausedSchedule has an open run, and a backfilled time that waits for the end of that run.
var pausedSchedule = openWork{
	begin: func(ctx context.Context, c *appCluster, i item) error {
		if err := errands.ScheduleWith(ctx, c.service(), i.key, "0 0 1 1 *", struct{}{}, workflow.Policy{Overlap: workflow.OverlapQueue}); err != nil {
			return err
		}
		schedule, first := errands.Scheduled(c.service(), i.key), time.Date(2001, 1, 1, 0, 0, 0, 0, time.UTC)
		_, err := schedule.Backfill(ctx, first, first.AddDate(1, 0, 0))
		return errors.Join(err, schedule.Pause(ctx, "moving"))
	},
	isOpen: func(ctx context.Context, c *appCluster, i item) error { return runsYear(ctx, c, i, 2001) },
	finish: func(ctx context.Context, c *appCluster, i item) error {
		return waitingRun.finish(ctx, c, i.dueIn(2001))
	},
	outcome: func(ctx context.Context, c *appCluster, i item) (int64, error) {
		if err := runsYear(ctx, c, i, 2002); err != nil {
			return 0, err
		}
		return waitingRun.outcome(ctx, c, i.dueIn(2001))
	},
}
