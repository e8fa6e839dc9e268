package main

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/testkit/internal/drawn"
)

// ledger notes what each sort of caller has got.
type ledger struct {
	tallies []*tally
	// events is indexed by the number with which each event begins.
	events []eventTimes
}

// eventTimes has 0 for what hasn't happened.
type eventTimes struct{ acknowledged, read, consumed time.Duration }

type tally struct {
	drawn.Figures
	sort  drawn.Sort
	times []time.Duration
}

func (t *tally) serve(took time.Duration) { t.times = append(t.times, took) }

func (l *ledger) tally(sort drawn.Sort) *tally {
	for _, t := range l.tallies {
		if t.sort == sort {
			return t
		}
	}
	l.tallies = append(l.tallies, &tally{sort: sort})
	return l.tallies[len(l.tallies)-1]
}

// newEvent returns an event with the next number.
func (l *ledger) newEvent(size int) []byte {
	event := make([]byte, size)
	binary.BigEndian.PutUint64(event, uint64(len(l.events)))
	l.events = append(l.events, eventTimes{})
	return event
}

func (l *ledger) timesOf(event []byte) *eventTimes { return &l.events[binary.BigEndian.Uint64(event)] }

// deliveries counts the acknowledged events for a sort that receives them.
func (l *ledger) deliveries(sort drawn.Sort, receivedAt func(eventTimes) time.Duration) {
	t := l.tally(sort)
	for _, e := range l.events {
		if e.acknowledged == 0 {
			continue
		}
		t.Offered++
		if at := receivedAt(e); at != 0 {
			t.serve(max(at-e.acknowledged, 0))
		}
	}
}

func (r *run) figures() map[drawn.Sort]drawn.Figures {
	if r.mix.Readers != nil {
		r.deliveries(drawn.OfReaders, func(e eventTimes) time.Duration { return e.read })
	}
	if r.mix.Consumer != nil {
		r.deliveries(drawn.OfConsumer, func(e eventTimes) time.Duration { return e.consumed })
	}
	all := map[drawn.Sort]drawn.Figures{}
	for _, t := range r.tallies {
		slices.Sort(t.times)
		t.Served = len(t.times)
		if t.Served > 0 {
			t.Median, t.Slow = t.times[t.Served/2], t.times[t.Served*9/10]
		}
		all[t.sort] = t.Figures
	}
	return all
}
