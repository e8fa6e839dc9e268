package watch

import (
	"maps"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/events"
)

// splitPause gives the router time to learn of a split.
const splitPause = 20 * time.Millisecond

// followSplit drops a kind's feeds after a split, and looks up its partitions again. Its watchers wait until they are known.
func (h *hub) followSplit(ctx actor.Context, old *kind) {
	if h.kinds[old.name] != old {
		return
	}
	k := &kind{name: old.name, pid: old.pid, feeds: map[uint32]*feed{}}
	for _, id := range slices.Sorted(maps.Keys(h.watchers)) {
		if w := h.watchers[id]; w.kind == old {
			w.leave()
			w.kind, w.reading = k, false
			k.pending = append(k.pending, w)
		}
	}
	clear(old.feeds)
	h.kinds[k.name] = k
	h.env.After(splitPause, ctx.Self(), k)
}

// checkAhead handles a watcher whose cursor names a partition that this node doesn't know. It asks f's partition, from
// which that one would have been split off. If the answer reports a split, the hub follows it. A normal answer means
// that there was no such split, as after a restore, and the watcher fails with a lost cursor.
func (h *hub) checkAhead(ctx actor.Context, w *watcher, f *feed) {
	if slices.Contains(w.parked, f) {
		return
	}
	w.reading = true
	h.ask(ctx, f, &events.ReadEvents{Latest: true}, func(page *events.EventPage, _ *partition.Failed) {
		switch w.reading = false; {
		case w.done:
		case page == nil:
			w.park(h.feed(ctx, w.kind, f.index))
		default:
			h.answer(ctx, w, &partition.Failed{Code: partition.CodeInvalid, Reason: events.ReasonCursorLost,
				Message: "the cursor is not of this history: it has a partition that the kind doesn't have"})
		}
	})
}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*kind) IgnoreDeadLetterLogging() {}
