package delivery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	pb "github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/internal/deliverypb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/internal/logcalls"
)

const (
	copyTimeout = 30 * time.Second
	// copyPause follows a copy that has failed.
	copyPause = 10 * time.Second
	// One append has up to copyRecords dead letters. A record that takes it beyond copyBytes goes into the next.
	copyRecords, copyBytes = 500, 256 << 10
	// headerPrefix begins the headers that say where a dead letter comes from. They have Kafka's names (KIP-1191).
	headerPrefix = "__dlq.errors."
)

// copier moves the dead records of one partition to a topic. A record leaves the list only after its copy is stored, so
// a failure can repeat a dead letter but never loses one.
type copier struct {
	finder
	queue *queue
	DeadLetters
	partition uint32

	// The next append has letters, which are the copies of the records at offsets.
	letters []topiclog.Record
	offsets []uint64
	bytes   int
	// failure is the first error that concerns only some records. They stay listed, and the others go on.
	failure error
}

func (q *queue) newCopier(key topic.Key, epoch uint64) *copier {
	c := &copier{queue: q, DeadLetters: q.rules.DeadLetters}
	c.finder = finder{Dispatcher: q.Dispatcher, key: key, wantsAll: q.rules.WantsAll, epoch: epoch}
	return c
}

func (q *queue) startCopy(s *slot) {
	s.isCopying = true
	c := q.newCopier(s.key, s.next().Epoch)
	q.start(copyTimeout, func(ctx context.Context) {
		err := c.run(ctx)
		if err == nil {
			err = q.acknowledge(ctx, s.key) // which updates the slot's count of dead records
		}
		q.mu.Lock()
		defer q.mu.Unlock()
		s.isCopying = false
		if err != nil {
			s.copyAt = q.env.Boot() + copyPause
		}
		q.reload(s)
	})
}

// MoveDead starts to move a queue's dead records to its dead letter topic, which the nodes of its members do only while
// it has some. If the queue no longer names a topic, it clears the failures of earlier copies. It doesn't block.
func (d *Dispatcher) MoveDead(stored *Queue) {
	q := &queue{Dispatcher: d, name: stored.Name, rules: d.config.Rules(stored.Settings)}
	hasTopic := q.rules.DeadLetters.Topic != ""
	due := slices.DeleteFunc(slices.Clone(stored.Partitions), func(p Partition) bool {
		return p.Dead == 0 || !hasTopic && p.CopyFailure == ""
	})
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(due) == 0 || d.isClosed || d.moving[q.name] {
		return
	}
	d.moving[q.name] = true
	d.start(2*copyTimeout, func(ctx context.Context) {
		// A copier stores its failure in the partition's key, and the next call tries again.
		_ = logcalls.ForEach(ctx, d.store, len(due), copyTimeout, func(ctx context.Context, i int) error {
			if p := &due[i]; hasTopic {
				_ = q.newCopier(p.Key, p.progress.GetNext().GetEpoch()).run(ctx)
			} else {
				_, _ = q.ask(ctx, p.Key, &pb.EndCopy{})
			}
			return nil
		})
		d.mu.Lock()
		defer d.mu.Unlock()
		delete(d.moving, q.name)
	})
}

func (c *copier) run(ctx context.Context) error {
	if _, err := c.queue.ask(ctx, c.key, &pb.BeginCopy{TimeoutMs: copyTimeout.Milliseconds()}); err != nil {
		return err
	}
	failure := c.prepare(ctx)
	if failure == nil {
		failure = c.copyAll(ctx)
	}
	end := &pb.EndCopy{}
	if failure != nil {
		end.Failure = shorten(fmt.Sprintf("topic %s: %v", c.Topic, failure))
	}
	_, err := c.queue.ask(ctx, c.key, end)
	return cmp.Or(failure, err)
}

// prepare checks the rights again for each copy, because they may have been revoked since the topic was named.
func (c *copier) prepare(ctx context.Context) error {
	if c.Topic == c.key.Topic {
		return errors.New("the queue itself reads it")
	}
	if mayCopy := c.config.MayCopy; mayCopy != nil {
		if err := mayCopy(c.User, c.key.Topic, c.Topic); err != nil {
			return err
		}
	}
	t, _ := c.store.view.Partition(c.Topic, 0)
	if t == nil {
		if err := logcalls.Refresh(ctx, c.store.system, c.Topic); err != nil {
			return err
		}
		t, _ = c.store.view.Partition(c.Topic, 0)
	}
	if t.GetPartitions() == 0 {
		return errors.New("it doesn't exist")
	}
	c.partition = c.key.Partition % t.Partitions
	return nil
}

func (c *copier) copyAll(ctx context.Context) error {
	for from := uint64(0); ; {
		page, err := c.queue.ask(ctx, c.key, &pb.ListDead{From: from, Limit: copyRecords})
		if err != nil || len(page.Dead) == 0 {
			return cmp.Or(err, c.failure)
		}
		for i, dead := range page.Dead {
			if err := c.add(ctx, dead, uint64(len(page.Dead)-i)); err != nil {
				return err
			}
			from = dead.Offset + 1
		}
		if err := c.flush(ctx); err != nil {
			return err
		}
	}
}

// add prepares a dead letter. If its record is compacted or gone, the letter has only the headers that say where it was.
func (c *copier) add(ctx context.Context, dead *pb.Dead, wanted uint64) error {
	e := &topiclog.Event{}
	if !c.OmitsContent {
		found, why, _ := c.find(ctx, dead.Offset, wanted)
		switch why {
		case pb.Outcome_OUTCOME_POSTPONE:
			return fmt.Errorf("the record at offset %d can't be read now", dead.Offset)
		case pb.Outcome_OUTCOME_LOST: // it stays listed until a review counts it as lost, or an operator drops it
			c.failure = cmp.Or(c.failure, fmt.Errorf("the record at offset %d is no longer in its log", dead.Offset))
			return nil
		default:
			e = cmp.Or(found, e)
		}
	}
	size := Size(e) + len(dead.Error)
	if c.bytes+size > copyBytes {
		if err := c.flush(ctx); err != nil {
			return err
		}
	}
	c.letters = append(c.letters, letterOf(e, c.queue.name, c.key, dead))
	c.offsets = append(c.offsets, dead.Offset)
	c.bytes += size
	return nil
}

func letterOf(e *topiclog.Event, queue string, key topic.Key, dead *pb.Dead) topiclog.Record {
	headers := slices.DeleteFunc(slices.Clone(e.Headers), func(h topiclog.Header) bool {
		return strings.HasPrefix(h.Key, headerPrefix)
	})
	add := func(name, value string) {
		headers = append(headers, topiclog.Header{Key: headerPrefix + name, Value: []byte(value)})
	}
	add("topic", key.Topic)
	add("partition", strconv.FormatUint(uint64(key.Partition), 10))
	add("offset", strconv.FormatUint(dead.Offset, 10))
	add("group", queue)
	add("delivery.count", strconv.FormatUint(uint64(dead.Attempts), 10))
	add("message", cmp.Or(dead.Error, dead.Reason))
	return topiclog.Record{Key: e.Key, Data: e.Data, Headers: headers}
}

func (c *copier) flush(ctx context.Context) error {
	letters, offsets := c.letters, c.offsets
	c.letters, c.offsets, c.bytes = nil, nil, 0
	if len(letters) == 0 {
		return nil
	}
	_, _, err := topiclog.RawOf(c.logs).Append(ctx, c.Topic, c.partition, nil, 0, letters, nil)
	if errors.Is(err, ringactor.ErrTooLarge) {
		c.failure = cmp.Or(c.failure, fmt.Errorf("the record at offset %d: %w", offsets[0], err))
		return nil
	}
	if err == nil {
		drop := &pb.Decide{TopicId: c.key.TopicID, Outcome: pb.Outcome_OUTCOME_ACCEPT, Offsets: offsets}
		_, err = c.queue.ask(ctx, c.key, drop)
	}
	return err
}
