package segments

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/buffers"
	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
	"github.com/hupe1980/rivven-cluster/internal/disk/room"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/writertable"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// Log is what a replica can do with these files beyond the contract of package storage. It depends on the format,
// because batches stay encoded, and a gap keeps their room.
type Log interface {
	storage.Log
	storage.Expirer

	// Attach connects the log to the node's judgement of its disk, and returns that. From then on TruncateStart may leave
	// a few trimmed batches in the files, which saves most of its syncs. The caller has to remove them in time.
	Attach(system *actor.ActorSystem) *room.Disk
	// RemoveLingering removes those batches.
	RemoveLingering(ctx context.Context) error
	// UseJournal lets Sync use the journal of the log's folder. After a call with nil, Settle ends the log's reliance on it.
	UseJournal(owner JournalOwner)
	// Settle notes that the events below an offset are safe, saves the gaps that were found, and describes the log.
	Settle(ctx context.Context, safe uint64) (Status, error)

	// AppendPacked is Append. After [ErrFull], the bounds show which of the batches were stored.
	AppendPacked(ctx context.Context, batches []*logpb.Batch) error
	// ReadPacked is Read, but passes over gaps without events. maxBytes counts the events without compression.
	// The batches lie in buffers that it adds to memory, which may be nil.
	ReadPacked(ctx context.Context, offset uint64, maxBytes int, memory *buffers.Set) ([]*logpb.Batch, error)
	// Outline returns some batches from an offset on without their events, and doesn't read or check those. It stops
	// before a batch that is small, damaged or has a single event, and so may return none.
	Outline(ctx context.Context, offset uint64) ([]*logpb.Batch, error)
	// ReadAfter returns the batches that follow a position.
	ReadAfter(ctx context.Context, from topic.Position, maxBytes int) ([]*logpb.Batch, error)
	// FindTime returns the position before the first event that wasn't written before a time, or that is in a gap.
	FindTime(ctx context.Context, t time.Time) (topic.Position, error)
	// SkipOlder returns an offset up to which the records from the given one on are older than a time, by their producers' clocks.
	// It reads only a few megabytes, so call it until it gets no further. peak probably lies shortly before the highest time.
	SkipOlder(ctx context.Context, from uint64, ms int64) (next, peak uint64, err error)
	// StartFor returns the last position up to an offset at which a batch with events ends.
	StartFor(ctx context.Context, offset uint64) (topic.Position, error)
	// BytesFrom returns the size of the frames from the one with an offset on. Before the start, that is all of them.
	BytesFrom(ctx context.Context, offset uint64) (int64, error)
	// RaiseFloor durably notes that readers get no event before an offset inside a batch. The status has the result.
	RaiseFloor(ctx context.Context, offset uint64) error
	// Stamps returns what the log remembers of the writers before its start, or nil.
	Stamps(ctx context.Context) (*logpb.Stamps, error)
	// Handover is Stamps together with the table of writers, for a copy that begins at this log's start.
	Handover(ctx context.Context) (*logpb.Stamps, error)
	// ResetWith is Reset, and takes over the result of another copy's Handover.
	ResetWith(ctx context.Context, start topic.Position, stamps *logpb.Stamps) error

	// KeepWriters lets the log keep and store a table of up to so many writers.
	KeepWriters(limit writertable.Count)
	// LoadWriters makes that table appear in the status. Appending events and removing them do so too.
	LoadWriters(ctx context.Context) error
	// ExportWriters returns the table for a copy with the given end, or nil if that copy may have another history.
	ExportWriters(ctx context.Context, end topic.Position) ([]byte, error)
	// ImportWriters takes over such a table if it has missed less than the log's own, and reports whether it fits the log.
	ImportWriters(ctx context.Context, table []byte) (fits bool, err error)
	// GiveUpWriters records that no other copy has a better table.
	GiveUpWriters()

	// SaveUndecided stores an encoded table of package undecided, which describes the log up to its present end.
	SaveUndecided(ctx context.Context, table []byte) error
	// LoadUndecided returns that table with the offset up to which it goes, or nil if there is none that fits the log.
	LoadUndecided(ctx context.Context) (table []byte, end uint64)

	// Scrub verifies about so many bytes from a place on, and returns the next place. A pass begins and ends with 0.
	// It covers what the log had at its beginning, and reads that from the disk and not from the cache, if the system allows.
	Scrub(ctx context.Context, from int64, bytes int) (next int64, err error)
	// Prove writes to the disk without using any room, and checks that the log still has its last file.
	Prove(ctx context.Context) error
	// Question looks at a gap again. It returns what to ask the other copies, or nil if the gap is gone.
	Question(ctx context.Context, gap *logpb.Gap) (*logpb.Mend, error)
	// Narrow returns a question for each epoch that has ended in a gap, the latest first. A copy that has missed the
	// following election can answer only those.
	Narrow(question *logpb.Mend) []*logpb.Mend
	// Patch answers another copy's question with about so many bytes.
	Patch(ctx context.Context, question *logpb.Mend, maxBytes int) (*logpb.Patch, error)
	// Fill writes a patch into a gap, and reports whether it could read the batches back. Errors: [ErrFull].
	Fill(ctx context.Context, gap *logpb.Gap, patch *logpb.Patch) (bool, error)
	// Accept records that an operator has accepted the loss of some gaps.
	Accept(gaps ...*logpb.Gap)
	// GiveUpEnd makes the log end before a gap, under a new id.
	GiveUpEnd(ctx context.Context, gap *logpb.Gap, newID topic.ID) error
}

var _ Log = (*log)(nil)

// Status describes a log.
type Status struct {
	// Bytes is the size of its frames, and OldestMs the time of its first event, or 0.
	Bytes, OldestMs int64
	// SegmentBytes is the size of a full segment.
	SegmentBytes int64
	// The events below the offset Safe were acknowledged.
	Safe uint64
	// Floor is where readers begin, if that is after the log's start. Otherwise it is zero.
	Floor topic.Position
	// Gaps has those that are known, in order. They never change.
	Gaps    []*logpb.Gap
	Writers WritersStatus
	// SetAside describes a file that was set aside since the last status, or is nil.
	SetAside error
	// Journaled means that the log is a member of the journal. LostJournal is set once if that has cost the log its end.
	Journaled, LostJournal bool
	// Lingers means that trimmed batches are still in the files.
	Lingers bool
	// Syncs counts those of the log's own files since the last status.
	Syncs uint64
}

// WritersStatus describes a log's table of writers. It is zero until the table is loaded.
type WritersStatus struct {
	// Table may be read only until the next call of the log.
	Table *writertable.Table
	Count writertable.Count
	// The table has missed batches up to Unseen. NeedsRepair means that another copy may know them.
	Unseen      topic.Position
	NeedsRepair bool
	// Damage describes a snapshot that was found damaged since the last status, or is nil.
	Damage error
}

// ErrFull means that a write has found no room. The log can still be used.
var ErrFull = errors.New("the log has no room")

func orFull(err error) error {
	if filesystem.IsNoSpace(err) {
		return fmt.Errorf("%w: %w", ErrFull, err)
	}
	return err
}
