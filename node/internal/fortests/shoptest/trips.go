package shoptest

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

var (
	book  = ringactor.DefineActivity[string, string]("Book")
	board = workflow.DefineSignal[struct{}]("Board")
	wave  = workflow.DefineSignal[struct{}]("Wave")
)

// Trips is a shop with the workflow "trip", whose runs need an operator:
//
//	stubborn          ignores a cancellation, never reads the signal Wave, starts a child twice, and has a late result
//	failing           has an activity that keeps failing
//	parked            panics
//	unpaid, hopeless  have a compensation that fails until Refunds is set
//
// The key "nightly" is a removed schedule with a skip.
type Trips struct {
	*Shop
	Flow    *workflow.Workflow[int, string]
	Refunds atomic.Bool
}

// A real skip takes minutes, so it is imported.
const removedSchedule = `{"key":"nightly","state":{"type":"go.trip.State","value":{"Timetable":{"Skips":[` +
	`{"First":"2026-03-01T02:00:00Z","Last":"2026-03-03T02:00:00Z","Count":3,"Reason":"missed"}]}}}}`

// StartTrips returns once all runs have got that far.
func StartTrips(t *testing.T) *Trips {
	t.Helper()
	s := &Trips{}
	s.Flow = workflow.Define("trip", s.travel, workflow.Signals(board, wave))
	s.Shop = StartWithKind(t, s.Flow.With(ringactor.Replicas(1), book.Implement(s.book, ringactor.Backoff(time.Hour, time.Hour))))
	for _, id := range []string{"parked", "stubborn", "failing", "unpaid", "hopeless"} {
		s.Until("the run has gone wrong: "+id, func() bool {
			run, err := s.Flow.Start(t.Context(), s.Node, id, 0)
			steps, _ := run.Steps(t.Context())
			return err == nil && (id == "parked" || slices.ContainsFunc(steps, func(step workflow.Step) bool {
				return step.Attempts > 0 || step.LateResult != "" || step.Error != nil && step.Error.Reason == "closed"
			}))
		})
	}
	_, err := s.Admin.Durable("trip").Import(t.Context(), strings.NewReader(removedSchedule), client.ImportOptions{})
	if err = errors.Join(err, wave.Send(t.Context(), s.Flow.Run(s.Node, "stubborn"), struct{}{})); err != nil {
		t.Fatal(err)
	}
	return s
}

func (s *Trips) travel(w *workflow.Run, _ int) (string, error) {
	switch w.ID() {
	case "stubborn":
		for range 2 {
			_, _ = workflow.Start(w, s.Flow, "<b>leg", 0).Get()
		}
		slow := workflow.Do(w, book, "slow")
		_, _ = board.Receive(w, 0)
		slow.Cancel()
		for {
			_, _ = board.Receive(w, 0)
		}
	case "failing":
		return workflow.Do(w, book, "failing").Get()
	case "parked":
		panic(Fault)
	case "unpaid", "hopeless":
		w.Compensate(func() { workflow.Do(w, book, "refund") })
		return "", ringactor.Refuse("full", "no seat is left")
	}
	return "arrived", nil
}

func (s *Trips) book(ctx context.Context, _, what string) (string, error) {
	switch {
	case what == "slow": // it has its run cancel it, and then succeeds
		if err := board.Send(context.WithoutCancel(ctx), s.Flow.Run(s.Node, "stubborn"), struct{}{}); err != nil {
			return "", err
		}
		<-ctx.Done()
	case what == "failing":
		return "", errors.New(Fault)
	case !s.Refunds.Load():
		return "", ringactor.Refuse("closed", "%s", Fault)
	}
	return "booked", nil
}
