package wire

import (
	"errors"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// UnmarshalVT decodes a Step. Nothing of it refers to b.
func (x *Step) UnmarshalVT(b []byte) error {
	f := fields{message: b}
	for f.next() {
		switch {
		case f.number == 1 && f.wire == protowire.VarintType:
			x.Instance = f.value
		case f.number == 2 && f.wire == protowire.VarintType:
			x.ToInstance = f.value
		case f.number == 3 && f.wire == protowire.BytesType:
			m, err := readMessage(f.bytes())
			if err != nil {
				return err
			}
			x.Messages = append(x.Messages, m)
		default:
			return proto.Unmarshal(b, x)
		}
	}
	if f.damaged {
		return errors.New("damaged step")
	}
	return nil
}

// fields reads the fields of an encoded message one after the other.
type fields struct {
	message []byte
	at      int  // the end of the present field
	damaged bool // why next returned false

	// The present field is a value or bytes.
	number protowire.Number
	wire   protowire.Type
	value  uint64 // of bytes: their number
}

// next reads the next field. It returns false at the end, and where the message is damaged.
func (f *fields) next() bool {
	b := f.message[f.at:]
	if len(b) == 0 {
		return false
	}
	tag, n := 1, 1
	if b[0] >= 8 && b[0] < 0x80 {
		f.number, f.wire = protowire.Number(b[0]>>3), protowire.Type(b[0]&7)
	} else if f.number, f.wire, tag = protowire.ConsumeTag(b); tag < 0 || f.number > protowire.MaxValidNumber {
		f.damaged = true
		return false
	}
	switch b = b[tag:]; {
	case f.wire != protowire.VarintType && f.wire != protowire.BytesType:
		n = protowire.ConsumeFieldValue(f.number, f.wire, b)
	case len(b) > 0 && b[0] < 0x80: // most numbers are small
		f.value = uint64(b[0])
	default:
		f.value, n = protowire.ConsumeVarint(b)
	}
	if n < 0 || f.wire == protowire.BytesType && f.value > uint64(len(b)-n) {
		f.damaged = true
		return false
	}
	if f.at += tag + n; f.wire == protowire.BytesType {
		f.at += int(f.value)
	}
	return true
}

// bytes returns the content of the present field, whose wire type must be BytesType.
func (f *fields) bytes() []byte { return f.message[f.at-int(f.value) : f.at : f.at] }

// entryTypes are shared by all decoded entries: don't write to them.
var entryTypes = [...]*raftpb.EntryType{raftpb.EntryNormal.Enum(), raftpb.EntryConfChange.Enum(), raftpb.EntryConfChangeV2.Enum()}

// messageTypes are shared in the same way.
var messageTypes = func() (types [32]*raftpb.MessageType) {
	for i := range types {
		types[i] = raftpb.MessageType(i).Enum()
	}
	return types
}()

func messageTypeOf(v uint64) *raftpb.MessageType {
	if v < uint64(len(messageTypes)) {
		return messageTypes[v]
	}
	return raftpb.MessageType(int32(v)).Enum()
}

func typeOf(v uint64) *raftpb.EntryType {
	if v < uint64(len(entryTypes)) {
		return entryTypes[v]
	}
	return raftpb.EntryType(int32(v)).Enum()
}

// readMessage decodes a Raft message. Its numbers share its allocation.
func readMessage(b []byte) (*raftpb.Message, error) {
	allocated := &struct {
		message raftpb.Message
		numbers [8]uint64 // as many as a message has
	}{}
	m, numbers, entries := &allocated.message, allocated.numbers[:], 0
	f := fields{message: b}
	for f.next() {
		switch {
		case f.number == 1 && f.wire == protowire.VarintType:
			m.Type = messageTypeOf(f.value)
		case f.number == 7 && f.wire == protowire.BytesType:
			entries++
		case f.number == 10 && f.wire == protowire.VarintType:
			m.Reject = new(protowire.DecodeBool(f.value))
		case f.number == 12 && f.wire == protowire.BytesType:
			m.Context = append([]byte{}, f.bytes()...)
		case f.wire == protowire.VarintType && len(numbers) > 0 && setNumber(m, f.number, &numbers[0]):
			numbers[0] = f.value
			numbers = numbers[1:]
		default:
			return readRareMessage(b)
		}
	}
	if entries > 0 && !f.damaged {
		m.Entries = readEntries(b, entries)
	}
	if f.damaged || len(m.Entries) != entries {
		return readRareMessage(b)
	}
	return m, nil
}

func readRareMessage(b []byte) (*raftpb.Message, error) {
	m := &raftpb.Message{}
	return m, proto.Unmarshal(b, m)
}

// decodedEntry is an entry with the numbers that it points to.
type decodedEntry struct {
	raftpb.Entry
	term, index uint64
}

// readEntries decodes the entries of a message that has so many, and returns nil if one is left to the library. They share one allocation, and their data a copy of b.
func readEntries(b []byte, count int) []*raftpb.Entry {
	entries, out := make([]decodedEntry, count), make([]*raftpb.Entry, 0, count)
	f := fields{message: slices.Clone(b)}
	for f.next() {
		if f.number != 7 {
			continue
		}
		e := &entries[len(out)]
		if !e.read(f.bytes()) {
			return nil
		}
		out = append(out, &e.Entry)
	}
	return out
}

// setNumber sets a field that points to a number, and returns false for any other field.
func setNumber(m *raftpb.Message, number protowire.Number, v *uint64) bool {
	switch number {
	case 2:
		m.To = v
	case 3:
		m.From = v
	case 4:
		m.Term = v
	case 5:
		m.LogTerm = v
	case 6:
		m.Index = v
	case 8:
		m.Commit = v
	case 11:
		m.RejectHint = v
	case 13:
		m.Vote = v
	default:
		return false
	}
	return true
}

// read decodes an entry. It returns false if the entry is damaged or has unknown fields.
func (e *decodedEntry) read(b []byte) bool {
	f := fields{message: b}
	for f.next() {
		switch {
		case f.number == 1 && f.wire == protowire.VarintType:
			e.Type = typeOf(f.value)
		case f.number == 2 && f.wire == protowire.VarintType:
			e.term, e.Term = f.value, &e.term
		case f.number == 3 && f.wire == protowire.VarintType:
			e.index, e.Index = f.value, &e.index
		case f.number == 4 && f.wire == protowire.BytesType:
			e.Data = f.bytes()
		default:
			return false
		}
	}
	return !f.damaged
}
