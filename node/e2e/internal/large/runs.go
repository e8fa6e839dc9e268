package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

var sleeper = workflow.Define("sleeper", func(w *workflow.Run, number int) (int, error) {
	return number, w.Sleep(30 * 24 * time.Hour)
})

// startRun repeats a start whose outcome is unknown, which is safe because a run starts once.
func startRun(ctx context.Context, n *node.Node, j job, i int) error {
	for {
		_, err := sleeper.Start(ctx, n, fmt.Sprintf("run-%08d", j.First+i), j.First+i)
		if ctx.Err() != nil || !errors.Is(err, ringactor.ErrUnknownOutcome) && !errors.Is(err, ringactor.ErrUnavailable) {
			return err
		}
	}
}

// checkRun returns an error unless a random run waits for its timer.
func checkRun(ctx context.Context, n *node.Node, j job, _ int) error {
	status, err := sleeper.Run(n, fmt.Sprintf("run-%08d", rand.IntN(j.Keys))).Status(ctx)
	if err == nil && (status.Phase != workflow.Running || status.Steps != 1) {
		err = fmt.Errorf("a run is %+v", status)
	}
	return err
}
