package wire

import (
	"fmt"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// The remote uses these methods instead of the protobuf library. They allocate once for all entries of a message, not five times for each. Steps with
// snapshots, unknown fields or other rare contents are left to the library.

// CompleteVT tells the remote that the methods below handle every Step, so it need not check the message first.
func (*Step) CompleteVT() {}

// plain reports whether a Step has only instances and messages.
func (x *Step) plain() bool {
	return x.GetQuiesce() == nil && !x.GetUnquiesce() && !x.GetRebuild() && x.GetSurvey() == nil && x.GetState() == nil &&
		x.GetCommitted() == nil && x.GetPrograms() == nil &&
		x.GetBudgetLevel() == 0 && !x.GetShort() && !x.GetSpared() && !x.GetOnlyDiskFull() && len(x.ProtoReflect().GetUnknown()) == 0
}

// SizeVT returns the size of the encoded Step.
func (x *Step) SizeVT() int {
	if !x.plain() {
		return proto.Size(x)
	}
	size := sizeNonZero(x.GetInstance()) + sizeNonZero(x.GetToInstance())
	for _, m := range x.GetMessages() {
		size += 1 + protowire.SizeBytes(MessageSize(m))
	}
	return size
}

// MarshalToSizedBufferVT writes the Step to the end of dst and returns its length.
func (x *Step) MarshalToSizedBufferVT(dst []byte) (n int, err error) {
	b := dst[:0:len(dst)]
	if x.plain() {
		b, err = x.append(b)
	} else {
		b, err = proto.MarshalOptions{Deterministic: true}.MarshalAppend(b, x)
	}
	switch {
	case err != nil:
		return 0, err
	case len(b) > len(dst):
		return 0, fmt.Errorf("a step of %d bytes does not fit %d", len(b), len(dst))
	case len(b) < len(dst):
		copy(dst[len(dst)-len(b):], b)
	}
	return len(b), nil
}

func (x *Step) append(b []byte) (_ []byte, err error) {
	b = appendNonZero(appendNonZero(b, 1, x.GetInstance()), 2, x.GetToInstance())
	for _, m := range x.GetMessages() {
		b = protowire.AppendTag(b, 3, protowire.BytesType)
		b = protowire.AppendVarint(b, uint64(MessageSize(m)))
		if b, err = appendMessage(b, m); err != nil {
			return b, err
		}
	}
	return b, nil
}

// rare reports whether a message is left to the library.
func rare(m *raftpb.Message) bool {
	return m.Snapshot != nil || len(m.Responses) > 0 || len(m.ProtoReflect().GetUnknown()) > 0
}

// MessageSize returns the encoded size of a Raft message.
func MessageSize(m *raftpb.Message) int {
	if rare(m) {
		return proto.Size(m)
	}
	size := sizeOptional(m.To) + sizeOptional(m.From) + sizeOptional(m.Term) + sizeOptional(m.LogTerm) + sizeOptional(m.Index) +
		sizeOptional(m.Commit) + sizeOptional(m.RejectHint) + sizeOptional(m.Vote)
	if m.Type != nil {
		size += 1 + protowire.SizeVarint(uint64(*m.Type))
	}
	for _, e := range m.Entries {
		size += 1 + protowire.SizeBytes(sizeEntry(e))
	}
	if m.Reject != nil {
		size += 2
	}
	if m.Context != nil {
		size += 1 + protowire.SizeBytes(len(m.Context))
	}
	return size
}

func sizeOptional(v *uint64) int {
	if v == nil {
		return 0
	}
	return 1 + protowire.SizeVarint(*v)
}

func sizeEntry(e *raftpb.Entry) int {
	size := sizeOptional(e.Term) + sizeOptional(e.Index)
	if e.Type != nil {
		size += 1 + protowire.SizeVarint(uint64(*e.Type))
	}
	if e.Data != nil {
		size += 1 + protowire.SizeBytes(len(e.Data))
	}
	return size
}

func appendNumber(b []byte, field protowire.Number, v uint64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(b, field, protowire.VarintType), v)
}

func appendOptional(b []byte, field protowire.Number, v *uint64) []byte {
	if v == nil {
		return b
	}
	return appendNumber(b, field, *v)
}

func appendBytes(b []byte, field protowire.Number, v []byte) []byte {
	if v == nil {
		return b
	}
	return protowire.AppendBytes(protowire.AppendTag(b, field, protowire.BytesType), v)
}

func appendMessage(b []byte, m *raftpb.Message) ([]byte, error) {
	if rare(m) {
		return proto.MarshalOptions{Deterministic: true}.MarshalAppend(b, m)
	}
	if m.Type != nil {
		b = appendNumber(b, 1, uint64(*m.Type))
	}
	for i, v := range [...]*uint64{m.To, m.From, m.Term, m.LogTerm, m.Index} {
		b = appendOptional(b, protowire.Number(i+2), v)
	}
	for _, e := range m.Entries {
		b = protowire.AppendTag(b, 7, protowire.BytesType)
		b = protowire.AppendVarint(b, uint64(sizeEntry(e)))
		if e.Type != nil {
			b = appendNumber(b, 1, uint64(*e.Type))
		}
		b = appendBytes(appendOptional(appendOptional(b, 2, e.Term), 3, e.Index), 4, e.Data)
	}
	b = appendOptional(b, 8, m.Commit)
	if m.Reject != nil {
		b = appendNumber(b, 10, protowire.EncodeBool(*m.Reject))
	}
	b = appendBytes(appendOptional(b, 11, m.RejectHint), 12, m.Context)
	return appendOptional(b, 13, m.Vote), nil
}
