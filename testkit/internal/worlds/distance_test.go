package worlds_test

import (
	"context"
	"fmt"
	"math"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// TestRoundTrips checks the table in the manual. In one world only the network takes time, and in another only the disks.
func TestRoundTrips(t *testing.T) {
	await.Long(t)
	page, err := os.ReadFile("../../../docs/operate/zones.md")
	if err != nil {
		t.Fatal(err)
	}
	rows := regexp.MustCompile(`(?m)^\| (.+) \| (\d+) \| (\d+) \|`).FindAllStringSubmatch(string(page), -1)
	for column, at := range []spread{{"round trips", 20 * time.Millisecond, time.Microsecond}, {"syncs", 2 * time.Microsecond, 2 * time.Millisecond}} {
		runRailway(t, at, 8, func(r *railway) {
			operations := r.operations()
			if len(rows) != len(operations) {
				t.Errorf("the manual lists %d operations, want %d", len(rows), len(operations))
			}
			for _, row := range rows {
				call := operations[row[1]]
				if call == nil {
					t.Errorf("%q has no test", row[1])
					continue
				}
				want, _ := strconv.ParseFloat(row[2+column], 64)
				for caller := 1; caller <= 2; caller++ {
					if caller == 2 && column == 0 {
						want++
					}
					if got := float64(r.idleTimeOf(caller, call)) / float64(max(at.roundTrip, at.sync)); math.Abs(got-want) > 0.4 {
						t.Errorf("%s takes %.2f %s from node %d, want %v", row[1], got, at.name, caller, want)
					}
				}
			}
		})
	}
}

// idleTimeOf returns the median of three calls during which the balancer has moved no leader.
func (r *railway) idleTimeOf(caller int, call railwayCall) time.Duration {
	var times []time.Duration
	for range 30 {
		r.placeLeaders()
		r.timeOf(caller, call) // the routers find the leaders
		r.w.RunFor(200 * time.Millisecond)
		if took := r.timeOf(caller, call); r.areLeadersPlaced() {
			times = append(times, took)
		}
		if len(times) == 3 {
			slices.Sort(times)
			return times[1]
		}
	}
	r.w.Fail("distances: leaders stay for a call", "they did for only %d calls", len(times))
	return 0
}

// operations returns the rows of the manual's table.
func (r *railway) operations() map[string]railwayCall {
	return map[string]railwayCall{
		"a write to the key-value store": func(ctx context.Context, n *node.Node, key string) error {
			return onlyError(n.Coordination().Put(ctx, "timetable", []byte(key)))
		},
		"a read from the key-value store": func(ctx context.Context, n *node.Node, _ string) error {
			return onlyError(n.Coordination().Get(ctx, "timetable"))
		},
		"a request to an ordinary actor": func(ctx context.Context, n *node.Node, key string) error {
			return onlyError(ringactor.Request[*wrapperspb.Int64Value](ctx, n, r.porter, key, wrapperspb.Int64(1)))
		},
		"a request that changes a durable actor": r.request(r.load[0], 1),
		"a request that only reads":              r.request(r.load[0], 0),
		"a page of a scan": func(ctx context.Context, n *node.Node, _ string) error {
			for _, err := range r.first.Scan(ctx, n) {
				if err != nil {
					return err
				}
			}
			return nil
		},
		"a query of an index":              func(ctx context.Context, n *node.Node, _ string) error { return onlyError(r.all.Count(ctx, n)) },
		"a transaction within a partition": r.transaction(1),
		"a transaction over 2 partitions":  r.transaction(2),
		"a transaction over 3 partitions":  r.transaction(3),
		"a transaction over 8 partitions":  r.transaction(8),
		"the start of a workflow": func(ctx context.Context, n *node.Node, key string) error {
			return onlyError(r.journey.Start(ctx, n, key, 0))
		},
		"a workflow with 3 activities in a row": func(ctx context.Context, n *node.Node, key string) error {
			return onlyError(r.journey.Execute(ctx, n, key, 3))
		},
	}
}

var spreads = []spread{
	{"loopback", 100 * time.Microsecond, 140 * time.Microsecond},
	{"zones", 1500 * time.Microsecond, 4 * time.Millisecond},
	{"regions", 60 * time.Millisecond, 4 * time.Millisecond},
}

// distanceFigures are in virtual time. A bound is the most for a latency, and the least for a rate.
var distanceFigures = []struct {
	name, unit string
	measure    func(*railway) float64
	bounds     map[string]float64
}{
	{"write", "ms", func(r *railway) float64 { return r.meanLatency(r.request(r.load[0], 1), 200) }, map[string]float64{"zones": 8.3, "regions": 70}},
	{"read", "ms", func(r *railway) float64 { return r.meanLatency(r.request(r.load[0], 0), 200) }, map[string]float64{"regions": 70}},
	{"transaction", "ms", func(r *railway) float64 { return r.meanLatency(r.transaction(3), 50) }, map[string]float64{"regions": 520}},
	{"requests", "turns/s", func(r *railway) float64 { return r.rate(&r.turns, r.request(r.load[0], 1), 3000) }, map[string]float64{"regions": 720}},
	{"messages", "turns/s", func(r *railway) float64 { return r.rate(&r.turns, r.request(r.forward, 100), 30) }, map[string]float64{"zones": 800, "regions": 500}},
	{"reminders", "turns/s", func(r *railway) float64 { return r.rate(&r.turns, r.request(r.schedule, 100), 30) }, map[string]float64{"regions": 700}},
	{"permits", "attempts/s", func(r *railway) float64 { return r.rate(&r.hauls, r.request(r.order, 100), 6) }, nil},
	{"import", "MiB/s", (*railway).importRate, nil},
	{"snapshot", "MiB/s", (*railway).snapshotRate, nil},
}

func TestWindowsFollowTheDistance(t *testing.T) {
	await.Long(t)
	for _, f := range distanceFigures {
		for _, at := range spreads {
			if bound, ok := f.bounds[at.name]; ok {
				runRailway(t, at, 3, func(r *railway) {
					if got := f.measure(r); got > bound == (f.unit == "ms") {
						t.Errorf("%s between %s: %.1f %s, the bound is %v", f.name, at.name, got, f.unit, bound)
					}
				})
			}
		}
	}
}

func BenchmarkDistances(b *testing.B) {
	for _, f := range distanceFigures {
		for _, at := range spreads {
			b.Run(f.name+"/"+at.name, func(b *testing.B) {
				for b.Loop() {
					runRailway(b, at, 3, func(r *railway) { b.ReportMetric(f.measure(r), f.unit) })
				}
			})
		}
	}
}

// meanLatency offers calls on the leader's node at random times for two seconds, and returns milliseconds.
func (r *railway) meanLatency(call railwayCall, perSecond int) float64 {
	r.timeOf(1, call)
	var sum time.Duration
	random, count, ended := r.w.Rand("arrivals"), 2*perSecond, 0
	for range count {
		r.w.After(time.Duration(random.Int64N(int64(2*time.Second))), func() {
			r.begin(1, call, func(took time.Duration) { sum, ended = sum+took, ended+1 })
		})
	}
	r.w.RunUntil(func() bool { return ended == count }, time.Minute)
	return 1000 * sum.Seconds() / float64(count)
}

// rate causes a backlog with so many calls, and returns how fast a counter grows meanwhile. Handlers take 1 ms.
func (r *railway) rate(counter *int, call railwayCall, calls int) float64 {
	const warmUp, during = 500 * time.Millisecond, 2 * time.Second
	r.timeOf(1, r.transaction(2))
	r.cost, *counter = time.Millisecond, 0
	ended := 0
	for range calls {
		r.begin(1, call, func(time.Duration) { ended++ })
	}
	r.w.RunUntil(func() bool { return *counter > 0 }, time.Minute)
	r.w.RunFor(warmUp)
	before := *counter
	r.w.RunFor(during)
	perSecond := float64(*counter-before) / during.Seconds()
	r.w.RunUntil(func() bool { return ended == calls }, time.Minute)
	return perSecond
}

// importRate imports 16 full requests through a node that doesn't lead, one after the other as the client does.
func (r *railway) importRate() float64 {
	r.timeOf(2, r.transaction(1))
	began, bytes, random := r.w.Now(), 0, r.w.Rand("cargo")
	for range 16 {
		r.timeOf(2, func(ctx context.Context, n *node.Node, key string) error {
			var lines []byte
			for i := range 100 {
				var cargo strings.Builder
				for cargo.Len() < 10_000 {
					cargo.WriteString(strconv.FormatUint(random.Uint64(), 36))
				}
				lines = fmt.Appendf(lines, `{"key":"%s/%d","state":{"value":{"Cargo":%q}}}`+"\n", key, i, cargo.String())
			}
			bytes += len(lines)
			kind, err := ringactor.Inspect(ctx, n, r.first.Name)
			if err != nil {
				return err
			}
			return onlyError(kind.Import(ctx, lines, 1, "", false))
		})
	}
	return float64(bytes) / (1 << 20) / (r.w.Now() - began).Seconds()
}

// snapshotRate replaces the disk of a node, and times the transfer of the imported state.
func (r *railway) snapshotRate() (rate float64) {
	r.importRate()
	began := map[string]time.Duration{}
	r.w.On(testkit.Match{Message: (*snapshots.Send)(nil)}, func(e testkit.Event) { began[e.Message.(*snapshots.Send).Ref.Group] = r.w.Now() })
	r.w.On(testkit.Match{Message: (*snapshots.Sent)(nil)}, func(e testkit.Event) {
		if m := e.Message.(*snapshots.Sent); m.Err == nil && m.Ref.Size > 4<<20 {
			rate = float64(m.Ref.Size) / (1 << 20) / (r.w.Now() - began[m.Ref.Group]).Seconds()
		}
	})
	r.w.Node(3).Wipe()
	r.w.Node(3).Restart()
	r.w.Require("distances: a snapshot is sent", r.w.RunUntil(func() bool { return rate > 0 }, 3*time.Minute), "none has arrived")
	return rate
}
