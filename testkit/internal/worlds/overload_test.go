package worlds_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/internal/fortests/workloads"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/coord"
	"github.com/hupe1980/rivven-cluster/raftactor"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
	"github.com/hupe1980/rivven-cluster/testkit/internal/stage"
)

// TestOverload offers a cluster more than it can serve, from callers with different deadlines, who do or don't wait
// for their answers. The seeds take the entrances in turn, so 13 of them cover all.
func TestOverload(t *testing.T) {
	await.Medium(t)
	testkit.Run(t, testkit.Scenario{Parallel: true, Vary: func(r *rand.Rand, s *testkit.Scenario) {
		f := newFlood(r, s)
		s.Setup = func(w *testkit.World) {
			all := f.entrances()
			f.entrance = all[(w.Seed()-1)%uint64(len(all))]
			f.begin(w)
			for _, phase := range []func(){f.measureCapacity, f.calm, f.burst, f.spike, f.recovery, f.mixedDeadlines, f.mixedCallers, f.shortLine, f.modestCallers, f.checkEffects, f.backlog} {
				if w.Failure() == nil {
					phase()
				}
			}
			t.Logf("seed %d: %s: %.0f %% answered; %v", w.Seed(), f, 100*f.share, &f.spiked)
		}
	}})
}

// A node's router sends a partition only so many requests at a time, and keeps only so many.
func TestMessagesPassAFullRouter(t *testing.T) {
	await.Medium(t)
	err := testkit.Find(testkit.Scenario{Nodes: 1, Vary: func(r *rand.Rand, s *testkit.Scenario) {
		f := newFlood(r, s)
		s.Setup = func(w *testkit.World) {
			f.entrance = f.entrances()[0]
			f.begin(w)
			for i := range 17_000 {
				inside.OfNode(w.Node(1)).AskKey(f.mills.PID(strconv.Itoa(i)), &ringactor.Call{Message: f.weigh.Message(0), Timeout: time.Hour}, func(any, error) {})
			}
			f.send(&floodResult{}, f.shipOne, 0, nil)
			w.RunFor(time.Second)
			f.require("accepted work advances", f.accepted == 1, "the message has not arrived")
		}
	}}, 1)
	if err != nil {
		t.Fatal(err)
	}
}

// Queries wait on the caller's node while others are under way. Those that give up must not keep their places.
func TestQueriesOfSeveralPartitionsTakeTurns(t *testing.T) {
	await.Medium(t)
	err := testkit.Find(testkit.Scenario{Vary: func(r *rand.Rand, s *testkit.Scenario) {
		f := newFlood(r, s)
		s.Setup = func(w *testkit.World) {
			f.entrance = f.entrances()[0]
			f.begin(w)
			f.split()
			w.RunFor(20 * time.Second)
			var hasty, patient floodResult
			burst := func(into *floodResult, timeout time.Duration) {
				f.timeout = timeout
				for range 300 {
					f.send(into, f.bystander, 0, nil)
				}
				f.drain()
			}
			burst(&hasty, 5*time.Millisecond)
			burst(&patient, time.Second)
			f.require("queries wait for each other", strings.Contains(fmt.Sprint(hasty.lastErr), "waited for earlier ones") && hasty.unknown == 0, "%v", &hasty)
			f.require("a burst is served", patient.answered == 300, "%v", &patient)
		}
	}}, 1)
	if err != nil {
		t.Fatal(err)
	}
}

// flood is one seed of TestOverload.
type flood struct {
	*mill
	entrance
	w    *testkit.World
	rand *rand.Rand

	cost, timeout time.Duration
	distance      time.Duration // one way
	callers       int           // enough to keep the cluster busy
	entries       int           // in flight, if the log is to be the bottleneck
	only          int           // the node that makes all calls, or 0 if the nodes take turns
	factor        float64
	capacity      float64 // calls a second
	share         float64 // of the capacity that was answered during the spike

	calls, open    int
	all            floodResult // of the entrance
	before, spiked floodResult
}

// floodResult counts the ends of calls.
type floodResult struct {
	timeout  time.Duration      // of the calls, if it isn't that of the flood
	recorded *workloads.Callers // nil outside of TestWorkloads

	answered, refused, unknown int
	slowest, total             time.Duration // of the answers
	firstFailure               time.Duration
	lastErr                    error
}

func (r *floodResult) mean() time.Duration { return r.total / time.Duration(max(r.answered, 1)) }

func (r *floodResult) String() string {
	return fmt.Sprintf("%d answered within %v (mean %v), %d refused, %d unknown (%.120v)",
		r.answered, r.slowest.Round(time.Millisecond), r.mean().Round(time.Millisecond), r.refused, r.unknown, r.lastErr)
}

func (r *floodResult) add(err error, began, now time.Duration) {
	if r.recorded != nil {
		r.recorded.Add(err, began, now)
	}
	switch {
	case err == nil:
		r.answered, r.slowest, r.total = r.answered+1, max(r.slowest, now-began), r.total+now-began
		return
	case errors.Is(err, ringactor.ErrUnknownOutcome), errors.Is(err, coord.ErrUnknownOutcome):
		r.unknown++
	default:
		r.refused++
	}
	if r.lastErr == nil {
		r.firstFailure = now
	}
	r.lastErr = err
}

func newFlood(r *rand.Rand, s *testkit.Scenario) *flood {
	f := &flood{
		cost: time.Duration(8+r.IntN(17)) * time.Millisecond, timeout: time.Duration(2000+r.IntN(500)) * time.Millisecond,
		factor: 1.2 * math.Pow(10/1.2, r.Float64()),
	}
	f.mill = newMill(func() { f.w.Spend(f.cost) }, func(d time.Duration) { f.w.Spend(d) })
	s.Kinds, s.For = f.kinds, time.Millisecond
	f.distance, f.callers, f.entries = betweenZones, 16, 1
	if r.IntN(3) == 0 && inside.OfScenario(s).MayBeDistant() {
		f.distance, f.callers, f.entries = time.Duration(min(15+r.IntN(30), 30))*time.Millisecond, 32, 8
		f.timeout += time.Second
	}
	s.Net.Latency = testkit.Dist{Min: f.distance, Tail: 100 * time.Microsecond}
	s.Disk.SyncLatency = testkit.Dist{Min: 3500 * time.Microsecond, Tail: 500 * time.Microsecond}
	s.Configure = func(_ int, cfg *node.Config) { cfg.Raft.SnapshotThreshold = 10_000 }
	s.Limits.Raft = func(c *raftactor.Config) {
		if f.log { // Between zones, one entry for each round trip. With two, the capacity depends on whether they happen to share a sync.
			c.MaxSizePerMsg, c.MaxInflightMsgs = 1, f.entries
		}
	}
	return f
}

func (f *flood) String() string {
	return fmt.Sprintf("%s, %.1f times %.0f a second, timeout %v, round trip %v", f.name, f.factor, f.capacity, f.timeout, 2*f.distance)
}

func (f *flood) require(promise string, ok bool, format string, args ...any) {
	f.w.Require("overload: "+promise, ok, "%s: %s", f, fmt.Sprintf(format, args...))
}

func (f *flood) begin(w *testkit.World) {
	f.w, f.rand = w, w.Rand("flood")
	stage.Formed(w)
	w.RunFor(20 * time.Second) // for the leaders to settle
	f.send(&floodResult{}, f.enter, 0, nil)
	f.drain()
}

func (f *flood) enter(ctx context.Context, n *node.Node, i int) error {
	err := f.call(ctx, n, i)
	f.all.add(err, 0, 0)
	return err
}

func (f *flood) shipOne(ctx context.Context, n *node.Node, _ int) error {
	return onlyError(f.ship.Request(ctx, n, "sender", 1))
}

// send begins a call on the next node, and repeats it at once if it fails. then may be nil.
func (f *flood) send(into *floodResult, call millCall, retries int, then func()) {
	f.sendOnce(into, call, func(err error) {
		if err != nil && retries > 0 {
			f.send(into, call, retries-1, then)
		} else if then != nil {
			then()
		}
	})
}

func (f *flood) sendOnce(into *floodResult, call millCall, then func(error)) {
	f.calls, f.open = f.calls+1, f.open+1
	n, i, began := f.w.Node(cmp.Or(f.only, 1+f.calls%len(f.w.Nodes()))), f.calls, f.w.Now()
	inside.OfNode(n).GoWithin(cmp.Or(into.timeout, f.timeout), func(ctx context.Context) {
		err := call(ctx, n.Running(), i)
		f.open--
		into.add(err, began, f.w.Now())
		then(err)
	})
}

// offer sends calls at random times, from now on.
func (f *flood) offer(into *floodResult, call millCall, perSecond float64, during time.Duration, retries int) {
	pause := time.Duration(f.rand.ExpFloat64() / perSecond * float64(time.Second))
	if pause < during {
		f.w.After(pause, func() {
			f.send(into, call, retries, nil)
			f.offer(into, call, perSecond, during-pause, retries)
		})
	}
}

func (f *flood) drain() { f.w.RunUntil(func() bool { return f.open == 0 }, time.Minute) }

// measureCapacity uses callers that wait for their answers. None of them is refused, so admission has no part in the result.
func (f *flood) measureCapacity() {
	const warmUp, during = 500 * time.Millisecond, 2 * time.Second
	var got floodResult
	var next func()
	next = func() {
		if f.capacity == 0 {
			f.send(&got, f.enter, 0, next)
		}
	}
	for range f.callers {
		next()
	}
	f.w.RunFor(warmUp)
	got.answered = 0
	f.w.RunFor(during)
	f.capacity = float64(got.answered) / during.Seconds()
	f.require("callers that wait are served", got.lastErr == nil && f.capacity > 0, "%v", &got)
	f.drain()
}

func (f *flood) calm() {
	const during = 3 * time.Second
	f.offer(&f.before, f.enter, 0.8*f.capacity, during, 0)
	f.w.RunFor(during)
	f.drain()
	f.require("nothing is refused below the capacity", f.before.lastErr == nil, "%v", &f.before)
}

func (f *flood) burst() {
	var got floodResult
	for range int(0.75 * f.busyShare() * f.capacity * f.timeout.Seconds()) {
		f.send(&got, f.enter, 0, nil)
	}
	f.drain()
	f.require("a burst is served", got.lastErr == nil, "%v", &got)
}

func (f *flood) spike() {
	during := f.timeout + 9*time.Second
	if f.kind == "" { // there is no finding to wait for
		during = 5 * time.Second
	}
	if f.splits && f.spansRegions() { // each step of the split waits for a commit
		during *= 3
	}
	var shipped, quiet floodResult
	f.offer(&f.spiked, f.enter, f.factor*f.capacity, during, 0)
	if !f.log {
		arrival := 2 * time.Second
		if f.spansRegions() { // a message to a locked key waits for the transactions before it, whose timeout is longer here
			arrival = f.timeout
		}
		f.offer(&shipped, f.shipOne, 0.03/f.cost.Seconds(), during-arrival, 0)
	}
	f.offer(&quiet, f.bystander, 2, during, 0)
	f.w.RunFor(during / 2)
	if f.splits {
		f.split()
	}
	f.w.RunFor(during / 2)

	f.share = float64(f.spiked.answered) / during.Seconds() / f.capacity
	f.require("the capacity is answered in time", f.share >= 0.85*f.busyShare(), "%.0f %%: %v", 100*f.share, &f.spiked)
	f.require("callers learn that they were refused", f.spiked.unknown <= (f.spiked.answered+f.spiked.refused)/10, "%v", &f.spiked)
	f.require("accepted work advances", f.accepted >= shipped.answered && shipped.lastErr == nil, "%d messages have arrived: %v", f.accepted, &shipped)
	f.require("others are served", quiet.lastErr == nil, "%v", &quiet)
	f.require("a split ends", !f.splits || f.w.View().Table().KindPartition("mill", 0).GetModulus() > 1, "it is under way")
	f.checkStatus()
}

func (f *flood) spansRegions() bool { return f.distance > time.Millisecond }

// busyShare returns for how much of the time the bottleneck can work off a backlog. A long queue of prepares has one
// delivery in flight, so between regions its receiver idles for two round trips after every 300 ms.
func (f *flood) busyShare() float64 {
	if f.delivered && f.spansRegions() {
		return 0.75
	}
	return 1
}

// bystander is a call that has its own share beside the flood.
func (f *flood) bystander(ctx context.Context, n *node.Node, i int) error {
	switch {
	case f.log:
		_, _, err := n.Coordination().List(ctx, "none")
		return err
	case f.oneKey && i%2 == 0:
		return onlyError(f.pass.Request(ctx, n, "quiet", 0))
	}
	return onlyError(f.empty.Count(ctx, n))
}

func (f *flood) split() {
	table := f.w.View().Table()
	kind := table.Kind("mill")
	command := &metadata.BeginSplit{Kind: "mill", Id: kind.GetId(), Child: kind.Child(table.KindPartition("mill", 0)), Reason: "a test"}
	f.w.Node(1).Request(actors.RaftName(actors.GroupMeta), consensus.NewPropose(command), time.Second, func(any, error) {})
}

// findings returns those of the status, which must be about nothing but the overload.
func (f *flood) findings() []client.Finding {
	answer, err := f.w.Node(1).Ask(actors.NameNode, &node.GetDiagnosis{}, 5*time.Second)
	status, ok := answer.(*client.Diagnosis)
	f.require("the status answers", ok, "%v, %v", answer, err)
	if !ok {
		return nil
	}
	isOther := func(x client.Finding) bool { return x.Cause != client.CauseOverloaded }
	f.require("nothing else is reported", !slices.ContainsFunc(status.Findings, isOther), "%+v", status.Findings)
	return status.Findings
}

func (f *flood) checkStatus() {
	isDue := f.kind != "" && f.spiked.lastErr != nil && f.w.Now()-f.spiked.firstFailure > 8*time.Second
	text := fmt.Sprintf("%+v", f.findings())
	if isDue {
		names := strings.Contains(text, "kind "+f.kind+" is overloaded") && strings.Contains(text, "mostly for one key") == f.oneKey
		f.require("the status names the kind", names, "%s", text)
	}
	f.w.Sometimes("the status has named an overloaded kind", isDue)
}

// recovery goes on at 60 % of the capacity, with callers that try three times.
func (f *flood) recovery() {
	const during = 2 * time.Second
	var got floodResult
	f.offer(&floodResult{}, f.enter, 0.6*f.capacity, f.timeout+5*time.Second, 2)
	f.w.RunFor(f.timeout + 5*time.Second)
	f.offer(&got, f.enter, 0.6*f.capacity, during, 2)
	f.w.RunFor(during)
	f.drain()
	f.require("it passes", got.lastErr == nil && got.slowest <= max(2*f.before.slowest, f.timeout/4, 25*f.cost), "%v; before: %v", &got, &f.before)
	f.w.RunFor(10 * time.Second)
	left := f.findings()
	f.require("the finding ends", len(left) == 0, "%+v", left)
}

func (f *flood) checkEffects() {
	if !f.counts {
		return
	}
	sum := 0
	for s, err := range f.mills.Scan(context.Background(), f.w.Node(1)) {
		f.require("the kind can be read", err == nil, "%v", err)
		if err == nil {
			sum += s.State.Count
		}
	}
	f.require("a refusal has no effect", sum >= f.all.answered && sum <= f.all.answered+f.all.unknown, "%d effects: %v", sum, &f.all)
}

// backlog lets new requests compete with seconds of messages, and with the reminders of many keys.
func (f *flood) backlog() {
	if !strings.HasPrefix(f.name, "requests") {
		return
	}
	const during = 3 * time.Second
	var got floodResult
	count := int(during / f.cost)
	want := f.accepted + 2*count
	for range count {
		f.send(&got, func(ctx context.Context, n *node.Node, i int) error {
			return errors.Join(onlyError(f.plan.Request(ctx, n, strconv.Itoa(i), 1)), f.shipOne(ctx, n, i))
		}, 0, nil)
	}
	f.offer(&got, f.enter, 0.3*f.capacity, during, 0)
	f.w.RunFor(during)
	f.drain()
	f.require("requests are served during a backlog", got.lastErr == nil && got.slowest < f.timeout/2, "%v", &got)
	ended := f.w.RunUntil(func() bool { return f.accepted >= want }, 3*during)
	f.require("accepted work advances", ended, "%d turns of the backlog are missing", want-f.accepted)
}
