package watch

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/events"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

const (
	// maxWait is how long a watcher waits for events before it gets an empty page. The hub then forgets the request, so
	// a watcher that has gone away leaves nothing behind.
	maxWait = 30 * time.Second
	// progressInterval is how often a watcher that asks for it learns that its cursor has moved
	// past the events of other keys. It divides maxWait.
	progressInterval = 5 * time.Second
	maxWatchers      = 100_000
	readTimeout      = 2 * time.Second
)

// Props returns the props of a node's hub.
func Props() *actor.Props {
	return actor.PropsFromProducer(func() actor.Actor {
		return &hub{kinds: map[string]*kind{}, watchers: map[uint64]*watcher{}}
	}, actors.Named(actors.NameRouter+"/watch"))
}

// hub is the actor that serves all watchers on a node. It keeps one feed for each watched partition, and knows a
// watcher only while that watcher's request for a page is open.
type hub struct {
	env      actors.Env
	rand     *rand.Rand
	kinds    map[string]*kind
	watchers map[uint64]*watcher // the watchers that wait for a page, by id
	lastID   uint64

	waiting actors.Gauge
	refused actors.Counter
	stale   actors.Counter
}

// kind holds the hub's feeds for one kind. It is also the message of its own timer.
type kind struct {
	name    string
	pid     *actor.PID
	info    keymap.Kind // zero while the router is being asked
	pending []*watcher  // the watchers that wait until info is known
	feeds   map[uint32]*feed
}

// watcher is an open request for the next page of events. It is also the message of its own timer.
type watcher struct {
	id      uint64
	kind    *kind
	key     string // empty for the whole kind
	sender  *actor.PID
	convert func(*Page) any // see Next
	timer   actors.Timer
	period  time.Duration // the timer's interval
	waited  time.Duration
	after   Cursor // the cursor in the request
	at      position
	heard   bool    // a partition has confirmed that the watcher's position is valid
	reading bool    // a read from a partition is in flight for this watcher
	seats   []*feed // the feeds at which the watcher waits for new events
	parked  []*feed // the feeds whose next poll must be answered before the watcher reads from their partitions again
	done    bool
}

func (h *hub) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		sys := actors.Of(ctx)
		h.env, h.rand = sys.Env(), sys.Env().Rand("watch")
		h.waiting = sys.Metrics().Gauge("rivven_router_watchers", "Watchers on this node that wait for events.")
		h.refused = sys.Metrics().Counter("rivven_router_watchers_refused_total", "Watchers that were refused because too many waited.")
		h.stale = sys.Metrics().Counter("rivven_router_watchers_stale_total", "Watchers that were ended because this node could not confirm that they were up to date.")
	case *actor.Stopping, *actor.Restarting:
		h.failAll(ctx, nil, &partition.Failed{Code: partition.CodeUnavailable, Message: "the node is stopping: watch from your last cursor on another one"})
	case *Pull:
		h.accept(ctx, m)
	case *Published:
		if k := h.kinds[m.Kind]; k != nil && k.feeds[m.Partition] != nil {
			h.poll(ctx, k.feeds[m.Partition])
		}
	case *watcher:
		h.onWatcherTimer(ctx, m)
	case *kind:
		h.describe(ctx, m)
	case *feed:
		h.onFeedTimer(ctx, m)
	}
}

func invalid(err error) *partition.Failed {
	return &partition.Failed{Code: partition.CodeInvalid, Message: err.Error()}
}

func (h *hub) accept(ctx actor.Context, m *Pull) {
	at, err := parse(m.After, m.Kind, m.Key)
	switch {
	case ctx.Sender() == nil:
		return
	case err != nil:
		ctx.Respond(invalid(err))
		return
	case len(h.watchers) >= maxWatchers:
		h.refused.Add(1)
		ctx.Respond(&partition.Failed{Code: partition.CodeBusy, Message: fmt.Sprintf("%d watchers wait on this node: try again later", maxWatchers)})
		return
	}
	k := h.kinds[m.Kind]
	if k == nil {
		k = &kind{name: m.Kind, pid: actor.NewPID(actors.KindAddressPrefix+m.Kind, ""), feeds: map[uint32]*feed{}}
		h.kinds[m.Kind] = k
		h.describe(ctx, k)
	}
	h.lastID++
	w := &watcher{id: h.lastID, kind: k, key: m.Key, sender: ctx.Sender(), convert: m.Convert, period: maxWait, after: m.After, at: at}
	if m.Progress {
		w.period = progressInterval
	}
	w.timer = h.env.After(w.period, ctx.Self(), w)
	h.watchers[w.id] = w
	h.waiting.Set(float64(len(h.watchers)))
	if k.info.ID == 0 {
		k.pending = append(k.pending, w)
		return
	}
	h.serve(ctx, w)
}

func (h *hub) onWatcherTimer(ctx actor.Context, w *watcher) {
	if w.done {
		return
	}
	w.waited += w.period
	w.advance()
	switch cursor, last := w.at.cursor(), w.waited >= maxWait; {
	case w.heard && (last || cursor != w.after):
		h.answer(ctx, w, &Page{Cursor: cursor})
	case last: // no partition has answered within maxWait, as on a node that doesn't know the kind's partitions
		h.endStale(ctx, w)
	default:
		w.timer = h.env.After(w.period, ctx.Self(), w)
	}
}

// endStale fails a watcher that may be missing events as unavailable, so that its client resumes on another node.
func (h *hub) endStale(ctx actor.Context, w *watcher) {
	h.stale.Add(1)
	h.answer(ctx, w, &partition.Failed{Code: partition.CodeUnavailable,
		Message: fmt.Sprintf("this node can't confirm that it has the latest events of kind %q: watch again from your last cursor, on another node if you can", w.kind.name)})
}

func (h *hub) describe(ctx actor.Context, k *kind) {
	actors.Ask(ctx, k.pid, &protocol.ToPartition{Timeout: maxWait}, maxWait+readTimeout, func(res any, _ error) {
		info, ok := res.(*keymap.Kind)
		if !ok {
			failed, _ := res.(*partition.Failed)
			h.dropKind(ctx, k, failed)
			return
		}
		pending := k.pending
		k.info, k.pending = *info, nil
		for _, w := range pending {
			h.serve(ctx, w)
		}
	})
}

// dropKind forgets a kind that was deleted or can't be looked up, and fails its watchers. Without a definite reason
// they are told to resume elsewhere.
func (h *hub) dropKind(ctx actor.Context, k *kind, why *partition.Failed) {
	if h.kinds[k.name] != k {
		return
	}
	delete(h.kinds, k.name)
	clear(k.feeds)
	if why.GetReason() == partition.ReasonDeadline {
		why = nil
	}
	h.failAll(ctx, k, why)
}

// failAll fails the watchers of kind k, or of all kinds if k is nil. They get why, or are told to resume
// elsewhere if why is nil.
func (h *hub) failAll(ctx actor.Context, k *kind, why *partition.Failed) {
	for _, id := range slices.Sorted(maps.Keys(h.watchers)) {
		switch w := h.watchers[id]; {
		case k != nil && w.kind != k:
		case why != nil:
			h.answer(ctx, w, why)
		default:
			h.endStale(ctx, w)
		}
	}
}

func (h *hub) answer(ctx actor.Context, w *watcher, answer any) {
	w.done = true
	w.timer.Stop()
	w.leave()
	delete(h.watchers, w.id)
	h.waiting.Set(float64(len(h.watchers)))
	if page, ok := answer.(*Page); ok && w.convert != nil {
		answer = w.convert(page)
	}
	ctx.Send(w.sender, answer)
}

// feedsOf returns the feeds of a watcher. The list begins with a random feed, so that no partition is starved.
func (h *hub) feedsOf(ctx actor.Context, w *watcher) []*feed {
	info := w.kind.info
	if w.key != "" {
		index := info.Of(w.key)
		w.at = w.at.inheriting(info, index).only(index)
		return []*feed{h.feed(ctx, w.kind, index)}
	}
	all := info.All()
	feeds, first := make([]*feed, 0, len(all)), int(h.rand.Uint32N(uint32(len(all)))) //nolint:gosec // at most 1,024
	for i := range all {
		w.at = w.at.inheriting(info, all[i])
		feeds = append(feeds, h.feed(ctx, w.kind, all[(first+i)%len(all)]))
	}
	return feeds
}

// serve answers a watcher from a feed's buffer if it can. It reads from the partition if the watcher is too far behind,
// and lets it wait if there are no new events.
func (h *hub) serve(ctx actor.Context, w *watcher) {
	if w.done || w.reading {
		return
	}
	w.stand()
	if index, ahead := w.at.aheadOf(w.kind.info); ahead {
		h.checkAhead(ctx, w, h.feed(ctx, w.kind, index))
		return
	}
	var caughtUp []*feed
	for _, f := range h.feedsOf(ctx, w) {
		switch after := w.at.in(f.index); {
		case f.covers(after):
			if events := f.eventsAfter(after, w.key); len(events) > 0 {
				h.answer(ctx, w, newPage(w.at, f.index, events, f.end))
				return
			}
			w.at, w.heard = w.at.with(placeOf(f.index, f.end)), true
			caughtUp = append(caughtUp, f)
		case slices.Contains(w.parked, f):
		case f.failing:
			w.park(f)
		default:
			h.read(ctx, w, f, after)
			return
		}
	}
	for _, f := range caughtUp {
		f.seated[w.key] = append(f.seated[w.key], w)
	}
	w.seats = caughtUp
}

// read asks a partition directly for a watcher's events, because the feed's buffer doesn't cover the watcher's position.
func (h *hub) read(ctx actor.Context, w *watcher, f *feed, after *events.Position) {
	w.reading = true
	h.ask(ctx, f, &events.ReadEvents{Key: w.key, After: after}, func(page *events.EventPage, failed *partition.Failed) {
		switch w.reading = false; {
		case w.done:
			return
		case len(page.GetEvents()) > 0:
			h.answer(ctx, w, newPage(w.at, f.index, page.GetEvents(), page.GetEnd()))
			return
		case failed.GetReason() == events.ReasonCursorLost:
			h.answer(ctx, w, failed)
			return
		case page != nil:
			w.at, w.heard = w.at.with(placeOf(f.index, page.GetEnd())), true
		}
		if f = h.feed(ctx, w.kind, f.index); !f.covers(w.at.in(f.index)) {
			w.park(f)
			if page != nil {
				h.poll(ctx, f)
			}
		}
		h.serve(ctx, w)
	})
}

// ask sends a read to a feed's partition, and passes the answer to the callback, unless the kind is gone or has split.
func (h *hub) ask(ctx actor.Context, f *feed, read *events.ReadEvents, then func(*events.EventPage, *partition.Failed)) {
	request := &protocol.ToPartition{Kind: f.kind.info, Partition: f.index, Request: read, Timeout: readTimeout}
	actors.Ask(ctx, f.kind.pid, request, 2*readTimeout, func(res any, _ error) {
		page, _ := res.(*events.EventPage)
		failed, _ := res.(*partition.Failed)
		if failed.GetCode() == partition.CodeNotFound {
			h.dropKind(ctx, f.kind, failed)
		}
		if failed.GetReason() == keymap.ReasonSplit {
			h.followSplit(ctx, f.kind)
		}
		if h.kinds[f.kind.name] == f.kind {
			then(page, failed)
		}
	})
}

// advance moves a watcher to the ends of the feeds where it is waiting. It has missed none of their events.
func (w *watcher) advance() {
	for _, f := range w.seats {
		w.at = w.at.with(placeOf(f.index, f.end))
	}
}

// stand takes a watcher off the feeds where it is waiting, after moving its position to their ends.
func (w *watcher) stand() {
	w.advance()
	for _, f := range w.seats {
		if f.seated[w.key] = without(f.seated[w.key], w); len(f.seated[w.key]) == 0 {
			delete(f.seated, w.key)
		}
	}
	w.seats = nil
}

func (w *watcher) park(f *feed) {
	w.parked, f.parked = append(w.parked, f), append(f.parked, w)
}

func (w *watcher) leave() {
	w.stand()
	for _, f := range w.parked {
		f.parked = without(f.parked, w)
	}
	w.parked = nil
}

// without removes x from list in place. It copies nothing in the usual case that x is the first element.
func without[T comparable](list []T, x T) []T {
	switch i := slices.Index(list, x); {
	case i < 0:
		return list
	case i == 0:
		clear(list[:1])
		return list[1:]
	default:
		return slices.Delete(list, i, i+1)
	}
}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*watcher) IgnoreDeadLetterLogging() {}
