package router

import (
	"maps"
	"sync"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/cespare/xxhash/v2"

	"github.com/hupe1980/rivven-cluster/internal/messages/vitals"
	"github.com/hupe1980/rivven-cluster/internal/process/extension"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/ordinary"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// A message to an ordinary actor of this node may go straight into its mailbox, through a lane that the actor's server has
// offered (ordinary/lanes.go). It must not overtake an earlier message of its sender, and nobody knows who the sender is.
// So two rules hold for all senders:
//
//  1. A lane is used only while no message for that actor is on its way through the router. Say that m1 has a header, so
//     that it takes the router's way. m2 then follows it, and so does each later message until the server has confirmed
//     them all.
//  2. The router withdraws a lane before it sends to any other server. Otherwise m1 might wait at the successor, already
//     confirmed, while m2 is handled here.
//
// The change in the other direction needs no rule, because a posted message is in the mailbox before its sender goes on.

// keySlots is the number of slots of a kind with actors by key. Keys that share a slot only slow each other down.
const keySlots = 4096

// lanes is what the senders of an actor system share with its router. Safe for concurrent use.
type lanes struct {
	system *actor.ActorSystem
	// entrance is set by [Register].
	entrance *actor.PID
	layouts  atomic.Pointer[layouts]
	// isShut means that the router drains, or doesn't run.
	isShut atomic.Bool
	// open counts the requests that lanes have taken, until they are answered.
	open atomic.Int64
	// adopted counts those that the router has had to adopt.
	adopted atomic.Uint64
}

// layouts is immutable. The router adds a kind when it has got a request for it.
type layouts struct {
	byKind  map[string]*layout
	unknown *layout // of all other kinds
}

// layout says which keys of a kind share an actor, and so a slot. It is replaced when that changes, as in a resize.
type layout struct {
	shape
	isOrdinary bool
	slots      []slot
	// previous is nil once no message is on its way that an earlier layout has counted.
	previous atomic.Pointer[layout]
	laneRequests
}

type shape struct {
	kindID     uint64
	kindType   metadata.KindType
	partitions uint32 // 0 unless each has one actor
}

// slot has what the senders to an actor share.
type slot struct {
	// inFlight counts the requests that were given to the router, and that no server has confirmed.
	inFlight atomic.Int64
	lane     atomic.Pointer[lane]
	// mu guards run, which is nil unless sends may join a request in the router's mailbox.
	mu  sync.Mutex
	run *request
	// Only the router uses voidUpTo. It refuses the lanes that were offered for a request with at most this number.
	voidUpTo uint64
}

// lane is an offer that the router has accepted.
type lane struct {
	*ordinary.Lane
	route *partitionRoute
	// key is empty if the partition has one actor for all keys.
	key   string
	index uint32
	// isUsed keeps the lane from being replaced by that of the next other key with the same slot.
	isUsed atomic.Bool
}

var lanesSlot = extension.NewSlot()

func lanesOf(system *actor.ActorSystem) *lanes {
	return extension.Get(system, lanesSlot, func() *lanes {
		ls := &lanes{system: system}
		ls.reset()
		return ls
	})
}

// reset forgets all kinds, because the node stops. The requests that it leaves behind stay counted in the old layouts.
func (ls *lanes) reset() {
	ls.layouts.Store(&layouts{unknown: &layout{slots: make([]slot, 1)}})
}

func (ls *lanes) layoutOf(kind string) *layout {
	all := ls.layouts.Load()
	if l := all.byKind[kind]; l != nil {
		return l
	}
	return all.unknown
}

// count adds a message that is about to be given to the router to its slot. A layout that was replaced counts no further
// message, so its successor can rely on having seen it empty once.
func (ls *lanes) count(kind, key string) (*layout, *slot) {
	for {
		l := ls.layoutOf(kind)
		s, _ := l.slotOf(key)
		s.inFlight.Add(1)
		if ls.layoutOf(kind) == l {
			return l, s
		}
		s.inFlight.Add(-1)
	}
}

// leaveSlot is called when a request can no longer be overtaken.
func (q *request) leaveSlot() {
	if q.slot != nil {
		q.slot.inFlight.Add(-1)
		q.slot = nil
	}
}

// slotOf also returns the key's partition if each has one actor, and otherwise 0.
func (l *layout) slotOf(key string) (_ *slot, index uint32) {
	switch {
	case l.partitions > 0:
		index = keymap.PartitionOrNumberOf(key, l.partitions)
		return &l.slots[index%l.partitions], index
	case l.kindType == metadata.KindActors:
		return &l.slots[xxhash.Sum64String(key)%keySlots], 0
	}
	return &l.slots[0], 0
}

// allowsShortcuts reports whether senders may use lanes and join runs.
func (l *layout) allowsShortcuts() bool { return l.isOrdinary && l.countsAll() }

// countsAll reports whether the earlier layouts have no message left.
func (l *layout) countsAll() bool {
	previous := l.previous.Load()
	if previous == nil {
		return true
	}
	for i := range previous.slots {
		if previous.slots[i].inFlight.Load() != 0 {
			return false
		}
	}
	if !previous.countsAll() {
		return false
	}
	l.previous.Store(nil)
	return true
}

// laneAt returns the lane that a message to a key may take now, or nil. It reads the count first, because the router
// withdraws a lane before another server can confirm anything.
func (ls *lanes) laneAt(s *slot, index uint32, key string) *lane {
	if s.inFlight.Load() != 0 {
		return nil
	}
	l := s.lane.Load()
	if l == nil || l.index != index || l.key != "" && l.key != key || ls.isShut.Load() {
		return nil
	}
	if !l.isUsed.Load() {
		l.isUsed.Store(true)
	}
	return l
}

// publishLayout tells the senders which keys of the kind share an actor, if that has changed.
func (k *kindRoute) publishLayout() {
	if k.kind == nil {
		return // the last layout stays, because it may still count messages
	}
	want := shape{kindID: k.kind.GetId(), kindType: k.kind.GetType()}
	size := 1
	switch want.kindType {
	case metadata.KindPerPartition:
		want.partitions = k.kind.GetPartitions()
		size = max(int(want.partitions), 1)
	case metadata.KindActors:
		size = keySlots
	default:
	}
	all, last := k.r.lanes.layouts.Load(), k.r.lanes.layoutOf(k.name)
	if last != all.unknown && last.shape == want {
		k.senders = last
		return
	}
	last.countsAll() // lets go of the layouts before it
	k.senders = &layout{shape: want, isOrdinary: want.kindType.IsOrdinary(), slots: make([]slot, size)}
	k.senders.laneRequests = k.newLaneRequests()
	k.senders.previous.Store(last)
	next := &layouts{byKind: map[string]*layout{}, unknown: all.unknown}
	maps.Copy(next.byKind, all.byKind)
	next.byKind[k.name] = k.senders
	k.r.lanes.layouts.Store(next)
}

func (r *router) onLaneReport(ctx actor.Context, m *ordinary.LaneReport) {
	if p := r.groups[m.Group]; p != nil {
		for _, offer := range m.Offers {
			p.acceptLane(offer)
		}
	}
	for _, adoption := range m.Adopted {
		r.adopt(ctx, adoption)
	}
	r.calls += vitals.Calls(m.Messages)
	if k := r.kinds[m.Kind]; k != nil && m.Sends > 0 {
		k.metrics.observeSends(m.Sends, 0)
	}
}

// acceptLane ignores an offer from before the present stream, whose server may be another one.
func (p *partitionRoute) acceptLane(offer ordinary.LaneOffer) {
	l := p.kind.senders
	s, index := l.slotOf(offer.Key)
	if p.kind.resize != nil || offer.Number <= max(p.stream, s.voidUpTo) {
		return
	}
	if other := s.lane.Load(); other != nil && other.IsOpen() && (other.Lane == offer.Lane || other.isUsed.Swap(false)) {
		return
	}
	accepted := &lane{Lane: offer.Lane, route: p, index: index}
	if l.kindType == metadata.KindActors {
		accepted.key = offer.Key
	}
	p.lanesIn = l
	s.lane.Store(accepted)
}

// withdrawLanes makes all messages to the partition take the router's way.
func (p *partitionRoute) withdrawLanes() {
	if p.lanesIn == nil {
		return
	}
	for i := range p.lanesIn.slots {
		s := &p.lanesIn.slots[i]
		if l := s.lane.Load(); l != nil && l.route == p {
			s.lane.Store(nil)
		}
	}
	p.lanesIn = nil
}

// withdrawLane does that for one key, until the server has delivered a later request than all so far.
func (k *kindRoute) withdrawLane(key string) {
	if k.senders != nil {
		s, _ := k.senders.slotOf(key)
		s.lane.Store(nil)
		s.voidUpTo = k.r.used
	}
}
