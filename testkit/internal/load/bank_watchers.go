package load

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

const (
	// pageTimeout is longer than the time after which a page comes without events.
	pageTimeout = time.Minute
	// watcherPause is how long a watcher takes to notice a crash, and waits after an error.
	watcherPause = 300 * time.Millisecond
)

// event is one that a turn has published.
type event struct {
	turn     *bankTurn
	index    int    // among those of its account
	sequence uint64 // 0 until a watcher has seen it
}

// watcher follows the events of a key or a kind. It keeps its cursor outside of the cluster, and
// goes from node to node with it.
type watcher struct {
	bank   *Bank
	kind   string
	key    string // empty for the whole kind
	isTask bool   // otherwise it asks like an actor
	slow   bool

	cursor ringactor.Cursor
	last   map[*account]*event
	outrun bool // a restore may have gone back behind its cursor
	moves  int  // it ignores what comes for an earlier one
}

func (w *watcher) String() string { return fmt.Sprintf("the watcher of %s/%s", w.kind, w.key) }

func (w *watcher) clone() *watcher {
	c := *w
	c.last = maps.Clone(w.last)
	return &c
}

func (b *Bank) startWatchers() {
	for range 1 + b.rand.IntN(3) {
		a := b.accounts[b.rand.IntN(b.customers)]
		w := &watcher{bank: b, kind: a.kind, key: oneOf(b.rand, "", a.key), isTask: b.chance(0.5), slow: b.chance(0.3), last: map[*account]*event{}}
		b.watchers = append(b.watchers, w)
		w.move(time.Duration(b.rand.Int64N(int64(4 * time.Second))))
	}
}

// forgetsEvents reports whether the kinds drop events while a world runs.
func (b *Bank) forgetsEvents() bool { return b.eventTime > 0 || b.eventBytes > 0 }

// move lets the watcher go on through any node after a pause, and again once that has crashed.
func (w *watcher) move(pause time.Duration) {
	b := w.bank
	w.moves++
	moves := w.moves
	b.world.After(pause, func() {
		n := b.world.anyNode(b.rand)
		life := n.Host().Life()
		here := func() bool { return w.moves == moves && n.Up() && n.Host().Life() == life }
		var guard func()
		guard = func() {
			if here() {
				b.world.After(watcherPause, guard)
			} else if w.moves == moves {
				w.move(watcherPause)
			}
		}
		switch guard(); {
		case !here():
		case w.isTask:
			n.Host().Go("watcher", func(ctx context.Context) { w.iterate(ctx, n, here) })
		default:
			w.askNext(n, here)
		}
	})
}

// pause returns how long the watcher works on what it has got.
func (w *watcher) pause() time.Duration {
	if !w.slow || w.bank.over {
		return 0
	}
	return oneOf(w.bank.rand, 0, 100*time.Millisecond, 2*time.Second)
}

func (w *watcher) iterate(ctx context.Context, n Node, here func() bool) {
	kind, since := w.bank.kinds[w.kind], ringactor.Since(w.cursor)
	events := ringactor.WatchKind(ctx, n, kind, since)
	if w.key != "" {
		events = ringactor.Watch(ctx, n, kind, w.key, since)
	}
	for e, err := range events {
		if !here() {
			return
		}
		if err != nil {
			w.failed(err)
			return
		}
		if !w.take(e) {
			return
		}
		if pause := w.pause(); pause > 0 && live.Sleep(ctx, nil, pause) != nil {
			return
		}
	}
}

func (w *watcher) askNext(n Node, here func() bool) {
	next := &ringactor.NextEvents{After: w.cursor, AllKeys: w.key == ""}
	asked := w.bank.request(n, w.kind, w.key, next, pageTimeout, func(res any, err error) {
		if !here() {
			return
		}
		page, ok := res.(*ringactor.Events)
		if failed, is := res.(*partition.Failed); is {
			err = failed.AsError()
		}
		if !ok {
			w.failed(err)
			return
		}
		for _, e := range page.Events {
			if !w.take(e) {
				return
			}
		}
		w.cursor = page.Cursor
		w.bank.world.After(w.pause(), func() {
			if here() {
				w.askNext(n, here)
			}
		})
	})
	if !asked {
		w.move(watcherPause)
	}
}

// failed handles the end of a watch. A watcher that has lost its cursor begins again.
func (w *watcher) failed(err error) {
	b := w.bank
	switch {
	case errors.Is(err, ringactor.ErrCursorLost) && (w.outrun || b.forgetsEvents()):
		b.reached("cursor lost")
		w.cursor, w.outrun = "", false
		clear(w.last)
	case errors.Is(err, ringactor.ErrUnavailable), errors.Is(err, ringactor.ErrNotFound),
		errors.Is(err, actors.ErrTimeout), errors.Is(err, actors.ErrDeadLetter):
	default:
		b.world.Fail(bankEvents, "%v fails: %v", w, err)
	}
	w.move(watcherPause)
}

// take checks an event, and reports whether the watcher stays on its node.
func (w *watcher) take(got ringactor.Event) bool {
	b := w.bank
	number, ok := got.Message.(*wrapperspb.UInt64Value)
	if !ok || number.GetValue() >= uint64(len(b.events)) {
		b.world.Fail(bankEvents, "%v gets %v, which no turn has published", w, got.Message)
		return false
	}
	e := b.events[number.GetValue()]
	a, last := e.turn.account, w.last[e.turn.account]
	switch {
	case !b.ledger.has(e.turn):
		b.fail(bankAfterCommit, a, "%v gets an event of %v, which is not committed", w, e.turn)
	case !w.follows(a) || got.Key != a.key || !got.Time.Equal(e.turn.time) || e.sequence != 0 && e.sequence != got.Sequence:
		b.fail(bankEvents, a, "%v gets an event of %v as %+v", w, e.turn, got)
	case last == nil && e.index > 0 && !b.forgetsEvents():
		b.fail(bankEvents, a, "%v begins with event %d of %v", w, e.index, a)
	case last == nil:
	case !b.ledger.has(last.turn):
		b.fail(bankEvents, a, "%v goes on behind an event of %v, which a restore has undone", w, last.turn)
	case e.index != last.index+1 || got.Sequence <= last.sequence:
		b.fail(bankEvents, a, "%v gets event %d of %v with sequence %d after event %d with %d", w, e.index, a, got.Sequence, last.index, last.sequence)
	}
	e.sequence, w.last[a], w.cursor = got.Sequence, e, got.Cursor()
	b.reached("event seen")
	if b.chance(0.05) {
		w.move(0)
		return false
	}
	return true
}

func (w *watcher) follows(a *account) bool {
	return a.kind == w.kind && (w.key == "" || a.key == w.key)
}

// behind returns an error unless the watcher has seen the last event of each of its accounts.
func (w *watcher) behind() error {
	b := w.bank
	for _, a := range b.accounts {
		t, last := b.ledger.last[a], w.last[a]
		switch {
		case last != nil && !b.ledger.has(last.turn):
			return fmt.Errorf("%v is not told that a restore has undone an event of %v", w, last.turn)
		case t == nil || !w.follows(a):
		case last == nil && t.published > 0 && !b.forgetsEvents(), last != nil && last.index+1 < t.published:
			return fmt.Errorf("%v waits for event %d of %v", w, t.published-1, a)
		}
	}
	return nil
}
