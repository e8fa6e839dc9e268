// Package logpb has the messages of package topiclog that travel between nodes.
package logpb

import (
	"encoding/binary"
	"errors"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// The reasons of failures that another attempt would meet again.
const (
	// ReasonDamaged means that the only complete copy is damaged.
	ReasonDamaged = "damaged"
	// ReasonForgotten means that a repeat has come too late to be recognized.
	ReasonForgotten = "forgotten"
)

// MaxPark is how long a leader lets a Read wait at the end of the log, before it answers without events.
const MaxPark = 10 * time.Second

// MarkOf returns a position as a message.
func MarkOf(p topic.Position) *Mark { return &Mark{Epoch: p.Epoch, Offset: p.Offset} }

// Position returns the zero position for nil.
func (x *Mark) Position() topic.Position {
	return topic.Position{Epoch: x.GetEpoch(), Offset: x.GetOffset()}
}

// Pack copies a batch into a message.
func Pack(b *storage.Batch) *Batch {
	size := 0
	for _, event := range b.Events {
		size += 3 + len(event) // the length of an event takes at most three bytes
	}
	events := make([]byte, 0, size)
	for _, event := range b.Events {
		events = append(binary.AppendUvarint(events, uint64(len(event))), event...)
	}
	return &Batch{Epoch: b.Epoch, Offset: b.Offset, Time: b.Time, Writer: b.Writer, Sequence: b.Sequence, Count: uint32(len(b.Events)), Events: events}
}

var errMalformed = errors.New("the events of a batch are malformed, or exceed its limits")

// Unpack returns the batch, whose events share the message's memory.
func (x *Batch) Unpack() (storage.Batch, error) {
	rest, count := x.GetEvents(), int(x.GetCount())
	if count < 0 || count > min(storage.MaxEvents, len(rest)) {
		return storage.Batch{}, errMalformed
	}
	events, total := make([][]byte, count), 0
	for i := range events {
		length, n := binary.Uvarint(rest)
		if n <= 0 || length > uint64(len(rest)-n) {
			return storage.Batch{}, errMalformed
		}
		end := n + int(length)
		events[i], rest, total = rest[n:end:end], rest[end:], total+int(length)
	}
	if len(rest) > 0 || total > storage.MaxBytes {
		return storage.Batch{}, errMalformed
	}
	return storage.Batch{Epoch: x.GetEpoch(), Offset: x.GetOffset(), Time: x.GetTime(), Writer: x.GetWriter(), Sequence: x.GetSequence(), Events: events}, nil
}

// End returns the position of a log that ends with this batch.
func (x *Batch) End() topic.Position {
	return topic.Position{Epoch: x.GetEpoch(), Offset: x.GetOffset() + uint64(x.GetCount())}
}

// IgnoreDeadLetterLogging keeps users' events out of protoactor's log.
func (*Frame) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps users' events out of protoactor's log.
func (*Request) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps users' events out of protoactor's log.
func (*Answer) IgnoreDeadLetterLogging() {}
