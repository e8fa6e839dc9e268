//go:build long

package scenarios_test

import (
	"flag"
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/router"
	"github.com/hupe1980/rivven-cluster/testkit"
)

var growTo = flag.Int("scenario.grow", 6, "number of nodes to which TestScenarioKindGrowsWithTheCluster grows from 3")

// turnCost is the time that a turn of a worker takes on its node.
const turnCost = 40 * time.Millisecond

// manyKeys makes it rare that two requests wait for one key: keys take turns, so the second waits for a whole round.
const manyKeys = 1_000_000

// workers is a kind whose turns take time, and its callers.
type workers struct {
	w        *testkit.World
	kind     ringactor.Kind
	keys     int // 0 lets the callers pause
	name     func(int) string
	answered int
}

func playWorkers(t *testing.T, options []ringactor.KindOption, script func(*workers)) {
	t.Helper()
	ws := &workers{name: strconv.Itoa}
	ws.kind = ringactor.Durable("worker", func(_ *ringactor.Turn, sum *wrapperspb.Int64Value, _ proto.Message) (proto.Message, error) {
		ws.w.Spend(turnCost)
		sum.Value++
		return sum, nil
	}, options...)
	s := testkit.Scenario{Kinds: []ringactor.Kind{ws.kind}, Configure: joinThree, For: time.Millisecond, Setup: func(w *testkit.World) {
		ws.w = w
		formed(w)
		w.Await("the kind is placed", 30*time.Second, placed(ws.kind, w.Nodes()...))
		for _, n := range w.Nodes() {
			ws.callFrom(n)
		}
		script(ws)
		ws.keys = 0
	}}
	if err := testkit.Find(s, 1); err != nil {
		t.Fatal(err)
	}
}

// callFrom starts callers on a node, each of which sends one request after the other.
func (ws *workers) callFrom(n *testkit.Node) {
	const callers = 12
	r := ws.w.SeededRand(fmt.Sprint("callers", n.ID()))
	var call func(ctx actor.Context)
	call = func(ctx actor.Context) {
		if ws.keys == 0 {
			actors.EnvOf(ctx).After(time.Second, ctx.Self(), &wrapperspb.BoolValue{})
			return
		}
		request := &ringactor.Call{Message: wrapperspb.Int64(1), Timeout: time.Minute}
		actors.Ask(ctx, ws.kind.PID(ws.name(r.IntN(ws.keys))), request, 2*time.Minute, func(res any, err error) {
			_, err = partition.Reply[*wrapperspb.Int64Value](res, err)
			ws.w.Require("no request fails", err == nil, "%v", err)
			ws.answered++
			call(ctx)
		})
	}
	pid, err := n.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		if _, ok := ctx.Message().(*wrapperspb.BoolValue); ok {
			call(ctx)
		}
	}), "callers")
	ws.w.Require("the callers start", err == nil, "%v", err)
	for range callers {
		n.System().Root.Send(pid, &wrapperspb.BoolValue{})
	}
}

func (ws *workers) partitions() []*metadata.KindPartition {
	return slices.Collect(ws.w.View().Table().KindPartitionsOf(ws.kind.Name))
}

// rateAfter runs for some minutes, and returns the answers in a second of the last one.
func (ws *workers) rateAfter(t *testing.T, minutes int) (rate float64) {
	for range minutes {
		before := ws.answered
		ws.w.RunFor(time.Minute)
		rate = float64(ws.answered-before) / 60
		t.Logf("%v: %d nodes, %d partitions, %.0f requests a second", ws.w.Now().Round(time.Second), len(ws.w.Nodes()), len(ws.partitions()), rate)
	}
	return rate
}

// Each node has one processor. With -scenario.grow=30 this is the simulated figure of the manual.
func TestScenarioKindGrowsWithTheCluster(t *testing.T) {
	playWorkers(t, nil, func(ws *workers) {
		w := ws.w
		ws.keys = manyKeys
		first := ws.rateAfter(t, 7)
		w.Require("three nodes share the load", first >= 1.9/turnCost.Seconds(), "%.0f requests a second", first)
		ws.keys = 0
		for len(w.Nodes()) < *growTo {
			n := w.AddNode()
			n.Restart()
			w.Await("the node has the metadata", time.Minute, func(v testkit.View) error {
				if v.Table().Node(n.NodeID()) == nil || v.Applied(n, "meta") == 0 {
					return fmt.Errorf("node %d has not joined", n.ID())
				}
				return nil
			})
			ws.callFrom(n)
		}
		ws.keys = manyKeys
		gain, want := ws.rateAfter(t, 3+*growTo*3/10)/first, 0.7*float64(*growTo)/3
		t.Logf("%d nodes serve %.1f times the requests of 3", *growTo, gain)
		w.Require("the kind uses the new nodes", gain >= want, "they serve %.1f times the requests, want %.1f", gain, want)
	})
}

func TestScenarioNoSplitWithoutAGain(t *testing.T) {
	stays := func(t *testing.T, options []ringactor.KindOption, load func(*workers)) {
		playWorkers(t, options, func(ws *workers) {
			load(ws)
			ws.w.Require("the callers are served", ws.answered > 500, "%d answers", ws.answered)
			ws.w.Require("the partition stays whole", len(ws.partitions()) == 1, "%v", ws.partitions())
		})
	}
	steady := func(keys int) func(*workers) {
		return func(ws *workers) {
			ws.keys = keys
			ws.w.RunFor(90 * time.Second)
		}
	}
	t.Run("one hot key", func(t *testing.T) { stays(t, nil, steady(1)) })
	t.Run("a chosen number", func(t *testing.T) { stays(t, []ringactor.KindOption{ringactor.Partitions(1)}, steady(1000)) })
	t.Run("bursts", func(t *testing.T) {
		stays(t, nil, func(ws *workers) {
			for range 3 {
				ws.keys = 1000
				ws.w.RunFor(18 * time.Second)
				ws.keys = 0
				ws.w.RunFor(15 * time.Second)
			}
		})
	})
}

// A step of a sweep that finds nothing to delete writes no entry, and no request comes after it.
func TestScenarioSweepEndsWithoutRequests(t *testing.T) {
	playWorkers(t, []ringactor.KindOption{ringactor.Partitions(1)}, func(ws *workers) {
		w := ws.w
		stored := func() (keys uint64) {
			for _, p := range ws.partitions() {
				group := actors.RaftName(w.View().Table().Kind(p.Kind).Group(p).Name())
				info, err := consensus.Reply[*durable.Info](w.Node(1).Ask(group, consensus.NewQuery(&durable.GetInfo{}), 10*time.Second))
				w.Require("the partition answers", err == nil, "%v", err)
				keys += info.GetKeys()
			}
			return keys
		}
		ws.keys, ws.name = manyKeys, func(n int) string { // those that come first stay
			if key := fmt.Sprint("a", n); router.PartitionOf(key, 2) == 0 {
				return key
			}
			return fmt.Sprint("z", n)
		}
		w.RunFor(10 * time.Second)
		ws.keys = 0
		w.RunFor(5 * time.Second)
		keys, kind := stored(), w.View().Table().Kind(ws.kind.Name)
		split := &metadata.SetKindSplits{Name: kind.Name, Id: kind.Id, MinPartitions: new(uint32(2))}
		_, err := consensus.Reply[*consensus.Proposed](w.Node(1).Ask(actors.RaftName(actors.GroupMeta), consensus.NewPropose(split), 10*time.Second))
		w.Require("the split is asked for", err == nil, "%v", err)
		w.Await("the kind has split", time.Minute, func(testkit.View) error {
			if all := ws.partitions(); len(all) < 2 || slices.ContainsFunc(all, (*metadata.KindPartition).GetFilling) {
				return fmt.Errorf("it has %v", all)
			}
			return nil
		})
		w.RunFor(time.Second)
		left := stored()
		w.Require("each key is stored once", keys > 100 && left == keys, "there are %d records of %d keys", left, keys)
	})
}

// A small partition is ready for its next switch just after it has reported the last one.
func TestScenarioSplitsInARowPauseBriefly(t *testing.T) {
	playWorkers(t, []ringactor.KindOption{ringactor.Partitions(1)}, func(ws *workers) {
		w, kind := ws.w, ws.w.View().Table().Kind(ws.kind.Name)
		proposeThrough(w, w.Node(1), &metadata.SetKindSplits{Name: kind.Name, Id: kind.Id, MinPartitions: new(uint32(8))})
		for key := range 200 {
			began := w.Now()
			addTo(w, w.Node(1), ws.kind, ws.name(key), 1, 1)
			w.Require("requests wait briefly", w.Now()-began < 500*time.Millisecond, "one took %v", w.Now()-began)
		}
		all := ws.partitions()
		w.Require("the splits end", len(all) == 8 && !slices.ContainsFunc(all, (*metadata.KindPartition).GetFilling), "the kind has %v", all)
	})
}
