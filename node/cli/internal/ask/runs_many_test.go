//go:build long

package ask

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
)

func TestOnlyChangesCountAgainstTheRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pace, began := newChangePace(10), time.Now()
		defer pace.ticker.Stop()
		for i := range 1050 {
			pace.take(t.Context())
			if i < 1000 {
				pace.giveBack()
			}
		}
		if took := time.Since(began); took != 5*time.Second {
			t.Errorf("50 changes take %v of virtual time, want 5s", took)
		}
	})
}

func TestRequestsForManyRunsUnderFaults(t *testing.T) {
	const runs = 1000
	for name, c := range map[string]struct {
		fault     client.Error
		hits      int // the first runs
		lasts     time.Duration
		succeeded int64
		within    time.Duration
	}{
		"a failover":     {client.Error{Code: client.CodeUnknownOutcome}, runs, 50 * time.Second, runs, time.Minute},
		"one stuck run":  {client.Error{Code: client.CodeBusy}, 1, time.Hour, runs - 1, 61 * time.Second},
		"paused runs":    {client.Error{Code: client.CodeBusy, Reason: "paused"}, 100, time.Hour, runs - 100, 0},
		"an outage":      {client.Error{Code: client.CodeUnreachable}, runs, time.Hour, 0, 61 * time.Second},
		"a wrong token":  {client.Error{Code: client.CodeForbidden}, runs, time.Hour, 0, 0},
		"an old cluster": {client.Error{Code: client.CodeUnavailable, Message: "it needs feature level 13"}, runs, time.Hour, 0, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			requests, ctx := runCommands{&command.Program{}}.newRunRequests(t.Context(), maxRunsAtOnce, time.Minute)
			defer requests.stop(nil)
			var succeeded atomic.Int64
			began := time.Now()
			for i := range runs {
				requests.start(ctx, func() error {
					if i < c.hits && time.Since(began) < c.lasts {
						return &c.fault
					}
					return nil
				}, func(failure *client.Error) {
					if failure == nil {
						succeeded.Add(1)
					}
				})
			}
			err := requests.wait(ctx)
			if succeeded.Load() != c.succeeded || errors.Is(err, c.fault.Code) != (c.succeeded == 0) || time.Since(began) > c.within {
				t.Errorf("%s: %d succeed in %v of virtual time, with the error %v", name, succeeded.Load(), time.Since(began), err)
			}
		})
	}
}

func TestSummaryOfAPlanIsBounded(t *testing.T) {
	var s planSummary
	for i := range 1000 {
		s.add(fmt.Sprint(i), client.MendPreview{Guard: "g", Summary: fmt.Sprint(i % 500)})
	}
	if len(s.Groups) != maxPlanGroups+1 || s.Groups[0].Runs != 2 || s.Groups[maxPlanGroups].Runs != 1000-2*maxPlanGroups || s.Planned != 1000 {
		t.Errorf("the summary is %+v", s)
	}
}
