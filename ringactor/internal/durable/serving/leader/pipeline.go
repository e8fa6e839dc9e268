package leader

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/process/crashes"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/split"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// timeSlice is for how long the server calls the handler before it reads its mailbox, where the
// requests of other keys wait.
const timeSlice = 10 * time.Millisecond

// pipeline evaluates the waiting requests in batches, proposes their entries, and has them answered. It
// doesn't wait for an entry before it evaluates the next batch on top of it. If one entry has no effect,
// then neither have those after it, because each names its base.
type pipeline struct {
	*shared
	routers    *routers
	waiting    *waiting
	clock      *clock
	courier    *courier
	cleanup    *cleanup
	splits     *splits
	activities *activities
	room       *room
	load       *load
	findings   *findings
	watcher    *watcher
	screen     *screen
	locks      *locks
	stages     *stages
	pressure   *pressure

	reads       reads
	gathering   gathering
	gatherAlarm actors.Alarm

	filling   *batch // the batch that is being evaluated
	fillBegan time.Duration
	worked    time.Duration // time in the handler since the server last yielded
	yielded   bool          // the server evaluates nothing until it receives resume
	workedAll time.Duration // time in the handler since the server started
	// cutShort says that the last request has left work undone, because the time slice was over.
	cutShort bool
	// refused is set from when the group refuses an entry until an entry takes effect. The first refusal is retried at
	// once, and further ones after a pause.
	refused bool

	holdsInFlight int // backup holds that are applied to the head, but not yet committed
}

// batch is a turn.Batch from its evaluation until its answers.
type batch struct {
	*turn.Batch
	requests  []*request        // in order
	replies   []*protocol.Reply // one for each request, nil where no answer is expected
	refusals  int               // refused requests; the next entry doesn't wait for their callers
	tidied    bool              // the entry begins with the server's own cleanup
	since     time.Duration     // when the entry was proposed
	worked    time.Duration     // pipeline.workedAll when the entry was proposed
	bytes     int               // the size of the proposal
	continued *request          // a delivery that has had turns in this batch, and is answered by a later one
	applied   bool              // this node has applied the entry
}

type (
	// resume is the server's message to itself after a time slice.
	resume struct{}
	// gathered is the timer after which requests stop waiting for others to share their entry.
	gathered struct{ _ byte }
)

func (p *pipeline) onResume(ctx actor.Context) {
	p.yielded = false
	p.flush(ctx)
}

func (p *pipeline) onGathered(ctx actor.Context) {
	p.gatherAlarm.Stop()
	p.flush(ctx)
}

// flush evaluates waiting requests while entries may be put in flight.
func (p *pipeline) flush(ctx actor.Context) {
	if p.missesHold() {
		p.restart(ctx, errHoldsChanged, 0)
		return
	}
	for p.prepare(ctx) {
		b := p.newBatch()
		p.tidy(b)
		p.fill(ctx, b)
		if p.screen.mustWait {
			p.discardFilling(ctx, errTrialWaits, crashes.AskAgain)
			return
		}
		p.filling = nil
		p.screen.filled(b)
		p.clock.latest = b.Entry.TimeMs
		if b.Changes() || p.entryNeeded {
			p.propose(ctx, b)
		} else if len(b.requests) > 0 {
			p.addRead(b)
			p.confirmReads(ctx)
		}
		if p.worked >= timeSlice {
			p.worked, p.yielded = 0, true
			ctx.Send(ctx.Self(), &resume{})
		}
	}
}

// prepare reports whether a batch is to begin now. If there is work that must wait, it makes sure that
// the server goes on later.
func (p *pipeline) prepare(ctx actor.Context) bool {
	if !p.serving || p.yielded || !p.splits.prepare(ctx) {
		return false
	}
	if !p.entryNeeded && p.waiting.count+len(p.cleanup.unused) == 0 {
		return false
	}
	return p.screen.allowsBatch(ctx) && p.gather(ctx) && p.clock.settle(ctx)
}

// gather reports whether another entry may be proposed now. If requests should wait for others to share the entry, it
// sets a timer for the end of that wait.
func (p *pipeline) gather(ctx actor.Context) bool {
	inFlight := 0
	for _, b := range p.inFlight {
		inFlight += len(b.requests) - b.refusals
	}
	now := p.env.Boot()
	left := p.gathering.left(now, p.waiting.count, len(p.inFlight), inFlight)
	if left > 0 && left != untilApplied {
		p.gatherAlarm.Set(ctx, now+left, &gathered{})
	} else {
		p.gatherAlarm.Stop()
	}
	return left == 0
}

func (p *pipeline) newBatch() *batch {
	start := turn.Start{
		State: p.head, Level: p.replica.Level.Load(), Filling: p.course().Phase == split.Filling,
		Budget: p.replica.Budget(), Growth: p.head.Bytes() - p.replica.State().Bytes(),
	}
	if start.Filling { // while a split fills this partition, it keeps its parent's time
		start.Clock = cmp.Or(p.head.Clock, &entry.Clock{})
	} else {
		start.TimeMs, start.Clock = p.clock.ofNextEntry()
	}
	return &batch{Batch: turn.NewBatch(&p.p, start)}
}

// tidy begins an entry with the changes that need no turn.
func (p *pipeline) tidy(b *batch) {
	p.cleanup.closeSessions(b.Batch)
	if !p.head.HasEffects() || p.waiting.count > 0 && p.waiting.front().first.Alone {
		return
	}
	p.courier.tidy(b.Batch)
	p.cleanup.tidy(b.Batch)
	b.tidied = b.Changes()
}

// fill evaluates waiting requests until the batch is full, or for a time slice.
func (p *pipeline) fill(ctx actor.Context, b *batch) {
	p.filling, p.fillBegan = b, p.env.Boot()
	now := p.fillBegan
	p.waiting.now = now
	p.locks.notice(b)
	p.pressure.refuseLate(&p.waiting.byClass[newRequests], now)
	turns := 0
	for p.waiting.count > 0 && !b.Full() && now-p.fillBegan < timeSlice && !p.screen.endsBatch() {
		key := p.waiting.front()
		p.locks.overtaking.advance(b, key, now)
		r, before, isHastened := key.first, now, key.isHastened()
		if len(b.requests) > 0 && (r.Alone || b.requests[0].Alone) || !b.Split.Takes(&r.Request) {
			break
		}
		p.pressure.checkDeadline(key, now)
		if p.screen.putsOff(r) {
			p.waiting.putOff(ctx)
			continue
		}
		if p.locks.setsAside(ctx, b, key, now) {
			continue
		}
		p.pressure.judge(r, now)
		if r.Refusal != nil || r.patienceEnded {
			b.refusals++
		}
		p.cutShort = false
		keepsTurn := r.overtakes || p.pressure.keepsTurn(key, now) // an overtaken transaction needn't wait for the other keys again
		b.requests = append(b.requests, p.waiting.take(key, keepsTurn))
		b.replies = append(b.replies, p.watcher.run(ctx, b.Batch, &r.Request))
		p.screen.returned()
		p.locks.notice(b)
		if r.Refusal == nil {
			now = p.env.Boot()
			key.took = now - before
			turns++
			p.waiting.charge(r.class, isHastened, key.took, now)
			if r.overtakes {
				p.locks.overtaking.charge(r.Key, before, key.took)
			}
			p.load.busy.countTurn(b.keyOf(r), key.took)
		}
		if !turn.IsForFilling(&r.Request) {
			p.splits.noteRequest(now)
		}
	}
	p.continueDelivery(b, now)
	p.worked += now - p.fillBegan
	p.workedAll += now - p.fillBegan
	p.gathering.filled(turns, now-p.fillBegan)
}

// continueDelivery requeues the last request of a batch if it is a delivery of messages that was only partly handled
// when the time slice ended. A distant sender would need two round trips to resend the rest. The next batch continues
// after the last message number that is stored for the sender.
func (p *pipeline) continueDelivery(b *batch, now time.Duration) {
	last, d := len(b.requests)-1, &p.gathering.distance
	if last < 0 || !p.cutShort || !d.spansZones() {
		return
	}
	r := b.requests[last]
	if r.OfRuntime && r.Message.MessageIs((*messages.Deliver)(nil)) && !r.Alone && r.Refusal == nil && now-r.arrived < min(deliveryCommits*d.least, deliveryTimeMax) {
		b.requests, b.replies, b.continued = b.requests[:last], b.replies[:last], r
		p.waiting.push(r)
	}
}

// discardFilling drops the batch that is being evaluated, and has all unanswered requests evaluated again after delay.
func (p *pipeline) discardFilling(ctx actor.Context, err error, delay time.Duration) {
	p.waiting.putBack(p.filling.requests)
	p.restart(ctx, err, delay)
}

// keyOf returns the key that the last request has spent its time on.
func (b *batch) keyOf(r *request) string {
	if r.Key == "" && len(b.Handled) > 0 {
		return b.Handled[len(b.Handled)-1].Key
	}
	return r.Key
}

// propose replicates the entry of a batch. Its answers leave once this node has applied the entry.
func (p *pipeline) propose(ctx actor.Context, b *batch) {
	for b.Entry.Id == 0 || b.Entry.Id == b.Entry.Base {
		b.Entry.Id = p.random.Uint64()
	}
	b.Entry.Term = p.term
	next, err := b.After()
	if err != nil { // can't happen: the entry was made for this state
		p.log.Error("an entry does not fit its own state", zap.Error(err))
		p.restart(ctx, err, retryDelay)
		return
	}
	p.head, p.entryNeeded = next, false
	p.replica.Offer(b.Entry, next)
	p.room.count(&p.head)
	p.splits.passOn(b.Entry)
	p.replica.Unsettled.Store(p.term)
	proposal, patches := b.Proposal()
	b.since, b.worked, b.bytes = p.env.Boot(), p.workedAll, len(proposal.GetCommand().GetValue())
	p.gathering.bytes += b.bytes
	p.gathering.proposed(b.since)
	p.inFlight = append(p.inFlight, b)
	p.metrics.entries.Add(1)
	p.metrics.patches.Add(uint64(patches))
	resets := p.resets
	p.ask(ctx, p.group, actors.WithTrace(b.Trace, proposal), proposeTimeout, func(res any, err error) {
		if resets != p.resets {
			return
		}
		_, err = consensus.Reply[*consensus.Proposed](res, err)
		switch {
		case err == nil:
			p.committed(ctx, b)
		case errors.Is(err, consensus.ErrTooLarge):
			p.onTooLarge(ctx, b, err)
		case errors.Is(err, consensus.ErrRefused) && !p.refused:
			p.refused = true
			p.restart(ctx, err, 0)
		default:
			p.restart(ctx, err, retryDelay)
		}
	})
}

func (p *pipeline) committed(ctx actor.Context, b *batch) {
	p.refused = false
	now := p.env.Boot()
	p.gathering.distance.note(now, now-b.since, p.workedAll-b.worked)
	p.gathering.applied(now, now-b.since, p.routers.open-p.waiting.asideCount-b.refusals)
	p.pressure.committed(now - b.since)
	i := slices.Index(p.inFlight, b)
	for _, done := range p.inFlight[:i+1] { // entries apply in order, so those before it were applied, too
		done.applied = true
		p.gathering.bytes -= done.bytes
		for _, c := range done.Entry.GetItems() {
			p.metrics.itemWrites.Add(uint64(len(c.GetWrites())))
		}
		for _, number := range done.Operator.Retried {
			p.activities.reschedule(number)
		}
		if done.Operator.PausesChanged {
			p.activities.forgetInFlight()
			p.p.Jobs.NotePauses()
		}
		p.answer(ctx, done)
	}
	p.inFlight = slices.Delete(p.inFlight, 0, i+1)
	if len(p.inFlight) == 0 {
		p.replica.Unsettled.Store(0)
	}
	p.answerReads(ctx)
	p.advance(ctx)
}

// answer publishes the results of a finished batch: to the server's own parts, to the routers, and to metrics and logs.
func (p *pipeline) answer(ctx actor.Context, b *batch) {
	p.pulse.Progress()
	p.screen.answered(b)
	b.Confirm()
	for _, h := range b.Panicked {
		p.findings.notePanic(h)
	}
	for _, r := range b.requests {
		if r.done != nil {
			r.done()
		}
	}
	for _, number := range b.Work.Released {
		p.activities.release(number)
	}
	p.metrics.countDerived(b.Derived())
	for _, o := range b.Observed {
		p.findings.noteObserved(ctx, o)
	}
	p.routers.answer(ctx, b)
	p.load.busy.hopCount += b.Chain.HopsWithinKind
	if b.Chain.Decided != (turn.Decided{}) {
		p.metrics.committed.Add(b.Chain.Decided.Committed)
		p.metrics.aborted.Add(b.Chain.Decided.Aborted)
	}
	for _, h := range b.Handled {
		p.findings.noteMessage(ctx, h)
	}
}

// onTooLarge evaluates requests again after the group has refused their entry as too large. The batch's last request
// gets an entry of its own, or fails if it was already alone.
func (p *pipeline) onTooLarge(ctx actor.Context, b *batch, err error) {
	delay := time.Duration(0)
	switch n := len(b.requests); {
	case b.continued != nil:
		b.continued.Alone = true
	case n > 1, n == 1 && !b.requests[0].Alone && (b.tidied || len(b.Handled) > 1):
		b.requests[n-1].Alone = true
	case n == 1 && b.requests[0].Refusal == nil:
		b.requests[0].Refusal = protocol.Failedf(partition.CodeTooLarge, "%v", err)
	default:
		delay = retryDelay
	}
	p.restart(ctx, err, delay)
}

// unanswered returns the requests that are evaluated and not answered.
func (p *pipeline) unanswered() []*request {
	all := p.reads.requests()
	for _, b := range p.inFlight {
		all = append(all, b.requests...)
	}
	return all
}

func (p *pipeline) forgetInFlight() {
	p.reads, p.gathering, p.filling, p.holdsInFlight = reads{}, gathering{distance: p.gathering.distance}, nil, 0
}
