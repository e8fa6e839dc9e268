package leader

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/disk/prefetch"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
)

// fetchersMax is how many keys of a partition are read from the disk at the same time.
const fetchersMax = 64

// putOffRecheck is how often a request that waits for a blocked handler call is checked for whether it may run or has expired.
const putOffRecheck = 100 * time.Millisecond

// request is a turn.Request from its arrival until its answer.
type request struct {
	turn.Request
	router *router // nil for a reminder or a job
	// done is called instead of an answer to a router, once the batch is committed.
	done func()

	order   uint64 // numbers the requests as they arrive
	size    int
	arrived time.Duration // on Env.Boot
	timeout time.Duration // how long the caller waits after the arrival, 0 if unknown
	next    *request      // the next request for the same key

	age       time.Duration // how long it had waited before it arrived
	beganUs   int64         // when its router got it, on the router's clock
	sequence  uint64        // how many requests of its router were accepted before it
	lockSince time.Duration // when its patience for a lock began

	class         class
	wasSetAside   bool
	wasPutOff     bool
	wakes         bool // this job runs the stored work that waits for a locked key
	yields        bool // such work has taken the present lock, so a request gets the next one
	overtakes     bool // it has gone ahead of transactions that wait for its key
	patienceEnded bool // the request is refused if its key is still locked
}

// began returns when the request's caller began to wait.
func (r *request) began() time.Duration { return r.arrived - r.age }

// wholeTimeout returns how long the caller waits from the beginning, or 0 if that is unknown.
func (r *request) wholeTimeout() time.Duration { return r.age + r.timeout }

// isOlderThan compares the requests of one router by that router's clock, so those of one sender never swap places.
func (r *request) isOlderThan(other *request) bool {
	if r.router == other.router {
		return r.beganUs < other.beganUs
	}
	return r.router != nil && other.router != nil && r.began() < other.began()
}

// waiting holds the requests that are not evaluated yet. It parks a key whose records are on the disk while a pool
// fetches them, so that the other keys are served meanwhile.
type waiting struct {
	*shared
	queue
	order uint64 // the number given to the last request

	cold []*keyQueue // keys whose read from the disk hasn't been started yet
	pool prefetch.Pool

	later delayed[*keyQueue] // keys that are parked because their next request is put off
}

// enqueue queues a request, and parks its key if its turn would wait for the disk.
func (w *waiting) enqueue(r *request) {
	w.order++
	r.order = w.order
	w.addOrPark(r)
}

// enqueueRepeat queues a request whose answer is stored. That needs no handler, so it passes the line of a hot key. If
// the line takes 1.6 s and its caller waits for 3 s, the request would otherwise time out on its second way through.
func (w *waiting) enqueueRepeat(r *request) {
	k := w.byKey[r.queueKey()]
	if k == nil || k.count <= hotAbove {
		w.enqueue(r)
		return
	}
	w.order++
	r.order = w.order
	w.pushFirst(k, r)
}

func (w *waiting) addOrPark(r *request) {
	cold := w.serving && !r.OfRuntime && r.Job == nil && w.countOf(r.Key) == 0 && !w.head.Tx().Warm(r.Key, r.ID)
	k := w.add(r, cold)
	if cold {
		w.metrics.fetches.Add(1)
		w.cold = append(w.cold, k)
	}
}

// begin starts to fetch the records of the requests that arrived before the server had a state. After a failover that
// means all open requests, whose turns would otherwise read from the disk one after the other.
func (w *waiting) begin(ctx actor.Context) {
	for _, r := range w.takeAll(nil) {
		w.addOrPark(r)
	}
	w.fetch(ctx)
}

// queueJob queues work of the server itself. It waits with the requests of its key, and like them it
// may run more than once.
func (w *waiting) queueJob(key string, run func(*turn.Batch, *turn.Request), done func()) *request {
	w.order++
	r := &request{Request: turn.Request{Key: key, Job: run}, done: done, order: w.order}
	w.push(r)
	return r
}

// fetch starts the reads of the keys that were parked since the last call.
func (w *waiting) fetch(ctx actor.Context) {
	if len(w.cold) == 0 {
		return
	}
	tx := new(*w.head.Tx())
	for _, k := range w.cold {
		if k.parked {
			key, id := k.first.Key, k.first.ID
			w.pool.Add(ctx, func() { tx.Fetch(key, id) }, func() { w.unpark(k) })
		}
	}
	w.cold = nil
}

// putOff takes the next key out of the queue for putOffRecheck, because an earlier handler call for that key is blocked.
func (w *waiting) putOff(ctx actor.Context) {
	w.front().first.wasPutOff = true
	w.later.add(w.shared, w.parkFirst(), putOffRecheck)
	w.wakeIn(ctx, putOffRecheck)
}

func (w *waiting) endTerm(actor.Context) {
	w.queue, w.cold, w.later = queue{}, nil, nil
	w.pool.Clear()
}
