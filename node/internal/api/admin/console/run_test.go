//go:build long

package console_test

import (
	"context"
	"errors"
	"net/url"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

type letter struct {
	Pages   int
	Postage string // "fails" or "refused" until the post office is mended; "asked" waits for a signal
	Serial  uint64
}

var (
	printing = ringactor.DefineActivity[int, int]("Print")
	posting  = ringactor.DefineActivity[string, string]("Post")
	stamp    = workflow.DefineSignal[struct{ Text string }]("Stamp")
)

func sendLetter(w *workflow.Run, l letter) (string, error) {
	w.SetAttribute("to", "<b>"+l.Postage)
	var pages []workflow.Future[int]
	for page := range l.Pages {
		pages = append(pages, workflow.Do(w, printing, page))
	}
	if _, err := workflow.All(w, pages...); err != nil {
		return "", err
	}
	if l.Postage == "asked" {
		w.SetStatus("waits for <b>stamps</b>")
		given, err := stamp.Receive(w, 24*time.Hour)
		if err != nil {
			return "", err
		}
		l.Postage = given.Text
	}
	return workflow.Do(w, posting, l.Postage).Get()
}

// startPostOffice returns a node with a workflow that isn't exposed. A failed attempt is repeated only if somebody retries it.
func startPostOffice(t *testing.T, mended *atomic.Bool, runs map[string]letter) *shoptest.Shop {
	flow := workflow.Define("letter", sendLetter, workflow.Signals(stamp))
	shop := shoptest.StartWithKind(t, flow.With(ringactor.Replicas(1),
		printing.Implement(func(_ context.Context, _ string, page int) (int, error) { return page, nil }),
		posting.Implement(func(_ context.Context, _, postage string) (string, error) {
			switch {
			case postage == "fails" && !mended.Load():
				return "", errors.New(shoptest.Fault)
			case postage == "refused" && !mended.Load():
				return "", ringactor.Refuse("closed", "%s", shoptest.Fault)
			}
			return "posted with " + postage, nil
		}, ringactor.Backoff(time.Hour, time.Hour))))
	for id, l := range runs {
		shop.Until("the run starts", func() bool {
			_, err := flow.Start(t.Context(), shop.Node, id, l)
			return err == nil
		})
	}
	letters := shop.Admin.Durable("letter")
	shop.Until("the activity has failed often enough for a finding", func() bool {
		page, err := letters.Pending(t.Context(), client.PendingOptions{Stuck: true})
		if err != nil || len(page.Pending) == 0 || page.Pending[0].State != client.WorkScheduled {
			return false
		}
		if page.Pending[0].Failures < 6 {
			_, _ = letters.RetryStuck(t.Context(), client.PendingFilter{Key: oddKey}) // or in the next round
		}
		return page.Pending[0].Failures >= 6
	})
	shop.Until("a run has failed", func() bool {
		n, err := letters.Count(t.Context(), "phase", client.IndexQuery{Equal: []string{"failed"}})
		return err == nil && n == 1
	})
	return shop
}

func TestRunsInBrowser(t *testing.T) {
	u := newUser(t)
	var mended atomic.Bool
	shop := startPostOffice(t, &mended, map[string]letter{
		oddKey: {Pages: 110, Postage: "fails"}, "refused": {Pages: 1, Postage: "refused", Serial: 1<<63 + 1},
		"signalled": {Postage: "asked"}, "cancelled": {Postage: "asked"}, "killed": {Postage: "asked"},
	})
	u.Open("http://" + shop.AdminAddress() + "/")
	u.enter(shoptest.AdminToken)
	u.shows(".kinds [data-key=letter]", "Workflow", "4 running", "1 failed")

	u.clicks = 0
	u.click(".findings a", "Failing activities of letter")
	u.click(".list a", shownOddKey+", step 110")
	u.Wait("the failed step in view, with the focus", `((step) => step.matches(".failing[data-step='110']") && step.getBoundingClientRect().bottom <= innerHeight)(document.activeElement)`)
	if u.clicks > 3 {
		t.Errorf("the failed step is %d clicks from the finding", u.clicks)
	}
	u.shows(".failing", "Post", shownFault, "failed 6 times")
	u.shows(".steps", "11 earlier rows")
	u.look("run-stuck", 1280, "light")
	mended.Store(true)
	u.click(".failing button", "Retry")
	u.confirm("Retry Post of", "Retried")
	u.shows(".about", "completed")
	u.shows(".result", "posted with fails")
	audited(shop, "alice", "/v1/kinds/letter/pending/retry?id=", "ok")
	u.click(".steps a", "Show all")
	u.Wait("every step", `document.querySelectorAll(".timeline .done").length === 111`)

	retryFailedRun(u, shop)
	steerRuns(u, shop)
	u.checkErrors("400 (Bad Request)", "/keys/none")
}

func retryFailedRun(u *user, shop *shoptest.Shop) {
	u.visit("#/kinds/letter?attribute="+url.QueryEscape("to=<b>asked"), "letter")
	u.Wait("the runs with an attribute", `document.querySelectorAll(".runs tbody tr").length === 3`)
	u.click(".choices a", "Failed")
	u.shows(".runs", shownFault)
	u.look("runs", 390, "dark")
	u.become(shoptest.SupportToken)
	u.click(".runs th a", "refused")
	u.shows(".timeline .failed", "closed: "+shownFault)
	u.shows(".timeline", `"Serial":9223372036854775809`)
	u.lacks("button", "Retry")
	u.become(shoptest.AdminToken)
	u.shows(".timeline .failed button", "Retry run")
	u.look("run-failed", 390, "light")
	u.click(".timeline .failed button", "Retry run")
	u.confirm("Retry the run", "is tried again")
	u.shows(".about", "completed")
	u.shows(".timeline .done", "Retried after it failed")
	audited(shop, "alice", "/v1/kinds/letter/keys/refused/Retry", "ok")
}

func steerRuns(u *user, shop *shoptest.Shop) {
	u.visit("#/kinds/letter/runs/signalled", "signalled")
	u.shows(".about", "waits for <b>stamps</b>")
	u.click(".title button", "Signal")
	u.shows("dialog select", "Stamp")
	u.shows("dialog textarea", `"Text": ""`)
	u.fill("dialog textarea", `{"Text": 5}`)
	u.click("dialog button", "Send signal")
	u.shows("dialog [role=alert]", "no JSON of Stamp")
	u.look("signal", 1280, "dark")
	u.fill("dialog textarea", `{"Text": "<b>two</b>"}`)
	u.click("dialog button", "Send signal")
	u.shows(".result", "posted with <b>two</b>")
	u.shows(".timeline .arrived", "Stamp")
	u.shows(".timeline .done", "Wait for the signal Stamp")
	u.look("run", 1280, "dark")
	audited(shop, "alice", "/v1/kinds/letter/keys/signalled/Stamp", "ok")

	for verb, id := range map[string]string{"Cancel": "cancelled", "Kill": "killed"} {
		u.visit("#/kinds/letter/runs/"+id, id)
		u.click(".title button", verb+" run")
		u.confirm(verb+" the run", id)
		u.shows(".about .phase", id)
		u.lacks(".about", "waits for")
		u.shows(".timeline", "Wait for the signal Stamp")
		audited(shop, "alice", "/v1/kinds/letter/keys/"+id+"/"+verb, "ok")
	}
	u.visit("#/kinds/letter/runs/none", "none")
	u.shows("main", "There is no such run")
}

func TestRunsThatNeedAnOperatorInBrowser(t *testing.T) {
	u := newUser(t)
	trips := shoptest.StartTrips(t)
	u.Open("http://" + trips.AdminAddress() + "/#/kinds/trip/keys/nightly")
	u.enter(shoptest.AdminToken)
	u.shows(".schedule", "was removed", "2026-03-03T02:00:00Z", "missed")
	u.look("schedule", 390, "light")

	u.visit("#/kinds/trip/runs/stubborn", "stubborn")
	u.shows(".about", "unread signals: Wave (1)")
	u.shows(".timeline [data-step='1']", "exists already", "<b>leg")
	u.shows(".timeline .cancelled", "succeeded after all", "booked")
	u.shows(".notes", "given it up")
	u.click(".title button", "Cancel run")
	u.confirm("Cancel the run", "goes on")
	u.shows(".callout", "goes on", "Kill")
	u.look("run-stubborn", 1280, "light")

	u.visit("#/kinds/trip/runs/parked", "parked")
	u.click(".title button", "Retry run")
	u.confirm("Retry the run", "is parked")
	u.visit("#/kinds/trip/runs/failing", "failing")
	u.shows(".timeline", "failed once", shownFault)
	u.visit("#/kinds/trip", "trip")
	u.shows(".runs", "a compensation has failed", "asked to end")
	u.look("runs-troubled", 1280, "light")

	u.visit("#/kinds/trip/runs/hopeless", "hopeless")
	u.shows(".callout", "A compensation has failed", shownFault)
	u.look("run-uncompensated", 1280, "dark")
	u.click(".title button", "Kill run")
	u.confirm("Kill the run", "given up")
	u.shows(".callout", "has given it up")
	u.lacks(".title button", "Kill run")

	trips.Refunds.Store(true)
	u.visit("#/kinds/trip/runs/unpaid", "unpaid")
	u.click(".title button", "Retry run")
	u.confirm("Retry the run", "tried again")
	u.shows(".timeline .done", "Retried after it failed", "booked", "Retry of the compensations")
	u.lacks(".callout", "A compensation has failed")
	u.look("run-compensated", 390, "light")
	u.checkErrors()
}
