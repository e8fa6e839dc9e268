//go:build long

package scenarios_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// openLane sends the numbers 1 and 2 to a key from the node of its actor, which then has a lane.
func (r *rooms) openLane(w *testkit.World, leader *testkit.Node, key string) {
	addTo(w, leader, r.kind, key, 1, 1)
	addTo(w, leader, r.kind, key, 2, 2)
	w.RunFor(time.Millisecond)
}

func countRouterTurns(w *testkit.World, n *testkit.Node) *int {
	turns := new(int)
	w.On(testkit.Match{Kind: "turn", Node: n.ID(), Actor: actors.NameRouter}, func(testkit.Event) { *turns++ })
	return turns
}

func TestScenarioLanePassesTheRouterByAndKeepsItsActor(t *testing.T) {
	options := []ringactor.KindOption{ringactor.IdleTimeout(2 * time.Second)}
	playRooms(t, testkit.Scenario{}, options, func(w *testkit.World, r *rooms, leader *testkit.Node) {
		r.openLane(w, leader, "a")
		turns, starts := countRouterTurns(w, leader), len(r.starts)
		for number := int64(3); number <= 1002; number += 2 {
			leader.System().Root.Send(r.kind.PID("a"), wrapperspb.Int64(number))
			addTo(w, leader, r.kind, "a", number+1, number+1)
		}
		r.requireSequence(w, "a", 1002)
		w.Require("the router sees only the reviews", *turns < 250, "it had %d turns", *turns)
		w.Require("an actor whose lane is used isn't idle", len(r.starts) == starts, "%v", r.starts)
		w.RunFor(4 * time.Second)
		w.Require("ordinary: idle actors stop", r.running["a"] == 0, "%v", r.running)
	})
}

func TestScenarioLaneKeepsDeadlinesAndTheMailboxLimit(t *testing.T) {
	const limit, timeout = 40, 3 * time.Second
	playRooms(t, testkit.Scenario{}, []ringactor.KindOption{ringactor.MailboxLimit(limit)}, func(w *testkit.World, r *rooms, leader *testkit.Node) {
		r.openLane(w, leader, "silent")
		caller, began := w.ProbeOn(leader, "caller"), w.Now()
		for range limit + 1 {
			caller.Send(r.kind.PID("silent"), &ringactor.Call{Message: wrapperspb.String("hold"), Timeout: timeout})
		}
		failure := testkit.ExpectMsg[*ringactor.Failed](caller, time.Second)
		w.Require("a full mailbox refuses", failure.GetCode() == partition.CodeBusy, "%v", failure)
		for range limit {
			failure = testkit.ExpectMsg[*ringactor.Failed](caller, 2*timeout)
			isRight := failure.GetCode() == partition.CodeUnknownOutcome && failure.GetReason() == partition.ReasonDeadline
			isOnTime := w.Now()-began >= timeout && w.Now()-began < timeout+100*time.Millisecond
			w.Require("a request fails at its deadline", isRight && isOnTime, "%v after %v", failure, w.Now()-began)
		}
		w.Require("the others are delivered", len(r.held) == limit, "%d are", len(r.held))
	})
}

// A node that stops waits for the answers to its requests, although its router may not know of them yet.
func TestScenarioLaneRequestIsAnsweredBeforeItsNodeStops(t *testing.T) {
	playRooms(t, testkit.Scenario{}, nil, func(w *testkit.World, r *rooms, leader *testkit.Node) {
		r.openLane(w, leader, "a")
		answer := send(w, leader, r.kind, "a", wrapperspb.String("hold"))
		w.RunFor(time.Millisecond)
		system := leader.System()
		leader.Leave(time.Minute)
		w.RunFor(2 * time.Second)
		system.Root.Send(r.held[0], wrapperspb.Int64(7))
		answered(w, answer)
		w.Require("the answer is the actor's", answer.err == nil && answer.sum == 7, "%+v", answer)
	})
}

// The request may still be on its way to the mailbox, so the next message must follow it through the router.
func TestScenarioLaneIsWithdrawnAfterAnUnconfirmedRequest(t *testing.T) {
	playRooms(t, testkit.Scenario{}, nil, func(w *testkit.World, r *rooms, leader *testkit.Node) {
		r.openLane(w, leader, "a")
		caller := w.ProbeOn(leader, "caller")
		caller.Send(r.kind.PID("a"), &ringactor.Call{Message: wrapperspb.String("hold"), Timeout: 10 * time.Millisecond})
		failure := testkit.ExpectMsg[*ringactor.Failed](caller, time.Second)
		w.Require("the request ends before it is confirmed", failure.GetCode() == partition.CodeUnknownOutcome, "%v", failure)
		turns := countRouterTurns(w, leader)
		leader.System().Root.Send(r.kind.PID("a"), wrapperspb.Int64(3))
		w.RunFor(time.Millisecond)
		w.Require("the next message takes the router's way", *turns > 0, "it doesn't")
		r.requireSequence(w, "a", 3)
	})
}

// The mailbox fills in the middle of a run, and then the router's limit is reached in the middle of another.
func TestScenarioLaneAndRunsMakeEachRefusalADeadLetter(t *testing.T) {
	const limit = 100
	playRooms(t, testkit.Scenario{}, []ringactor.KindOption{ringactor.MailboxLimit(limit)}, func(w *testkit.World, r *rooms, leader *testkit.Node) {
		r.floodOnce(w, leader, "near", limit)
		r.floodOnce(w, w.NodesWithout(leader)[0], "far", limit)
	})
}

// floodOnce sends more numbers at once than the router takes. Each must be handled in order, or be one dead letter.
func (r *rooms) floodOnce(w *testkit.World, from *testkit.Node, key string, limit int) {
	const count = 20_000
	r.openLane(w, from, key)
	var dead []int64
	subscription := from.System().EventStream.Subscribe(func(event any) {
		if letter, ok := event.(*ringactor.DeadLetter); ok {
			w.Require("a refusal says that the actor is busy", errors.Is(letter.Err, ringactor.ErrBusy), "%v", letter.Err)
			dead = append(dead, letter.Message.(*wrapperspb.Int64Value).GetValue())
		}
	})
	defer from.System().EventStream.Unsubscribe(subscription)
	pid := r.kind.PID(key)
	for number := int64(3); number <= count; number++ {
		from.System().Root.Send(pid, wrapperspb.Int64(number))
	}
	w.RunFor(5 * time.Second)
	handled := r.handled[key]
	w.Require("ordinary: each message arrives once, in order", slices.IsSorted(handled) && len(handled) >= limit+2, "%v", handled)
	all := slices.Sorted(slices.Values(slices.Concat(handled, dead)))
	isWhole := len(all) == count && len(slices.Compact(all)) == count && len(dead) > 0
	w.Require("each number is handled or a dead letter", isWhole, "%d are handled, and %d dead", len(handled), len(dead))
}
