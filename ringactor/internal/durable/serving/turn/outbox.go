package turn

import (
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
)

// outbox stores the messages that keys send, until the leader's courier has delivered them. A message's number is
// its position in the stream to its receiver, so the messages between two keys arrive in the order in which they were added.
type outbox struct{ *builder }

// post adds a message to the outbox.
func (out *outbox) post(it *messages.Pending) {
	out.bindIfKnown(it)
	out.addOutgoing(it)
}

// bindIfKnown gives a new message the id of its receiving kind, without which it isn't sent. While an earlier message
// to that kind still lacks the id, the new message gets none either, so that it can't overtake.
func (out *outbox) bindIfKnown(it *messages.Pending) {
	if !messages.HasUnbound(out.tx, it.GetOtherKind()) {
		it.KindId = out.p.Directory().Kind(it.GetOtherKind()).ID
	}
}

func (out *outbox) addOutgoing(it *messages.Pending) {
	it.Number = out.nextNumber()
	it.Epoch = out.epoch.GetId()
	out.Change(entry.Put(it))
}

func (out *outbox) answerCall(call *messages.Pending, answer *anypb.Any) {
	out.post(out.answerTo(call, answer))
}

func (out *outbox) answerTo(call *messages.Pending, answer *anypb.Any) *messages.Pending {
	it := call.Moved(messages.Outbox)
	it.Message, it.Call, it.SinceMs = answer, false, out.Entry.TimeMs
	return it
}

// closeCall removes a call from the outbox when its answer has arrived. The confirmation of its delivery may be lost, or
// may have gone to the other half of a split. The answered call would then stay, and fail if the receiving kind is
// deleted.
func (out *outbox) closeCall(number uint64, answer *messages.Pending) {
	if number == 0 {
		return
	}
	call := messages.Get(out.tx, number)
	if call.GetPlace() == messages.Outbox && call.GetCall() && call.Pair() == answer.Pair() {
		out.Change(entry.Remove(number))
	}
}
