package durable

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/lowered"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/effects"
)

const (
	// A delivery ends at these limits.
	deliveryMessages = 512
	deliveryBytes    = 256 << 10
	deliveryTimeout  = 3 * time.Second
	// deliveryPauseMin doubles with each delivery that achieves nothing, up to deliveryPauseMax.
	deliveryPauseMin = 20 * time.Millisecond
	deliveryPauseMax = time.Second

	// confirmDelay is for how long confirmed messages stay in the outbox, so that one entry removes
	// many.
	confirmDelay      = 50 * time.Millisecond
	confirmedPerEntry = 4096

	// absentGrace is for how long messages wait for a kind that no node has announced.
	absentGrace      = 30 * time.Second
	unknownKindCheck = 250 * time.Millisecond
	// giveUpRetry is the pause before more of them are ended, if the inbox or the dead letters were full.
	giveUpRetry = 2 * time.Second
)

// courier sends the committed messages of the outbox. It has nothing that the state doesn't imply,
// so it is simply replaced whenever the server is unsure of its entries.
type courier struct {
	scanned uint64 // the last number that it has seen in the outbox
	kinds   map[string]*destination
	checked effects.Directory // with which the kinds were compared last
	// unknown has the kinds to which messages can't be sent yet, with the time since when they have
	// been absent from the metadata, or 0.
	unknown map[string]time.Duration
	// deleted has the kinds that exist again while messages to their predecessor are in the outbox,
	// with the earliest time at which those are given up.
	deleted map[string]time.Duration
	// strict is set from levelStreams on.
	strict bool

	confirmed   []*route // those with messages to remove
	confirmedAt time.Duration
}

// destination is a kind that messages go to.
type destination struct {
	name   string
	kind   effects.Kind
	pid    *actor.PID
	routes map[uint32]*route
}

// route carries the messages to one partition. It has one delivery in flight, which always begins
// with the oldest message that is not confirmed. So the receiver needs only the highest number.
type route struct {
	owner     *courier
	to        *destination
	partition uint32
	queue     []outgoing
	busy      bool // a delivery is in flight, or a pause
	window    int  // the most messages in the next delivery
	pause     time.Duration
	position  *effects.Stream // what the receiver has confirmed last
	done      []outgoing      // confirmed, and still in the outbox
}

// outgoing names a message in the outbox. The messages themselves may not fit in memory.
type outgoing struct{ epoch, number uint64 }

func newCourier(strict bool) *courier {
	return &courier{kinds: map[string]*destination{}, unknown: map[string]time.Duration{}, deleted: map[string]time.Duration{}, strict: strict}
}

// sendMessages begins to send the messages that were committed since its last call.
func (s *server) sendMessages(ctx actor.Context, applied *effects.State) {
	directory, strict := s.around.cluster.Directory(), s.cfg.Replica.level.Load() >= levelStreams
	if s.courier == nil || s.courier.strict != strict || s.courier.isOutdated(directory) {
		s.courier = newCourier(strict)
	}
	c := s.courier
	var changed []*route
	for it := range applied.Outgoing(c.scanned) {
		c.scanned = it.GetNumber()
		r := c.routeOf(it, directory, applied)
		if r == nil {
			continue
		}
		if r.queue = append(r.queue, outgoing{it.GetEpoch(), it.GetNumber()}); len(r.queue) == 1 {
			changed = append(changed, r)
		}
	}
	for _, r := range changed {
		s.sendDelivery(ctx, r)
	}
}

// isOutdated reports whether a kind that messages go to was created or deleted.
func (c *courier) isOutdated(directory effects.Directory) bool {
	if directory == c.checked {
		return false
	}
	c.checked = directory
	return slices.ContainsFunc(slices.Sorted(maps.Keys(c.kinds)), func(name string) bool { return directory.Kind(name) != c.kinds[name].kind })
}

// routeOf returns the route of a message, nil if it can't be sent.
func (c *courier) routeOf(it *effects.Item, directory effects.Directory, applied *effects.State) *route {
	name := it.GetOtherKind()
	to := c.kinds[name]
	if to == nil {
		to = &destination{name: name, kind: directory.Kind(name), pid: actor.NewPID(actors.KindAddressPrefix+name, ""), routes: map[uint32]*route{}}
		c.kinds[name] = to
	}
	if it.GetKindId() == 0 || to.kind.ID == 0 {
		c.unknown[name] += 0
		return nil
	}
	// Another leader, or the other half of a split, may have reported the message as failed while
	// the kind was absent. So nobody may deliver it to a new kind of that name.
	if c.strict && isForDeleted(it, to.kind.ID) {
		c.deleted[name] += 0
		return nil
	}
	index := to.kind.Of(it.GetOtherKey())
	r := to.routes[index]
	if r == nil {
		r = &route{owner: c, to: to, partition: index, window: deliveryMessages, position: applied.Confirmed(name, to.kind, index)}
		to.routes[index] = r
	}
	return r
}

func (s *server) sendDelivery(ctx actor.Context, r *route) {
	if r.busy {
		return
	}
	// An answer removes its call, and another leader what it has delivered.
	applied := s.cfg.Replica.effects()
	for len(r.queue) > 0 && applied.Item(r.queue[0].number) == nil {
		r.queue = r.queue[1:]
	}
	if len(r.queue) == 0 {
		return
	}
	epoch, n := r.queue[0].epoch, 0
	delivery := s.newDelivery(r, epoch, applied)
	for size := 0; n < min(len(r.queue), s.around.low.Int(lowered.DeliveryMessages, r.window)) && size < deliveryBytes && r.queue[n].epoch == epoch; n++ {
		if it := applied.Item(r.queue[n].number); it != nil {
			delivery.Messages = append(delivery.Messages, it)
			size += it.SizeVT()
		}
	}
	r.busy = true
	request := &effects.ToPartition{Kind: r.to.kind, Partition: r.partition, Request: delivery, Timeout: deliveryTimeout}
	s.ask(ctx, r.to.pid, request, 2*deliveryTimeout, func(res any, _ error) {
		if r.owner == s.courier {
			answer, _ := res.(*effects.Delivered)
			s.onDelivered(ctx, r, epoch, n, answer.GetNumber())
		}
	})
}

// newDelivery returns a delivery without messages. It has what the receiver needs to find gaps.
func (s *server) newDelivery(r *route, epoch uint64, applied *effects.State) *effects.Deliver {
	g := s.cfg.Group
	m := &effects.Deliver{Kind: g.Kind, Partition: g.Partition, Epoch: applied.EpochByID(epoch), Confirmed: r.position}
	if own := s.around.cluster.Directory().Kind(g.Kind); r.owner.strict && own.ID != 0 && own.ID <= g.KindID {
		m.KindId, m.Modulus = own.ID, cmp.Or(s.head.share.GetModulus(), own.Partitions)
		if r.position.GetEpoch() != epoch {
			m.History = applied.Epochs()
		}
	}
	return m
}

// onDelivered handles the end of a delivery of so many messages. position is 0 after a failure.
func (s *server) onDelivered(ctx actor.Context, r *route, epoch uint64, sent int, position uint64) {
	n := 0
	for n < len(r.queue) && r.queue[n].epoch == epoch && r.queue[n].number <= position {
		n++
	}
	r.window = min(2*max(n, 1), deliveryMessages) // what the receiver leaves is sent again
	if n >= sent {
		r.window = deliveryMessages
	}
	if n == 0 {
		r.pause = min(max(2*r.pause, deliveryPauseMin), deliveryPauseMax)
		s.env.After(r.pause, ctx.Self(), r)
		return
	}
	c := r.owner
	if len(c.confirmed) == 0 {
		c.confirmedAt = s.env.Boot()
		s.tendIn(ctx, c.confirmDelay(s))
	}
	if len(r.done) == 0 {
		c.confirmed = append(c.confirmed, r)
	}
	r.position = r.streamAt(r.queue[n-1])
	r.done = append(r.done, r.queue[:n]...)
	r.queue = r.queue[n:]
	r.busy, r.pause = false, 0
	s.metrics.sent.Add(uint64(n))
	s.sendDelivery(ctx, r)
}

// onPauseEnded is called when the timer of a route delivers it.
func (s *server) onPauseEnded(ctx actor.Context, r *route) {
	if r.owner == s.courier {
		r.busy = false
		s.sendDelivery(ctx, r)
		s.advance(ctx) // the kind may be gone
	}
}

func (r *route) streamAt(it outgoing) *effects.Stream {
	x := &effects.Stream{Kind: r.to.name, KindId: r.to.kind.ID, Partition: r.partition, Epoch: it.epoch, Number: it.number}
	if r.owner.strict {
		x.Modulus = r.to.kind.Divisor(r.partition)
	}
	return x
}

// confirmDelay is 0 while the outbox needs room.
func (c *courier) confirmDelay(s *server) time.Duration {
	if u := s.head.effectState().Usage(effects.Outbox); u.Count >= s.around.settings.OutboxLimit/2 || u.Bytes >= outboxBytes/2 {
		return 0
	}
	return confirmDelay
}

// untilRemoval returns the time until confirmed messages are to be removed, and false if there are
// none or a hold keeps them.
func (s *server) untilRemoval() (time.Duration, bool) {
	c := s.courier
	if c == nil || len(c.confirmed) == 0 || s.head.effectState().HoldCount() > 0 {
		return 0, false
	}
	return c.confirmedAt + c.confirmDelay(s) - s.env.Boot(), true
}

// removeConfirmed removes the messages from the outbox that their receivers have committed.
func (c *courier) removeConfirmed(b *batch) {
	for left := b.around.low.Int(lowered.ConfirmedPerEntry, confirmedPerEntry); len(c.confirmed) > 0 && left > 0; {
		r := c.confirmed[0]
		n := min(len(r.done), left)
		for _, it := range r.done[:n] {
			b.change(effects.Remove(it.number))
		}
		b.change(effects.Advance(r.streamAt(r.done[n-1])))
		left -= n
		if r.done = r.done[n:]; len(r.done) == 0 {
			r.done, c.confirmed = nil, c.confirmed[1:]
		}
	}
}

// dueKinds returns the unknown kinds whose messages can now be sent, or are to be given up.
func (s *server) dueKinds() (due []string) {
	c, directory, now := s.courier, s.around.cluster.Directory(), s.env.Boot()
	for _, name := range slices.Sorted(maps.Keys(c.unknown)) {
		switch since := c.unknown[name]; {
		case directory.Kind(name).ID != 0:
			due = append(due, name)
		case !directory.Absent(name, 0):
			c.unknown[name] = 0
		case since == 0:
			c.unknown[name] = now
		case now-since >= absentGrace:
			due = append(due, name)
		}
	}
	return due
}

// waitsForKinds reports whether there are messages that can't be sent.
func (c *courier) waitsForKinds() bool { return len(c.unknown)+len(c.deleted) > 0 }

// dueDeleted returns the deleted kinds whose messages are to be given up now.
func (s *server) dueDeleted() []string {
	deleted, now := s.courier.deleted, s.env.Boot()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(deleted)), func(name string) bool { return now < deleted[name] })
}

// settleKinds binds or gives up the messages to kinds that were unknown, or were deleted.
func (s *server) settleKinds(b *batch) {
	c, directory := s.courier, s.around.cluster.Directory()
	for _, name := range s.dueDeleted() {
		switch {
		case b.giveUpDeleted(name, c.kinds[name].kind.ID):
			delete(c.deleted, name)
		case !b.full():
			c.deleted[name] = s.env.Boot() + giveUpRetry // there is no room
		}
	}
	for _, name := range s.dueKinds() {
		switch id := directory.Kind(name).ID; {
		case id != 0:
			if b.bind(name, id); !b.effects.HasUnbound(name) {
				delete(c.unknown, name)
			}
		case b.giveUp(name, directory):
			delete(c.unknown, name)
			delete(c.deleted, name)
			delete(c.kinds, name)
		case !b.full():
			c.unknown[name] = s.env.Boot() - absentGrace + giveUpRetry // there is no room, or the metadata are behind
		}
	}
}
