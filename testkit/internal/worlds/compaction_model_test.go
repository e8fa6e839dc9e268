package worlds_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
	"github.com/hupe1980/rivven-cluster/testkit"
)

const (
	placesStay      = "compaction: order and offsets never change"
	lastValuesStay  = "compaction: a reader ends with each key's last value"
	deletionsArrive = "compaction: a deleted key never returns"
	youngOnesStay   = "compaction: the minimum lag holds"
	boundsAreTrue   = "compaction: the log ends after its last record"
	timesAreFound   = "compaction: a search by time finds the first record"
	logGetsClean    = "compaction: only the last values remain"

	tableKeys = 48
	// Without a limit, the readers of a slow disk would pile up for ever.
	maxSlowReaders = 12
)

// tableRecord is a record that was sent. Its producer's time is its index in the model.
type tableRecord struct {
	partition uint32
	key       byte
	value     []byte
	sentAt    time.Duration
	// next is set at knownAt, when the record is acknowledged or read. written is the time that its first reader has seen.
	next    topiclog.Cursor
	knownAt time.Duration
	written time.Time
	// isUndone means that it was refused, or came after the backup that was restored.
	isUndone bool
}

func (r *tableRecord) String() string {
	return fmt.Sprintf("key %d of partition %d with %.14q before %v, sent at %v", r.key, r.partition, r.value, r.next, r.sentAt)
}

// write appends a few records. The high keys are rare, so their records pass through many bases.
func (c *compaction) write(ctx context.Context, n *node.Node) {
	first, number := len(c.records), c.rand.Uint32N(tablePartitions)
	batch := make([]topiclog.Record, 1+c.rand.IntN(5))
	for i := range batch {
		r := &tableRecord{partition: number, key: byte(c.rand.IntN(1 + c.rand.IntN(tableKeys))), sentAt: c.Now()}
		if c.rand.IntN(4) > 0 {
			r.value = fmt.Appendf(nil, "<value %d%s>", first+i, strings.Repeat(" tea", c.rand.IntN(200)))
		}
		batch[i] = topiclog.Record{Key: []byte{r.key}, Data: r.value, ProducedAt: time.UnixMilli(int64(first + i))}
		c.records = append(c.records, r)
	}
	at, err := topiclog.NewClient(n).AppendRecords(ctx, tableTopic, number, nil, batch...)
	for _, r := range c.records[first:][:len(batch)] {
		at.Offset++
		if err == nil {
			c.place(r, at)
		} else if !errors.Is(err, partition.ErrUnknownOutcome) {
			r.isUndone = true
		}
	}
}

func (c *compaction) place(r *tableRecord, next topiclog.Cursor) {
	if r.knownAt == 0 {
		r.next, r.knownAt = next, c.Now()
	}
	c.Require(placesStay, r.next == next && !r.isUndone, "%v is now before %v; undone: %v", r, next, r.isUndone)
}

// tableReader is a reader with all that it has seen. It has been at the start or the end of the log since began.
type tableReader struct {
	partition uint32
	at        topiclog.Cursor
	seen      []*tableRecord
	began     time.Duration
	// start is where the log started when the reader got its first page.
	start uint64
}

// readSlowly may fail among the faults. Passes overtake it.
func (c *compaction) readSlowly(ctx context.Context, n *node.Node) {
	if c.slowReaders >= maxSlowReaders {
		return
	}
	c.slowReaders++
	defer func() { c.slowReaders-- }()
	r := &tableReader{partition: c.rand.Uint32N(tablePartitions), began: c.Now()}
	err := c.read(ctx, n, r, 1000<<c.rand.IntN(6), time.Duration(c.rand.Int64N(int64(c.keepTombstones))))
	if err == nil && len(r.seen) > 0 {
		c.seek(ctx, n, r)
	}
}

// follow lets a reader go on from its cursor, which may come from another node, an earlier leader or an earlier base.
func (c *compaction) follow(ctx context.Context, n *node.Node) {
	r := &tableReader{partition: c.rand.Uint32N(tablePartitions), began: c.Now()}
	if len(c.followers) > 1 {
		r, c.followers = c.followers[0], c.followers[1:]
	}
	logs := topiclog.NewClient(n)
	if _, end, err := logs.Bounds(ctx, tableTopic, r.partition); err == nil && end.Offset == r.at.Offset {
		r.at = end
	}
	if page, err := logs.Fetch(ctx, tableTopic, r.partition, r.at, storage.MaxBytes, 2*time.Second); err == nil {
		c.take(r, page)
	}
	began := c.Now()
	if c.read(ctx, n, r, storage.MaxBytes, 0) == nil {
		if c.Now()-r.began >= c.keepTombstones { // it may have missed a tombstone for good
			return
		}
		r.began = began
	}
	c.followers = append(c.followers, r)
}

// read checks all further records of a partition. It pauses once, after one of the first pages.
func (c *compaction) read(ctx context.Context, n *node.Node, r *tableReader, pageBytes int, pause time.Duration) error {
	for c.Failure() == nil {
		asked, trimmed := c.Now(), c.doneTrims[r.partition]
		page, err := topiclog.NewClient(n).Fetch(ctx, tableTopic, r.partition, r.at, pageBytes, 0)
		if lost, ok := errors.AsType[*topiclog.LostError](err); ok && c.deletes && lost.Next.Offset > r.at.Offset {
			c.checkStart(r.partition, lost.Next.Offset)
			*r = tableReader{partition: r.partition, began: c.Now()}
			return err
		}
		if err != nil {
			c.Require(lastValuesStay, !errors.Is(err, partition.ErrCursorLost) && !strings.Contains(err.Error(), "accept-loss"), "at %v: %v", r.at, err)
			return err
		}
		c.take(r, page)
		if len(page.Events) == 0 { // the leader has confirmed such a page
			c.Require(trimsStay, page.Start.Offset >= trimmed, "the log was trimmed to %d, and starts at %v", trimmed, page.Start)
			c.judge(r, asked)
			break
		}
		if pause > 0 && c.rand.IntN(3) == 0 {
			_ = testkit.Sleep(ctx, pause)
			pause = 0
		}
	}
	return nil
}

func (c *compaction) take(reader *tableReader, page topiclog.Page) {
	c.checkStart(reader.partition, page.Start.Offset)
	if reader.at == (topiclog.Cursor{}) && page.Start.Offset > 0 {
		reader.at, reader.start = page.Start, page.Start.Offset
	}
	for _, e := range page.Events {
		r := c.records[e.ProducedAt.UnixMilli()]
		c.place(r, e.Next)
		if r.written.IsZero() {
			r.written = e.Time
		}
		isSame := e.Key[0] == r.key && bytes.Equal(e.Data, r.value) && (e.Data == nil) == (r.value == nil) && e.Time.Equal(r.written)
		c.Require(placesStay, isSame && e.Offset >= reader.at.Offset, "after %v comes %+v, which was %v", reader.at, e, r)
		reader.seen = append(reader.seen, r)
		reader.at = e.Next
	}
	at := reader.at
	c.Require(boundsAreTrue, page.Start.Offset <= at.Offset && page.Next.Offset == at.Offset && page.End.Offset >= at.Offset, "after %v: %v to %v", at, page.Start, page.End)
}

// seek looks for the time of a value that a reader has seen. Unless that has been superseded, the answer must not pass it.
func (c *compaction) seek(ctx context.Context, n *node.Node, reader *tableReader) {
	logs, r := topiclog.NewClient(n), reader.seen[c.rand.IntN(len(reader.seen))]
	at, err := logs.Seek(ctx, tableTopic, r.partition, r.written)
	if err != nil {
		return
	}
	mayBeGone := r.value == nil || c.mayBeRemoved(r) || slices.ContainsFunc(c.records, func(other *tableRecord) bool {
		return other.partition == r.partition && other.key == r.key && (other.knownAt == 0 || other.next.Offset > r.next.Offset)
	})
	c.Require(timesAreFound, mayBeGone || at.Offset < r.next.Offset, "the time of %v leads to %v", r, at)
	page, err := logs.Fetch(ctx, tableTopic, r.partition, at, 1, 0)
	if lost, ok := errors.AsType[*topiclog.LostError](err); ok {
		c.Require(timesAreFound, c.deletes && lost.Next.Offset > at.Offset, "at %v: %v", at, err)
	}
	if len(page.Events) > 0 {
		c.Require(timesAreFound, !page.Events[0].Time.Before(r.written), "the time of %v leads to %+v", r, page.Events[0])
	}
}

// judge compares what a reader has seen up to the end of the log with what was written. It has asked for that end at a time.
func (c *compaction) judge(reader *tableReader, asked time.Duration) {
	number, seen, end, began := reader.partition, reader.seen, reader.at.Offset, reader.began
	var got, want [tableKeys]*tableRecord
	var mayBeDeleted [tableKeys]bool
	for _, r := range seen {
		got[r.key] = r
	}
	for _, r := range c.records {
		switch {
		case r.partition != number || r.isUndone:
		case r.knownAt == 0:
			mayBeDeleted[r.key] = mayBeDeleted[r.key] || r.value == nil
		case r.next.Offset <= reader.start: // checkStart has judged that
		case r.next.Offset > end:
			c.Require(lastValuesStay, r.knownAt >= asked, "the log ends at %d, without %v", end, r)
		case c.Now()-r.sentAt < c.minLag && !slices.Contains(seen, r):
			c.Fail(youngOnesStay, "%v is gone", r)
		case want[r.key] == nil || r.next.Offset > want[r.key].next.Offset:
			want[r.key] = r
		}
	}
	isInTime := c.Now()-began < c.keepTombstones
	for key, last := range want {
		switch r := got[key]; {
		case r == last:
		case last.value != nil && !mayBeDeleted[key]:
			c.Fail(lastValuesStay, "the reader has %v, want %v", r, last)
		case r != nil && r.value != nil && isInTime:
			c.Fail(deletionsArrive, "a reader who began at %v has %v, want %v", began, r, last)
		}
	}
}

// awaitClean waits until each key occurs once, and no tombstone is left but the last record.
func (c *compaction) awaitClean() {
	for number := range uint32(tablePartitions) {
		c.insist(logGetsClean, func(ctx context.Context, n *node.Node) error {
			c.RunFor(2 * time.Second)
			_, end, err := topiclog.NewClient(n).Bounds(ctx, tableTopic, number)
			if err != nil {
				return err
			}
			reader := &tableReader{partition: number, began: c.Now()}
			err = c.read(ctx, n, reader, storage.MaxBytes, 0)
			seen := reader.seen
			var isSeen [tableKeys]bool
			for i, r := range seen {
				isLast := i == len(seen)-1
				if isSeen[r.key] || r.value == nil && !isLast {
					return fmt.Errorf("%v is a tombstone, or not the only record of its key", r)
				}
				isSeen[r.key] = true
				c.Require(boundsAreTrue, !isLast || end.Offset <= r.next.Offset, "the log ends at %v, and its last record is %v", end, r)
			}
			return err
		})
	}
}
