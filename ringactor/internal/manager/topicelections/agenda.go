package topicelections

import (
	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// agenda lists the partitions that a plan has to look at. Each is in each list at most once.
type agenda struct {
	// topics has the tracked topics whose records belong to this cluster.
	topics map[string]*knownTopic
	// urgent lists the partitions whose leaders are gone or about to go. They come before all that is routine.
	urgent, routine []partitionKey
	timers          backoff.Timers[partitionKey]
	// sweeps may still find urgent partitions, so the routine waits while one is under way.
	sweeps []sweep
}

// knownTopic is a tracked topic, with the flags of each partition.
type knownTopic struct {
	config *metadata.Topic
	flags  []agendaFlag // by partition
}

// agendaFlag says in which lists a partition is, so that it is never added twice.
type agendaFlag uint8

const (
	isUrgent agendaFlag = 1 << iota
	isRoutine
	hasQueuedMove // in balance.queued
	wasSkipped    // a planned move couldn't start, and is planned again when the partition changes
)

func newAgenda() agenda {
	return agenda{topics: map[string]*knownTopic{}}
}

// setFlag sets or clears a flag, and reports whether that has changed it.
func (a *agenda) setFlag(key partitionKey, m agendaFlag, on bool) bool {
	t := a.topics[key.topic]
	if t == nil || int(key.index) >= len(t.flags) || (t.flags[key.index]&m != 0) == on {
		return false
	}
	t.flags[key.index] ^= m
	return true
}

func (a *agenda) add(key partitionKey, urgent bool) {
	switch {
	case urgent && a.setFlag(key, isUrgent, true):
		a.urgent = append(a.urgent, key)
	case !urgent && a.setFlag(key, isRoutine, true):
		a.routine = append(a.routine, key)
	}
}

func (a *agenda) isEmpty() bool { return len(a.urgent)+len(a.routine)+len(a.sweeps) == 0 }

func (a *agenda) next() (key partitionKey, ok bool) {
	for len(a.urgent) > 0 || len(a.routine) > 0 && !a.isSweeping() {
		list, m := &a.urgent, isUrgent
		if len(a.urgent) == 0 {
			list, m = &a.routine, isRoutine
		}
		if key, *list = (*list)[0], (*list)[1:]; len(*list) == 0 {
			*list = nil
		}
		if a.setFlag(key, m, false) {
			a.setFlag(key, isRoutine, false) // one review serves both lists
			return key, true
		}
	}
	return key, false
}
