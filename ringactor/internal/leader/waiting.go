package leader

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/lowered"
	"github.com/hupe1980/rivven-cluster/internal/stored"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/turn"
)

// fetchersMax is how many keys of a partition are read from the disk at the same time.
const fetchersMax = 16

// request is a turn.Request from its arrival until its answer.
type request struct {
	turn.Request
	router *router // nil for a reminder or a job
	// done is called instead of an answer to a router, once the batch is committed.
	done func(*protocol.Reply)

	order   uint64 // of arrival
	size    int
	arrived time.Duration // on Env.Boot
	timeout time.Duration // for how long the caller waits from then on, 0 if that is unknown
	next    *request      // of the same key in the queue
}

// waiting has the requests that are not evaluated yet. It parks a key whose records are on the disk
// while a child of the server reads them, so that the other keys are served meanwhile. The children
// only fill the caches: the turn reads the records again.
type waiting struct {
	*shared
	queue
	order uint64 // of the last request

	cold     []*keyQueue // parked keys that wait for a child
	fetchers int
}

// fetched is the message of a child.
type fetched struct {
	owner *waiting
	key   *keyQueue
}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*fetched) IgnoreDeadLetterLogging() {}

// enqueue queues a request, and parks its key if its turn would wait for the disk.
func (w *waiting) enqueue(r *request) {
	w.order++
	r.order = w.order
	cold := w.serving && !r.OfRuntime && w.countOf(r.Key) == 0 && !w.head.Tx().Warm(r.Key, r.ID)
	k := w.add(r, cold)
	if cold {
		w.metrics.fetches.Add(1)
		w.cold = append(w.cold, k)
	}
}

// queueJob queues work of the server itself. It waits with the requests of its key, and like them it
// may run more than once.
func (w *waiting) queueJob(key string, run func(*turn.Batch, *turn.Request), done func()) {
	w.order++
	w.push(&request{Request: turn.Request{Key: key, Job: run}, done: func(*protocol.Reply) { done() }, order: w.order})
}

// fetch starts children for the parked keys.
func (w *waiting) fetch(ctx actor.Context) {
	for ; len(w.cold) > 0 && w.fetchers < w.p.Low.Int(lowered.Fetchers, fetchersMax); w.cold = w.cold[1:] {
		k := w.cold[0]
		if !k.parked {
			continue
		}
		w.fetchers++
		state, key, id := w.head, k.first.Key, k.first.ID
		ctx.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
			if _, ok := ctx.Message().(*actor.Started); !ok {
				return
			}
			_ = stored.Catch(func() { state.Tx().Fetch(key, id) }) // the turn meets the fault again
			ctx.Send(ctx.Parent(), &fetched{w, k})
			ctx.Stop(ctx.Self())
		}))
	}
}

// onFetched lets a key take turns. It reports false for a child of the actor before a restart.
func (w *waiting) onFetched(ctx actor.Context, m *fetched) bool {
	if m.owner != w {
		return false
	}
	w.fetchers--
	w.unpark(m.key)
	w.fetch(ctx)
	return true
}

func (w *waiting) endTerm() { w.queue, w.cold = queue{}, nil }
