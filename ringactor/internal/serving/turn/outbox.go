package turn

import (
	"regexp"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/serving/settings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/plain"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/wire/protocol"
)

var kindName = regexp.MustCompile(`^[a-zA-Z0-9_-]{1,64}$`)

// outbox takes the messages that keys send, and ends those whose receiver doesn't exist.
type outbox struct{ *Batch }

// encodePending encodes the messages and activities of a turn.
func (out outbox) encodePending(turn *Turn) (all []newWork, _ error) {
	for i, m := range turn.sent {
		if !kindName.MatchString(m.Kind) || m.Key == "" || len(m.Key) > protocol.MaxKey || !utf8.ValidString(m.Key) {
			return nil, protocol.Invalid("the handler sent to key %.100q of kind %.100q: want the name of a kind, and 1 to %d bytes of UTF-8", m.Key, m.Kind, protocol.MaxKey)
		}
		it, err := out.newPending(turn, messages.Outbox, "a message", m.Message)
		if err != nil {
			return nil, err
		}
		it.OtherKind, it.OtherKey, it.Call = m.Kind, m.Key, m.Call
		all = append(all, out.Work.withOptions(it, turn.sentWith[i]))
	}
	for i, m := range turn.started {
		it, err := out.newPending(turn, messages.Activities, "the message of an activity", m)
		if err == nil {
			err = out.p.Settings.CheckStart(m, it.GetMessage())
		}
		if err != nil {
			return nil, err
		}
		it.Message = protocol.Bare(it.GetMessage()) // its type URL names its queue
		it.Id, it.DueMs = out.p.Runner.NewActivityID(), out.nowMs()
		if out.level >= featurelevel.Programs {
			it.Layout = string(plain.LayoutOf(plain.FormOf(m)))
		}
		all = append(all, out.Work.withOptions(it, turn.startedWith[i]))
	}
	fitTrace(turn, all)
	return all, nil
}

// CheckStart returns the error with which the type of an activity's input would fail a turn.
func CheckStart(t *Turn, input proto.Message) error {
	return t.batch.p.Settings.CheckStart(input, settings.Named(proto.MessageName(input), nil))
}

func (out outbox) newPending(turn *Turn, place messages.Place, what string, m proto.Message) (*messages.Pending, error) {
	message, err := encodeMessage(what, m)
	return &messages.Pending{Place: place, Key: turn.key, Message: message, SinceMs: out.Entry.TimeMs, Trace: string(turn.trace)}, err
}

// addPending adds the messages and activities of a turn to the entry.
func (out outbox) addPending(all []newWork) {
	for _, it := range all {
		if it.GetPlace() == messages.Outbox {
			out.bindIfKnown(it.Pending)
		}
		if it.awaited != nil {
			out.Work.await(it)
		}
		if it.GetPlace() == messages.Outbox {
			out.addOutgoing(it.Pending)
		} else {
			out.add(it.Pending)
		}
	}
}

// post adds a message to the outbox.
func (out outbox) post(it *messages.Pending) {
	out.bindIfKnown(it)
	out.addOutgoing(it)
}

// bindIfKnown gives a new message the id of its kind. It gets none while an earlier message to the
// kind has none, because it would be sent before that one.
func (out outbox) bindIfKnown(it *messages.Pending) {
	if !messages.HasUnbound(out.tx, it.GetOtherKind()) {
		it.KindId = out.p.Directory().Kind(it.GetOtherKind()).ID
	}
}

func (out outbox) addOutgoing(it *messages.Pending) {
	it.Number = out.nextNumber()
	it.Epoch = out.epoch.GetId()
	out.Change(entry.Put(it))
}

func (out outbox) answerCall(call *messages.Pending, answer *anypb.Any) {
	out.post(out.answerTo(call, answer))
}

func (out outbox) answerTo(call *messages.Pending, answer *anypb.Any) *messages.Pending {
	it := call.Moved(messages.Outbox)
	it.Message, it.Call, it.SinceMs = answer, false, out.Entry.TimeMs
	return it
}

// closeCall removes a call from the outbox when its answer has arrived. Its confirmation may be lost,
// or may have gone to the other half of a split, and the call would then fail if the receiving kind
// is deleted.
func (out outbox) closeCall(number uint64, answer *messages.Pending) {
	if number == 0 {
		return
	}
	call := messages.Get(out.tx, number)
	if call.GetPlace() == messages.Outbox && call.GetCall() && call.Pair() == answer.Pair() {
		out.Change(entry.Remove(number))
	}
}
