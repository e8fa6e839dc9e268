package ask

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/pflag"

	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/internal/pacing/realtime"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
)

// maxRunsAtOnce bounds the open requests while a plan is made or applied. A request keeps its slot while it pauses,
// so an overloaded cluster slows the whole command down.
const maxRunsAtOnce = 32

// minGivenUp is how many runs in a row must go unanswered to stop a command that has fewer slots.
const minGivenUp = 3

var repeatPauses = backoff.Policy{Min: 100 * time.Millisecond, Max: 2 * time.Second}

// runRequests sends one request for each of many runs, and repeats it through overload and failovers.
type runRequests struct {
	patience time.Duration // for each request
	progress func(format string, args ...any)
	slots    chan struct{}
	stop     context.CancelCauseFunc
	open     sync.WaitGroup
	givenUp  atomic.Int64 // counts the requests that have outlasted the patience since the last answer
}

func addPatienceFlag(f *pflag.FlagSet, patience *time.Duration) {
	f.DurationVar(patience, "patience", 2*time.Minute, "for how long to repeat a request while the cluster is overloaded or unavailable")
}

// newRunRequests also returns the context for the requests, which ends with the error that stops them all.
func (a runCommands) newRunRequests(ctx context.Context, atOnce int, patience time.Duration) (*runRequests, context.Context) {
	ctx, stop := context.WithCancelCause(ctx)
	return &runRequests{patience: patience, progress: a.Progress(), slots: make(chan struct{}, atOnce), stop: stop}, ctx
}

// start waits for a slot, and then sends a request in the background. It calls done with nil or with an error that
// concerns only this run. Any other error stops all requests.
func (r *runRequests) start(ctx context.Context, send func() error, done func(*client.Error)) {
	select {
	case r.slots <- struct{}{}:
	case <-ctx.Done():
		return
	}
	r.open.Go(func() {
		defer func() { <-r.slots }()
		err := r.repeat(ctx, send)
		failure, _ := errors.AsType[*client.Error](err)
		switch {
		case err == nil:
			r.givenUp.Store(0)
			done(nil)
		case failure == nil || ctx.Err() != nil || concernsAllRuns(failure):
			r.stop(err)
		default:
			done(failure)
			r.countFailure(failure)
		}
	})
}

// countFailure stops the command once all slots have given up without an answer in between. A stuck run thus
// stops nothing, and an outage doesn't cost the patience again for every run.
func (r *runRequests) countFailure(failure *client.Error) {
	if !mayPass(failure) {
		return
	}
	if count := r.givenUp.Add(1); count >= int64(max(cap(r.slots), minGivenUp)) {
		r.stop(fmt.Errorf("gave up after --patience %v: %w", r.patience, failure))
	}
}

// wait waits for the open requests, and returns the error that has stopped them.
func (r *runRequests) wait(ctx context.Context) error {
	r.open.Wait()
	return context.Cause(ctx)
}

// repeat calls send until it succeeds, fails for good, or has kept failing for as long as the patience.
func (r *runRequests) repeat(ctx context.Context, send func() error) error {
	var unknown error // a later failure must not hide that an attempt may have taken effect
	end := time.Now().Add(r.patience)
	for attempt := 0; ; attempt++ {
		err := send()
		failure, ok := errors.AsType[*client.Error](err)
		if !ok || concernsAllRuns(failure) || ctx.Err() != nil {
			return err
		}
		if failure.Code == client.CodeUnknownOutcome {
			unknown = err
		}
		pause := max(repeatPauses.At(attempt), failure.RetryAfter())
		if !mayPass(failure) || time.Until(end) < pause {
			return cmp.Or(unknown, err)
		}
		r.progress("waiting for the cluster: %s", command.Escape(err.Error()))
		if !realtime.Sleep(ctx, pause+rand.N(pause/4)) {
			return context.Cause(ctx)
		}
	}
}

// mayPass reports whether a failure can end without an operator.
func mayPass(failure *client.Error) bool {
	switch failure.Code {
	case client.CodeBusy, client.CodeUnavailable, client.CodeNotLeader, client.CodeShuttingDown, client.CodeHalted,
		client.CodeNotReady, client.CodeUnreachable, client.CodeTimeout, client.CodeUnknownOutcome:
		return failure.Reason != "paused"
	}
	return false
}

// concernsAllRuns reports whether the token, the action or the cluster's programs are at fault.
func concernsAllRuns(failure *client.Error) bool {
	switch failure.Code {
	case client.CodeInvalid, client.CodeUnauthorized, client.CodeForbidden, client.CodeNotFound, client.CodeUnsupported:
		return true
	}
	return failure.Code == client.CodeUnavailable && strings.Contains(failure.Message, "feature level")
}

// previewError corrects the error of a preview, which the client takes for a write.
func previewError(id string, err error) error {
	if errors.Is(err, client.CodeUnknownOutcome) {
		return unavailable("run %.100q did not answer", id)
	}
	return err
}

func reasonOf(failure *client.Error) string { return cmp.Or(failure.Reason, string(failure.Code)) }

// clusterOf returns the id of the cluster. It asks every address, because a failover may lead to any of them.
func clusterOf(ctx context.Context, o *command.Connection) (string, error) {
	var id, source string
	var failure error
	for _, server := range o.Servers() {
		c, err := o.OpenOne(server)
		if err != nil {
			return "", err
		}
		answer, err := c.ListConfig(ctx, client.ListOptions{Limit: 1, Stale: true}) // unlike the status, it involves no other node
		c.Close()
		switch {
		case err != nil:
			if failure == nil || errors.Is(failure, client.CodeUnreachable) { // an answer says more
				failure = err
			}
		case id == "":
			id, source = answer.Cluster, server
		case answer.Cluster != "" && answer.Cluster != id:
			return "", command.Usage("--server names nodes of two clusters: %s is in %s, and %s in %s", source, id, server, answer.Cluster)
		}
	}
	if id == "" {
		return "", cmp.Or(failure, unavailable("the node has not joined a cluster yet"))
	}
	return id, nil
}
