package worlds_test

import (
	"context"
	"fmt"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

const (
	onlyExpiredGo  = "compaction: the start passes only what has expired or was trimmed"
	trimsStay      = "compaction: an acknowledged trim stays"
	restoreKeepsIt = "compaction: a restore turns the retention off"

	// mostOverhead is more than a record takes on a disk beside its value, even in a carrier of its own.
	mostOverhead = 80
)

// deletion is the part of the model for the policy compact,delete. Its zero value stands for a topic that is only compacted.
type deletion struct {
	deletes  bool
	maxAge   time.Duration
	maxBytes int
	// askedTrims has the highest offset that any trim has named, and doneTrims the highest start that one has returned.
	askedTrims, doneTrims [tablePartitions]uint64
}

// drawPolicy gives half of the seeds trims, and most of those a retention too. A third does without a maximum lag.
func (c *compaction) drawPolicy(settings topic.Settings) {
	random := c.Rand("compaction's policy")
	if random.IntN(3) == 0 {
		delete(settings, "log.compact.max_lag")
		settings["log.kafka.segment.ms"] = "1000"
		settings["log.kafka.min.cleanable.dirty.ratio"] = "0.2"
	}
	if random.IntN(2) == 0 {
		return
	}
	c.deletes = true
	settings["log.compact.delete"] = "true"
	if random.IntN(3) > 0 {
		c.maxAge = time.Duration(4+random.IntN(10)) * time.Second
		settings["log.max_age"] = c.maxAge.String()
	}
	if random.IntN(3) == 0 {
		c.maxBytes = 2048 << random.IntN(3)
		settings["log.max_bytes"] = fmt.Sprint(c.maxBytes, "B")
	}
}

func (c *compaction) trim(ctx context.Context, n *node.Node) {
	logs, number := topiclog.NewClient(n), c.rand.Uint32N(tablePartitions)
	start, end, err := logs.Bounds(ctx, tableTopic, number)
	if err != nil {
		return
	}
	if c.rand.IntN(5) > 0 { // otherwise all records go
		end = topiclog.Cursor{TopicID: end.TopicID, Offset: start.Offset + c.rand.Uint64N(end.Offset-start.Offset+1)}
	}
	c.askedTrims[number] = max(c.askedTrims[number], end.Offset)
	if start, err = logs.Trim(ctx, tableTopic, number, end); err == nil {
		c.Require(trimsStay, start.Offset >= end.Offset, "a trim to %v has returned %v", end, start)
		c.doneTrims[number] = max(c.doneTrims[number], start.Offset)
		c.Sometimes("a compacted log is trimmed", start.Offset > 0)
	}
}

// mayBeRemoved reports whether a trim or the retention can have taken a record whose place is known.
func (c *compaction) mayBeRemoved(r *tableRecord) bool {
	if r.next.Offset <= c.askedTrims[r.partition] || c.maxAge > 0 && c.Now()-r.sentAt >= c.maxAge {
		return true
	}
	newer := 0
	for _, other := range c.records {
		if other.partition == r.partition && (other.knownAt == 0 || other.next.Offset > r.next.Offset) {
			newer += len(other.value) + mostOverhead
		}
	}
	return c.maxBytes > 0 && newer >= c.maxBytes
}

// checkStart judges a start of a log that a reader was told.
func (c *compaction) checkStart(number uint32, start uint64) {
	if !c.deletes {
		c.Require(boundsAreTrue, start == 0, "the log starts at %d", start)
		return
	}
	var last *tableRecord
	for _, r := range c.records {
		if r.partition == number && r.knownAt > 0 && r.next.Offset <= start && (last == nil || r.next.Offset > last.next.Offset) {
			last = r
		}
	}
	if last != nil {
		c.Require(onlyExpiredGo, c.mayBeRemoved(last), "the log starts at %d, after %v", start, last)
		c.Sometimes("records of a compacted log expire", last.next.Offset > c.askedTrims[number])
	}
}

// starts returns those of all partitions.
func (c *compaction) starts() (starts [tablePartitions]uint64) {
	for number := range uint32(tablePartitions) {
		c.insist(boundsAreTrue, func(ctx context.Context, n *node.Node) error {
			start, _, err := topiclog.NewClient(n).Bounds(ctx, tableTopic, number)
			starts[number] = start.Offset
			return err
		})
	}
	return starts
}
