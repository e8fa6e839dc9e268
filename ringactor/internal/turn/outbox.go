package turn

import (
	"fmt"
	"regexp"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// hardFactor is by how much turns from inside the cluster may exceed the limits of the outbox and of
// the activities.
const hardFactor = 2

var kindName = regexp.MustCompile(`^[a-zA-Z0-9_-]{1,64}$`)

// encodePending encodes the messages and activities of a turn.
func (b *Batch) encodePending(r *Request, turn *Turn) (all []*messages.Pending, _ error) {
	for _, m := range turn.sent {
		if !kindName.MatchString(m.Kind) || m.Key == "" || len(m.Key) > protocol.MaxKey || !utf8.ValidString(m.Key) {
			return nil, protocol.Invalid("the handler sent to key %.100q of kind %.100q: want the name of a kind, and 1 to %d bytes of UTF-8", m.Key, m.Kind, protocol.MaxKey)
		}
		it, err := b.newPending(r, messages.Outbox, "a message", m.Message)
		if err != nil {
			return nil, err
		}
		it.OtherKind, it.OtherKey, it.Call = m.Kind, m.Key, m.Call
		all = append(all, it)
	}
	for _, m := range turn.started {
		it, err := b.newPending(r, messages.Activities, "the message of an activity", m)
		if err != nil {
			return nil, err
		}
		it.Id, it.DueMs = b.p.Runner.NewActivityID(), b.nowMs()
		all = append(all, it)
	}
	return all, nil
}

func (b *Batch) newPending(r *Request, place messages.Place, what string, m proto.Message) (*messages.Pending, error) {
	message, err := encodeMessage(what, m)
	return &messages.Pending{Place: place, Key: r.Key, Message: message, SinceMs: b.Entry.TimeMs, Trace: string(r.Trace)}, err
}

// checkRoom refuses a turn whose messages or activities would be too many. Requests from outside
// are refused first, so that what has begun can finish.
func (b *Batch) checkRoom(r *Request, e changes) error {
	if len(e.pending) == 0 && !r.Pending.GetCall() {
		return nil
	}
	for _, place := range [...]messages.Place{messages.Outbox, messages.Activities} {
		var added messages.Usage
		what := "activities"
		if place == messages.Outbox {
			what = "messages"
			if r.Pending.GetCall() {
				added = messages.Usage{Count: 1, Bytes: len(e.answer.GetValue())}
			}
		}
		for _, it := range e.pending {
			if it.GetPlace() == place {
				added.Count++
				added.Bytes += it.SizeVT()
			}
		}
		open, limit := messages.UsageOf(b.tx, place), b.p.Settings.OutboxLimit
		switch {
		case added.Count == 0:
		case added.Count > hardFactor*limit:
			return protocol.TooLarge("the turn has %d %s, allowed are %d", added.Count, what, hardFactor*limit)
		case r.Caller != nil && (open.Count >= limit || open.Bytes >= messages.OutboxBytes),
			open.Count+added.Count > hardFactor*limit, open.Bytes+added.Bytes > hardFactor*messages.OutboxBytes:
			// A message must not wait for room in the outbox, which may wait for its sender's.
			// Activities end by themselves.
			r.Final = place == messages.Outbox && r.Pending.IsFromKey()
			return &partition.Error{Code: partition.CodeBusy, Reason: messages.ReasonOutboxFull,
				Message: fmt.Sprintf("the partition has %d open %s with %d bytes, the turn had no effect: try again later", open.Count, what, open.Bytes)}
		}
	}
	return nil
}

// addPending adds the messages and activities of a turn to the entry.
func (b *Batch) addPending(all []*messages.Pending) {
	for _, it := range all {
		if it.GetPlace() == messages.Outbox {
			b.post(it)
		} else {
			b.add(it)
		}
	}
}

// add gives a pending record a number, and adds it.
func (b *Batch) add(it *messages.Pending) {
	it.Number = b.nextNumber()
	b.Change(entry.Put(it))
}

// post adds a message to the outbox. It names no kind's id while an earlier message to the kind
// has none, because it would be sent before that one.
func (b *Batch) post(it *messages.Pending) {
	if !messages.HasUnbound(b.tx, it.GetOtherKind()) {
		it.KindId = b.p.Directory().Kind(it.GetOtherKind()).ID
	}
	b.addOutgoing(it)
}

func (b *Batch) addOutgoing(it *messages.Pending) {
	it.Number = b.nextNumber()
	it.Epoch = b.epoch.GetId()
	b.Change(entry.Put(it))
}
