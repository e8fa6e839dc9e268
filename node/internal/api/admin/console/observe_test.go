//go:build long

package console_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

func jamTheFranker(*workflow.Run) (string, error) { panic(shoptest.Fault) }

func TestInputsAttemptsStacksAndParentsInBrowser(t *testing.T) {
	u := newUser(t)
	var attempts atomic.Int64
	var mended atomic.Bool
	weigh := workflow.DefineUpdate[string, int]("Weigh")
	var flow *workflow.Workflow[string, string]
	flow = workflow.Define("letter", func(w *workflow.Run, in string) (string, error) {
		switch {
		case in == "":
			weigh.Handle(w, nil, func(*workflow.Run, string) (int, error) { return 0, errors.New("too heavy") })
			_, _ = workflow.Do(w, posting, "<b>by air</b>"+strings.Repeat(" mail", 100)).Get()
			return workflow.Start(w, flow, "<b>child", "second class").Get()
		case mended.Load():
			return "franked", nil
		}
		return workflow.Go(w, jamTheFranker).Get()
	}, workflow.Updates(weigh))
	shop := shoptest.StartWithKind(t, flow.With(ringactor.Replicas(1), posting.Implement(func(context.Context, string, string) (string, error) {
		if attempts.Add(1) < 3 {
			return "", errors.New(shoptest.Fault)
		}
		return "posted", nil
	}, ringactor.Backoff(time.Millisecond, time.Millisecond))))
	shop.Until("the child is parked", func() bool {
		_, _ = flow.Using(workflow.Timeout(time.Hour)).Start(t.Context(), shop.Node, oddKey, "")
		status, _ := flow.Run(shop.Node, "<b>child").Status(t.Context())
		return status.Phase == workflow.Parked
	})
	_, _ = weigh.Send(t.Context(), flow.Run(shop.Node, oddKey), "a brick") // it fails
	u.Open("http://" + shop.AdminAddress() + "/#/kinds/letter/runs/%3Cb%3Echild")
	u.enter(shoptest.ViewerToken)
	u.shows("main", "may not read")
	u.lacks("main", "jamTheFranker")
	u.become(shoptest.SupportToken)
	u.shows(".callout", shownFault)
	u.shows(".stack", "console_test.jamTheFranker", "observe_test.go:")
	u.lacks(".stack", "ringactor")
	u.look("run-panicked", 390, "light")

	u.click(".about a[href*='/runs/']", shownOddKey)
	u.shows("[data-step='0']", "<b>by air</b>", "…", "2 earlier attempts failed", shownFault, "posted")
	u.shows("[data-step='1']", "second class")
	u.shows(".timeline .arrived", "Weigh", "a brick")
	u.shows(".timeline .failed", "Weigh", "too heavy")
	u.look("run-inputs", 1280, "light")
	u.become(shoptest.AdminToken)
	u.click(".timeline a", "<b>child")
	u.click(".title button", "Retry run")
	u.confirm("Retry the run", "is parked")
	mended.Store(true)
	_ = flow.Run(shop.Node, "<b>child").Retry(t.Context()) // it may have gone on by itself
	u.shows(".about", "completed", "started by letter")
	u.lacks(".stack", "")
	u.checkErrors()
}
