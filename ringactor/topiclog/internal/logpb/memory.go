package logpb

import (
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/hupe1980/rivven-cluster/internal/buffers"
)

// This file lets events travel in reused memory. Such a buffer passes through these owners:
//
//	a batch for a follower    remote ─▶ exchange ─▶ follower, which gives it back once its files have the batch
//	a page from the disk      replica ─▶ reader on this node, or exchange until the page has arrived
//	a page from another node  remote ─▶ exchange ─▶ reader
//	a piece                   remote ─▶ exchange, which gives it back once it has copied the piece
//
// A leader's new batches are ordinary memory, because its files, the links, parked readers and repeats all share them.

// Page is an answer for a single reader on this node, together with the buffers in which its batches lie.
type Page struct {
	Answer *Answer
	Memory buffers.Set
}

// IgnoreDeadLetterLogging keeps users' events out of protoactor's log.
func (*Page) IgnoreDeadLetterLogging() {}

// MemoryOf returns the buffers of batches that [Frame.UnmarshalPooled] has decoded.
func MemoryOf(batches []*Batch) buffers.Set {
	memory := make(buffers.Set, len(batches))
	for i, b := range batches {
		memory[i] = b.Events
	}
	return memory
}

// minPooled is the size below which a frame has too few bytes to pay for a closer look.
const minPooled = 2 << 10

// The numbers of the fields that lead to a piece or to a batch.
const (
	frameNotes   = 6
	framePiece   = 7
	frameReplies = 13
	framePart    = 16
	noteOrder    = 4
	orderBatches = 4
	replyAnswer  = 2
	answerBatch  = 4
)

// UnmarshalPooled is UnmarshalVT, but takes the memory for the piece, and for each batch of a note or a reply, from
// package buffers. The remote calls it in place of that method.
func (x *Frame) UnmarshalPooled(data []byte) error {
	if len(data) < minPooled {
		return x.UnmarshalVT(data)
	}
	return decodeFields(x, data, func(field protowire.Number, body []byte) (bool, error) {
		switch field {
		case frameNotes:
			note := &Note{}
			x.Notes = append(x.Notes, note)
			return true, note.unmarshalPooled(body)
		case frameReplies:
			reply := &Reply{}
			x.Replies = append(x.Replies, reply)
			return true, reply.unmarshalPooled(body)
		case framePiece:
			x.Piece = append(buffers.Get(len(body)), body...)
			return true, nil
		case framePart:
			if x.Part == nil {
				x.Part = &Part{Piece: buffers.Get(len(body))}
			}
			return true, x.Part.UnmarshalVT(body)
		}
		return false, nil
	})
}

func (x *Note) unmarshalPooled(data []byte) error {
	return decodeFields(x, data, func(field protowire.Number, body []byte) (bool, error) {
		if field != noteOrder {
			return false, nil
		}
		if x.Order == nil {
			x.Order = &Order{}
		}
		return true, decodeWithBatches(x.Order, body, orderBatches, &x.Order.Batches)
	})
}

func (x *Reply) unmarshalPooled(data []byte) error {
	return decodeFields(x, data, func(field protowire.Number, body []byte) (bool, error) {
		if field != replyAnswer {
			return false, nil
		}
		if x.Answer == nil {
			x.Answer = &Answer{}
		}
		return true, decodeWithBatches(x.Answer, body, answerBatch, &x.Answer.Batches)
	})
}

// decodeWithBatches decodes a message that has a list of batches in one of its fields.
func decodeWithBatches(m decoder, data []byte, listField protowire.Number, list *[]*Batch) error {
	return decodeFields(m, data, func(field protowire.Number, body []byte) (bool, error) {
		if field != listField {
			return false, nil
		}
		b := &Batch{Events: buffers.Get(len(body))} // the generated code fills the room that it finds
		*list = append(*list, b)
		return true, b.UnmarshalVT(body)
	})
}

type decoder interface{ UnmarshalVT(data []byte) error }

// decodeFields offers each field with bytes or a message to take, and leaves all others to the generated code. That
// works because decoding a message in parts gives the same result as decoding it at once.
func decodeFields(m decoder, data []byte, take func(protowire.Number, []byte) (bool, error)) error {
	left := 0 // where the fields begin that are left to the generated code
	for at := 0; at < len(data); {
		field, kind, size := protowire.ConsumeField(data[at:])
		if size < 0 {
			return protowire.ParseError(size)
		}
		begin := at
		at += size
		if kind != protowire.BytesType {
			continue
		}
		_, _, tagSize := protowire.ConsumeTag(data[begin:])
		body, _ := protowire.ConsumeBytes(data[begin+tagSize:])
		isTaken, err := take(field, body)
		if err == nil && isTaken {
			err = m.UnmarshalVT(data[left:begin])
			left = at
		}
		if err != nil {
			return err
		}
	}
	return m.UnmarshalVT(data[left:])
}
