package entry

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/items"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/keystates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/replies"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// HasUnknownFields reports whether a newer version has written the entry, with a field or a table that
// this version lacks. It implements consensus.HasUnknownFields without walking the descriptors, which
// took longer than applying the entry.
func (x *Entry) HasUnknownFields() bool {
	return x != nil && (len(x.unknownFields) > 0 || unknown(x.Clock) || unknown(x.Share) ||
		slices.ContainsFunc(x.Parts, (*Entry).HasUnknownFields) ||
		slices.ContainsFunc(x.Keys, unknown) ||
		slices.ContainsFunc(x.Patches, func(p *keystates.Patch) bool { return unknown(p) || slices.ContainsFunc(p.GetPieces(), unknown) }) ||
		slices.ContainsFunc(x.Answered, func(a *replies.Answered) bool {
			return unknown(a) || slices.ContainsFunc(a.GetReplies(), unknownInReply)
		}) ||
		slices.ContainsFunc(x.Ids, unknownInID) || slices.ContainsFunc(x.Forgotten, unknownInID) ||
		slices.ContainsFunc(x.Added, func(r *reminders.Reminder) bool {
			return unknown(r) || unknown(r.GetId()) || unknown(r.GetMessage())
		}) ||
		slices.ContainsFunc(x.Removed, unknown) ||
		slices.ContainsFunc(x.Effects, unknownInChange) ||
		slices.ContainsFunc(x.Items, func(c *items.Change) bool { return unknown(c) || slices.ContainsFunc(c.GetWrites(), unknown) }) ||
		slices.ContainsFunc(x.Records, (*store.Change).IsNewer))
}

// unknown reports whether a message has unknown fields. It doesn't look into nested messages.
func unknown[M interface {
	comparable
	proto.Message
}](m M) bool {
	var none M
	return m != none && len(m.ProtoReflect().GetUnknown()) > 0
}

func unknownInReply(r *protocol.Reply) bool {
	return unknown(r) || unknown(r.GetMessage()) || r.GetFailed() != nil && consensus.HasUnknownFields(r.GetFailed())
}

func unknownInID(r *replies.RequestID) bool { return unknown(r) || unknownInReply(r.GetReply()) }

func unknownInChange(c *Change) bool {
	return unknown(c) || unknown(c.GetBegin()) || unknown(c.GetStream()) || unknown(c.GetInherit()) ||
		unknown(c.GetPut()) || unknown(c.GetPut().GetMessage()) || unknown(c.GetPut().GetPolicy()) ||
		unknown(c.GetPublish()) || unknown(c.GetPublish().GetMessage())
}
