package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/kafkabatch"
	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/internal/pacing/fairshare"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

const (
	defaultLimit = 50
	// A node works on so many searches and other reads at a time. Searches have their own turns, so that they never
	// keep anybody from looking at the newest records.
	maxSearches, maxReads = 1, 2
	// maxFollowers limits the requests that wait for new records, each of which holds one of the API's slots.
	maxFollowers = 64
	// maxPartitions is the most that a read merges. Their cursor must fit into the body of a request.
	maxPartitions = 4096
)

// Logs is the node's way to the logs. Its methods are those of [topiclog.Client] and [topiclog.Raw].
type Logs interface {
	Bounds(ctx context.Context, topic string, partition uint32) (start, end topiclog.Cursor, err error)
	Seek(ctx context.Context, topic string, partition uint32, t time.Time) (topiclog.Cursor, error)
	Inspect(ctx context.Context, topic string, partition uint32, from topiclog.Cursor,
		maxBytes int) (topiclog.Page, []ledger.Run, error)
	Fetch(ctx context.Context, topic string, partition uint32, from topiclog.Cursor,
		how kafkabatch.Reading) (topiclog.Page, []kafkabatch.Stored, error)
	Partitioner(ctx context.Context, topic string) (func(key []byte) uint32, error)
	AppendRecords(ctx context.Context, topic string, partition uint32, stamp *topiclog.Stamp,
		records ...topiclog.Record) (topiclog.Cursor, error)
}

// LogsOf returns the logs that a client reaches.
func LogsOf(c *topiclog.Client) Logs {
	type ordinary struct{ *topiclog.Client } // one level deeper, so that Fetch is that of Raw
	return struct {
		ordinary
		topiclog.Raw
	}{ordinary{c}, topiclog.RawOf(c)}
}

// Topic describes a topic that is a log.
type Topic struct {
	Name, ID   string
	Partitions uint32
	// Led lists the partitions that have a leader.
	Led []uint32
	// HasRecords means that its events have keys and headers, and NeedsKeys that it is compacted.
	HasRecords, NeedsKeys bool
	// MaxBatchBytes is its max.message.bytes, or nil if it has none.
	MaxBatchBytes *int
	// Disks is nil unless a user writes.
	Disks Disks
}

// Disks leaves the last room of the disks to the users who have lately written least.
type Disks interface {
	// Check fails if a partition takes no records of the user.
	Check(partition uint32) error
	// Count notes the bytes of a write.
	Count(bytes int)
}

func (t Topic) checkPartition(number *uint32) error {
	if number != nil && *number >= t.Partitions {
		return fail(client.CodeNotFound, "topic %q has no partition %d", t.Name, *number)
	}
	return nil
}

// Service serves all requests of a node, which share its limits. It is safe for concurrent use.
type Service struct {
	logs            Logs
	searches, reads *fairshare.Turns
	followers       fairshare.Counter
	indexes         keyIndexes
	kept            keptReads
	// work is how long one request may scan.
	work time.Duration
}

// New returns a service that is ready for use.
func New(logs Logs) *Service {
	return &Service{
		logs:     logs,
		searches: fairshare.NewTurns(maxSearches),
		reads:    fairshare.NewTurns(maxReads),
		indexes:  keyIndexes{byTopic: map[indexName]*keyIndex{}},
		work:     maxWork,
	}
}

// Read returns one page. A wait for new records also ends with patience, which must end no later than ctx.
func (s *Service) Read(ctx, patience context.Context, t Topic, q *client.RecordQuery) (*client.RecordPage, error) {
	f, err := newFilter(q.Search)
	if err = cmp.Or(err, checkQuery(t, q)); err != nil {
		return nil, err
	}
	out := &client.RecordPage{}
	var c *cursor
	if q.Cursor != "" {
		c, err = parseCursor(q.Cursor, t)
	} else {
		c, out.Skipped, err = s.begin(ctx, t, q)
	}
	follows := q.WaitMs > 0
	switch {
	case err != nil:
	case c.isBackward && follows:
		err = invalid("a read that goes back from the newest record can't wait: follow with the cursor newer")
	case c.isBackward && q.Cursor == "":
		out.Newer = c.newer().encode()
	case follows && c.remaining() == 0:
		var replaced []client.SkippedRecords
		replaced, err = s.follow(ctx, patience, t, c, time.Duration(q.WaitMs)*time.Millisecond)
		out.Skipped = append(out.Skipped, replaced...)
	}
	if err != nil {
		return nil, err
	}
	work := &scan{logs: s.logs, topic: t, cursor: c, filter: f, isWhole: q.Whole, stopsAtOpen: q.StopAtOpen}
	work.passesFaults = follows && len(c.parts) > 1
	work.merge = newMerge(c, cmp.Or(q.Limit, defaultLimit))
	if !follows && work.isBulk() {
		work.held = s.kept.take(q.Cursor)
	}
	if err := s.inTurn(ctx, work); err != nil {
		return nil, err
	}
	out.Records = work.merge.finish()
	out.Remaining = c.remaining()
	out.Total = max(c.total, out.Remaining)
	out.ScannedBytes = work.scannedBytes
	out.Skipped = slices.Concat(out.Skipped, work.skipped, c.waiting())
	if c.isBackward && q.StopAtOpen {
		out.Replay = c.newer().encode()
	}
	if out.Remaining > 0 || follows {
		out.Next = c.encode()
	}
	if work.held != nil && out.Next != "" {
		s.kept.keep(out.Next, c, work.held)
	}
	return out, nil
}

func checkQuery(t Topic, q *client.RecordQuery) error {
	starts := []client.RecordStart{"", client.FromNewest, client.FromOldest, client.FromEnd}
	switch {
	case !slices.Contains(starts, q.From):
		return invalid("from is %.50q, want newest, oldest or end", q.From)
	case q.From != "" && (q.Offset != nil || q.Time != nil), q.Offset != nil && q.Time != nil:
		return invalid("want at most one of from, offset and time")
	case q.Offset != nil && q.Partition == nil && t.Partitions > 1:
		return invalid("an offset needs a partition, because each of the %d has offsets of its own", t.Partitions)
	case q.Partition == nil && t.Partitions > maxPartitions:
		return invalid("the topic has %d partitions, and a read takes at most %d: choose one", t.Partitions, maxPartitions)
	case q.Limit < 0 || q.Limit > client.MaxRecords:
		return invalid("limit is %d, want 1 to %d", q.Limit, client.MaxRecords)
	case q.WaitMs < 0 || int64(q.WaitMs) > client.MaxRecordWait.Milliseconds():
		return invalid("wait_ms is %d, want 0 to %d", q.WaitMs, client.MaxRecordWait.Milliseconds())
	}
	return t.checkPartition(q.Partition)
}

func (s *Service) inTurn(ctx context.Context, work *scan) error {
	if work.cursor.remaining() == 0 {
		return nil
	}
	turns := s.reads
	if work.filter != nil {
		turns = s.searches
	}
	if err := awaitTurn(ctx, turns); err != nil {
		return err
	}
	defer turns.Release()
	return work.run(ctx, s.work)
}

// awaitTurn waits for at most half of the time that the request has left.
func awaitTurn(ctx context.Context, turns *fairshare.Turns) error {
	ctx, cancel := context.WithTimeout(ctx, live.Remaining(ctx, time.Minute)/2)
	defer cancel()
	if turns.Take(ctx) != nil {
		return fail(client.CodeBusy, "the node is busy with other reads of records: try again, or ask another node")
	}
	return nil
}

// Get returns one whole record.
func (s *Service) Get(ctx context.Context, t Topic, partition uint32, offset uint64) (*client.Record, error) {
	if err := t.checkPartition(&partition); err != nil {
		return nil, err
	}
	if err := awaitTurn(ctx, s.reads); err != nil {
		return nil, err
	}
	defer s.reads.Release()
	found, runs, err := s.logs.Inspect(ctx, t.Name, partition, topiclog.Cursor{TopicID: t.ID, Offset: offset}, 1)
	if _, isGone := errors.AsType[*topiclog.LostError](err); err != nil && !isGone {
		return nil, err
	}
	if len(found.Events) == 0 || found.Events[0].Offset != offset {
		return nil, fail(client.CodeNotFound, "%s/%d has no record at offset %d", t.Name, partition, offset)
	}
	record, _ := (&page{Page: found, runs: runs, hasRecords: t.HasRecords}).show(&found.Events[0], true)
	return &record, nil
}

func fail(code client.Code, format string, args ...any) error {
	return &client.Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

func invalid(format string, args ...any) error { return fail(client.CodeInvalid, format, args...) }
