//go:build long

package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime/debug"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// crashesEnvironment gives the test's own app the kind fragile instead of sums.
const crashesEnvironment = "RIVVEN_E2E_CRASHES"

// fragile runs an activity for each text, and keeps the reason of its Failure. An empty text only asks for that.
var fragile = ringactor.Durable("fragile", func(t *ringactor.Turn, reason *wrapperspb.StringValue, message proto.Message) (proto.Message, error) {
	switch m := message.(type) {
	case *wrapperspb.StringValue:
		if m.GetValue() != "" {
			t.Run(m)
		}
	case *ringactor.Failure:
		reason.Value = m.Reason
	}
	return reason, nil
}).With(ringactor.Activity(func(ctx context.Context, _ string, how *wrapperspb.StringValue) (proto.Message, error) {
	switch how.GetValue() {
	case "overflow":
		debug.SetMaxStack(1 << 20) // a gigabyte takes long
		return wrapperspb.Int64(int64(recurse(0))), nil
	case "exit":
		os.Exit(3)
	case "goroutine":
		go panic("on another goroutine")
	}
	<-ctx.Done()
	return nil, ctx.Err()
}, ringactor.MaxAttempts(2), ringactor.AttemptTimeout(time.Hour)))

func recurse(depth int) int {
	if depth < 0 {
		return 0
	}
	return recurse(depth+1) + 1
}

// An activity ends each process that runs it, beside an innocent one that never returns. A supervisor restarts the
// processes, and the callers are on a fourth node.
func TestCrashingActivityIsSetAside(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"overflow", "exit", "goroutine"} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			crashUntilSetAside(t, how)
		})
	}
}

func crashUntilSetAside(t *testing.T, how string) {
	c := newCluster(t, 4)
	apps := c.members[:3]
	for _, m := range apps {
		m.app, m.environment = true, []string{crashesEnvironment + "=1"}
		m.start()
	}
	n := c.startHere(c.members[3])
	c.ready(apps...)
	ask := func(ctx context.Context, key, text string, patience time.Duration) (string, error) {
		ctx, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		reason, err := ringactor.Request[*wrapperspb.StringValue](ctx, n, fragile, key, wrapperspb.String(text))
		return reason.GetValue(), err
	}
	if _, err := ask(t.Context(), "bystander", "wait", patience); err != nil {
		t.Fatal(err)
	}
	n.System().Root.Send(fragile.PID("victim"), &ringactor.Call{Message: wrapperspb.String(how), Timeout: patience})

	crashes, status := 0, c.clientOf(apps...)
	c.until("the activity is dropped, and the status has only that", patience, func(ctx context.Context) error {
		for _, m := range apps {
			select {
			case <-m.ended:
				if crashes++; crashes > 10 {
					t.Fatal("more than ten crashes")
				}
				m.start()
			default:
			}
		}
		soon, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
		defer cancel()
		_, notDropped := status.Durable("fragile").DropStuck(soon, client.PendingFilter{Place: "activities"})
		if reason, err := ask(ctx, "victim", "", 200*time.Millisecond); reason != "dropped" {
			return errors.Join(notDropped, err, fmt.Errorf("the reason is %q after %d crashes", reason, crashes))
		}
		s, err := status.Status(ctx)
		if err == nil && slices.ContainsFunc(s.Diagnosis.Findings, func(f client.Finding) bool { return f.Cause != client.CauseAppCrashes }) {
			err = fmt.Errorf("the status has %+v", s.Diagnosis.Findings)
		}
		return err
	})
	t.Logf("stable after %d crashes", crashes)
	if reason, err := ask(t.Context(), "bystander", "", patience); reason != "" || err != nil {
		t.Errorf("the innocent activity has ended with %q: %v", reason, err)
	}
}
