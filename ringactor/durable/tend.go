package durable

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/lowered"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/effects"
)

// retriesAtOnce is how many messages of the inbox may wait for a turn at the same time.
const retriesAtOnce = 256

// job is work of the server itself. It waits in the queue of its key, like a request.
type job struct {
	run  func(*batch, *request)
	done func() // called once its batch is committed
}

// tendAlarm is the timer of [server.tend].
type tendAlarm struct{ _ byte }

// tend does what the messages, activities and events of the state ask for.
func (s *server) tend(ctx actor.Context) {
	if !s.serving || s.head.effects == nil {
		return
	}
	if len(s.expiredHolds()) > 0 {
		s.entryNeeded = true
	}
	// A child's records count once the entry is applied with which it has got its keys.
	replica := s.cfg.Replica.State()
	if !s.isOpen() || replica.share.Rests() || replica.share.GetModulus() != s.head.share.GetModulus() {
		return
	}
	applied, nowMs := replica.effectState(), s.now().elapsedMs
	s.sendMessages(ctx, applied)
	s.startActivities(ctx, applied, nowMs)
	s.queueInbox(ctx, nowMs)

	if wait, ok := s.untilRemoval(); ok && wait > 0 {
		s.tendIn(ctx, wait)
	} else if ok {
		s.entryNeeded = true
	}
	if s.courier.waitsForKinds() {
		s.tendIn(ctx, unknownKindCheck)
		s.entryNeeded = s.entryNeeded || len(s.dueKinds())+len(s.dueDeleted()) > 0
	}
	if len(s.inFlight) == 0 && hasOldEvents(s.head.effects, &s.around.settings, nowMs) {
		s.entryNeeded = true
	}
}

func (s *server) tendIn(ctx actor.Context, d time.Duration) {
	s.tendAlarm.Set(ctx, s.env.Boot()+d, &tendAlarm{})
}

// tidy begins an entry with the changes that need no turn.
func (s *server) tidy(b *batch) {
	if s.head.effects == nil || s.waiting.count > 0 && s.waiting.first.first.alone {
		return
	}
	if wait, ok := s.untilRemoval(); ok && wait <= 0 {
		s.courier.removeConfirmed(b)
	}
	if s.courier != nil && s.courier.waitsForKinds() {
		s.settleKinds(b)
	}
	for _, id := range s.expiredHolds() {
		b.change(effects.EndHold(id))
	}
	if !b.filling {
		b.dropOldEvents()
	}
	b.tidied = b.changes()
}

// queueInbox queues the messages of the inbox whose next attempt is due.
func (s *server) queueInbox(ctx actor.Context, nowMs int64) {
	for number, dueMs := range s.head.effects.Scheduled(effects.InboxLane) {
		if wait := dueMs - nowMs; wait > 0 {
			s.tendIn(ctx, time.Duration(wait)*time.Millisecond)
			return
		}
		if len(s.retried) == s.around.low.Int(lowered.RetriesAtOnce, retriesAtOnce) {
			return
		}
		if !s.retried[number] {
			s.retried[number] = true
			s.queueJob(s.head.effects.Item(number).GetKey(), &job{
				run:  func(b *batch, r *request) { b.retryInbox(r, number) },
				done: func() { delete(s.retried, number) },
			})
		}
	}
}

func (s *server) queueJob(key string, j *job) {
	s.order++
	s.waiting.push(&request{key: key, job: j, order: s.order})
}

// reportEffects tells watchers and operators of a batch that is committed.
func (s *server) reportEffects(ctx actor.Context, b *batch) {
	for _, h := range b.handled {
		s.noteMessage(ctx, h)
	}
	if b.published == 0 {
		return
	}
	s.metrics.events.Add(uint64(b.published))
	for _, r := range s.sortedRouters() {
		if r.watching {
			r.watching = false
			actors.Send(actors.Default, ctx, r.pid, &Replies{Group: s.name, Published: true})
		}
	}
}

func (s *server) noteMessage(ctx actor.Context, h handled) {
	s.metrics.messages.count(h.failed, h.final)
	s.review.load.countMessage(h.key)
	if h.trace != "" {
		actors.Of(ctx).Tracer().Record(h.trace, "message "+string(h.message.MessageName()), time.UnixMilli(h.item.GetSinceMs()), s.env.Now(),
			"rivven.kind", s.cfg.Group.Kind, "rivven.outcome", outcomeName(h.failed, h.final))
	}
	switch {
	case h.failed == nil || h.final:
	case h.failed.GetCode() == partition.CodePanicked:
		s.notePanic(h.request, h.failed)
	default:
		if count := s.faults.messages.add(s.env.Boot()); count > 0 {
			s.log.Warn("the handler failed on a message, delivering it again later", zap.String("key", h.key),
				zap.String("message", h.message.GetTypeUrl()), zap.String("reason", h.failed.GetMessage()), zap.Int("count", count))
		}
	}
}

// ownEffects returns the effects that operators see. A child that is being filled has none, because
// its parent still reports them.
func (s *server) ownEffects() *effects.State {
	if s.head.share.GetFilledBy() != 0 {
		return noEffects
	}
	return s.head.effectState()
}

// countItems keeps this partition's share of the gauges up to date. It has one while it leads.
func (s *server) countItems() {
	for i, place := range allPlaces {
		if count := s.ownEffects().Usage(place).Count; count != s.counted[i] {
			s.around.cluster.Count(s.cfg.Group.Kind, place, count-s.counted[i], s.metrics.items[i].Set)
			s.counted[i] = count
		}
	}
}

func (s *server) randomNumber() uint64  { return s.random.Uint64() }
func (s *server) newActivityID() string { return s.env.NewID().String() }
func (s *server) timeIsUp() bool        { return s.env.Boot()-s.fillBegan >= timeSlice }

func (s *server) beginTurn(r *request) {
	s.watchdog.calls.Add(1)
	s.watchdog.running.Store(&r.key)
}
