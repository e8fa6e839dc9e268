package workflow_test

import (
	"context"
	"fmt"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

func ExampleDefineSignal() {
	approved := workflow.DefineSignal[string]("Approved")
	expense := workflow.Define("expense", func(w *workflow.Run, cents int) (string, error) {
		by, err := approved.Receive(w, 72*time.Hour)
		return fmt.Sprintf("%s approved %d cents", by, cents), err
	}, workflow.Signals(approved))
	ctx, n := context.Background(), ringactor.NewHarness(printer{}, expense.Kind)

	run, _ := expense.Start(ctx, n, "e-1", 900)
	_ = approved.Send(ctx, run, "Ann")
	fmt.Println(run.Result(ctx))
	// Output: Ann approved 900 cents <nil>
}

func ExampleFuture_Compensate() {
	agency := ringactor.DefineActivity[string, struct{}]("AskAgency")
	trip := workflow.Define("journey", func(w *workflow.Run, _ struct{}) (struct{}, error) {
		hotel := workflow.Do(w, agency, "book hotel").Compensate(func(struct{}) { workflow.Do(w, agency, "cancel hotel") })
		if _, err := hotel.Get(); err != nil {
			return struct{}{}, err
		}
		return workflow.Do(w, agency, "book flight").Get()
	})
	n := ringactor.NewHarness(printer{}, trip.With(agency.Implement(func(_ context.Context, _, wish string) (struct{}, error) {
		fmt.Println(wish)
		if wish == "book flight" {
			return struct{}{}, ringactor.Refuse("sold_out", "no seat is left")
		}
		return struct{}{}, nil
	})))

	_, err := trip.Execute(context.Background(), n, "j-1", struct{}{})
	fmt.Println(ringactor.RefusalReason(err))
	// Output:
	// book hotel
	// book flight
	// cancel hotel
	// sold_out
}

// Two child workflows run at the same time.
func ExampleStart() {
	square := workflow.Define("square", func(_ *workflow.Run, x int) (int, error) { return x * x, nil })
	both := workflow.Define("squares", func(w *workflow.Run, x int) ([]int, error) {
		return workflow.All(w, workflow.Start(w, square, w.ID()+"/a", x), workflow.Start(w, square, w.ID()+"/b", x+1))
	})
	n := ringactor.NewHarness(printer{}, both.Kind, square.Kind)

	fmt.Println(both.Execute(context.Background(), n, "s-1", 3))
	// Output: [9 16] <nil>
}

func ExampleContinue() {
	countdown := workflow.Define("countdown", func(w *workflow.Run, days int) (string, error) {
		if days == 0 {
			return w.Now().UTC().Format(time.DateOnly), nil
		}
		if err := w.Sleep(24 * time.Hour); err != nil {
			return "", err
		}
		return "", workflow.Continue(w, days-1)
	})
	ctx, h := context.Background(), ringactor.NewHarness(printer{}, countdown.Kind)

	run, _ := countdown.Start(ctx, h, "c-1", 3)
	h.Advance(4 * 24 * time.Hour)
	fmt.Println(run.Result(ctx))
	// Output: 2000-01-04 <nil>
}

func ExampleWorkflow_Schedule() {
	report := workflow.Define("digest", func(_ *workflow.Run, topic string) (string, error) { return topic, nil })
	ctx, h := context.Background(), ringactor.NewHarness(printer{}, report.Kind)

	_ = report.Schedule(ctx, h, "nightly", "0 2 * * *", "sales")
	h.Advance(48 * time.Hour)
	for run, err := range report.List(ctx, h, workflow.Filter{OldestFirst: true}) {
		fmt.Println(run.ID, run.Phase, err)
	}
	// Output:
	// nightly/2000-01-01T02:00Z completed <nil>
	// nightly/2000-01-02T02:00Z completed <nil>
}

// A workflow moves money in a transaction, and an index finds who is in debt afterwards.
func ExampleTransact() {
	type Tab struct{ Cents int }
	tabs := ringactor.Define[Tab]("tab")
	byCents := ringactor.Index(tabs, "cents", func(tab *Tab) ringactor.Tuple { return ringactor.Values(tab.Cents) })
	adjust := ringactor.Handle(tabs, "Adjust", func(_ *ringactor.Turn, tab *Tab, cents int) (int, error) {
		tab.Cents += cents
		return tab.Cents, nil
	})
	lend := workflow.Define("lend", func(w *workflow.Run, cents int) (struct{}, error) {
		return workflow.Transact(w, adjust.On("ann", cents), adjust.On("bob", -cents)).Get()
	})
	ctx, n := context.Background(), ringactor.NewHarness(printer{}, lend.Kind, tabs.Kind)

	_, _ = lend.Execute(ctx, n, "l-1", 30)
	for tab, err := range byCents.Find(ctx, n, ringactor.Below(0)) {
		fmt.Println(tab.Key, tab.State.Cents, err)
	}
	// Output: bob -30 <nil>
}

func ExampleHandle_Rewind() {
	route, notify := ringactor.DefineActivity[string, string]("Route"), ringactor.DefineActivity[string, struct{}]("Notify")
	parcel := workflow.Define("parcel", func(w *workflow.Run, city string) (string, error) {
		via, err := workflow.Do(w, route, city).Get()
		if err != nil {
			workflow.Do(w, notify, "aborted")
		}
		return via, err
	})
	bug := ringactor.Refuse("unknown_city", "there is no such city")
	ctx, n := context.Background(), ringactor.NewHarness(printer{}, parcel.With(
		route.Implement(func(context.Context, string, string) (string, error) { return "north", bug }),
		notify.Implement(func(context.Context, string, string) (struct{}, error) { return struct{}{}, nil })))
	run, _ := parcel.Start(ctx, n, "p-1", "Oslo")

	bug = nil
	_, err := run.PreviewRewind(ctx, workflow.Rewind{To: "Route"})
	fmt.Println(ringactor.RefusalReason(err))
	_, _ = run.Rewind(ctx, workflow.Rewind{To: "Route", MayRepeat: []string{"Notify"}})
	fmt.Println(run.Result(ctx))
	// Output:
	// not_rewindable
	// north <nil>
}
