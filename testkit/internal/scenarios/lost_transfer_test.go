//go:build long

package scenarios_test

import (
	"errors"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// The repairs of TestBank lose nothing. Here the only survivor has missed a transfer.
func TestScenarioRepairThatLosesATransferIsReported(t *testing.T) {
	t.Run("sender", func(t *testing.T) { loseTransfer(t, true) })
	t.Run("receiver", func(t *testing.T) { loseTransfer(t, false) })
}

func loseTransfer(t *testing.T, atSender bool) {
	payer := ringactor.Durable("payer", func(t *ringactor.Turn, sum *wrapperspb.Int64Value, message proto.Message) (proto.Message, error) {
		sum.Value += message.(*wrapperspb.Int64Value).GetValue()
		t.Publish(message)
		t.Send(tally.Name, "a", message)
		return sum, nil
	}, ringactor.Partitions(1))
	var machine consensus.Machine // of node 3, which keeps its replica of the receiver
	receiver := func(id int) []ringactor.Kind {
		kind := tally
		kind.Open = func(g partition.Group) ringactor.Replica {
			r := tally.Open(g)
			if newMachine := r.Machine; id == 3 {
				r.Machine = func() consensus.Machine {
					machine = newMachine()
					return machine
				}
			}
			return r
		}
		return []ringactor.Kind{kind}
	}
	lost, kept, paid, received := tally, payer, int64(11), int64(1)
	if atSender {
		lost, kept, paid, received = payer, tally, 1, 11
	}
	play(t, testkit.Scenario{Nodes: 5, Kinds: []ringactor.Kind{payer}, KindsOf: receiver}, func(w *testkit.World) {
		formed(w)
		first := w.Node(1)
		addTo(w, first, payer, "a", 1, 1)
		until(w, "only node 3 has both kinds", time.Minute, func() error {
			want(w, lost, 3, 4, 5)
			want(w, kept, 1, 2, 3)
			w.RunFor(5 * time.Second) // the balancer may undo one move while the other is under way
			return errors.Join(placed(lost, w.Nodes()[2:]...)(w.View()), placed(kept, w.Nodes()[:3]...)(w.View()))
		})
		awaitSum(w, first, tally, "a", 1)
		w.Node(3).Crash(testkit.KeepPageCache)
		w.RunFor(10 * time.Second)
		addTo(w, first, payer, "a", 10, 11)
		awaitSum(w, first, tally, "a", 11)
		cursor, err := ringactor.CurrentCursor(t.Context(), first, lost)
		w.Require("the kind has a cursor", err == nil, "%v", err)

		w.Node(4).Wipe()
		w.Node(5).Wipe()
		for _, n := range w.Nodes()[2:] {
			n.Restart()
		}
		until(w, "the partition is repaired", time.Minute, func() error { return repairThrough(first).Err })
		w.RunFor(5 * time.Second)
		for i := range int64(2) {
			addTo(w, first, payer, "a", 100, paid+100*(i+1))
			awaitSum(w, first, tally, "a", received+100*(i+1))
		}
		var left []string
		state, _ := machine.Snapshot()
		for it := range state.(durable.State).Effects().Items(0) {
			left = append(left, it.GetPlace().String()+" "+it.GetKey())
		}
		w.Require("one dead letter reports the gap", len(left) == 1 && left[0] == "PLACE_DEAD_LETTERS ", "%q", left)
		for e, err := range ringactor.WatchKind(t.Context(), first, lost, ringactor.Since(cursor)) {
			w.Require("the cursor is lost", errors.Is(err, ringactor.ErrCursorLost), "%v, %v", e, err)
			break
		}
	})
}
