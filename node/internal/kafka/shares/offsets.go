package shares

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node/internal/kafka/cluster"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/errcode"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/wire"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/delivery"
)

type (
	describedTopic     = kmsg.DescribeShareGroupOffsetsResponseGroupTopic
	describedPartition = kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition
)

// DescribeOffsets serves versions 0 and 1 of DescribeShareGroupOffsets. Version 1 adds the lag (KIP-1226).
//
// Kafka returns the offset of each partition's first unfinished record, or -1 where the group hasn't begun. Without
// topics it answers for all in which the group has state. We do the same.
func (h *Handlers) DescribeOffsets(c *wire.Call, r *kmsg.DescribeShareGroupOffsetsRequest, out *kmsg.DescribeShareGroupOffsetsResponse) {
	ctx, cancel := context.WithTimeout(c.Ctx, groupsTimeout)
	defer cancel()
	bytes := 0
	var err error
	for _, wanted := range r.Groups {
		g := kmsg.DescribeShareGroupOffsetsResponseGroup{GroupID: wanted.GroupID}
		if groupCode(err, kerr.NotCoordinator) != kerr.NotCoordinator.Code { // otherwise the client has to ask again anyway
			g.Topics, err = h.describeOffsets(ctx, c, wanted, &bytes)
		}
		g.ErrorCode, g.ErrorMessage = groupCode(err, kerr.NotCoordinator), messageOf(err)
		out.Groups = append(out.Groups, g)
	}
}

func (h *Handlers) describeOffsets(
	ctx context.Context, c *wire.Call, wanted kmsg.DescribeShareGroupOffsetsRequestGroup, bytes *int,
) (topics []describedTopic, _ error) {
	if err := checkDescribeGroup(c, wanted.GroupID); err != nil {
		return nil, err
	}
	q, err := h.Client.ReadQueue(ctx, wanted.GroupID)
	if err != nil {
		return nil, err
	}
	isNamed := map[string]bool{}
	for _, t := range wanted.Topics {
		isNamed[t.Topic] = true
	}
	q.Partitions = slices.DeleteFunc(q.Partitions, func(p delivery.Partition) bool {
		return wanted.Topics != nil && !isNamed[p.Key.Topic] || !c.MayDescribeTopic(p.Key.Topic)
	})
	*bytes += len(q.Partitions) * wire.ElementCost / 4
	if *bytes > maxDescribedBytes {
		return nil, errcode.Refuse(kerr.PolicyViolation, "the answer is full: ask for fewer groups")
	}
	if err := c.GrowAnswer(*bytes); err != nil {
		return nil, err
	}
	if c.Version >= 1 {
		_ = h.Client.Queues().Measure(ctx, h.logs, q) // the lags are unknown then
	}
	for _, p := range q.Partitions {
		if len(topics) == 0 || topics[len(topics)-1].Topic != p.Key.Topic {
			topics = append(topics, describedTopic{Topic: p.Key.Topic, TopicID: cluster.UUIDOf(p.Key.TopicID)})
		}
		t := &topics[len(topics)-1]
		t.Partitions = append(t.Partitions, describePartition(&p))
	}
	if wanted.Topics == nil {
		return topics, nil
	}
	return h.selectOffsets(c, topics, wanted.Topics), nil
}

func describePartition(p *delivery.Partition) describedPartition {
	out := describedPartition{Partition: int32(p.Key.Partition), StartOffset: -1, LeaderEpoch: -1, Lag: -1}
	if p.HasBegun {
		out.StartOffset = int64(p.Offset)
	}
	if p.HasBegun && p.Lag != nil {
		out.Lag = int64(*p.Lag)
	}
	return out
}

// selectOffsets picks the partitions that a request names from all that a group has.
func (h *Handlers) selectOffsets(c *wire.Call, all []describedTopic, wanted []kmsg.DescribeShareGroupOffsetsRequestGroupTopic) (topics []describedTopic) {
	state := h.Brokers.Current().State
	for _, w := range wanted {
		t := describedTopic{Topic: w.Topic}
		var known []describedPartition
		var refusal error
		switch i, has := slices.BinarySearchFunc(all, w.Topic, func(t describedTopic, name string) int { return cmp.Compare(t.Topic, name) }); {
		case !c.MayDescribeTopic(w.Topic):
			refusal = c.Forbid(kerr.TopicAuthorizationFailed, w.Topic)
		case has:
			t.TopicID, known = all[i].TopicID, all[i].Partitions
		default:
			copy(t.TopicID[:], state.Topic(w.Topic).GetId())
		}
		for _, partition := range w.Partitions {
			p := describedPartition{Partition: partition, StartOffset: -1, LeaderEpoch: -1, Lag: -1}
			p.ErrorCode, p.ErrorMessage = errcode.Of(refusal, nil), errcode.Message(refusal)
			if partition >= 0 && int(partition) < len(known) {
				p = known[partition]
			}
			t.Partitions = append(t.Partitions, p)
		}
		topics = append(topics, t)
	}
	return topics
}

// AlterOffsets serves version 0 of AlterShareGroupOffsets.
//
// Kafka sets where a group without members goes on, and creates the group if necessary. It takes any offset.
//
// We refuse an offset beyond the end of its log, after which the group would skip the records that are yet to come. One
// before the start stands for the start. The dead records before the new offset stay listed.
func (h *Handlers) AlterOffsets(c *wire.Call, r *kmsg.AlterShareGroupOffsetsRequest, out *kmsg.AlterShareGroupOffsetsResponse) {
	ctx, cancel := context.WithTimeout(c.Awake, groupsTimeout)
	defer cancel()
	if err := checkGroup(c, r.GroupID); err != nil {
		out.ErrorCode, out.ErrorMessage = groupCode(err, nil), messageOf(err)
		return
	}
	err := h.Client.For(c.User()).OpenShareGroup(ctx, r.GroupID, true)
	if err == nil {
		var moves []delivery.Move
		out.Topics, moves = h.planMoves(ctx, c, r.Topics)
		err = h.Client.Queues().Move(ctx, r.GroupID, moves)
	}
	if err != nil {
		out.Topics = nil
	}
	out.ErrorCode, out.ErrorMessage = groupCode(err, kerr.NotCoordinator), messageOf(err)
	c.Audit(r.GroupID, out.ErrorCode, "")
}

func (h *Handlers) planMoves(
	ctx context.Context, c *wire.Call, wanted []kmsg.AlterShareGroupOffsetsRequestTopic,
) (topics []kmsg.AlterShareGroupOffsetsResponseTopic, moves []delivery.Move) {
	var jobs []func()
	var planned []*delivery.Move
	for _, t := range wanted {
		l := cluster.Lookup{Topics: h.Topics, Name: t.Topic, Err: c.CheckConsume(t.Topic)}
		answer := kmsg.AlterShareGroupOffsetsResponseTopic{Topic: t.Topic}
		answer.Partitions = make([]kmsg.AlterShareGroupOffsetsResponseTopicPartition, len(t.Partitions))
		for i, p := range t.Partitions {
			entry := &answer.Partitions[i]
			entry.Partition = p.Partition
			fail := func(err error) {
				entry.ErrorCode, entry.ErrorMessage = errcode.Of(err, kerr.RequestTimedOut), messageOf(err)
			}
			info, err := l.Find(ctx, p.Partition)
			if info != nil {
				answer.TopicID = cluster.UUIDOf(info.ID)
			}
			if err == nil && len(planned) >= kafkagroups.MaxOffsets {
				err = invalid("a request moves at most %d partitions", kafkagroups.MaxOffsets)
			}
			if err != nil {
				fail(err)
				continue
			}
			m := &delivery.Move{Topic: t.Topic, Partition: uint32(p.Partition)}
			planned = append(planned, m)
			jobs = append(jobs, func() {
				m.To, err = h.cursorAt(ctx, m, p.StartOffset)
				fail(err)
			})
		}
		topics = append(topics, answer)
	}
	c.RunAll(jobs)
	for _, m := range planned {
		if m.To != (topiclog.Cursor{}) {
			moves = append(moves, *m)
		}
	}
	return topics, moves
}

// cursorAt returns the zero cursor with an error.
func (h *Handlers) cursorAt(ctx context.Context, m *delivery.Move, offset int64) (topiclog.Cursor, error) {
	switch start, end, err := h.logs.Bounds(ctx, m.Topic, m.Partition); {
	case err != nil:
		return topiclog.Cursor{}, err
	case offset < 0 || uint64(offset) > end.Offset:
		return topiclog.Cursor{}, errcode.Refuse(kerr.OffsetOutOfRange, "the offset is %d, but the log ends at %d", offset, end.Offset)
	case uint64(offset) == end.Offset:
		return end, nil
	default:
		return topiclog.Cursor{TopicID: end.TopicID, Offset: max(uint64(offset), start.Offset)}, nil
	}
}

// DeleteOffsets serves version 0 of DeleteShareGroupOffsets.
//
// Kafka forgets the state of a group without members in some topics. We do the same, which includes their dead records.
func (h *Handlers) DeleteOffsets(c *wire.Call, r *kmsg.DeleteShareGroupOffsetsRequest, out *kmsg.DeleteShareGroupOffsetsResponse) {
	ctx, cancel := context.WithTimeout(c.Awake, groupsTimeout)
	defer cancel()
	if err := checkGroup(c, r.GroupID); err != nil {
		out.ErrorCode, out.ErrorMessage = groupCode(err, nil), messageOf(err)
		return
	}
	var q *delivery.Queue
	err := h.Client.CheckShareGroup(ctx, r.GroupID, true)
	if err == nil {
		q, err = h.Client.Queues().Read(ctx, r.GroupID)
	}
	for i := 0; i < len(r.Topics) && err == nil; i++ {
		t := kmsg.DeleteShareGroupOffsetsResponseTopic{Topic: r.Topics[i].Topic}
		at, hasState := slices.BinarySearchFunc(q.Partitions, t.Topic, func(p delivery.Partition, name string) int {
			return cmp.Compare(p.Key.Topic, name)
		})
		refusal := c.CheckConsume(t.Topic)
		switch {
		case refusal != nil:
		case !hasState:
			refusal = errcode.Refuse(kerr.UnknownTopicOrPartition, "the group has no offsets in this topic")
		default:
			t.TopicID = cluster.UUIDOf(q.Partitions[at].Key.TopicID)
			err = h.Client.Queues().Forget(ctx, r.GroupID, t.Topic)
		}
		t.ErrorCode, t.ErrorMessage = errcode.Of(refusal, nil), errcode.Message(refusal)
		out.Topics = append(out.Topics, t)
	}
	if err != nil {
		out.Topics = nil
	}
	out.ErrorCode, out.ErrorMessage = groupCode(err, kerr.NotCoordinator), messageOf(err)
	c.Audit(r.GroupID, out.ErrorCode, "")
}
