package worlds_test

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"strconv"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/router"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
)

// The first attempt of ringactor.Via has three seconds.
func TestShortDeadlinesDoNotStarvePatientCallers(t *testing.T) {
	for _, timeout := range []time.Duration{500 * time.Millisecond, 3 * time.Second} {
		playFlood(t, func(f *flood) {
			const during = 2 * time.Minute
			workers, patient := floodResult{timeout: timeout}, floodResult{timeout: router.DefaultTimeout}
			stop := f.keepCalling(&workers, 10, 0)
			f.offer(&patient, f.enter, 40, during, 0)
			f.w.RunFor(during)
			stop()
			f.drain()
			t.Log(&workers, &patient)
			f.require("nobody fails in a short line", workers.lastErr == nil && patient.lastErr == nil && patient.mean() < 200*time.Millisecond, "%v; %v", &workers, &patient)
		})
	}
}

func TestPatientRequestsDoNotTakeAllTheRoom(t *testing.T) {
	for _, c := range []struct {
		full      string
		only      int
		perSecond int
		during    time.Duration
	}{{"window", 1, 120, 4 * time.Minute}, {"router", 1, 2000, 14 * time.Second}, {"leader", 0, 2000, 8 * time.Second}} {
		t.Run(c.full, func(t *testing.T) {
			playFlood(t, func(f *flood) {
				var web floodResult
				f.only = c.only
				f.offer(&web, f.enter, 5, c.during, 0)
				for end, i := f.w.Now()+c.during, 0; f.w.Now() < end && f.w.Failure() == nil; f.w.RunFor(time.Second / 40) {
					for range c.perSecond / 40 { // so many waiting tasks would slow the kit down
						i++
						call := &ringactor.Call{Message: f.grind.Message(1), Timeout: time.Minute}
						inside.OfNode(f.w.Node(cmp.Or(c.only, 1+i%3))).AskKey(f.mills.PID(fmt.Sprint("job", i)), call, func(any, error) {})
					}
				}
				t.Log(&web)
				f.require("impatient callers are served", web.lastErr == nil, "%v", &web)
				f.cost = 0
				f.drain()
			})
		})
	}
}

func TestOverloadOverADistance(t *testing.T) {
	for only := range 4 {
		playFloodAt(t, 30*time.Millisecond, func(f *flood) {
			const during = 20 * time.Second
			got := floodResult{timeout: 300 * time.Millisecond}
			f.only = only
			f.offer(&got, f.enter, 1.5*f.capacity, during, 0)
			f.w.RunFor(during)
			f.drain()
			t.Log(&got)
			f.require("the capacity is answered in time", float64(got.answered) >= 0.85*f.capacity*during.Seconds(), "%v", &got)
			f.require("callers learn that they were refused", got.unknown <= got.refused/10, "%v", &got)
		})
	}
}

func TestTransactionsQueueAtAHotKey(t *testing.T) {
	// So many reads of other keys would fill the router's window, so the transactions have to leave the leader's queue.
	for _, c := range []struct {
		only, reads int
		during      time.Duration
	}{{0, 1, 12 * time.Second}, {1, 120, 3 * time.Second}} {
		playFlood(t, func(f *flood) {
			var got, cold floodResult
			f.entrance, f.only, f.cost = f.entrances()[5], c.only, 0
			stop := f.keepCalling(&got, 64, 0)
			for end := f.w.Now() + c.during; f.w.Now() < end && f.w.Failure() == nil; f.w.RunFor(20 * time.Millisecond) {
				for range c.reads {
					f.send(&cold, f.entrances()[4].call, 0, nil)
				}
			}
			stop()
			f.drain()
			t.Log(&got, &cold)
			f.require("nobody fails in a short line", got.lastErr == nil, "%v", &got)
			f.require("others are served", cold.lastErr == nil && cold.slowest < 50*time.Millisecond, "%v", &cold)
		})
	}
}

func TestLightCallersHardlyWait(t *testing.T) {
	for _, c := range []struct {
		callers   int
		perSecond float64
	}{{50, 5}, {300, 20}, {700, 5}} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			playFlood(t, func(f *flood) {
				const during = 15 * time.Second
				var web floodResult
				stop := f.keepCalling(&floodResult{timeout: router.DefaultTimeout}, c.callers, 0)
				f.offer(&web, f.entrances()[0].call, c.perSecond, during, 0)
				f.w.RunFor(during)
				stop()
				f.drain()
				t.Log(&web)
				f.require("others are served", web.lastErr == nil && web.mean() < 52*time.Millisecond, "%v", &web)
			})
		})
	}
}

// idleLatency returns how long a lone call takes from the node that is furthest away.
func (f *flood) idleLatency() time.Duration {
	f.w.RunFor(5 * time.Second)
	var got floodResult
	for range 2 * len(f.w.Nodes()) {
		f.send(&got, f.enter, 0, nil)
		f.drain()
	}
	return got.slowest
}

// drawTimeout returns between 300 ms and a minute, and the shortest one in a fifth of the draws.
func (f *flood) drawTimeout(atLeast time.Duration) time.Duration {
	const shortest = 300 * time.Millisecond
	drawn := time.Duration(float64(shortest) * math.Pow(200, 1.25*f.rand.Float64()-0.25))
	return max(min(drawn, cmp.Or(f.maxTimeout, drawn)), shortest, atLeast).Round(time.Millisecond)
}

// shortLine has workers in a loop beside evenly spaced requests. The workers get the capacity that those leave, so
// Little's law says how long everybody would wait in the order of arrival. That stays below half of both timeouts.
func (f *flood) shortLine() {
	idle, capacity, load := f.idleLatency(), f.busyShare()*f.capacity, 0.2+0.6*f.rand.Float64()
	perWorker := time.Duration(float64(time.Second) / (capacity * (1 - load)))
	least := 2 * (idle + 2*perWorker)
	workers, steady := floodResult{timeout: f.drawTimeout(least)}, floodResult{timeout: f.drawTimeout(least)}
	count := max(int((min(workers.timeout, steady.timeout, 4*time.Second)/2-idle)/perWorker)-1, 1)
	stop := f.keepCalling(&workers, count, 0)
	for range int(8 * load * capacity) {
		f.send(&steady, f.enter, 0, nil)
		f.w.RunFor(time.Duration(float64(time.Second) / (load * capacity)))
	}
	stop()
	f.drain()
	f.require("nobody fails in a short line", workers.lastErr == nil && steady.lastErr == nil,
		"%d workers with %v: %v; a load of %.2f with %v: %v", count, workers.timeout, &workers, load, steady.timeout, &steady)
}

// modestCallers asks for under a fifth of the capacity, beside a flood with another timeout. The flood begins with a
// burst, so that the line is long at once.
func (f *flood) modestCallers() {
	const during = 8 * time.Second
	idle := f.idleLatency()
	many := floodResult{timeout: f.drawTimeout(2 * idle)}
	modest := many
	for 2*max(many.timeout, modest.timeout) < 3*min(many.timeout, modest.timeout) {
		modest.timeout = f.drawTimeout(2 * idle)
	}
	call, perSecond := f.enter, (0.1+0.09*f.rand.Float64())*f.capacity
	if f.kind == "mill" && (f.oneKey || f.delivered || f.keys > 0) {
		call = func(ctx context.Context, n *node.Node, i int) error {
			return onlyError(f.weigh.Request(ctx, n, "modest"+strconv.Itoa(i%5), 0))
		}
		perSecond = min(perSecond, 0.19/f.cost.Seconds())
	} else if f.oneKey {
		call = f.bystander
	}
	for range min(int(f.capacity*many.timeout.Seconds()), 1000) {
		f.send(&many, f.enter, 0, nil)
	}
	f.offer(&many, f.enter, min(f.factor, 3)*f.capacity, during, 0)
	f.offer(&modest, call, perSecond, during, 0)
	f.w.RunFor(during + idle)
	share := float64(many.answered+modest.answered) / during.Seconds() / f.capacity
	f.drain()
	text := fmt.Sprintf("idle %v; the flood with %v: %v; the others with %v: %v", idle, many.timeout, &many, modest.timeout, &modest)
	f.require("the capacity is answered in time", share >= 0.85*f.busyShare(), "%.0f %%; %s", 100*share, text)
	f.require("modest callers are served", modest.answered >= 9*(modest.refused+modest.unknown), "%s", text)
}
