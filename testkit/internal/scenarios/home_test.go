//go:build long

package scenarios_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// ledger is a kind with three partitions, and one caller whose transactions each add 1 to all of its keys.
type ledger struct {
	*testkit.World
	kind     ringactor.Kind
	cost     time.Duration // of a turn
	stopped  bool
	answered int64
}

const ledgerKeys = 8

func (l *ledger) call(ctx context.Context, n *node.Node) error {
	for !l.stopped {
		var steps []ringactor.Step
		for key := range ledgerKeys {
			steps = append(steps, ringactor.On[*wrapperspb.Int64Value](l.kind, fmt.Sprint(key), wrapperspb.Int64(1)))
		}
		if err := ringactor.Transact(ctx, n, steps...); err != nil {
			return err
		}
		l.answered++
		sum := int64(0)
		for next, err := range ringactor.Scan[*wrapperspb.Int64Value](ctx, n, l.kind) {
			if err != nil {
				return err
			}
			sum += next.State.GetValue()
		}
		l.Require("a scan sees every answered transaction", sum == ledgerKeys*l.answered, "the sum is %d after %d", sum, l.answered)
		if err := live.Sleep(ctx, n.System(), 150*time.Millisecond); err != nil {
			return err
		}
	}
	return nil
}

// awaitLeaders waits until so many nodes lead partitions.
func (l *ledger) awaitLeaders(want int, limit time.Duration) {
	var leaders []uint64
	for end := l.Now() + limit; len(leaders) != want && l.Now() < end && l.Failure() == nil; l.RunFor(2 * time.Second) {
		leaders = nil
		table := l.View().Table()
		for p := range table.KindPartitionsOf(l.kind.Name) {
			status, _ := consensus.Reply[*consensus.Status](l.Node(3).Ask(actors.RaftName(table.Kind(p.Kind).Group(p).Name()), &consensus.GetStatus{}, time.Second))
			leaders = append(leaders, status.GetLeader().GetNodeId())
		}
		slices.Sort(leaders)
		leaders = slices.Compact(leaders)
	}
	l.Require("the leaders move", len(leaders) == want, "they are on the nodes %v, want %d nodes", leaders, want)
}

func TestScenarioTransactionsBringLeadersTogether(t *testing.T) {
	for name, then := range map[string]func(*ledger){
		"the home gets busy": func(l *ledger) {
			l.cost = 80 * time.Millisecond
			l.awaitLeaders(3, 90*time.Second)
		},
		"the transactions end": func(l *ledger) {
			l.stopped = true
			l.awaitLeaders(3, 11*time.Minute)
		},
		"the home restarts": func(l *ledger) {
			l.Node(1).Crash(testkit.LoseUnsynced)
			l.RunFor(time.Minute)
			l.Node(1).Restart()
			l.awaitLeaders(1, 2*time.Minute)
		},
	} {
		t.Run(name, func(t *testing.T) {
			l := &ledger{}
			l.kind = ringactor.Durable("ledger", func(_ *ringactor.Turn, sum *wrapperspb.Int64Value, _ proto.Message) (proto.Message, error) {
				l.Spend(l.cost)
				sum.Value++
				return sum, nil
			}, ringactor.Partitions(3))
			s := testkit.Scenario{Kinds: []ringactor.Kind{l.kind}, For: time.Millisecond, Setup: func(w *testkit.World) {
				l.World = w
				formed(w)
				l.awaitLeaders(3, time.Minute)
				wait := begin(w, w.Node(3), l.call)
				l.awaitLeaders(1, time.Minute)
				then(l)
				l.stopped = true
				err := wait()
				w.Require("no transaction fails", err == nil, "%v", err)
			}}
			if err := testkit.Find(s, 1); err != nil {
				t.Fatal(err)
			}
		})
	}
}
