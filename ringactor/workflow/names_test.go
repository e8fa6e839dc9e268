package workflow_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

func TestOneNameWithTwoTypesIsRefused(t *testing.T) {
	type payment struct{ Cents int }
	type parcel struct{ Grams int }
	paid, sent := workflow.DefineSignal[payment]("Done"), workflow.DefineSignal[parcel]("Done")
	pay, send := ringactor.DefineActivity[payment, string]("Do"), ringactor.DefineActivity[parcel, string]("Do")
	f := func(w *workflow.Run, in int) (string, error) {
		if in == 0 {
			return workflow.Do(w, send, parcel{5}).Get()
		}
		_, err := sent.Receive(w, 0)
		return "", err
	}
	r := &rig{t: t, flow: workflow.Define("flow", f, workflow.Signals(paid))}
	r.Harness = ringactor.NewHarness(t, r.flow.With(pay.Implement(func(context.Context, string, payment) (string, error) { return "paid", nil })))
	waiting := r.start("waits", 1)
	r.expect(waiting, "parked the signal Done is used with a workflow_test.parcel")
	if err := sent.Send(t.Context(), waiting, parcel{5}); !errors.Is(err, ringactor.ErrInvalid) {
		t.Errorf("sending the other type: %v", err)
	}
	r.expect(r.start("starts", 0), "parked the activity go.Do is started with a workflow_test.parcel")

	cfg := ringactor.Config{NodeID: 1, Kinds: []ringactor.Kind{workflow.Define("flow", f, workflow.Signals(paid, sent)).Kind}}
	if err := cfg.Validate(); err == nil || !strings.Contains(err.Error(), "the name Done is taken") {
		t.Errorf("listing both: %v", err)
	}
}
