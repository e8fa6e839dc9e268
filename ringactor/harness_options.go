package ringactor

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/boundary"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/harness"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
)

// HarnessOptions configure [NewHarnessWith].
type HarnessOptions struct {
	// Start is the time at which the clock starts. The default is the start of the year 2000, in UTC.
	Start time.Time
	// Faults is the probability of each fault at the app's boundary, as in testkit.Plan.Boundary. 0.05 is a good
	// value, and 0 means none. A request that pauses or fails moves the clock by a few seconds at most. A fault
	// can hold up an activity for five minutes, so advance the clock before you look at the results.
	Faults float64
	// Seed decides where the faults happen. The test's log lists them.
	Seed uint64
}

// longestHarnessFault is the time for which a fault may hold up an activity.
const longestHarnessFault = 5 * time.Minute

// NewHarnessWith is [NewHarness] with options. In such a harness, activities can also take virtual time: one that
// calls testkit.Sleep on its own goroutine waits until [Harness.Advance] has moved the clock far enough, or until it
// times out or is cancelled. Requests and other activities go on in the meantime.
func NewHarnessWith(t TestingT, options HarnessOptions, kinds ...Kind) *Harness {
	t.Helper()
	h := newHarness(t, options.Start, kinds)
	if !(options.Faults >= 0 && options.Faults <= 1) {
		t.Errorf("NewHarnessWith: Faults is %v, want a probability from 0 to 1", options.Faults)
	}
	if options.Faults > 0 {
		start := h.local.Now()
		now := func() time.Duration { return h.local.Now().Sub(start) }
		h.test.Faults = &boundary.Faults{Seed: options.Seed, Rate: options.Faults, Longest: longestHarnessFault, Now: now}
		h.test.Faults.Enter(boundary.On)
		h.test.OnLine = func(line *boundary.Line) {
			if line.IsFault {
				h.log("fault at " + line.String() + ": " + line.Text)
			}
		}
		harness.ReportTo(h.local, h.test)
	}
	stop := harness.AllowSleep(h.local)
	if t, ok := t.(interface{ Cleanup(func()) }); ok {
		t.Cleanup(stop)
	}
	return h
}

// Heal ends the faults of [HarnessOptions], so that a test can read the final state. Activities that were held up
// go on as the clock advances.
func (h *Harness) Heal() { h.test.Faults.Enter(boundary.Off) }

// withFaults makes a request under the harness's faults. The caller drives the harness.
func (h *Harness) withFaults(ctx context.Context, to boundary.Actor, message proto.Message, send func() (proto.Message, error)) (proto.Message, error) {
	if h.test.Faults == nil {
		return send()
	}
	packed, _ := consensus.TryPack(message) // send reports that
	test := h.test
	test.Sleep = func(_ context.Context, d time.Duration) error {
		if !harness.IsFromActivity(ctx, &h.mu) { // an activity must not run ahead of the Advance that it is part of
			h.advance(d)
		}
		return nil
	}
	return turn.TestedRequest{To: to, Message: packed, Send: send}.Run(ctx, &test)
}
