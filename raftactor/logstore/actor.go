package logstore

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/disk/wiping"
	"github.com/hupe1980/rivven-cluster/internal/status/vitals"
)

// Config limits the persistence actor. Fields that are zero take their defaults.
type Config struct {
	// MaxQueueBytes may wait to be written. A Write that exceeds it fails with ErrBusy. The default is 256 MiB.
	MaxQueueBytes int
	// MaxBatchBytes limits a batch that has more than one write. The default is 8 MiB.
	MaxBatchBytes int
}

// Props returns the props of a node's persistence actor, [actors.NameStore]. The actor doesn't close the store. If the store fails for good,
// the actor answers all waiting requests and then fails with actors.Fatal.
func Props(store Store, cfg Config) *actor.Props {
	if cfg.MaxQueueBytes == 0 {
		cfg.MaxQueueBytes = 256 << 20
	}
	if cfg.MaxBatchBytes == 0 {
		cfg.MaxBatchBytes = 8 << 20
	}
	return actor.PropsFromProducer(func() actor.Actor {
		return &writer{store: store, cfg: cfg, refusals: make(map[string]refusal), waiting: make(map[string]int)}
	}, actors.Named(actors.NameStore))
}

// writer collects the writes of all groups while one batch is in flight, and submits them as the next batch.
type writer struct {
	store   Store
	cfg     Config
	env     actors.Env
	log     *zap.Logger
	mailbox actor.Mailbox
	meter   writerMetrics

	queue     []request
	queued    int            // bytes in queue
	waiting   map[string]int // writes of a group in queue and in flight
	flushing  bool           // a flush message is in the mailbox
	inFlight  *inFlight
	unclaimed atomic.Pointer[inFlight] // the batch in flight, until its writes are answered
	seq       uint64
	refusals  map[string]refusal
	failed    error
	syncs     syncTimes
	recent    vitals.Disk // since the last TakeDisk
	round     *wipeRound  // nil before the first wipe
}

// request is a Write or Open that waits.
type request struct {
	write  *Write // nil for an Open
	group  string
	sender *actor.PID
	bytes  int
}

type inFlight struct {
	seq   uint64
	items []request
	since time.Duration
}

// refusal is the error with which later writes of a group fail, until the group sends the refused one again or sends Open.
type refusal struct {
	token uint64
	err   error
}

type flushBatch struct{}

// storeCompletion carries the result of a Submit to the actor. After a restart, results for the earlier instance are ignored.
type storeCompletion struct {
	to       *writer
	answered bool // the writes have their answers
	Completion
}

func (w *writer) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		w.start(ctx)
	case *Write:
		w.write(ctx, msg)
	case *Open:
		w.open(ctx, msg)
	case *GetStoreStatus:
		reply(ctx, ctx.Sender(), w.status())
	case *vitals.TakeDisk:
		reply(ctx, ctx.Sender(), w.takeRecent())
	case *wiping.Node:
		reply(ctx, ctx.Sender(), wiping.WaitingFor(w.wipe(ctx, msg)))
	case *wipeDue:
		w.stepWipe(ctx, msg.round, false)
	case *wipeStepped:
		w.wipeStepped(ctx, msg)
	case *flushBatch:
		w.flushing = false
		w.submit()
	case *storeCompletion:
		if msg.to == w {
			w.complete(ctx, msg)
		}
	case *actor.Restarting:
		w.failWaiting(ctx, ErrInterrupted)
	case *actor.Stopping:
		w.failWaiting(ctx, ErrStopped)
	}
}

// start submits an empty batch. Its completion means that the batches of an earlier instance are complete too, so Open can be answered.
func (w *writer) start(ctx actor.Context) {
	sys := actors.Of(ctx)
	w.env, w.log, w.meter = sys.Env(), sys.Log().Named("store"), newWriterMetrics(sys.Metrics())
	w.mailbox = actors.MailboxOf(ctx)
	self, root := ctx.Self(), ctx.ActorSystem().Root
	w.store.Attach(func(d Completion) {
		root.Send(self, &storeCompletion{to: w, answered: w.answerDurable(root, d), Completion: d})
	})
	w.dispatch(nil)
}

// answerDurable answers the writes of a batch that is durable, before the actor learns of it: each commit waits for these answers. It reports whether it
// did so. The store calls it, on any goroutine. The goroutine that claims the batch answers its writes.
func (w *writer) answerDurable(root *actor.RootContext, d Completion) bool {
	if d.Err != nil || len(d.Refused) > 0 {
		return false
	}
	batch := w.unclaimed.Swap(nil)
	if batch == nil {
		return false
	}
	for _, p := range batch.items {
		if p.write != nil && p.sender != nil {
			root.Send(p.sender, &Written{Group: p.group, Token: p.write.Token, Writes: len(batch.items)})
		}
	}
	return true
}

func (w *writer) write(ctx actor.Context, msg *Write) {
	refuse := func(err error) { reply(ctx, ctx.Sender(), &Written{Group: msg.Group, Token: msg.Token, Err: err}) }
	if w.failed != nil {
		refuse(w.failed)
		return
	}
	if r, ok := w.refusals[msg.Group]; ok {
		if r.token != msg.Token {
			refuse(r.err)
			return
		}
		delete(w.refusals, msg.Group)
	}
	size := writeBytes(&msg.GroupWrite)
	if w.queued+size > w.cfg.MaxQueueBytes && len(w.queue) > 0 {
		w.meter.busy.Add(1)
		w.refusals[msg.Group] = refusal{msg.Token, ErrBusy}
		refuse(ErrBusy)
		return
	}
	w.enqueue(ctx, request{write: msg, group: msg.Group, sender: ctx.Sender(), bytes: size})
}

func (w *writer) open(ctx actor.Context, msg *Open) {
	delete(w.refusals, msg.Group)
	p := request{group: msg.Group, sender: ctx.Sender()}
	if w.failed != nil || (w.waiting[msg.Group] == 0 && !w.recovering()) {
		w.answerOpen(ctx, p)
		return
	}
	w.enqueue(ctx, p)
}

// recovering reports whether the first, empty batch is in flight.
func (w *writer) recovering() bool { return w.inFlight != nil && w.inFlight.seq == 1 }

func (w *writer) enqueue(ctx actor.Context, p request) {
	w.queue = append(w.queue, p)
	w.queued += p.bytes
	w.waiting[p.group]++
	w.meter.queued.Set(float64(w.queued))
	w.scheduleFlush(ctx)
}

// scheduleFlush submits the next batch after the messages that are in the mailbox now.
func (w *writer) scheduleFlush(ctx actor.Context) {
	switch {
	case w.inFlight != nil || w.flushing || len(w.queue) == 0:
	case w.mailbox.UserMessageCount() == 0:
		w.submit()
	default:
		w.flushing = true
		ctx.Send(ctx.Self(), &flushBatch{})
	}
}

// submit submits the next batch, unless one is in flight.
func (w *writer) submit() {
	if w.inFlight != nil || len(w.queue) == 0 {
		return
	}
	n, size := 0, 0
	for n < len(w.queue) && (n == 0 || size+w.queue[n].bytes <= w.cfg.MaxBatchBytes) {
		size += w.queue[n].bytes
		n++
	}
	items := w.queue[:n:n]
	if w.queue = w.queue[n:]; len(w.queue) == 0 {
		w.queue = nil
	}
	w.queued -= size
	w.meter.queued.Set(float64(w.queued))
	w.meter.bytes.Add(uint64(size))
	w.recent.Bytes += uint64(size)
	w.meter.batchBytes.Observe(float64(size))
	w.dispatch(items)
}

func (w *writer) dispatch(items []request) {
	batch := make([]GroupWrite, 0, len(items))
	for _, p := range items {
		if p.write != nil {
			batch = append(batch, p.write.GroupWrite)
		}
	}
	w.seq++
	w.inFlight = &inFlight{seq: w.seq, items: items, since: w.env.Boot()}
	if len(batch) > 0 {
		w.meter.batchWrites.Observe(float64(len(batch)))
	}
	w.unclaimed.Store(w.inFlight)
	w.store.Submit(batch, w.seq)
}

func (w *writer) complete(ctx actor.Context, d *storeCompletion) {
	done := w.inFlight
	if done == nil || done.seq != d.Seq {
		return
	}
	w.inFlight = nil
	switch {
	case d.Err == nil && len(d.Refused) == 0:
		if len(done.items) > 0 {
			took := w.env.Boot() - done.since
			w.meter.fsync.Observe(took.Seconds())
			w.syncs.add(took)
			w.recent.AddSync(took)
		}
		// The groups have their answers before the next batch begins, which then includes what they write next.
		if d.answered {
			w.finishAnswered(ctx, done.items)
		} else {
			w.answer(ctx, done.items, nil)
		}
		w.scheduleFlush(ctx)
	case d.Err == nil:
		w.answerRefused(ctx, done.items, d.Refused)
		w.submit()
	case errors.Is(d.Err, ErrNoSpace):
		w.meter.noSpace.Add(1)
		w.log.Warn("no space left for the log, writes fail until there is", zap.Error(d.Err))
		w.answer(ctx, done.items, d.Err)
		w.answer(ctx, w.takeQueue(), d.Err)
	default:
		w.meter.fatal.Add(1)
		w.failed = d.Err
		w.answer(ctx, done.items, d.Err)
		w.answer(ctx, w.takeQueue(), d.Err)
		panic(actors.Fatal(d.Err))
	}
}

func (w *writer) takeQueue() []request {
	queue := w.queue
	w.queue, w.queued = nil, 0
	w.meter.queued.Set(0)
	return queue
}

// answerRefused answers a batch of which the store refused some writes, and refuses the waiting writes of the same groups.
func (w *writer) answerRefused(ctx actor.Context, items []request, refused []Refused) {
	errs := make(map[int]error, len(refused))
	for _, r := range refused {
		errs[r.Write] = r.Err
	}
	write := 0
	for i, p := range items {
		var err error
		if p.write != nil {
			if err = errs[write]; err != nil {
				w.meter.refused.Add(1)
				w.log.Error("write refused", zap.Error(err))
			}
			write++
		}
		w.answer(ctx, items[i:i+1], err)
	}
	for _, p := range w.takeQueue() {
		if r, held := w.refusals[p.group]; held && p.write != nil {
			w.answer(ctx, []request{p}, r.err)
			continue
		}
		if p.write == nil {
			delete(w.refusals, p.group)
		}
		w.queue = append(w.queue, p)
		w.queued += p.bytes
	}
	w.meter.queued.Set(float64(w.queued))
}

// finishAnswered does what answer does, for a batch whose writes have their answers.
func (w *writer) finishAnswered(ctx actor.Context, items []request) {
	for _, p := range items {
		w.finish(p.group)
		if p.write == nil {
			w.answerOpen(ctx, p)
		}
	}
}

// finish counts a request of a group as answered.
func (w *writer) finish(group string) {
	if w.waiting[group]--; w.waiting[group] == 0 {
		delete(w.waiting, group)
	}
}

// answer answers requests in order. If a write failed, later writes of its group are refused until the group starts over.
func (w *writer) answer(ctx actor.Context, items []request, err error) {
	for _, p := range items {
		w.finish(p.group)
		if p.write == nil {
			w.answerOpen(ctx, p)
			continue
		}
		if _, held := w.refusals[p.group]; err != nil && !held {
			w.refusals[p.group] = refusal{p.write.Token, err}
		}
		reply(ctx, p.sender, &Written{Group: p.group, Token: p.write.Token, Err: err})
	}
}

func (w *writer) answerOpen(ctx actor.Context, p request) {
	delete(w.refusals, p.group)
	if w.failed != nil {
		reply(ctx, p.sender, &Opened{Group: p.group, Err: w.failed})
		return
	}
	reply(ctx, p.sender, &Opened{Group: p.group, State: w.store.State(p.group)})
}

// failWaiting answers all requests when the actor stops. The writes in flight may still become durable.
func (w *writer) failWaiting(ctx actor.Context, err error) {
	if w.failed == nil {
		w.failed = err
	}
	if w.inFlight != nil {
		if w.unclaimed.Swap(nil) == nil {
			w.finishAnswered(ctx, w.inFlight.items) // the batch became durable
		} else {
			w.answer(ctx, w.inFlight.items, err)
		}
		w.inFlight = nil
	}
	w.answer(ctx, w.takeQueue(), err)
}

func reply(ctx actor.Context, to *actor.PID, msg any) {
	if to != nil {
		ctx.Send(to, msg)
	}
}

// writeBytes estimates the size of a write on disk.
func writeBytes(w *GroupWrite) int {
	size := 64 + len(w.Group)
	for _, e := range w.Entries {
		size += 16 + len(e.GetData())
	}
	if w.Snapshot != nil {
		size += 64 + len(w.Snapshot.Peers)
	}
	return size
}
