package testkit

import (
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

const (
	// maxSplitOff bounds the partitions that a plan adds to a world.
	maxSplitOff = 8
	// stepChance is how likely a step of a split meets a fault.
	stepChance = 0.06
)

// split begins to split a partition of a durable kind. Arg selects it, and whether it is stopped or
// split again.
func (c *chaos) split(f Fault) {
	p := c.beginSplit(f, nil)
	if p == nil {
		return
	}
	switch steps := len(stoppableSteps); (f.Arg >> 8) / steps % 3 {
	case 0:
		c.stopSplitAt(stoppableSteps[f.Arg>>8%steps], c.world.observed.table().State().Kind(p.GetKind()))
	case 1:
		c.splitAgain(f, p)
	}
}

// beginSplit returns the partition that it has asked to split, nil if none is ready. Unless only is nil,
// it is that one.
func (c *chaos) beginSplit(f Fault, only *metadata.KindPartition) *metadata.KindPartition {
	table, added := c.world.observed.table().State(), 0
	ready := slices.DeleteFunc(slices.Collect(table.KindPartitions()), func(p *metadata.KindPartition) bool {
		if p.GetSplitReason() != "" {
			added++
		}
		return table.CanSplit(p) != nil || only != nil && (p.GetKind() != only.GetKind() || p.GetPartition() != only.GetPartition())
	})
	if len(ready) == 0 || added >= maxSplitOff {
		return nil
	}
	p := ready[f.Arg%len(ready)]
	kind := table.Kind(p.GetKind())
	command := &metadata.BeginSplit{Kind: kind.GetName(), Id: kind.GetId(), Partition: p.GetPartition(), Child: kind.Child(p), Reason: "a fault of the test"}
	c.request(c.world.Node(f.Node), f, consensus.NewPropose(command))
	return p
}

// splitAgain splits a partition once more as soon as any split has ended, so that a copy may overtake
// a sweep.
func (c *chaos) splitAgain(f Fault, p *metadata.KindPartition) {
	w, done := c.world, false
	w.On(Match{Kind: "turn", Where: func(e Event) bool { return !done && !c.faultsOver && splitStep(e) == halfTakesKeys }}, func(Event) {
		done = true
		w.After(0, func() { c.beginSplit(f, p) })
	})
}

// The steps of a split that an operator may overtake.
const (
	splitBegins    moment = "a split begins"
	parentCopies   moment = "a parent begins to copy"
	childIsFilled  moment = "a child is being filled"
	parentSeals    moment = "a parent seals itself"
	splitFinishing moment = "a split is being finished"
)

const halfTakesKeys moment = "a half takes its keys"

var stoppableSteps = []moment{splitBegins, parentCopies, childIsFilled, parentSeals, splitFinishing}

// stopSplitAt stops the splits of a kind when any split next reaches a step. A third of the faults
// that begin a split do that.
func (c *chaos) stopSplitAt(step moment, kind *metadata.Kind) {
	w, done := c.world, false
	w.On(Match{Kind: "turn", Where: func(e Event) bool { return !done && !c.faultsOver && splitStep(e) == step }}, func(Event) {
		done = true
		w.After(0, func() {
			if leader, _ := w.Leader(); leader != nil {
				c.request(leader, Fault{Kind: "stop splits"}, consensus.NewPropose(&metadata.StopSplits{Name: kind.GetName(), Id: kind.GetId()}))
			}
		})
	})
}

// splitStep returns the step of a split that a replica is about to propose, "" for any other turn.
func splitStep(e Event) moment {
	m, ok := e.Message.(*consensus.Propose)
	if !ok || !strings.HasPrefix(e.Actor, actors.RaftPrefix) {
		return ""
	}
	switch c := commandOf(m).(type) {
	case *metadata.BeginSplit:
		return splitBegins
	case *metadata.FinishSplit:
		return splitFinishing
	case *metadata.CancelSplit:
		return "a split is being cancelled"
	case *durable.Entry:
		switch share := c.GetShare(); {
		case share == nil && len(c.GetParts()) == 0:
		case share.GetFilledBy() != 0:
			return childIsFilled
		case share.GetSealedFor() != 0:
			return parentSeals
		case share.GetAttempt() != 0:
			return parentCopies
		case len(c.GetParts()) > 0:
			return "a parent sweeps"
		default:
			return halfTakesKeys
		}
	}
	return ""
}

// aimAtSplits injects faults at the steps of splits: before the entry is appended, or a few turns
// of its replica later. In worlds that lose disks, some of these faults do.
func (c *chaos) aimAtSplits(r *rand.Rand) {
	a := &aim{chaos: c, rand: r}
	var at Event
	var turns int
	c.world.On(Match{Kind: "turn", Where: func(e Event) bool {
		if step := splitStep(e); step != "" && a.wanted == "" && r.Float64() < stepChance {
			a.wanted, at, turns = step, e, oneOf(r, 0, 1+r.IntN(8))
		}
		if a.wanted == "" || c.faultsOver || e.Node != at.Node || e.Actor != at.Actor {
			return false
		}
		turns--
		return turns < 0
	}}, func(e Event) {
		if c.world.scenario.Chaos.Lose == 0 || r.IntN(4) > 0 {
			a.strike(e)
			return
		}
		f := Fault{At: c.world.Now(), Kind: "lose", Node: e.Node, Other: c.world.anyNode(r).ID(), During: Mixed.Down.Draw(r), Event: c.world.Steps()}
		a.wanted, c.injected = "", append(c.injected, f)
		c.inject(f)
	})
}
