package kafka

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/kafkabatch"
	"github.com/hupe1980/rivven-cluster/internal/kafkasettings"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

func init() {
	on(1, 7, (*call).listOffsets)
	on(0, 2, (*call).deleteRecords)
}

const (
	// These stand for the bounds of a log, in place of a time or an offset.
	latest, earliest = -1, -2
	// highest asks for the record with the highest time.
	highest = -3
	// seekTimeout is long, because the first search in a log from an older release reads it. It is below the clients' 30 seconds.
	seekTimeout = 25 * time.Second
	// boundsAtOnce is the number of partitions that one request asks at once.
	boundsAtOnce = 16
)

// runAll runs the jobs of a request, one for each partition or topic.
func (c *call) runAll(jobs []func()) {
	c.inParallel(min(len(jobs), boundsAtOnce), func(first int) {
		for i := first; i < len(jobs); i += boundsAtOnce {
			jobs[i]()
		}
	})
}

func (c *call) listOffsets(r *kmsg.ListOffsetsRequest, out *kmsg.ListOffsetsResponse) {
	ctx, cancel := context.WithTimeout(c.ctx, readTimeout)
	defer cancel()
	seeking, stop := context.WithTimeout(c.ctx, seekTimeout)
	defer stop()
	var jobs []func()
	for _, t := range r.Topics {
		lookup := topicLookup{server: c.server, name: t.Topic}
		if c.isRedirecting() {
			lookup.err = errRedirected
		} else if !c.mayDescribe(t.Topic) {
			lookup.err = c.forbid(kerr.TopicAuthorizationFailed, t.Topic)
		}
		answers := make([]kmsg.ListOffsetsResponseTopicPartition, len(t.Partitions))
		out.Topics = append(out.Topics, kmsg.ListOffsetsResponseTopic{Topic: t.Topic, Partitions: answers})
		for i, p := range t.Partitions {
			info, err := lookup.find(ctx, p.Partition)
			answer := &answers[i]
			*answer = kmsg.ListOffsetsResponseTopicPartition{
				Partition: p.Partition, ErrorCode: codeOf(err, kerr.NotLeaderForPartition), Timestamp: noTimestamp, Offset: -1, LeaderEpoch: noEpoch,
			}
			if err == nil {
				ctx, millis := ctx, p.Timestamp
				if millis != latest && millis != earliest {
					ctx = seeking
				}
				jobs = append(jobs, func() {
					answer.ErrorCode = codeOf(c.findOffset(ctx, info.key(answer.Partition), millis, answer), kerr.NotLeaderForPartition)
				})
			}
		}
	}
	c.runAll(jobs)
}

// findOffset goes by the times that consumers see. It leaves the answer as it is if no event is that late.
func (c *call) findOffset(ctx context.Context, key topic.Key, millis int64, answer *kmsg.ListOffsetsResponseTopicPartition) error {
	if c.topics.hasNoLeader(key) {
		return kerr.NotLeaderForPartition
	}
	if millis == latest || millis == earliest {
		start, end, err := c.logs.Bounds(ctx, key.Topic, key.Partition)
		if millis == earliest {
			end = start
		}
		if err == nil {
			answer.Offset = int64(end.Offset)
		}
		return err
	}
	if millis == highest && c.version >= 7 {
		millis = kafkabatch.HighestTime
	} else if millis < 0 {
		return kerr.UnsupportedVersion
	}
	found, err := batchesOf(c.logs).FindTime(ctx, key.Topic, key.Partition, millis)
	if err == nil && found != nil {
		answer.Offset, answer.Timestamp = int64(found.Offset), found.Millis
	}
	return err
}

func (c *call) deleteRecords(r *kmsg.DeleteRecordsRequest, out *kmsg.DeleteRecordsResponse) {
	ctx, cancel := c.adminContext(r.TimeoutMillis)
	defer cancel()
	var jobs []func()
	for _, t := range r.Topics {
		answers := make([]kmsg.DeleteRecordsResponseTopicPartition, len(t.Partitions))
		out.Topics = append(out.Topics, kmsg.DeleteRecordsResponseTopic{Topic: t.Topic, Partitions: answers})
		lookup := topicLookup{server: c.server, name: t.Topic}
		if !c.principal.Role.MayManage(t.Topic) {
			lookup.err = c.forbid(kerr.TopicAuthorizationFailed, t.Topic)
		}
		for i, p := range t.Partitions {
			info, err := lookup.find(ctx, p.Partition)
			if err == nil && !(kafkasettings.Topic{Settings: info.settings}).Deletes() {
				err = kerr.PolicyViolation
			}
			answer := &answers[i]
			*answer = kmsg.DeleteRecordsResponseTopicPartition{Partition: p.Partition, LowWatermark: -1, ErrorCode: codeOf(err, kerr.NotLeaderForPartition)}
			if err != nil {
				continue
			}
			before := p.Offset
			jobs = append(jobs, func() {
				start, err := c.trim(ctx, info.key(answer.Partition), before)
				answer.LowWatermark, answer.ErrorCode = start, codeOf(err, kerr.NotLeaderForPartition)
				c.audit(info.name, answer.ErrorCode, fmt.Sprintf("partition %d before offset %d", answer.Partition, before))
			})
		}
	}
	c.runAll(jobs)
}

// trim returns the new start of the log. That can be a little before the offset, because the events of one append go together.
func (c *call) trim(ctx context.Context, key topic.Key, before int64) (int64, error) {
	start, end, err := c.logs.Bounds(ctx, key.Topic, key.Partition)
	switch {
	case err != nil:
		return -1, err
	case before == latest:
	case before < 0 || uint64(before) > end.Offset:
		return -1, kerr.OffsetOutOfRange
	case uint64(before) <= start.Offset:
		return int64(start.Offset), nil
	default:
		end.Epoch, end.Offset = 0, uint64(before)
	}
	start, err = c.logs.Trim(ctx, key.Topic, key.Partition, end)
	if err != nil {
		return -1, err
	}
	return int64(start.Offset), nil
}
