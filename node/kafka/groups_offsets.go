package kafka

import (
	"cmp"
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node/internal/kafkagroups"
	"github.com/hupe1980/rivven-cluster/node/internal/kafkagroups/groupspb"
)

func init() {
	on(0, 7, (*call).offsetCommit)
	on(0, 5, (*call).offsetFetch)
}

func (c *call) checkConsume(topic string) error {
	if !c.principal.Role.MayConsume(topic) {
		return c.forbid(kerr.TopicAuthorizationFailed, topic)
	}
	return nil
}

// offsetCommit stores all the offsets that are valid in one step.
func (c *call) offsetCommit(r *kmsg.OffsetCommitRequest, out *kmsg.OffsetCommitResponse) {
	// A client may send its last commit and close the connection without waiting.
	ctx, cancel := context.WithTimeout(c.awake, groupsTimeout)
	defer cancel()
	err := c.checkGroup(r.Group)
	var valid []*groupspb.TopicOffsets
	for _, t := range r.Topics {
		answer := kmsg.OffsetCommitResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			answer.Partitions = append(answer.Partitions, kmsg.OffsetCommitResponseTopicPartition{Partition: p.Partition})
		}
		if err == nil {
			if offsets := c.validOffsets(ctx, t, answer.Partitions); len(offsets.GetOffsets()) > 0 {
				valid = append(valid, offsets)
			}
		}
		out.Topics = append(out.Topics, answer)
	}
	if len(valid) > 0 {
		err = c.groups.Commit(ctx, r.Group, callerOf(r.MemberID, r.InstanceID, r.Generation), valid...)
	}
	for _, t := range out.Topics {
		for i, p := range t.Partitions {
			t.Partitions[i].ErrorCode = cmp.Or(p.ErrorCode, groupCode(err))
		}
	}
}

// validOffsets returns the offsets of a topic that may be committed, and gives the others their codes in answers.
func (c *call) validOffsets(ctx context.Context, t kmsg.OffsetCommitRequestTopic, answers []kmsg.OffsetCommitResponseTopicPartition) *groupspb.TopicOffsets {
	var highest int32
	for _, p := range t.Partitions {
		highest = max(highest, p.Partition)
	}
	var info *topicInfo
	err := c.checkConsume(t.Topic)
	if err == nil {
		info, err = c.topic(ctx, t.Topic, highest)
	}
	if err != nil {
		for i := range answers {
			answers[i].ErrorCode = groupCode(err)
		}
		return nil
	}
	valid := &groupspb.TopicOffsets{Topic: info.name, TopicId: info.id}
	for i, p := range t.Partitions {
		switch metadata := orEmpty(p.Metadata); {
		case info.check(p.Partition) != nil:
			answers[i].ErrorCode = kerr.UnknownTopicOrPartition.Code
		case len(metadata) > kafkagroups.MaxOffsetMetadata:
			answers[i].ErrorCode = kerr.OffsetMetadataTooLarge.Code
		default:
			valid.Offsets = append(valid.Offsets, &groupspb.Offset{Partition: p.Partition, Offset: p.Offset, Metadata: []byte(metadata), Epoch: info.epoch})
		}
	}
	return valid
}

// committed holds the offsets that a group has stored for the topics that exist. The topics are sorted by name.
type committed struct {
	topics  []kmsg.OffsetFetchRequestTopic
	offsets map[string]map[int32]*groupspb.Offset
	bytes   int
}

// offsetFetch says "no offset" only if it is sure, because a client then jumps to the start or the end.
func (c *call) offsetFetch(r *kmsg.OffsetFetchRequest, out *kmsg.OffsetFetchResponse) {
	stored := committed{offsets: map[string]map[int32]*groupspb.Offset{}}
	err := c.checkGroup(r.Group)
	if err == nil && (r.Topics == nil || len(r.Topics) > 0) {
		err = c.readCommitted(r, &stored)
	}
	if err == nil {
		err = c.checkRestored(r.Topics, &stored)
	}
	if isPassing(err) {
		// No code makes all clients ask again. After NOT_COORDINATOR, librdkafka keeps its partitions but never reads them.
		c.conn.close()
		return
	}
	wanted := r.Topics
	if wanted == nil && err == nil {
		wanted = stored.topics
	}
	out.ErrorCode = groupCode(err)
	for _, t := range wanted {
		answer := kmsg.OffsetFetchResponseTopic{Topic: t.Topic}
		code := out.ErrorCode // the oldest versions have only the codes of the partitions
		if code == 0 {
			code = groupCode(c.checkConsume(t.Topic))
		}
		for _, number := range t.Partitions {
			p := kmsg.OffsetFetchResponseTopicPartition{Partition: number, Offset: -1, LeaderEpoch: -1, Metadata: new(""), ErrorCode: code}
			if o := stored.offsets[t.Topic][number]; o != nil && code == 0 {
				p.Offset, p.Metadata = o.Offset, new(string(o.Metadata))
				o.Metadata = nil // or a small request could repeat a partition, and get a huge answer
			}
			answer.Partitions = append(answer.Partitions, p)
		}
		out.Topics = append(out.Topics, answer)
	}
}

func (c *call) readCommitted(r *kmsg.OffsetFetchRequest, into *committed) error {
	ctx, cancel := context.WithTimeout(c.ctx, groupsTimeout)
	defer cancel()
	var names []string
	for _, t := range r.Topics {
		names = append(names, t.Topic)
	}
	return c.groups.Offsets(ctx, r.Group, names, func(t *groupspb.TopicOffsets) error {
		if !c.principal.Role.MayConsume(t.Topic) {
			return nil
		}
		if isPresent, err := c.hasID(ctx, t.Topic, t.TopicId); !isPresent {
			return err
		}
		if into.offsets[t.Topic] == nil {
			into.offsets[t.Topic] = map[int32]*groupspb.Offset{}
			into.topics = append(into.topics, kmsg.OffsetFetchRequestTopic{Topic: t.Topic})
		}
		last := &into.topics[len(into.topics)-1]
		for _, o := range t.Offsets {
			last.Partitions = append(last.Partitions, o.Partition)
			into.offsets[t.Topic][o.Partition] = o
			into.bytes += offsetCost + len(o.Metadata)
		}
		return c.growAnswer(into.bytes)
	})
}

// checkRestored refuses to tell a consumer an offset with which it would skip events after a restore. The code isn't
// OFFSET_OUT_OF_RANGE, after which clients reset their positions by themselves.
func (c *call) checkRestored(wanted []kmsg.OffsetFetchRequestTopic, stored *committed) error {
	ctx, cancel := context.WithTimeout(c.ctx, groupsTimeout)
	defer cancel()
	var jobs []func()
	var faults []error
	isChecked := map[*groupspb.Offset]bool{} // a request may repeat a partition
	for _, t := range wanted {
		lookup := topicLookup{server: c.server, name: t.Topic}
		for _, number := range t.Partitions {
			o := stored.offsets[t.Topic][number]
			if o.GetOffset() <= 0 || isChecked[o] {
				continue
			}
			info, err := lookup.find(ctx, number)
			if err != nil && isPassing(err) {
				return err
			}
			if i := len(jobs); err == nil && o.Epoch < info.restoreEpoch {
				isChecked[o] = true
				jobs = append(jobs, func() {
					offset, err := kafkagroups.RestoredOffset(ctx, c.logs, info.key(number), info.restoreEpoch, o)
					if offset < o.Offset {
						err = kerr.PolicyViolation
					}
					faults[i] = err
				})
			}
		}
	}
	faults = make([]error, len(jobs))
	c.runAll(jobs)
	return errors.Join(faults...)
}

// offsetCost is the memory that an offset takes on its way into an answer.
const offsetCost = 96

// hasID reports whether a topic exists with an id. Only the metadata's majority can deny that, because this node's copy
// may not yet have the topic for which another node has taken a commit.
func (c *call) hasID(ctx context.Context, name, id string) (bool, error) {
	if t, err := c.topic(ctx, name, 0); err == nil && t.id == id {
		return true, nil
	}
	d, err := describe(ctx, c.Node.Topics(), name)
	if errors.Is(err, errNoTopic) {
		return false, nil
	}
	return err == nil && d.ID == id, err
}
