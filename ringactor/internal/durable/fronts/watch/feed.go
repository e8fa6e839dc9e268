package watch

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/events"
)

const (
	// pollInterval is how often a feed polls its partition unprompted. It bounds an event's delay if the leader's
	// notification is lost, as when the leader changes.
	pollInterval = time.Second
	// maxSilence is the number of poll intervals without an answer after which a feed fails its watchers. That outlasts
	// a failover. It counts timers, not time, so a pause of the process counts only once.
	maxSilence = 12
	// feedIdleTime is for how long a feed outlives its last watcher.
	feedIdleTime = 5 * time.Second
	// feedBytes bounds the memory of the events that a feed keeps for watchers between two pages.
	feedBytes = 512 << 10
)

// feed reads the new events of one partition once for all watchers on this node, and buffers the latest of them without
// gaps. The feed is also the message of its own timer.
type feed struct {
	kind  *kind
	index uint32

	// events contains every event between start and end. end is nil until the partition has answered.
	start  *events.Position
	end    *events.Position
	events []*events.Event
	bytes  int64
	// erasures is the EventPage.Erasures of the last page.
	erasures uint64

	seated map[string][]*watcher // watchers that have read everything and wait for more, by key
	parked []*watcher            // watchers to serve again after the partition's next answer

	timer     actors.Alarm
	polling   bool
	again     bool // there may be events that the poll in flight misses
	failing   bool // the last poll has failed
	silence   int  // poll intervals since the partition's last answer, or since endWatchers
	idleSince time.Duration
}

// feed returns the feed of a partition, and starts one if there is none.
func (h *hub) feed(ctx actor.Context, k *kind, index uint32) *feed {
	f := k.feeds[index]
	if f == nil {
		f = &feed{kind: k, index: index, seated: map[string][]*watcher{}}
		k.feeds[index] = f
		h.poll(ctx, f)
	}
	f.idleSince = 0
	return f
}

// covers reports whether the feed's buffer reaches back to a position, so that a watcher there misses nothing.
func (f *feed) covers(p *events.Position) bool {
	if p == nil || f.end == nil || p.GetNumber() < f.start.GetNumber() || p.GetNumber() > f.end.GetNumber() {
		return false
	}
	return p.GetEpoch() == f.end.GetEpoch() || p.GetEpoch() == f.start.GetEpoch() && p.GetNumber() == f.start.GetNumber()
}

func (f *feed) eventsAfter(p *events.Position, key string) (kept []*events.Event) {
	first, _ := slices.BinarySearchFunc(f.events, p.GetNumber()+1, func(e *events.Event, n uint64) int { return cmp.Compare(e.GetNumber(), n) })
	for _, e := range f.events[first:] {
		if key == "" || e.GetKey() == key {
			kept = append(kept, e)
		}
	}
	return kept
}

func (h *hub) onFeedTimer(ctx actor.Context, f *feed) {
	f.timer.Stop()
	switch now := h.env.Boot(); {
	case f.kind.feeds[f.index] != f:
		return
	case len(f.seated)+len(f.parked) > 0:
		f.idleSince = 0
	case f.idleSince == 0:
		f.idleSince = now
	case now-f.idleSince >= feedIdleTime:
		delete(f.kind.feeds, f.index)
		return
	}
	if f.silence++; f.silence >= maxSilence {
		h.endWatchers(ctx, f)
	}
	f.timer.Set(ctx, h.env.Boot()+pollInterval, f)
	h.poll(ctx, f)
}

// endWatchers fails the watchers of a feed whose partition has stopped answering. Later watchers fail only after
// another maxSilence intervals. So a client that resumes at once doesn't spin, and still gets the events of other
// partitions.
func (h *hub) endWatchers(ctx actor.Context, f *feed) {
	f.silence = 0
	f.dropBuffer()
	waiting := slices.Clone(f.parked)
	for _, key := range slices.Sorted(maps.Keys(f.seated)) {
		waiting = append(waiting, f.seated[key]...)
	}
	for _, w := range waiting {
		if !w.done {
			h.endStale(ctx, w)
		}
	}
}

// poll reads a partition's new events into its feed, and asks the leader to notify this node of the next event.
func (h *hub) poll(ctx actor.Context, f *feed) {
	if f.again = f.polling; f.polling {
		return
	}
	f.polling = true
	f.timer.Set(ctx, h.env.Boot()+pollInterval, f)
	h.ask(ctx, f, &events.ReadEvents{After: f.end, Latest: f.end == nil, Notify: true}, func(page *events.EventPage, failed *partition.Failed) {
		f.polling = false
		if f.kind.feeds[f.index] != f {
			return
		}
		lost := failed.GetReason() == events.ReasonCursorLost
		if f.failing = page == nil && !lost; f.failing {
			return // the timer tries again
		}
		f.silence = 0
		var woken []*watcher
		if lost {
			woken = f.restart()
		} else {
			woken = f.extend(page)
		}
		if lost || page.GetMore() || f.again {
			h.poll(ctx, f)
		}
		for _, w := range woken {
			h.serve(ctx, w)
		}
		f.trim()
	})
}

// extend appends a page of events to the feed's buffer. It returns the watchers to serve again: those that waited for
// these events, or for any answer from the partition.
func (f *feed) extend(page *events.EventPage) []*watcher {
	if page.GetErasures() != f.erasures {
		f.erasures = page.GetErasures()
		f.dropBuffer()
	}
	woken := f.parked
	f.parked = nil
	for _, w := range woken {
		w.parked = without(w.parked, f)
	}
	for _, e := range page.GetEvents() {
		woken = f.wake(f.wake(woken, e.GetKey()), "")
		f.events = append(f.events, e)
		f.bytes += e.Memory()
	}
	f.start, f.end = cmp.Or(f.start, page.GetEnd()), page.GetEnd()
	return woken
}

// wake takes the waiting watchers of a key off the feed, and appends them to woken. Their position
// becomes the feed's present end.
func (f *feed) wake(woken []*watcher, key string) []*watcher {
	seated := f.seated[key]
	delete(f.seated, key)
	for _, w := range seated {
		w.stand()
	}
	return append(woken, seated...)
}

// restart empties a feed whose position the partition no longer has. It returns the watchers that waited for events,
// each of which then asks the partition whether its own cursor is still valid.
func (f *feed) restart() (woken []*watcher) {
	for _, key := range slices.Sorted(maps.Keys(f.seated)) {
		woken = f.wake(woken, key)
	}
	f.start, f.end, f.events, f.bytes = nil, nil, nil, 0
	return woken
}

// dropBuffer forgets the buffered events, because some may have been erased. Watchers that are behind then read from the
// partition.
func (f *feed) dropBuffer() { f.start, f.events, f.bytes = f.end, nil, 0 }

func (f *feed) trim() {
	n := 0
	for ; f.bytes > feedBytes; n++ {
		f.bytes -= f.events[n].Memory()
		f.start = &events.Position{Epoch: f.end.GetEpoch(), Number: f.events[n].GetNumber()}
	}
	clear(f.events[:n])
	f.events = f.events[n:]
}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*feed) IgnoreDeadLetterLogging() {}
