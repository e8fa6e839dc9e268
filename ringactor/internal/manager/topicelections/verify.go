package topicelections

import (
	"fmt"
	"maps"
	"slices"
)

// Verify compares the planner with the full computation, for tests. Call it after a plan without steps. If the planner
// has nothing left to do, then looking at every partition must find nothing either.
func (pl *Planner) Verify() error {
	if !pl.tally.complete {
		return nil
	}
	var fresh tally
	fresh.Update(pl.tally.seen)
	fresh.finish()
	if t := &pl.tally; !maps.Equal(fresh.tracked, t.tracked) || !maps.Equal(fresh.untracked, t.untracked) || !maps.Equal(fresh.moving, t.moving) ||
		!maps.Equal(fresh.clusters, t.clusters) || fresh.handovers != t.handovers ||
		!maps.Equal(fresh.unconfirming, t.unconfirming) {
		return fmt.Errorf("the loads are counted as %v and %v, want %v and %v, or another count is wrong", t.tracked, t.untracked, fresh.tracked, fresh.untracked)
	}
	if !pl.agenda.isEmpty() {
		return nil
	}
	r, skipped := pl.newRound(), false
	for p := range pl.State.Partitions() {
		key, known := keyOf(p), pl.agenda.topics[p.Topic]
		if known == nil {
			continue
		}
		skipped = skipped || known.flags[p.Partition]&wasSkipped != 0
		waits, due, blamed, unfit := pl.waits.since[key], pl.agenda.timers.Due(key), pl.repairs.blamed[key], pl.repairs.unfit[key]
		if due != 0 && due <= pl.waits.now+refusalPause { // it may be waiting after a refusal
			continue
		}
		if r.review(key); len(r.steps) > 0 {
			return fmt.Errorf("no plan has made the step %v for %v", r.steps[0], p)
		}
		if !slices.Equal(waits, pl.waits.since[key]) || blamed != pl.repairs.blamed[key] || !slices.Equal(unfit, pl.repairs.unfit[key]) {
			return fmt.Errorf("the waits or the troubles of %v were out of date", p)
		}
	}
	return pl.verifyBalance(skipped)
}

func (pl *Planner) verifyBalance(skipped bool) error {
	b, j := &pl.balance, pl.newJob()
	j.replicas = b.running == nil && b.replicasAt == 0 && len(b.repairs)+len(b.optional) == 0 && !skipped
	j.leaders = b.running == nil && b.leadersAt == 0 && pl.mayBalanceLeaders()
	switch j.Run(); {
	case len(j.verdict.Moves) > 0:
		m := j.verdict.Moves[0]
		return fmt.Errorf("no job has planned the move %+v of %v", m, pl.State.Partition(m.Name, m.Index))
	case len(j.handovers) > 0:
		return fmt.Errorf("no job has planned the handover %+v", j.handovers[0])
	}
	return j.err
}
