package cli_test

import (
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

func TestCommandsQueryAndUpdateRuns(t *testing.T) {
	total, add, pay := workflow.DefineQuery[struct{}, int]("Total"), workflow.DefineUpdate[int, int]("Add"), workflow.DefineSignal[struct{}]("Pay")
	flow := workflow.Define("letter", func(w *workflow.Run, cents int) (int, error) {
		total.Answer(w, func(struct{}) (int, error) { return cents, nil })
		add.Handle(w, func(more int) error {
			if more == 0 {
				return ringactor.Refuse("nothing", "there is nothing to add")
			}
			return nil
		}, func(_ *workflow.Run, more int) (int, error) {
			if more == 13 {
				return 0, ringactor.Refuse("unlucky", "not that number")
			}
			cents += more
			return cents, nil
		})
		_, err := pay.Receive(w, 0)
		return cents, err
	}, workflow.Queries(total), workflow.Updates(add), workflow.Signals(pay), workflow.ExposeOnly("Total", "Add"))
	shop := shoptest.StartWithKind(t, flow.With(ringactor.Replicas(1)))
	expect := commandsFor(t, shop)
	shop.Until("the run takes updates", func() bool {
		_, err := add.Send(t.Context(), flow.OrStart(100).Run(shop.Node, "a"), 1, ringactor.WithRequestID("first"))
		return err == nil
	})
	for range 2 {
		expect("runs update letter a Add 5 --request-id once", 0, "106")
	}
	expect("runs update letter a Add 0", 4, "nothing to add")
	expect("runs update letter a Add 13", 1, "accepted the update", "not that number")
	expect("runs update letter a Add [5,]", 2, "no JSON", "at byte 4")
	if _, stderr, exit := run(t, "runs", "update", "letter", "a", "Add", ""); exit != 2 || !strings.Contains(stderr, "is empty") {
		t.Errorf("an empty value exits with %d: %s", exit, stderr)
	}
	expect(`runs update letter a Add "5"`, 2, "no JSON of Add")
	expect(`runs query letter a Total {"All":true}`, 2, "no JSON of Total", "All")
	expect("runs query letter a Sum", 3, `no query "Sum"`, "Total")
	expect("runs query letter a Add 5", 3, `no query "Add"`)
	for _, sort := range []string{"query", "update", "signal"} {
		expect("runs "+sort+" letter a Kill", 3, "no "+sort+` "Kill"`)
	}
	expect("runs query letter a Total", 0, "106")
	expect("runs query letter a Total \ufeff{}", 0, "106")

	expect(`runs update letter b Add 1 --or-start "x"`, 2, "Input")
	expect("runs update letter b Add 1 --or-start=", 2, "--or-start is empty")
	expect("runs update letter b Add 0 --or-start 200", 4, "nothing to add")
	expect("runs query letter b Total", 3, `has no run "b"`)
	expect("runs update letter b Add 1 --or-start 200", 0, "201")
	expect("runs update letter b Add 1 --or-start 900", 0, "202")
	expect("runs signal letter c Pay --or-start 300", 0, "has the signal")
	expect("kinds call letter c Result", 0, "300")

	t.Setenv("RIVVEN_TOKEN", shoptest.CallerToken)
	expect("runs update letter a Add 1", 0, "107")
	expect("runs update letter d Add 1 --or-start 0", 3, "_Start_Add", `ExposeOnly("_Start")`)
	expect("runs signal letter a Pay", 3, `no signal "Pay"`)
}
