package wire

import (
	"errors"

	raftpb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

// EntryFormat is the format of log entries that this version writes and reads.
const EntryFormat = 1

// Entry is a decoded [LogEntry]. Its command shares the memory of the encoded entry.
type Entry struct {
	Format         uint32
	Origin, Number uint64
	ID             *consensus.ProposalID
	OpensSession   bool
	HasCommand     bool
	Command        Command
}

// Command is an encoded google.protobuf.Any.
type Command struct{ URL, Value []byte }

func sizeNonZero(v uint64) int {
	if v == 0 {
		return 0
	}
	return 1 + protowire.SizeVarint(v)
}

// CommandSize returns the encoded size of a command, 0 for none.
func CommandSize(a *anypb.Any) int {
	size := 0
	if n := len(a.GetTypeUrl()); n > 0 {
		size += 1 + protowire.SizeBytes(n)
	}
	if n := len(a.GetValue()); n > 0 {
		size += 1 + protowire.SizeBytes(n)
	}
	return size
}

func appendNonZero(b []byte, number protowire.Number, v uint64) []byte {
	if v == 0 {
		return b
	}
	return appendNumber(b, number, v)
}

// AppendEntry appends an encoded [LogEntry] to b. Without a command, it opens a session.
func AppendEntry(b []byte, origin, number uint64, id *consensus.ProposalID, command *anypb.Any) []byte {
	b = appendNonZero(appendNonZero(appendNumber(b, 1, EntryFormat), 2, origin), 3, number)
	if id != nil {
		b = protowire.AppendTag(b, 4, protowire.BytesType)
		b = protowire.AppendVarint(b, uint64(sizeNonZero(id.GetSession())+sizeNonZero(id.GetSequence())))
		b = appendNonZero(appendNonZero(b, 1, id.GetSession()), 2, id.GetSequence())
	}
	if command == nil {
		return append(protowire.AppendTag(b, 6, protowire.BytesType), 0)
	}
	b = protowire.AppendTag(b, 5, protowire.BytesType)
	b = protowire.AppendVarint(b, uint64(CommandSize(command)))
	if url := command.GetTypeUrl(); url != "" {
		b = protowire.AppendString(protowire.AppendTag(b, 1, protowire.BytesType), url)
	}
	if value := command.GetValue(); len(value) > 0 {
		b = protowire.AppendBytes(protowire.AppendTag(b, 2, protowire.BytesType), value)
	}
	return b
}

var errDamagedEntry = errors.New("damaged log entry")

func (f *fields) entryError() error {
	if f.damaged {
		return errDamagedEntry
	}
	return nil
}

// DecodeEntry decodes a [LogEntry].
func DecodeEntry(b []byte) (e Entry, err error) {
	f := fields{message: b}
	for f.next() {
		switch number := f.number; {
		case f.wire == protowire.VarintType && number == 1:
			e.Format = uint32(f.value)
		case f.wire == protowire.VarintType && number == 2:
			e.Origin = f.value
		case f.wire == protowire.VarintType && number == 3:
			e.Number = f.value
		case f.wire == protowire.BytesType && number == 4:
			e.ID, err = decodeID(f.bytes())
		case f.wire == protowire.BytesType && number == 5:
			e.OpensSession, e.HasCommand = false, true
			e.Command, err = decodeCommand(f.bytes())
		case f.wire == protowire.BytesType && number == 6:
			e.OpensSession, e.HasCommand = true, false
		}
		if err != nil {
			return e, err
		}
	}
	return e, f.entryError()
}

func decodeID(b []byte) (*consensus.ProposalID, error) {
	id := &consensus.ProposalID{}
	f := fields{message: b}
	for f.next() {
		switch {
		case f.wire == protowire.VarintType && f.number == 1:
			id.Session = f.value
		case f.wire == protowire.VarintType && f.number == 2:
			id.Sequence = f.value
		}
	}
	return id, f.entryError()
}

func decodeCommand(b []byte) (c Command, err error) {
	f := fields{message: b}
	for f.next() {
		switch {
		case f.wire == protowire.BytesType && f.number == 1:
			c.URL = f.bytes()
		case f.wire == protowire.BytesType && f.number == 2:
			c.Value = f.bytes()
		}
	}
	return c, f.entryError()
}

// CommandType returns the type URL of an entry's command, "" if it has none or can't be decoded.
func CommandType(e *raftpb.Entry) string {
	if e.GetType() != raftpb.EntryNormal {
		return ""
	}
	entry, err := DecodeEntry(e.GetData())
	if err != nil {
		return ""
	}
	return string(entry.Command.URL)
}
