package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

// The workflow "saga" has a pattern for each situation in which an upgrade can find a run. Every run notes what it
// does in a diary, so a test sees a step that is lost, repeated or out of order.
//
// This file is also built with release f12a168, so it uses only the API of that release. Released data contains
// journals of these functions: add patterns, and never change the steps of an existing pattern.

// sagaInput is the input of a run.
type sagaInput struct {
	Pattern string
	Diary   string // its key
	Seconds int    // of the pattern "timer"
}

var (
	sagas   *workflow.Workflow[sagaInput, string]
	diaries = ringactor.Define[[]string]("diary")
	note    = ringactor.Handle(diaries, "Note", func(_ *ringactor.Turn, notes *[]string, text string) (int, error) {
		*notes = append(*notes, text)
		return len(*notes), nil
	}).Expose()
	_ = ringactor.Handle(diaries, "Read", func(_ *ringactor.Turn, notes *[]string, _ struct{}) ([]string, error) {
		return *notes, nil
	}).Expose()

	// Both activities return their id once they have a permit. Until then Ship is retried, and Charge is refused.
	ship   = ringactor.DefineActivity[string, string]("Ship")
	charge = ringactor.DefineActivity[string, string]("Charge")

	proceed = workflow.DefineSignal[string]("Proceed")
	left    = workflow.DefineSignal[string]("Left")
	right   = workflow.DefineSignal[string]("Right")
)

// permits is a directory that stands for the outside world. A file with the key of a diary ends a fault of its run.
var permits = os.Getenv("APP_PERMITS")

func init() {
	if permits == "" {
		return
	}
	sagas = workflow.Define("saga", runSaga, workflow.Signals(proceed, left, right), workflow.Retention(never))
	kinds = append(kinds, diaries.Kind, sagas.With(
		ship.Implement(failUntilPermitted(errors.New("the carrier doesn't answer")), ringactor.Backoff(time.Second, time.Second)),
		charge.Implement(failUntilPermitted(ringactor.Refuse("declined", "the card is declined")))))
	routes["sheet"] = func(ctx context.Context, n *node.Node, r request) (number, error) {
		marks, err := mark.Request(ctx, n, r.Key, 0)
		return wrapperspb.Int64(marks), err
	}
	for route, cron := range map[string]string{"saga-each-minute": "* * * * *", "saga-each-year": "4 0 1 1 *"} {
		routes[route] = func(ctx context.Context, n *node.Node, r request) (number, error) {
			return nil, sagas.Schedule(ctx, n, r.Key, cron, sagaInput{Pattern: "bill", Diary: r.Key})
		}
	}
}

func isPermitted(diary string) bool {
	_, err := os.Stat(filepath.Join(permits, diary))
	return err == nil
}

func failUntilPermitted(failure error) func(context.Context, string, string) (string, error) {
	return func(_ context.Context, id, diary string) (string, error) {
		if !isPermitted(diary) {
			return "", failure
		}
		return id, nil
	}
}

func (in sagaInput) note(w *workflow.Run, text string) error {
	_, err := workflow.Call(w, note, in.Diary, text).Get()
	return err
}

func runSaga(w *workflow.Run, in sagaInput) (string, error) {
	w.SetStatus(fmt.Sprint("level ", metadata.FeatureLevel)) // shows which program has last advanced the run
	w.SetAttribute("diary", in.Diary)
	switch in.Pattern {
	case "bill":
		return "paid", in.note(w, "bill")
	case "subscription":
		return renew(w, in)
	case "race":
		return race(w, in)
	}
	if err := in.note(w, "begin"); err != nil {
		return "", err
	}
	result, err := waitInPattern(w, in)
	if err != nil {
		return "", err
	}
	return result, in.note(w, "end")
}

func waitInPattern(w *workflow.Run, in sagaInput) (string, error) {
	switch in.Pattern {
	case "signal":
		last, errLast := proceed.Receive(w, never)
		early, errEarly := left.Receive(w, never)
		return early + " " + last, errors.Join(errLast, errEarly)
	case "timer":
		return "awake", w.Sleep(time.Duration(in.Seconds) * time.Second)
	case "activity":
		return workflow.Do(w, ship, in.Diary).Get()
	case "failed":
		_, err := workflow.Do(w, charge, in.Diary).Get()
		return "charged", err
	case "rewound":
		shipped, err := workflow.Do(w, ship, in.Diary).Get()
		if err != nil {
			return "", err
		}
		charged, err := workflow.Do(w, charge, in.Diary).Get()
		return shipped + " " + charged, err
	case "call":
		marks, err := workflow.Call(w, mark, in.Diary, 7).Get()
		return fmt.Sprint(marks), err
	case "timed-out":
		marks, err := workflow.Call(w, mark, in.Diary, 7, ringactor.Timeout(time.Second)).Get()
		return fmt.Sprint(marks), err
	case "child":
		return workflow.Start(w, sagas, w.ID()+".child", sagaInput{Pattern: "signal", Diary: in.Diary}).Get()
	case "compensating", "cancelled":
		return "", compensate(w, in)
	case "parked":
		if !isPermitted(in.Diary) { // the permit stands for the deployment of a corrected function
			workflow.Call(w, note, "", "an empty key parks the run")
		}
		return proceed.Receive(w, 0)
	}
	return "", fmt.Errorf("there is no pattern %q", in.Pattern)
}

// compensate fails when it gets a signal or is cancelled. The second of its three compensations needs a permit.
func compensate(w *workflow.Run, in sagaInput) error {
	w.Compensate(func() { workflow.Call(w, note, in.Diary, "undo-1") })
	w.Compensate(func() { workflow.Do(w, ship, in.Diary) })
	w.Compensate(func() { workflow.Call(w, note, in.Diary, "undo-3") })
	if _, err := proceed.Receive(w, never); err != nil {
		return err
	}
	return ringactor.Refuse("sold_out", "the goods are sold out")
}

// renew starts a child with the same id and input after each Continue, so all rounds share one run of the child.
func renew(w *workflow.Run, in sagaInput) (string, error) {
	if command, err := proceed.Receive(w, 0); err != nil || command == "end" {
		return "ended", err
	}
	result, err := workflow.Start(w, sagas, w.ID()+"/bill", sagaInput{Pattern: "bill", Diary: in.Diary}).Get()
	if err == nil {
		err = in.note(w, result)
	}
	if err != nil {
		return "", err
	}
	return "", workflow.Continue(w, in)
}

// race takes the first of two signals in each round, and cancels the wait for the other. The two signals lead to
// different steps, so a replay that picks another winner parks the run.
func race(w *workflow.Run, in sagaInput) (string, error) {
	for {
		switch command, err := proceed.Receive(w, 0); {
		case err != nil || command == "end":
			return "ended", err
		case command == "continue":
			return "", workflow.Continue(w, in)
		}
		waits := []workflow.Future[string]{left.Next(w), right.Next(w)}
		first, err := workflow.First(w, waits[0], waits[1])
		if err != nil {
			return "", err
		}
		waits[1-first].Cancel()
		if first == 1 {
			workflow.Call(w, mark, in.Diary, 1)
		}
		text, err := waits[first].Get()
		if err == nil {
			err = in.note(w, text)
		}
		if err != nil {
			return "", err
		}
	}
}
