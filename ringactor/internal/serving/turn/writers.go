package turn

import (
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/transactions"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/plain"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/wire/protocol"
)

// checkWriter keeps a message from a handler that would take one of its fields for zero. That is no refusal by the
// app, so a request fails, and accepted work is tried again until a program fits.
func (iv *invoker) checkWriter(message proto.Message) error {
	if plain.WriterOf(message) == "" {
		return nil
	}
	if err := iv.p.Settings.Plain.Messages[plain.NameOf(message)].CheckWriter(message); err != nil {
		return protocol.Misfit(protocol.Invalid("%v", err))
	}
	return nil
}

// storable returns a message, which may be nil, as the feature level allows it to be stored.
func (b *builder) storable(message *anypb.Any) *anypb.Any {
	if b.level < featurelevel.Senders {
		return protocol.Bare(message)
	}
	return message
}

// inputOf returns the input of an activity with its writer, for a Failure.
func (b *builder) inputOf(activity *messages.Pending) *anypb.Any {
	input := activity.GetMessage()
	if activity.GetLayout() == "" {
		return input
	}
	return b.storable(protocol.Written(plain.Writer(activity.GetLayout()), input.MessageName(), input.GetValue()))
}

// fitWriters removes the writers from the messages of a turn if the feature level has none, or if they might make a
// turn fail that would otherwise fit.
func (iv *invoker) fitWriters(r *Request, e *changes) {
	if iv.level >= featurelevel.Senders && !iv.isNearlyTooLarge(r, e) {
		return
	}
	e.answer = iv.storable(e.answer)
	for _, it := range e.pending {
		it.Message = protocol.Bare(it.GetMessage())
	}
	for _, it := range e.answers {
		it.Message = protocol.Bare(it.GetMessage())
	}
	for _, id := range e.ids {
		id.Reply.Message = protocol.Bare(id.GetReply().GetMessage())
	}
	for _, reminder := range e.added {
		reminder.Message = protocol.Bare(reminder.GetMessage())
	}
	for _, event := range e.events {
		event.Message = protocol.Bare(event.GetMessage())
	}
}

// fewMessages is the number up to which the messages of a turn always keep their writers.
const fewMessages = 16

func (iv *invoker) isNearlyTooLarge(r *Request, e *changes) bool {
	if len(e.pending)+len(e.answers)+len(e.ids)+len(e.added)+len(e.events) <= fewMessages {
		return false
	}
	size := len(e.after) + len(e.answer.GetValue()) + e.effectBytes() + e.draft.Written() + e.tx.Written()
	for _, reminder := range e.added {
		size += reminder.SizeVT()
	}
	room := maxTurnBytes
	if r.IsStep || iv.p.hasUniques(iv.tx) {
		room = transactions.MaxIntent
	}
	return size > room-room/8 // the rest is for the entries of indexes
}
