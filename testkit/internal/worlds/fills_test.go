package worlds_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/lowered"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
)

const (
	fillOnce   = "fills: each request takes effect once"
	fillEvents = "fills: an old cursor gets each event once"
	fillExport = "fills: an export has each key once"
	fillHold   = "fills: a split waits for a hold"
	fillKept   = "fills: a hold doesn't discard the copy"
	fillEnds   = "fills: a split finishes"
)

const (
	// fillKeys is more than fit into the first page of an export.
	fillKeys = 80
	// The first busyKeys get requests for busyFor after each step of a split.
	busyKeys = 16
	busyFor  = 5 * time.Millisecond
)

// TestFills splits one partition four times, each time with a fault at the worst moment. Keys
// are busy during each split, while an export and a watcher pause from before the first one until
// after the last.
func TestFills(t *testing.T) {
	await.Medium(t)
	t.Parallel()
	testkit.Run(t, testkit.Scenario{Vary: varyFills, Parallel: true})
}

// fills is a world in which each key counts its requests, and publishes each count.
type fills struct {
	*testkit.World
	rand *rand.Rand
	kind ringactor.Kind

	counts    [fillKeys]int64 // the last answers
	open      [fillKeys]bool
	busyUntil time.Duration
}

// varyFills draws the order of the faults, and the nodes that they hit.
func varyFills(r *rand.Rand, s *testkit.Scenario) {
	kind := ringactor.Durable("counter", func(t *ringactor.Turn, count *wrapperspb.Int64Value, _ proto.Message) (proto.Message, error) {
		count.Value++
		t.Publish(wrapperspb.Int64(count.GetValue()))
		return count, nil
	}, ringactor.Partitions(1))
	*s = testkit.Scenario{Nodes: 4, For: time.Millisecond, Kinds: []ringactor.Kind{kind}, Setup: func(w *testkit.World) {
		h := &fills{World: w, rand: r, kind: kind}
		h.start()
		h.countAll()
		checkEvents, checkExport := h.beginWatch(), h.beginExport()
		splits := []func(){h.splitWithLateAnswers, h.splitWithLostFill, h.splitUnderHold, h.splitAmongHolds}
		for _, i := range r.Perm(len(splits)) {
			if h.Failure() == nil && !h.Stopped() {
				splits[i]()
			}
		}
		h.countAll()
		checkEvents()
		checkExport()
	}}
}

func (h *fills) start() {
	inside.Of(h.World).SetLimits(&lowered.Limits{lowered.PageKeys: 1})
	for _, n := range h.Nodes() { // a node reads the limits when it starts
		n.Crash(testkit.KeepPageCache)
		n.Restart()
	}
	h.awaitPartitions(1)
	h.On(testkit.Match{Kind: "turn", Where: func(e testkit.Event) bool { return inside.SplitStep(e) != "" }}, func(testkit.Event) {
		h.busyUntil = h.Now() + busyFor
		h.After(0, func() {
			for key := range busyKeys {
				h.count(key)
			}
		})
	})
}

// count sends a request to a key unless it has an open one. Each key has its own node for that.
func (h *fills) count(key int) {
	if h.open[key] {
		return
	}
	n, pid := h.Nodes()[key%len(h.Nodes())], h.kind.PID(strconv.Itoa(key))
	process, ok := n.System().ProcessRegistry.Get(pid)
	if h.Require(fillOnce, ok, "node %d doesn't know the kind", n.ID()); !ok {
		return
	}
	h.open[key] = true
	inside.OfNode(n).AskProcess(process, pid, &ringactor.Call{Message: wrapperspb.Bool(true), Timeout: time.Minute}, 2*time.Minute, func(res any, err error) {
		got, err := partition.Reply[*wrapperspb.Int64Value](res, err)
		h.open[key] = false
		h.counts[key]++
		h.Require(fillOnce, err == nil && got.GetValue() == h.counts[key], "key %d answers its request %d with %d, error %v", key, h.counts[key], got.GetValue(), err)
		if h.Now() < h.busyUntil {
			h.After(0, func() { h.count(key) })
		}
	})
}

func (h *fills) countAll() {
	h.awaitAnswers()
	for key := range fillKeys {
		h.count(key)
	}
	h.awaitAnswers()
}

func (h *fills) awaitAnswers() {
	h.Await(fillOnce, 3*time.Minute, func(testkit.View) error {
		if h.Now() < h.busyUntil || slices.Contains(h.open[:], true) {
			return errors.New("requests are open")
		}
		return nil
	})
}

func (h *fills) partitions() []*metadata.KindPartition {
	return slices.Collect(h.View().Table().KindPartitionsOf(h.kind.Name))
}

func (h *fills) awaitPartitions(want int) {
	h.Await(fillEnds, 2*time.Minute, func(v testkit.View) error {
		if all := h.partitions(); len(all) != want || slices.ContainsFunc(all, (*metadata.KindPartition).GetFilling) {
			return fmt.Errorf("the kind has %d partitions, want %d with their keys", len(all), want)
		}
		return testkit.Placed(v)
	})
	h.RunFor(time.Second) // the parent sweeps
}

func (h *fills) parentGroup() string {
	return h.View().Table().Kind(h.kind.Name).Group(h.partitions()[0]).Name()
}

// leaderOf returns the leader of a group, or any node during an election.
func (h *fills) leaderOf(group string) *testkit.Node {
	if replica, _ := inside.Of(h.World).Group(group).Leader(); replica != 0 {
		return h.NodeOf(replica)
	}
	return h.Node(1)
}

// propose returns when a group has applied a command.
func (h *fills) propose(group string, command proto.Message) {
	inside.Of(h.World).Try(fillEnds, func() error { // the balancer may be moving replicas
		_, err := consensus.Reply[*consensus.Proposed](h.leaderOf(group).Ask(actors.RaftName(group), consensus.NewPropose(command), 10*time.Second))
		return err
	})
}

// split splits partition 0, and calls meanwhile once the split has begun.
func (h *fills) split(meanwhile func()) {
	before, kind := h.partitions(), h.View().Table().Kind(h.kind.Name)
	h.propose(actors.GroupMeta, &metadata.BeginSplit{Kind: kind.GetName(), Id: kind.GetId(), Child: kind.Child(before[0]), Reason: "test"})
	meanwhile()
	h.awaitPartitions(len(before) + 1)
}

// splitWithFault calls fault with the node that is about to propose the first entry that aim accepts.
func (h *fills) splitWithFault(aim func(*durable.Entry) bool, fault func(at *testkit.Node)) {
	struck := false
	h.On(testkit.Match{Message: (*consensus.Propose)(nil)}, func(e testkit.Event) {
		if entry, ok := inside.CommandOf(e.Message.(*consensus.Propose)).(*durable.Entry); ok && !struck && aim(entry) {
			struck = true
			fault(h.Node(e.Node))
		}
	})
	h.split(func() {})
	h.Require(fillEnds, struck, "the split has skipped the step for its fault")
}

// splitWithLateAnswers keeps the parent's answers from one node until the keys have moved. Its
// router then sends the requests to the child, which must know that they have had their effect.
// That node must still hear the metadata, and the split must not need it.
func (h *fills) splitWithLateAnswers() {
	parent := h.leaderOf(h.parentGroup())
	for _, n := range h.NodesWithout(parent) {
		if h.leaderOf(actors.GroupMeta) == parent { // only a voter takes over
			parent.Request(metaActor, &consensus.TransferLeadership{ToReplica: n.Replica()}, time.Second, func(any, error) {})
			h.RunFor(500 * time.Millisecond)
		}
	}
	beginsCopy := func(e *durable.Entry) bool { return e.GetShare().GetFilledBy() != 0 }
	h.splitWithFault(beginsCopy, func(child *testkit.Node) {
		late := pick(h.rand, h.NodesWithout(parent, child, h.leaderOf(actors.GroupMeta))...)
		h.After(500*time.Millisecond, h.Net().Hold(parent.ID(), late.ID()))
	})
}

// splitWithLostFill cuts off the child's leader just before it stores the last records.
func (h *fills) splitWithLostFill() {
	endsCopy := func(e *durable.Entry) bool { return e.GetShare().GetFilledBy() != 0 && e.GetShare().GetModulus() != 0 }
	h.splitWithFault(endsCopy, func(child *testkit.Node) {
		for _, other := range h.NodesWithout(child) {
			h.Net().CutFor(child.ID(), other.ID(), 3*time.Second)
		}
	})
}

// splitUnderHold holds the parent as a slow backup does. The backup may already have copied the empty
// child, so the keys must stay in the parent until the hold ends.
func (h *fills) splitUnderHold() {
	group := h.parentGroup()
	hold := func(step durable.HoldStep) {
		h.propose(group, &durable.Hold{Id: 1, ClusterId: h.Node(1).Disk().ClusterID(), Group: group, Step: step})
	}
	hold(durable.HoldBegin)
	h.split(func() {
		h.RunFor(3 * time.Second)
		h.Require(fillHold, slices.ContainsFunc(h.partitions(), (*metadata.KindPartition).GetFilling), "the keys have moved while the parent was held")
		hold(durable.HoldEnd)
	})
}

// splitAmongHolds holds the parent as restore points do, again and again from the beginning of the copy
// on. Each hold begins before the last one ends, so the seal must wait, and the copy must not.
func (h *fills) splitAmongHolds() {
	group, attempts := h.parentGroup(), 0
	var parent *testkit.Node
	hold := func(id uint64, step durable.HoldStep, then func(any, error)) {
		parent.Request(actors.ReservedPrefix+"backup", &durable.Hold{Id: id, ClusterId: parent.Disk().ClusterID(), Group: group, Step: step}, 10*time.Second, then)
	}
	ignore := func(any, error) {}
	h.On(testkit.Match{Message: (*consensus.Propose)(nil)}, func(e testkit.Event) {
		entry, _ := inside.CommandOf(e.Message.(*consensus.Propose)).(*durable.Entry)
		if share := entry.GetShare(); share.GetAttempt() == 0 || share.GetFilledBy() != 0 || share.GetSealedFor() != 0 {
			return
		}
		if attempts++; parent == nil {
			parent = h.Node(e.Node)
			h.After(0, func() { hold(100, durable.HoldBegin, ignore) })
		}
	})
	h.split(func() {
		if !h.RunUntil(func() bool { return parent != nil }, time.Minute) {
			h.Fail(fillEnds, "the copy doesn't begin")
			return
		}
		_, term := inside.Of(h.World).Group(group).Leader()
		for id := uint64(100); id < 110; id++ {
			h.busyUntil = h.Now() + 2*busyFor
			for key := range busyKeys {
				h.count(key)
			}
			h.RunFor(time.Millisecond)
			hold(id+1, durable.HoldBegin, func(any, error) { hold(id, durable.HoldEnd, ignore) })
			h.RunFor(50 * time.Millisecond)
		}
		h.Require(fillHold, slices.ContainsFunc(h.partitions(), (*metadata.KindPartition).GetFilling), "the keys have moved while the parent was held")
		hold(110, durable.HoldEnd, ignore)
		h.RunFor(50 * time.Millisecond)
		_, now := inside.Of(h.World).Group(group).Leader()
		h.Require(fillKept, attempts == 1 || now != term, "the copy has begun %d times", attempts)
	})
}

// task runs blocking code on some node, and fails the seed unless that succeeds.
func (h *fills) task(invariant string, f func(context.Context, *node.Node) error) {
	result := errors.New("it still waits")
	pick(h.rand, h.Nodes()...).Go("reader", func(ctx context.Context, n *node.Node) error {
		err := f(ctx, n)
		h.Require(invariant, err == nil || ctx.Err() != nil, "%v", err)
		result = err
		return nil
	})
	h.Await(invariant, 20*time.Second, func(testkit.View) error { return result })
}

// beginWatch takes a cursor. check reads all events since then.
func (h *fills) beginWatch() (check func()) {
	var cursor ringactor.Cursor
	seen := h.counts
	h.task(fillEvents, func(ctx context.Context, n *node.Node) (err error) {
		cursor, err = ringactor.CurrentCursor(ctx, n, h.kind)
		return err
	})
	watch := func(ctx context.Context, n *node.Node) error {
		for e, err := range ringactor.WatchKind(ctx, n, h.kind, ringactor.Since(cursor)) {
			if err != nil {
				return err
			}
			key, _ := strconv.Atoi(e.Key)
			if got := e.Message.(*wrapperspb.Int64Value).GetValue(); got != seen[key]+1 {
				return fmt.Errorf("key %d has event %d after %d", key, got, seen[key])
			}
			if seen[key]++; seen == h.counts {
				break
			}
		}
		return nil
	}
	return func() { h.task(fillEvents, watch) }
}

// beginExport reads the first page of an export. check reads the others.
func (h *fills) beginExport() (check func()) {
	cursor, seen := "", map[string]bool{}
	nextPage := func(ctx context.Context, n *node.Node) error {
		kind, err := ringactor.Inspect(ctx, n, h.kind.Name)
		if err != nil {
			return err
		}
		page, err := kind.Export(ctx, "", cursor)
		if err != nil {
			return err
		}
		for _, line := range page.Lines {
			if seen[line.Key] {
				return fmt.Errorf("it has key %s twice", line.Key)
			}
			seen[line.Key] = true
		}
		cursor = page.Next
		return nil
	}
	h.task(fillExport, nextPage)
	h.Require(fillExport, cursor != "", "the first page has all %d keys, so no split falls into the export", len(seen))
	return func() {
		for cursor != "" && h.Failure() == nil && !h.Stopped() {
			h.task(fillExport, nextPage)
		}
		h.Require(fillExport, len(seen) == fillKeys, "it has %d of %d keys", len(seen), fillKeys)
	}
}
