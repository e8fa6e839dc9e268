package durable

import (
	"fmt"
	"regexp"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/lowered"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/effects"
)

const (
	// outboxBytes is to the size of the open messages what Settings.OutboxLimit is to their number.
	// The activities have the same two limits.
	outboxBytes = 32 << 20
	// hardFactor is by how much turns from inside the cluster may exceed these limits.
	hardFactor = 2
	// eventsDroppedPerEntry bounds the work of one entry.
	eventsDroppedPerEntry = 32 << 10
)

var kindName = regexp.MustCompile(`^[a-zA-Z0-9_-]{1,64}$`)

// surroundings is what a batch needs beyond its state for messages, activities and events.
type surroundings struct {
	settings effects.Settings
	group    partition.Group
	origin   uint64 // see effects.Epoch
	cluster  *effects.Cluster
	runner   runner
	low      *lowered.Limits
}

// runner is the one who evaluates batches.
type runner interface {
	randomNumber() uint64
	newActivityID() string
	// beginTurn is called before each turn of a request that has several.
	beginTurn(r *request)
	// timeIsUp reports whether such a request should leave its other turns for a later batch.
	timeIsUp() bool
}

var noSurroundings = &surroundings{settings: effects.Settings{}.WithDefaults(), cluster: &effects.Cluster{}}

// change adds a change to the entry, and makes it visible to the rest of the batch.
func (b *batch) change(c *effects.Change) {
	b.edits++
	b.size += c.SizeVT()
	b.entry.Effects = append(b.entry.Effects, c)
	b.effects.Apply(c)
}

// nextNumber returns the number for a new item or event. After a restore or a repair it first
// begins an epoch, whose numbers are above those of the lost time unless the clock is behind.
func (b *batch) nextNumber() uint64 {
	if b.epoch == nil {
		b.epoch = b.effects.Epoch()
	}
	if b.epoch == nil || b.epoch.GetOrigin() != b.around.origin {
		b.beginEpoch()
	}
	return b.effects.Last() + 1
}

func (b *batch) beginEpoch() {
	microseconds := uint64(max(b.entry.TimeMs, 0)) * 1000
	b.epoch = &effects.Epoch{
		Id: b.around.runner.randomNumber() | 1, Origin: b.around.origin, Floor: max(b.effects.Last(), microseconds),
		Previous: b.effects.Epoch().GetId(), PreviousLast: b.effects.Last(),
	}
	if old := b.effects.Epoch(); old != nil && old.GetFloor() == b.epoch.Floor { // epochs are stored by it
		b.epoch.Floor++
	}
	b.change(effects.Begin(b.epoch))
}

// add gives an item a number, and adds it.
func (b *batch) add(it *effects.Item) {
	it.Number = b.nextNumber()
	b.change(effects.Put(it))
}

// post adds a message to the outbox. It names no kind's id while an earlier message to the kind
// has none, because it would be sent before that one.
func (b *batch) post(it *effects.Item) {
	if !b.effects.HasUnbound(it.GetOtherKind()) {
		it.KindId = b.around.cluster.Directory().Kind(it.GetOtherKind()).ID
	}
	b.addOutgoing(it)
}

func (b *batch) addOutgoing(it *effects.Item) {
	it.Number = b.nextNumber()
	it.Epoch = b.epoch.GetId()
	b.change(effects.Put(it))
}

// nowMs returns the time on the clock of effects.Item.DueMs.
func (b *batch) nowMs() int64 { return b.entry.Clock.GetElapsedMs() }

// encodeEffects encodes the messages, activities and events of a turn.
func (b *batch) encodeEffects(r *request, turn *Turn, e *effect) error {
	if turn.fault != "" {
		return invalidTurn("%s", turn.fault)
	}
	if len(turn.sent)+len(turn.started)+len(turn.published)+len(turn.names) == 0 {
		return nil
	}
	if b.entry.Clock == nil {
		return &partition.Error{Code: partition.CodeUnavailable,
			Message: "messages, activities, events and named reminders need feature level 3: upgrade or remove all older nodes"}
	}
	for _, m := range turn.sent {
		if !kindName.MatchString(m.Kind) || m.Key == "" || len(m.Key) > MaxKey || !utf8.ValidString(m.Key) {
			return invalidTurn("the handler sent to key %.100q of kind %.100q: want the name of a kind, and 1 to %d bytes of UTF-8", m.Key, m.Kind, MaxKey)
		}
		it, err := b.newItem(r, effects.Outbox, "a message", m.Message)
		if err != nil {
			return err
		}
		it.OtherKind, it.OtherKey, it.Call = m.Kind, m.Key, m.Call
		e.items = append(e.items, it)
	}
	for _, m := range turn.started {
		it, err := b.newItem(r, effects.Activities, "the message of an activity", m)
		if err != nil {
			return err
		}
		it.Id, it.DueMs = b.around.runner.newActivityID(), b.nowMs()
		e.items = append(e.items, it)
	}
	for _, m := range turn.published {
		message, err := encodeMessage("an event", m)
		if err != nil {
			return err
		}
		e.events = append(e.events, &effects.Event{Key: r.key, Message: message, TimeMs: b.entry.TimeMs, ElapsedMs: b.nowMs()})
	}
	e.names = turn.names
	return nil
}

func (b *batch) newItem(r *request, place effects.Place, what string, m proto.Message) (*effects.Item, error) {
	message, err := encodeMessage(what, m)
	return &effects.Item{Place: place, Key: r.key, Message: message, SinceMs: b.entry.TimeMs, Trace: string(r.trace)}, err
}

func encodeMessage(what string, m proto.Message) (*anypb.Any, error) {
	message, err := consensus.TryPack(m)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%s can't be encoded: %w", what, err)
	case message == nil:
		return nil, invalidTurn("%s is nil", what)
	case len(message.GetValue()) > MaxMessage:
		return nil, tooLarge("%s has %d bytes, allowed are %d", what, len(message.GetValue()), MaxMessage)
	}
	return message, nil
}

func invalidTurn(format string, args ...any) error {
	return &partition.Error{Code: partition.CodeInvalid, Message: fmt.Sprintf(format, args...)}
}

// effectBytes is about what the items and events of a turn add to an entry.
func (e *effect) effectBytes() (size int) {
	for _, it := range e.items {
		size += it.SizeVT() + 2*recordBytes
	}
	for _, event := range e.events {
		size += event.SizeVT() + recordBytes
	}
	return size
}

// effectGrowth is their memory.
func (e *effect) effectGrowth() (growth int64) {
	for _, it := range e.items {
		growth += it.Memory()
	}
	for _, event := range e.events {
		growth += event.Memory()
	}
	return growth
}

// checkRoom refuses a turn whose messages or activities would be too many. Requests from outside
// are refused first, so that what has begun can finish.
func (b *batch) checkRoom(r *request, e effect) error {
	if len(e.items) == 0 && !r.item.GetCall() {
		return nil
	}
	for _, place := range [...]effects.Place{effects.Outbox, effects.Activities} {
		var added effects.Usage
		what := "activities"
		if place == effects.Outbox {
			what = "messages"
			if r.item.GetCall() {
				added = effects.Usage{Count: 1, Bytes: len(e.answer.GetValue())}
			}
		}
		for _, it := range e.items {
			if it.GetPlace() == place {
				added.Count++
				added.Bytes += it.SizeVT()
			}
		}
		open, limit := b.effects.Usage(place), b.around.settings.OutboxLimit
		switch {
		case added.Count == 0:
		case added.Count > hardFactor*limit:
			return tooLarge("the turn has %d %s, allowed are %d", added.Count, what, hardFactor*limit)
		case r.router != nil && (open.Count >= limit || open.Bytes >= outboxBytes),
			open.Count+added.Count > hardFactor*limit, open.Bytes+added.Bytes > hardFactor*outboxBytes:
			// A message must not wait for room in the outbox, which may wait for its sender's.
			// Activities end by themselves.
			r.final = place == effects.Outbox && isFromKey(r.item)
			return &partition.Error{Code: partition.CodeBusy, Reason: effects.ReasonOutboxFull,
				Message: fmt.Sprintf("the partition has %d open %s with %d bytes, the turn had no effect: try again later", open.Count, what, open.Bytes)}
		}
	}
	return nil
}

// addEffects adds the messages, activities and events of a turn to the entry.
func (b *batch) addEffects(e effect) {
	for _, it := range e.items {
		if it.GetPlace() == effects.Outbox {
			b.post(it)
		} else {
			b.add(it)
		}
	}
	for _, event := range e.events {
		event.Number = b.nextNumber()
		b.change(effects.Publish(event))
		b.published++
	}
}

// hasOldEvents reports whether a state has events that are to be dropped. It allows for some time,
// so that an entry drops many.
func hasOldEvents(state *effects.State, settings *effects.Settings, nowMs int64) bool {
	for oldest := range state.Events("", 0) {
		age := time.Duration(nowMs-oldest.GetElapsedMs()) * time.Millisecond
		return state.EventBytes() > int64(settings.EventBytes) || age-renewInterval > settings.EventTime
	}
	return false
}

// dropOldEvents keeps the events within their time and size. It is called before any turn, so an
// event outlasts at least its own entry.
func (b *batch) dropOldEvents() {
	settings := &b.around.settings
	if !hasOldEvents(&b.effects, settings, b.nowMs()) {
		return
	}
	keep := int64(settings.EventBytes)
	bytes, count, upTo := b.effects.EventBytes(), 0, uint64(0)
	if bytes > keep {
		keep -= keep / 8 // or each event would be followed by an entry that drops one
	}
	for e := range b.effects.Events("", 0) {
		if count == b.around.low.Int(lowered.EventsDroppedPerEntry, eventsDroppedPerEntry) || bytes <= keep && b.nowMs()-e.GetElapsedMs() <= settings.EventTime.Milliseconds() {
			break
		}
		bytes -= e.Memory()
		count++
		upTo = e.GetNumber()
	}
	b.change(effects.DropEvents(upTo))
}
