package workflow_test

import (
	"context"
	"fmt"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

// An invoice takes lines until it is due, and can tell its total at any time.
func ExampleDefineUpdate() {
	addLine, total := workflow.DefineUpdate[int, int]("AddLine"), workflow.DefineQuery[struct{}, int]("Total")
	positive := func(cents int) error {
		if cents <= 0 {
			return ringactor.Refuse("not_positive", "a line of %d cents", cents)
		}
		return nil
	}
	invoice := workflow.Define("invoice", func(w *workflow.Run, sum int) (int, error) {
		total.Answer(w, func(struct{}) (int, error) { return sum, nil })
		addLine.Handle(w, positive, func(_ *workflow.Run, cents int) (int, error) {
			sum += cents
			return sum, nil
		})
		err := w.Sleep(24 * time.Hour)
		return sum, err
	}, workflow.Updates(addLine), workflow.Queries(total))
	ctx, n := context.Background(), ringactor.NewHarness(printer{}, invoice.Kind)

	run, _ := invoice.Start(ctx, n, "i-1", 100)
	fmt.Println(addLine.Send(ctx, run, 250, ringactor.WithRequestID("line-1")))
	_, err := addLine.Send(ctx, run, -5)
	fmt.Println(ringactor.RefusalReason(err))
	fmt.Println(total.Ask(ctx, run, struct{}{}))
	// Output:
	// 350 <nil>
	// not_positive
	// 350 <nil>
}

// Each parcel is packed and then sent, without waiting for the other.
func ExampleGo() {
	delivery := workflow.Define("delivery", func(w *workflow.Run, packing []time.Duration) ([]string, error) {
		var parcels []workflow.Future[string]
		for _, d := range packing {
			parcels = append(parcels, workflow.Go(w, func(w *workflow.Run) (string, error) {
				if err := w.Sleep(d); err != nil {
					return "", err
				}
				err := w.Sleep(time.Hour)
				return w.Now().Format(time.Kitchen), err
			}))
		}
		return workflow.All(w, parcels...)
	})
	ctx, h := context.Background(), ringactor.NewHarness(printer{}, delivery.Kind)

	run, _ := delivery.Start(ctx, h, "d-1", []time.Duration{3 * time.Hour, time.Minute})
	h.Advance(4 * time.Hour)
	fmt.Println(run.Result(ctx))
	// Output: [4:00AM 1:01AM] <nil>
}

// The first piece of news starts a digest, which goes out an hour later with all that has come by then.
func ExampleWorkflow_OrStart() {
	news := workflow.DefineSignal[string]("News")
	digest := workflow.Define("digest", func(w *workflow.Run, _ struct{}) (all []string, _ error) {
		for item, ok := news.Poll(w); ok; item, ok = news.Poll(w) {
			all = append(all, item)
		}
		return all, nil
	}, workflow.Signals(news))
	ctx, h := context.Background(), ringactor.NewHarness(printer{}, digest.Kind)

	run := digest.Using(workflow.Delay(time.Hour)).OrStart(struct{}{}).Run(h, "ann")
	_ = news.Send(ctx, run, "rain")
	_ = news.Send(ctx, run, "sun")
	h.Advance(time.Hour)
	fmt.Println(run.Result(ctx))
	// Output: [rain sun] <nil>
}

func ExampleWorkflow_StartFrom() {
	welcome := workflow.Define("welcome", func(_ *workflow.Run, name string) (string, error) { return "Hello, " + name, nil })
	users := ringactor.Define[string]("user")
	register := ringactor.Handle(users, "Register", func(t *ringactor.Turn, stored *string, name string) (struct{}, error) {
		*stored = name
		welcome.StartFrom(t, t.Key(), name)
		return struct{}{}, nil
	})
	ctx, n := context.Background(), ringactor.NewHarness(printer{}, users.Kind, welcome.Kind)

	_, _ = register.Request(ctx, n, "u-1", "Ann")
	fmt.Println(welcome.Run(n, "u-1").Result(ctx))
	// Output: Hello, Ann <nil>
}
