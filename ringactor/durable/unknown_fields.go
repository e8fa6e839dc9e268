package durable

import (
	"slices"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/collections"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/effects"
)

// HasUnknownFields implements [consensus.HasUnknownFields] without reflection, which took longer than applying the entry.
func (x *Entry) HasUnknownFields() bool {
	return x != nil && (len(x.unknownFields) > 0 ||
		x.Clock != nil && len(x.Clock.unknownFields) > 0 ||
		x.Share.HasUnknownFields() || slices.ContainsFunc(x.Parts, (*Entry).HasUnknownFields) ||
		slices.ContainsFunc(x.Forgotten, func(r *RequestID) bool { return consensus.HasUnknownFields(r) }) ||
		slices.ContainsFunc(x.Keys, func(k *Key) bool { return k != nil && len(k.unknownFields) > 0 }) ||
		slices.ContainsFunc(x.Effects, (*effects.Change).HasUnknownFields) ||
		slices.ContainsFunc(x.Items, (*collections.Change).HasUnknownFields) ||
		slices.ContainsFunc(x.Answered, (*Answered).hasUnknownFields) ||
		slices.ContainsFunc(x.Ids, func(r *RequestID) bool { return r != nil && (len(r.unknownFields) > 0 || r.Reply.hasUnknownFields()) }) ||
		slices.ContainsFunc(x.Added, func(r *Reminder) bool { return consensus.HasUnknownFields(r) }) ||
		slices.ContainsFunc(x.Removed, func(r *ReminderID) bool { return consensus.HasUnknownFields(r) }))
}

func (x *Answered) hasUnknownFields() bool {
	return x != nil && (len(x.unknownFields) > 0 || slices.ContainsFunc(x.Replies, (*Reply).hasUnknownFields))
}

func (x *Reply) hasUnknownFields() bool {
	return x != nil && (len(x.unknownFields) > 0 ||
		x.Message != nil && len(x.Message.ProtoReflect().GetUnknown()) > 0 ||
		x.Failed != nil && consensus.HasUnknownFields(x.Failed))
}
