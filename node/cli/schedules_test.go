package cli_test

import (
	"errors"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

func TestCommandsShowAndSteerSchedules(t *testing.T) {
	flow := workflow.Define("letter", func(w *workflow.Run, _ int) (int, error) {
		if w.Due().Year() == 2004 {
			return 0, ringactor.Refuse("closed", "%s", shoptest.Fault)
		}
		return 0, w.Sleep(time.Hour)
	}, workflow.Expose())
	shop := shoptest.StartWithKind(t, flow.With(ringactor.Replicas(1)))
	expect := commandsFor(t, shop)
	for _, name := range []string{"leap", "other"} {
		shop.Until("the schedule is set", func() bool {
			return flow.ScheduleWith(t.Context(), shop.Node, name, "0 0 29 2 *", 7, workflow.Policy{Overlap: workflow.OverlapSkip, MaxDelay: time.Hour}) == nil
		})
	}
	expect("schedules pause letter leap --note moving", 0, "is paused")
	expect("schedules backfill letter leap 2004-01-01T00:00:00Z 2012-02-29T00:00:00Z", 0, "3 times, from 2004-01-01T00:00:00Z to 2012-02-29T00:00:00Z; that leaves out the rest of 2012-02-29")
	for range 2 {
		expect("schedules trigger letter leap --request-id once", 0, `the run "leap/2`)
	}
	shop.Until("the first run has failed", func() bool {
		status, _ := flow.Scheduled(shop.Node, "leap").Describe(t.Context())
		return len(status.Recent) == 1
	})
	expect("schedules show letter leap", 0, "is paused", "moving", "overlap: skip", "1h0m0s", `failed: closed: the bank says <b>no</b>\u001b`, "2, beginning with leap/2012-02-29T00:00Z")
	expect("schedules list letter --limit 1", 0, "leap", "paused", "more schedules follow")
	expect("schedules resume letter leap", 0, "is active")
	expect("schedules list letter -o json", 0, `"state": "active"`, `"leap/2008-02-29T00:00Z"`, `"name": "other"`)

	expect("schedules pause letter none", 3, `no schedule "none"`)
	expect("schedules list order", 3, "no workflow")
	expect("schedules backfill letter leap soon", 2, "is no time")

	caller, _ := client.New(client.Config{Addresses: []string{shop.AdminAddress()}, Token: shoptest.CallerToken})
	defer caller.Close()
	call := client.Call{Kind: "letter", Key: "leap", Message: "go.workflow.runtime.Schedule", Body: []byte(`{"Do":"pause"}`)}
	if _, err := caller.Call(t.Context(), call); !errors.Is(err, client.CodeNotFound) {
		t.Errorf("a caller gets %v", err)
	}
	for _, body := range []string{`{"Do":"stop"}`, `{}`, `{"Do":"set","Cron":"@daily","Input":"text"}`} {
		call.Body = []byte(body)
		if _, err := shop.Admin.Call(t.Context(), call); !errors.Is(err, client.CodeInvalid) {
			t.Errorf("%s: %v", body, err)
		}
	}
}
