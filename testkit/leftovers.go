package testkit

import (
	"fmt"

	"github.com/hupe1980/rivven-cluster/internal/testhooks/boundary"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// Leftovers is a set of the sorts of work that an operator would have to look at. Combine them with |.
type Leftovers uint

// The sorts of leftovers.
const (
	// ParkedRuns are runs of workflows that can't go on with the deployed function.
	ParkedRuns Leftovers = 1 << iota
	// DeadLetters are messages that were refused or have no receiver.
	DeadLetters
	// LockedKeys are keys that a transaction has kept locked for a minute, or has left in doubt.
	LockedKeys
	// FailingWork is messages, activities, reminders and consumers that keep failing, and compensations that have failed.
	FailingWork
)

var leftoverSorts = []struct {
	sort      Leftovers
	condition boundary.Condition
	name      string
	invariant string
}{
	{ParkedRuns, boundary.Parked, "ParkedRuns", "no run stays parked"},
	{DeadLetters, boundary.DeadLetter, "DeadLetters", "there are no dead letters"},
	{LockedKeys, boundary.Locked, "LockedKeys", "no key stays locked"},
	{FailingWork, boundary.Failing, "FailingWork", "no work keeps failing"},
}

// servers are those of the durable partitions in one process, by group.
type servers map[string]boundary.Partition

// unfinishedWork looks at the leaders of all durable partitions at one moment, without changing the run. It returns
// an error, and the work of the others, if a partition has no leader or is in the middle of a change.
func (w *World) unfinishedWork() (all []boundary.Work, err error) {
	table := w.View().Table()
	for p := range table.KindPartitions() {
		kind := table.Kind(p.GetKind())
		if kind.GetType() != metadata.KindDurable {
			continue
		}
		group, leaders := kind.Group(p).Name(), 0
		for _, n := range w.nodes {
			server, exists := w.servers[n][group]
			if !exists || !n.Up() || n.stopped() || !n.runsGroup(group) {
				continue
			}
			if work, leads := server.Work(); leads {
				all, leaders = append(all, work...), leaders+1
			}
		}
		if leaders != 1 {
			err = fmt.Errorf("group %s has %d leaders without an entry in flight", group, leaders)
		}
	}
	return all, err
}

// leftoversOf describes the work of some sorts.
func leftoversOf(all []boundary.Work, sorts Leftovers) (texts []string) {
	for _, s := range leftoverSorts {
		for _, work := range all {
			if sorts&s.sort != 0 && work.Condition == s.condition {
				texts = append(texts, fmt.Sprintf("%s: %s", work.Actor, withoutKey(work.Text, work.Key)))
			}
		}
	}
	return texts
}

func firstOf(texts []string) string {
	if len(texts) == 1 {
		return texts[0]
	}
	return fmt.Sprintf("%s (and %d more)", texts[0], len(texts)-1)
}
