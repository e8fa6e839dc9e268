//go:build long

package console_test

import (
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

func TestSchedulesInBrowser(t *testing.T) {
	u := newUser(t)
	flow := workflow.Define("letter", func(w *workflow.Run, _ int) (int, error) {
		if w.Due().Year() > 2004 {
			return 0, w.Sleep(time.Hour)
		}
		return 0, ringactor.Refuse("closed", "%s", shoptest.Fault)
	})
	shop := shoptest.StartWithKind(t, flow.With(ringactor.Replicas(1)))
	shop.Until("the schedule is set", func() bool {
		return flow.ScheduleWith(t.Context(), shop.Node, oddKey, "0 0 29 2 *", 7, workflow.Policy{Overlap: workflow.OverlapQueue, MaxDelay: time.Hour}) == nil
	})
	u.Open("http://" + shop.AdminAddress() + "/#/kinds/letter?view=schedules")
	u.enter(shoptest.ViewerToken)
	u.shows(".list", "may not read")
	u.become(shoptest.SupportToken)
	u.click(".list th a", shownOddKey)
	u.shows(".schedule", "0 0 29 2 *", "queues times", "starts at most 60 min late")
	u.lacks("button", "schedule")

	u.become(shoptest.AdminToken)
	u.click(".schedule button", "Pause schedule")
	u.fill("dialog input", "<b>moving</b>")
	u.click("dialog button", "Pause schedule")
	u.shows(".schedule .callout", "is paused", "<b>moving</b>")
	u.lacks("dialog", "")
	u.click(".schedule button", "Backfill schedule")
	u.fill("dialog [name=First]", "2004-01-01T00:00:00Z")
	u.fill("dialog [name=Last]", "2003-01-01T00:00:00Z")
	u.click("dialog button", "Backfill schedule")
	u.shows("dialog [role=alert]", "not before it")
	u.fill("dialog [name=Last]", "2009-01-01T00:00:00Z")
	u.click("dialog button", "Backfill schedule")
	u.shows(".notice", "2 times")
	u.lacks("dialog", "")
	u.click(".schedule button", "Trigger schedule")
	u.confirm("Trigger the schedule", "will start the run")
	u.shows(".schedule", shownFault, "Waiting to start: 1 time")
	u.look("schedule-paused", 1280, "light")
	u.look("schedule-narrow", 390, "dark")

	u.click(".schedule a", "2008-02-29T00:00Z")
	u.shows(".about", "running")
	u.click(".about a", "Schedule")
	u.click(".schedule button", "Resume schedule")
	u.confirm("Resume the schedule", "is active")
	u.lacks(".callout", "is paused")
	u.visit("#/kinds/letter?view=schedules", "letter")
	u.shows(".list tbody", "failed")
	u.look("schedules-narrow", 390, "light")
	u.look("schedules", 1280, "light")
	u.checkErrors("400 (Bad Request)")
}
