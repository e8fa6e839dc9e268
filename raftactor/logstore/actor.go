package logstore

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/messages/vitals"
	"github.com/hupe1980/rivven-cluster/internal/messages/wiping"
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
		return &persistenceActor{store: store, cfg: cfg, refusals: make(map[string]refusal), waiting: make(map[string]int)}
	}, actors.Named(actors.NameStore))
}

// persistenceActor collects the writes of all groups while one batch is in flight, and submits them as the next batch.
type persistenceActor struct {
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
	to       *persistenceActor
	answered bool // the writes have their answers
	Completion
}

func (a *persistenceActor) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		a.start(ctx)
	case *Write:
		a.write(ctx, msg)
	case *Open:
		a.open(ctx, msg)
	case *GetStoreStatus:
		reply(ctx, ctx.Sender(), a.status())
	case *vitals.TakeDisk:
		reply(ctx, ctx.Sender(), a.takeRecent())
	case *wiping.Node:
		reply(ctx, ctx.Sender(), wiping.WaitingFor(a.wipe(ctx, msg)))
	case *wipeDue:
		a.stepWipe(ctx, msg.round, false)
	case *wipeStepped:
		a.wipeStepped(ctx, msg)
	case *flushBatch:
		a.flushing = false
		a.submit()
	case *storeCompletion:
		if msg.to == a {
			a.complete(ctx, msg)
		}
	case *actor.Restarting:
		a.failWaiting(ctx, ErrInterrupted)
	case *actor.Stopping:
		a.failWaiting(ctx, ErrStopped)
	}
}

// start submits an empty batch. Its completion means that the batches of an earlier instance are complete too, so Open can be answered.
func (a *persistenceActor) start(ctx actor.Context) {
	sys := actors.Of(ctx)
	a.env, a.log, a.meter = sys.Env(), sys.Log().Named("store"), newWriterMetrics(sys.Metrics())
	a.mailbox = actors.MailboxOf(ctx)
	self, root := ctx.Self(), ctx.ActorSystem().Root
	a.store.Attach(func(d Completion) {
		root.Send(self, &storeCompletion{to: a, answered: a.answerDurable(root, d), Completion: d})
	})
	a.dispatch(nil)
}

// answerDurable answers the writes of a batch that is durable, before the actor learns of it: each commit waits for these answers. It reports whether it
// did so. The store calls it, on any goroutine. The goroutine that claims the batch answers its writes.
func (a *persistenceActor) answerDurable(root *actor.RootContext, d Completion) bool {
	if d.Err != nil || len(d.Refused) > 0 {
		return false
	}
	batch := a.unclaimed.Swap(nil)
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

func (a *persistenceActor) write(ctx actor.Context, msg *Write) {
	refuse := func(err error) { reply(ctx, ctx.Sender(), &Written{Group: msg.Group, Token: msg.Token, Err: err}) }
	if a.failed != nil {
		refuse(a.failed)
		return
	}
	if r, ok := a.refusals[msg.Group]; ok {
		if r.token != msg.Token {
			refuse(r.err)
			return
		}
		delete(a.refusals, msg.Group)
	}
	size := writeBytes(&msg.GroupWrite)
	if a.queued+size > a.cfg.MaxQueueBytes && len(a.queue) > 0 {
		a.meter.busy.Add(1)
		a.refusals[msg.Group] = refusal{msg.Token, ErrBusy}
		refuse(ErrBusy)
		return
	}
	a.enqueue(ctx, request{write: msg, group: msg.Group, sender: ctx.Sender(), bytes: size})
}

func (a *persistenceActor) open(ctx actor.Context, msg *Open) {
	delete(a.refusals, msg.Group)
	p := request{group: msg.Group, sender: ctx.Sender()}
	if a.failed != nil || (a.waiting[msg.Group] == 0 && !a.recovering()) {
		a.answerOpen(ctx, p)
		return
	}
	a.enqueue(ctx, p)
}

// recovering reports whether the first, empty batch is in flight.
func (a *persistenceActor) recovering() bool { return a.inFlight != nil && a.inFlight.seq == 1 }

func (a *persistenceActor) enqueue(ctx actor.Context, p request) {
	a.queue = append(a.queue, p)
	a.queued += p.bytes
	a.waiting[p.group]++
	a.meter.queued.Set(float64(a.queued))
	a.scheduleFlush(ctx)
}

// scheduleFlush submits the next batch after the messages that are in the mailbox now.
func (a *persistenceActor) scheduleFlush(ctx actor.Context) {
	switch {
	case a.inFlight != nil || a.flushing || len(a.queue) == 0:
	case a.mailbox.UserMessageCount() == 0:
		a.submit()
	default:
		a.flushing = true
		ctx.Send(ctx.Self(), &flushBatch{})
	}
}

// submit submits the next batch, unless one is in flight.
func (a *persistenceActor) submit() {
	if a.inFlight != nil || len(a.queue) == 0 {
		return
	}
	n, size := 0, 0
	for n < len(a.queue) && (n == 0 || size+a.queue[n].bytes <= a.cfg.MaxBatchBytes) {
		size += a.queue[n].bytes
		n++
	}
	items := a.queue[:n:n]
	if a.queue = a.queue[n:]; len(a.queue) == 0 {
		a.queue = nil
	}
	a.queued -= size
	a.meter.queued.Set(float64(a.queued))
	a.meter.bytes.Add(uint64(size))
	a.recent.Bytes += uint64(size)
	a.meter.batchBytes.Observe(float64(size))
	a.dispatch(items)
}

func (a *persistenceActor) dispatch(items []request) {
	batch := make([]GroupWrite, 0, len(items))
	for _, p := range items {
		if p.write != nil {
			batch = append(batch, p.write.GroupWrite)
		}
	}
	a.seq++
	a.inFlight = &inFlight{seq: a.seq, items: items, since: a.env.Boot()}
	if len(batch) > 0 {
		a.meter.batchWrites.Observe(float64(len(batch)))
	}
	a.unclaimed.Store(a.inFlight)
	a.store.Submit(batch, a.seq)
}

func (a *persistenceActor) complete(ctx actor.Context, d *storeCompletion) {
	done := a.inFlight
	if done == nil || done.seq != d.Seq {
		return
	}
	a.inFlight = nil
	switch {
	case d.Err == nil && len(d.Refused) == 0:
		if len(done.items) > 0 {
			took := a.env.Boot() - done.since
			a.meter.fsync.Observe(took.Seconds())
			a.syncs.add(took)
			a.recent.AddSync(took)
		}
		// The groups have their answers before the next batch begins, which then includes what they write next.
		if d.answered {
			a.finishAnswered(ctx, done.items)
		} else {
			a.answer(ctx, done.items, nil)
		}
		a.scheduleFlush(ctx)
	case d.Err == nil:
		a.answerRefused(ctx, done.items, d.Refused)
		a.submit()
	case errors.Is(d.Err, ErrNoSpace):
		a.meter.noSpace.Add(1)
		a.log.Warn("no space left for the log, writes fail until there is", zap.Error(d.Err))
		a.answer(ctx, done.items, d.Err)
		a.answer(ctx, a.takeQueue(), d.Err)
	default:
		a.meter.fatal.Add(1)
		a.failed = d.Err
		a.answer(ctx, done.items, d.Err)
		a.answer(ctx, a.takeQueue(), d.Err)
		panic(actors.Fatal(d.Err))
	}
}

func (a *persistenceActor) takeQueue() []request {
	queue := a.queue
	a.queue, a.queued = nil, 0
	a.meter.queued.Set(0)
	return queue
}

// answerRefused answers a batch of which the store refused some writes, and refuses the waiting writes of the same groups.
func (a *persistenceActor) answerRefused(ctx actor.Context, items []request, refused []Refused) {
	errs := make(map[int]error, len(refused))
	for _, r := range refused {
		errs[r.Write] = r.Err
	}
	write := 0
	for i, p := range items {
		var err error
		if p.write != nil {
			if err = errs[write]; err != nil {
				a.meter.refused.Add(1)
				a.log.Error("write refused", zap.Error(err))
			}
			write++
		}
		a.answer(ctx, items[i:i+1], err)
	}
	for _, p := range a.takeQueue() {
		if r, held := a.refusals[p.group]; held && p.write != nil {
			a.answer(ctx, []request{p}, r.err)
			continue
		}
		if p.write == nil {
			delete(a.refusals, p.group)
		}
		a.queue = append(a.queue, p)
		a.queued += p.bytes
	}
	a.meter.queued.Set(float64(a.queued))
}

// finishAnswered does what answer does, for a batch whose writes have their answers.
func (a *persistenceActor) finishAnswered(ctx actor.Context, items []request) {
	for _, p := range items {
		a.finish(p.group)
		if p.write == nil {
			a.answerOpen(ctx, p)
		}
	}
}

// finish counts a request of a group as answered.
func (a *persistenceActor) finish(group string) {
	if a.waiting[group]--; a.waiting[group] == 0 {
		delete(a.waiting, group)
	}
}

// answer answers requests in order. If a write failed, later writes of its group are refused until the group starts over.
func (a *persistenceActor) answer(ctx actor.Context, items []request, err error) {
	for _, p := range items {
		a.finish(p.group)
		if p.write == nil {
			a.answerOpen(ctx, p)
			continue
		}
		if _, held := a.refusals[p.group]; err != nil && !held {
			a.refusals[p.group] = refusal{p.write.Token, err}
		}
		reply(ctx, p.sender, &Written{Group: p.group, Token: p.write.Token, Err: err})
	}
}

func (a *persistenceActor) answerOpen(ctx actor.Context, p request) {
	delete(a.refusals, p.group)
	if a.failed != nil {
		reply(ctx, p.sender, &Opened{Group: p.group, Err: a.failed})
		return
	}
	reply(ctx, p.sender, &Opened{Group: p.group, State: a.store.State(p.group)})
}

// failWaiting answers all requests when the actor stops. The writes in flight may still become durable.
func (a *persistenceActor) failWaiting(ctx actor.Context, err error) {
	if a.failed == nil {
		a.failed = err
	}
	if a.inFlight != nil {
		if a.unclaimed.Swap(nil) == nil {
			a.finishAnswered(ctx, a.inFlight.items) // the batch became durable
		} else {
			a.answer(ctx, a.inFlight.items, err)
		}
		a.inFlight = nil
	}
	a.answer(ctx, a.takeQueue(), err)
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
