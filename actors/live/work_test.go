package live_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
)

// startWork calls actors.Go in an actor, and waits until all goroutines wait.
func startWork(s *actors.System, timeout time.Duration, work func(context.Context)) (cancel func()) {
	s.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		if _, ok := ctx.Message().(*actor.Started); ok {
			cancel = actors.Go(ctx, timeout, work)
		}
	}))
	synctest.Wait()
	return cancel
}

func TestWorkEndsWithItsTimeoutOrCancel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := live.NewSystem()
		ended := make(chan error, 2)
		wait := func(ctx context.Context) {
			<-ctx.Done()
			ended <- ctx.Err()
		}
		startWork(s, time.Minute, wait)
		cancel := startWork(s, 0, wait)
		if err := <-ended; !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("after the timeout: %v", err)
		}
		<-time.After(time.Hour)
		if len(ended) > 0 {
			t.Fatalf("work without a timeout has ended: %v", <-ended)
		}
		cancel()
		if err := <-ended; !errors.Is(err, context.Canceled) {
			t.Errorf("after cancel: %v", err)
		}
	})
}

func TestPanicOfWorkIsLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		s := live.NewSystem(actors.WithSlog(slog.New(slog.NewTextHandler(&log, nil))))
		startWork(s, 0, func(context.Context) { panic("boom") })
		if got := log.String(); !strings.Contains(got, "boom") || !strings.Contains(got, "work_test.go") {
			t.Errorf("the log has %q", got)
		}
		<-time.After(time.Minute) // idle workers end
	})
}
