package kafka

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/kafkasettings"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// highWatermark stands for the end of a log, in place of an offset.
const highWatermark = -1

func (h *adminHandlers) deleteRecords(c *call, r *kmsg.DeleteRecordsRequest, out *kmsg.DeleteRecordsResponse) {
	ctx, cancel := adminContext(c, r.TimeoutMillis)
	defer cancel()
	var jobs []func()
	for _, t := range r.Topics {
		answers := make([]kmsg.DeleteRecordsResponseTopicPartition, len(t.Partitions))
		out.Topics = append(out.Topics, kmsg.DeleteRecordsResponseTopic{Topic: t.Topic, Partitions: answers})
		lookup := topicLookup{topics: h.topics, name: t.Topic}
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
				start, err := h.trim(ctx, info.key(answer.Partition), before)
				answer.LowWatermark, answer.ErrorCode = start, codeOf(err, kerr.NotLeaderForPartition)
				c.audit(info.name, answer.ErrorCode, fmt.Sprintf("partition %d before offset %d", answer.Partition, before))
			})
		}
	}
	c.runAll(jobs)
}

// trim returns the new start of the log. That can be a little before the offset, because the events of one append go together.
func (h *adminHandlers) trim(ctx context.Context, key topic.Key, before int64) (int64, error) {
	start, end, err := h.logs.Bounds(ctx, key.Topic, key.Partition)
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
	start, err = h.logs.Trim(ctx, key.Topic, key.Partition, end)
	if err != nil {
		return -1, err
	}
	return int64(start.Offset), nil
}
