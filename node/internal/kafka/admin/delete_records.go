package admin

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/kafkasettings"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/cluster"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/errcode"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/wire"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// highWatermark stands for the end of a log, in place of an offset.
const highWatermark = -1

// DeleteRecords serves versions 0 to 2 (KIP-107).
//
// Kafka moves a partition's start to exactly the given offset, or to the high-water mark for -1. It refuses a topic whose
// cleanup.policy lacks delete.
//
// A log in an app's own storage removes only whole appends. If one has the offsets 2 to 4, deleting all before 3 makes that
// log start at 2, and the response says so.
func (h *Handlers) DeleteRecords(c *wire.Call, r *kmsg.DeleteRecordsRequest, out *kmsg.DeleteRecordsResponse) {
	ctx, cancel := adminContext(c, r.TimeoutMillis)
	defer cancel()
	var jobs []func()
	for _, t := range r.Topics {
		answers := make([]kmsg.DeleteRecordsResponseTopicPartition, len(t.Partitions))
		out.Topics = append(out.Topics, kmsg.DeleteRecordsResponseTopic{Topic: t.Topic, Partitions: answers})
		lookup := cluster.Lookup{Topics: h.Topics, Name: t.Topic}
		if !c.Principal.Role.MayManage(t.Topic) {
			lookup.Err = c.Forbid(kerr.TopicAuthorizationFailed, t.Topic)
		}
		for i, p := range t.Partitions {
			info, err := lookup.Find(ctx, p.Partition)
			if err == nil && !(kafkasettings.Topic{Settings: info.Settings}).Deletes() {
				err = kerr.PolicyViolation
			}
			answer := &answers[i]
			*answer = kmsg.DeleteRecordsResponseTopicPartition{Partition: p.Partition, LowWatermark: -1, ErrorCode: errcode.Of(err, kerr.NotLeaderForPartition)}
			if err != nil {
				continue
			}
			before := p.Offset
			jobs = append(jobs, func() {
				start, err := h.trim(ctx, info.Key(answer.Partition), before)
				answer.LowWatermark, answer.ErrorCode = start, errcode.Of(err, kerr.NotLeaderForPartition)
				c.Audit(info.Name, answer.ErrorCode, fmt.Sprintf("partition %d before offset %d", answer.Partition, before))
			})
		}
	}
	c.RunAll(jobs)
}

// trim returns the new start of the log.
func (h *Handlers) trim(ctx context.Context, key topic.Key, before int64) (int64, error) {
	start, end, err := h.Logs.Bounds(ctx, key.Topic, key.Partition)
	switch {
	case err != nil:
		return -1, err
	case before == highWatermark:
	case before < 0 || uint64(before) > end.Offset:
		return -1, kerr.OffsetOutOfRange
	case uint64(before) <= start.Offset:
		return int64(start.Offset), nil
	default:
		end.Epoch, end.Offset = 0, uint64(before)
	}
	start, err = h.Logs.Trim(ctx, key.Topic, key.Partition, end)
	if err != nil {
		return -1, err
	}
	return int64(start.Offset), nil
}
