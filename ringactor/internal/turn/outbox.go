package turn

import (
	"regexp"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/plain"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/settings"
)

var kindName = regexp.MustCompile(`^[a-zA-Z0-9_-]{1,64}$`)

// encodePending encodes the messages and activities of a turn.
func (b *Batch) encodePending(r *Request, turn *Turn) (all []newWork, _ error) {
	for i, m := range turn.sent {
		if !kindName.MatchString(m.Kind) || m.Key == "" || len(m.Key) > protocol.MaxKey || !utf8.ValidString(m.Key) {
			return nil, protocol.Invalid("the handler sent to key %.100q of kind %.100q: want the name of a kind, and 1 to %d bytes of UTF-8", m.Key, m.Kind, protocol.MaxKey)
		}
		it, err := b.newPending(r, messages.Outbox, "a message", m.Message)
		if err != nil {
			return nil, err
		}
		it.OtherKind, it.OtherKey, it.Call = m.Kind, m.Key, m.Call
		all = append(all, b.withOptions(it, turn.sentWith[i]))
	}
	for i, m := range turn.started {
		it, err := b.newPending(r, messages.Activities, "the message of an activity", m)
		if err == nil {
			err = b.p.Settings.CheckStart(m, it.GetMessage())
		}
		if err != nil {
			return nil, err
		}
		it.Id, it.DueMs = b.p.Runner.NewActivityID(), b.nowMs()
		if b.level >= entry.LevelPrograms {
			it.Layout = string(plain.LayoutOf(plain.FormOf(m)))
		}
		all = append(all, b.withOptions(it, turn.startedWith[i]))
	}
	return all, nil
}

// CheckStart returns the error with which the type of an activity's input would fail a turn.
func CheckStart(t *Turn, input proto.Message) error {
	return t.batch.p.Settings.CheckStart(input, settings.Named(proto.MessageName(input), nil))
}

func (b *Batch) newPending(r *Request, place messages.Place, what string, m proto.Message) (*messages.Pending, error) {
	message, err := encodeMessage(what, m)
	return &messages.Pending{Place: place, Key: r.Key, Message: message, SinceMs: b.Entry.TimeMs, Trace: string(r.Trace)}, err
}

// addPending adds the messages and activities of a turn to the entry.
func (b *Batch) addPending(all []newWork) {
	for _, it := range all {
		if it.GetPlace() == messages.Outbox {
			b.bindIfKnown(it.Pending)
		}
		if it.awaited != nil {
			b.await(it)
		}
		if it.GetPlace() == messages.Outbox {
			b.addOutgoing(it.Pending)
		} else {
			b.add(it.Pending)
		}
	}
}

// add gives a pending record a number, and adds it.
func (b *Batch) add(it *messages.Pending) {
	it.Number = b.nextNumber()
	b.Change(entry.Put(it))
}

// move is messages.Pending.Moved for a message that operators go on knowing under the same id.
func (b *Batch) move(it *messages.Pending, to messages.Place) *messages.Pending {
	moved := it.Moved(to)
	if b.hasWork() {
		moved.FirstNumber = it.Origin()
	}
	return moved
}

// post adds a message to the outbox.
func (b *Batch) post(it *messages.Pending) {
	b.bindIfKnown(it)
	b.addOutgoing(it)
}

// bindIfKnown gives a new message the id of its kind. It gets none while an earlier message to the
// kind has none, because it would be sent before that one.
func (b *Batch) bindIfKnown(it *messages.Pending) {
	if !messages.HasUnbound(b.tx, it.GetOtherKind()) {
		it.KindId = b.p.Directory().Kind(it.GetOtherKind()).ID
	}
}

func (b *Batch) addOutgoing(it *messages.Pending) {
	it.Number = b.nextNumber()
	it.Epoch = b.epoch.GetId()
	b.Change(entry.Put(it))
}
