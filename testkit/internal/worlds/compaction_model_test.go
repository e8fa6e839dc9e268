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
	logGetsClean    = "compaction: only the last values remain"

	tableKeys = 48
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

// readSlowly may fail among the faults. Passes overtake it.
func (c *compaction) readSlowly(ctx context.Context, n *node.Node) {
	_, _ = c.read(ctx, n, c.rand.Uint32N(tablePartitions), 1000<<c.rand.IntN(6), time.Duration(c.rand.Int64N(int64(c.keepTombstones))))
}

// read checks and returns all records of a partition. It pauses once, after one of the first pages.
func (c *compaction) read(ctx context.Context, n *node.Node, number uint32, pageBytes int, pause time.Duration) (seen []*tableRecord, _ error) {
	logs, began := topiclog.NewClient(n), c.Now()
	for at := (topiclog.Cursor{}); c.Failure() == nil; {
		page, err := logs.Fetch(ctx, tableTopic, number, at, pageBytes, 0)
		if err != nil {
			c.Require(lastValuesStay, !errors.Is(err, partition.ErrCursorLost) && !strings.Contains(err.Error(), "accept-loss"), "at %v: %v", at, err)
			return nil, err
		}
		for _, e := range page.Events {
			r := c.records[e.ProducedAt.UnixMilli()]
			c.place(r, e.Next)
			if r.written.IsZero() {
				r.written = e.Time
			}
			isSame := e.Key[0] == r.key && bytes.Equal(e.Data, r.value) && (e.Data == nil) == (r.value == nil) && e.Time.Equal(r.written)
			c.Require(placesStay, isSame && e.Offset >= at.Offset, "after %v comes %+v, which was %v", at, e, r)
			seen, at = append(seen, r), e.Next
		}
		c.Require(boundsAreTrue, page.Start.Offset == 0 && page.Next.Offset == at.Offset && page.End.Offset >= at.Offset, "after %v: %v to %v", at, page.Start, page.End)
		if len(page.Events) == 0 {
			c.judge(number, seen, at.Offset, began)
			break
		}
		if pause > 0 && c.rand.IntN(3) == 0 {
			_ = testkit.Sleep(ctx, pause)
			pause = 0
		}
	}
	return seen, nil
}

// judge compares what a reader has seen up to the end of the log with what was written.
func (c *compaction) judge(number uint32, seen []*tableRecord, end uint64, began time.Duration) {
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
		case r.next.Offset > end:
			c.Require(lastValuesStay, r.knownAt >= began, "the log ends at %d, without %v", end, r)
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
			seen, err := c.read(ctx, n, number, storage.MaxBytes, 0)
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
