// Package storage describes how a replica of package topiclog stores its log. You need it only if you want
// a format of your own, in place of topiclog.Files.
//
// Implement [Storage] and [Log], and check them with package storagetest. They know nothing about leaders
// and followers: they store batches in order, and cut them off at either end.
package storage

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// Batch is the events of one append. A log stores all of its fields, and keeps or removes it as a whole.
//
// Each leader begins with a batch that has no events, and so takes up no offset. Store it like any other.
type Batch struct {
	// Epoch is the epoch of the leader that wrote the batch. It needs all 64 bits.
	Epoch uint64
	// Offset is the offset of the first event. It equals the offset at which the previous batch ends.
	Offset uint64
	// Time is when the leader wrote the batch, in milliseconds since 1970. It can fall if a clock is set back.
	Time int64
	// Writer and Sequence let a leader recognize an append that is repeated.
	Writer, Sequence uint64
	// Events has at most [MaxEvents] events, with at most [MaxBytes] in all. An event may be empty.
	Events [][]byte
}

// The limits of a [Batch].
const (
	MaxBytes  = 1 << 20
	MaxEvents = 1 << 16
)

// End returns the position of a log that ends with this batch. The ends of a log's batches rise in the order of [Compare].
func (b *Batch) End() topic.Position {
	return topic.Position{Epoch: b.Epoch, Offset: b.Offset + uint64(len(b.Events))}
}

// Compare orders positions by their epochs, and then by their offsets. It returns -1, 0 or 1.
func Compare(a, b topic.Position) int {
	return cmp.Or(cmp.Compare(a.Epoch, b.Epoch), cmp.Compare(a.Offset, b.Offset))
}

// ErrDamaged means that stored bytes are wrong, for example because a checksum fails. If a method of [Log] returns an
// error that matches it, the log is dropped and copied again, but only once the leader has read its own log without damage.
var ErrDamaged = errors.New("the log is damaged")

// Storage keeps the logs of all replicas. One value may serve several nodes of a process, which host tells apart.
//
// Its methods may block, and are called concurrently for different partitions. For one partition on one node, the
// methods of Storage and of its Log are never called at the same time, and at most one Log is open.
type Storage interface {
	// List returns the partitions of which the node stores anything. It must return an error if it can't tell.
	List(ctx context.Context, host topic.Host) ([]topic.Key, error)
	// Open opens a partition's log, or creates an empty one with the id newID. All that the log contains must be
	// synced when Open returns.
	//
	// After a crash, Open cuts off whatever was written but not synced, as far as it is incomplete. If it has to give up
	// batches that were synced, it must first replace the log's id with newID, so that the cluster takes it for a new replica.
	Open(ctx context.Context, host topic.Host, key topic.Key, newID topic.ID) (Log, error)
	// Drop durably deletes a log that isn't open, and succeeds if there is none. It must begin with the id, so that a
	// crash never leaves a part of the log under its old id.
	Drop(ctx context.Context, host topic.Host, key topic.Key) error
}

// Log is the log of one replica. Its methods may block, but a replica gives up if a call takes more than 15 seconds.
// After any error but [ErrDamaged], only Close is called, and the log is opened again.
//
// All changes but Append are durable when they return. A crash in the middle of one may leave a part of it done.
type Log interface {
	// ID returns the id that the log was created with, or that Open has given it since.
	ID() topic.ID
	// Bounds returns the position before the first batch, and the end of the last one. They are equal if the log has
	// no batch, and zero in a new log. Bounds must not block.
	Bounds() (start, end topic.Position)
	// Append adds batches at the end. They can be read at once, and are durable after Sync. Append must not change
	// the batches, but may keep them.
	Append(ctx context.Context, batches []Batch) error
	// Sync makes all that was appended durable.
	Sync(ctx context.Context) error
	// Read returns consecutive batches, beginning with the first that contains the event at offset, or that has no events and
	// stands at that offset. offset lies within Bounds. Read may stop once it has returned one batch with events, and should stop
	// before the events exceed maxBytes. The caller keeps the batches, but doesn't change them.
	//
	// If a batch is damaged, Read returns the intact ones before it. It returns [ErrDamaged] only if there are none.
	Read(ctx context.Context, offset uint64, maxBytes int) ([]Batch, error)
	// EpochEnd returns the end of the last batch whose epoch is at most epoch, or the log's start if there is none.
	EpochEnd(ctx context.Context, epoch uint64) (topic.Position, error)
	// TruncateEnd removes all batches that end after a position, in the order of [Compare]. No batch needs to end exactly
	// there. The position is never before the log's start.
	TruncateEnd(ctx context.Context, end topic.Position) error
	// TruncateStart removes the batches up to the synced one that ends at start, and remembers start for Bounds.
	TruncateStart(ctx context.Context, start topic.Position) error
	// Reset removes all batches, and makes the log start and end at any position. The id stays. A crash must leave either
	// the new log, or the old one, which may have lost batches at its start.
	Reset(ctx context.Context, start topic.Position) error
	// Close releases the log's memory and files. It isn't called if the process is killed.
	Close() error
}

// Expirer is a [Log] that supports the topic's settings log.max_age and log.max_bytes.
type Expirer interface {
	// Expired returns the offset below which events may go: those that were written before a time, and the oldest beyond the
	// newest keepBytes. A zero time or size sets no limit. The offset may be too low by a bounded amount, but never too high.
	// keepBytes counts the events together with what the storage adds to them, up to 128 bytes for a batch and 4 for an event.
	//
	// next is the time that before has to pass until the offset rises again, or zero if no event would be left.
	Expired(ctx context.Context, before time.Time, keepBytes int64) (offset uint64, next time.Time, err error)
}

// Disk is the file system under topiclog.FilesOn. A testkit.AppDisk is one. A name may contain slashes, and a missing
// file is fs.ErrNotExist.
type Disk interface {
	// List returns the names of all files.
	List(ctx context.Context) ([]string, error)
	// Create durably adds an empty file, unless the file exists.
	Create(ctx context.Context, name string) error
	// Remove durably deletes a file, if it exists.
	Remove(ctx context.Context, name string) error
	// Read returns fewer bytes only at the end of the file.
	Read(ctx context.Context, name string, offset int64, length int) ([]byte, error)
	// Write is durable after Sync. It doesn't keep data.
	Write(ctx context.Context, name string, offset int64, data []byte) error
	// Truncate is durable after Sync.
	Truncate(ctx context.Context, name string, size int64) error
	// Sync makes the content of a file durable.
	Sync(ctx context.Context, name string) error
}
