package groups

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/cluster"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/records"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/wire"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// OffsetCommit serves versions 0 to 9.
//
// Kafka stores the offsets if the member and its generation are current. A commit with generation -1 comes from outside
// the group, as a tool's reset does, and is taken only while the group has no members. In the consumer protocol the generation is
// the member's epoch, and an older epoch may commit the partitions that the member has held since then (KIP-848).
//
// We store all valid offsets of a request in one step, and differ in these points:
//   - The request's retention time and leader epochs are ignored. An offset is stored with our own epoch, and its topic's id.
//   - A member of an unknown group gets ILLEGAL_GENERATION in all versions. Kafka says GROUP_ID_NOT_FOUND from version 9 on.
//   - If the group takes part in transactions, the commit waits for the offsets of those that have committed.
//   - A member can't overwrite an offset that a restore or an accepted loss has made invalid (restores.go).
//   - While a member of the consumer protocol holds a partition of a deleted topic, a commit of the partition with that
//     name and number fails as a whole. Kafka stores it for the new topic, whose first records are then skipped.
func (h *Handlers) OffsetCommit(c *wire.Call, r *kmsg.OffsetCommitRequest, out *kmsg.OffsetCommitResponse) {
	// A client may send its last commit and close the connection without waiting.
	ctx, cancel := context.WithTimeout(c.Awake, groupsTimeout)
	defer cancel()
	err := checkGroup(c, r.Group)
	var valid []*groupspb.TopicOffsets
	for _, t := range r.Topics {
		answer := kmsg.OffsetCommitResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			answer.Partitions = append(answer.Partitions, kmsg.OffsetCommitResponseTopicPartition{Partition: p.Partition})
		}
		if err == nil {
			if offsets := h.validOffsets(ctx, c, t, answer.Partitions); len(offsets.GetOffsets()) > 0 {
				valid = append(valid, offsets)
			}
		}
		out.Topics = append(out.Topics, answer)
	}
	who := h.callerOf(r.MemberID, r.InstanceID, r.Generation)
	if len(valid) > 0 && r.Generation >= 0 { // the commit of an outsider may be a tool's reset
		who.CrossedLoss, err = h.checkMembersCommit(ctx, c, r.Group, valid)
	}
	if len(valid) > 0 && err == nil {
		err = h.ownedGroups(c).Commit(ctx, r.Group, who, valid...)
	}
	for _, t := range out.Topics {
		for i, p := range t.Partitions {
			t.Partitions[i].ErrorCode = cmp.Or(p.ErrorCode, groupCode(err))
		}
	}
}

// validOffsets returns the offsets of a topic that may be committed, and gives the others their codes in answers.
func (h *Handlers) validOffsets(ctx context.Context, c *wire.Call, t kmsg.OffsetCommitRequestTopic, answers []kmsg.OffsetCommitResponseTopicPartition) *groupspb.TopicOffsets {
	var highest int32
	for _, p := range t.Partitions {
		highest = max(highest, p.Partition)
	}
	var info *cluster.Topic
	err := c.CheckConsume(t.Topic)
	if err == nil {
		info, err = h.Topics.Find(ctx, t.Topic, highest)
	}
	if err != nil {
		for i := range answers {
			answers[i].ErrorCode = groupCode(err)
		}
		return nil
	}
	valid := &groupspb.TopicOffsets{Topic: info.Name, TopicId: info.ID}
	for i, p := range t.Partitions {
		switch metadata := orEmpty(p.Metadata); {
		case info.CheckPartition(p.Partition) != nil:
			answers[i].ErrorCode = kerr.UnknownTopicOrPartition.Code
		case len(metadata) > kafkagroups.MaxOffsetMetadata:
			answers[i].ErrorCode = kerr.OffsetMetadataTooLarge.Code
		default:
			valid.Offsets = append(valid.Offsets, &groupspb.Offset{Partition: p.Partition, Offset: p.Offset, Metadata: []byte(metadata), Epoch: info.Epoch})
		}
	}
	return valid
}

// OffsetDelete serves version 0 (KIP-496).
//
// Kafka removes a group's offsets for some partitions, unless a member still subscribes to their topic.
//
// We do the same. All offsets that may be removed go in one step.
func (h *Handlers) OffsetDelete(c *wire.Call, r *kmsg.OffsetDeleteRequest, out *kmsg.OffsetDeleteResponse) {
	out.ErrorCode = groupCode(checkGroup(c, r.Group))
	if out.ErrorCode != 0 {
		return
	}
	ctx, cancel := context.WithTimeout(c.Ctx, groupsTimeout)
	defer cancel()
	var valid []*groupspb.TopicPartitions
	var open [][]kmsg.OffsetDeleteResponseTopicPartition // the answers for each of valid
	for _, t := range r.Topics {
		lookup := cluster.Lookup{Topics: h.Topics, Name: t.Topic, Err: c.CheckConsume(t.Topic)}
		found := &groupspb.TopicPartitions{Topic: t.Topic}
		answers := make([]kmsg.OffsetDeleteResponseTopicPartition, len(t.Partitions))
		for i, p := range t.Partitions {
			_, err := lookup.Find(ctx, p.Partition)
			if isRetriable(err) { // clients repeat only whole requests
				out.ErrorCode, out.Topics = groupCode(err), nil
				return
			}
			answers[i].Partition, answers[i].ErrorCode = p.Partition, groupCode(err)
			if err == nil {
				found.Partitions = append(found.Partitions, p.Partition)
			}
		}
		out.Topics = append(out.Topics, kmsg.OffsetDeleteResponseTopic{Topic: t.Topic, Partitions: answers})
		if len(found.Partitions) > 0 {
			valid = append(valid, found)
			open = append(open, answers)
		}
	}
	codes, err := h.Client.DeleteOffsets(ctx, r.Group, valid...)
	if err != nil {
		out.ErrorCode, out.Topics = groupCode(err), nil
		c.Audit(r.Group, out.ErrorCode, "")
	}
	for i, code := range codes {
		for j, p := range open[i] {
			open[i][j].ErrorCode = cmp.Or(p.ErrorCode, int16(code))
		}
		c.Audit(r.Group, int16(code), fmt.Sprintf("%d of the partitions of %s", len(valid[i].Partitions), valid[i].Topic))
	}
}

// committed holds the offsets that a group has stored for the topics that exist. The topics are sorted by name.
type committed struct {
	topics  []kmsg.OffsetFetchRequestGroupTopic
	offsets map[string]map[int32]*groupspb.Offset
	// ofOtherTopics has the offsets whose topics are gone, although another may have their name.
	ofOtherTopics map[topic.Key]*groupspb.Offset
	// unstable has the partitions for which open transactions have offsets.
	unstable kafkagroups.Unstable
	// bytes includes the earlier groups of the request.
	bytes int
}

func newCommitted(earlierBytes int) committed {
	return committed{offsets: map[string]map[int32]*groupspb.Offset{}, ofOtherTopics: map[topic.Key]*groupspb.Offset{}, bytes: earlierBytes}
}

// OffsetFetch serves versions 0 to 9. A null list of topics asks for all (KIP-88), and version 8 for several groups (KIP-709).
//
// Kafka returns the committed offsets, and -1 for a partition that has none. From version 7 on, a client can ask for
// UNSTABLE_OFFSET_COMMIT instead of an offset that an open transaction may still replace (KIP-447).
//
// After -1 a consumer jumps to the start or the end, so we say it only if we are sure. We differ in these points:
//   - If the group can't be reached, we close the connection, because no code makes all clients ask again.
//   - An offset with which a consumer would skip records after a restore or an accepted loss gets POLICY_VIOLATION (checkRestored).
//   - Leader epochs are -1.
//   - A member's epoch isn't checked, because reading is harmless, and a client has skipped records after STALE_MEMBER_EPOCH.
func (h *Handlers) OffsetFetch(c *wire.Call, r *kmsg.OffsetFetchRequest, out *kmsg.OffsetFetchResponse) {
	ctx, cancel := context.WithTimeout(c.Ctx, groupsTimeout)
	defer cancel()
	hasOneGroup := r.Version < 8
	if hasOneGroup {
		r.Groups = []kmsg.OffsetFetchRequestGroup{onlyGroupOf(r)}
	}
	var stored committed
	for _, g := range r.Groups {
		stored = newCommitted(stored.bytes)
		err := checkDescribeGroup(c, g.Group)
		if err == nil && (g.Topics == nil || len(g.Topics) > 0) {
			err = h.readCommitted(ctx, c, g, &stored)
		}
		if err == nil {
			err = h.checkRestored(ctx, c, g.Topics, &stored)
		}
		if isRetriable(err) {
			// No code makes all clients ask again. After NOT_COORDINATOR, librdkafka keeps its partitions but never reads them.
			c.CloseConnection()
			return
		}
		if !r.RequireStable {
			stored.unstable = nil
		}
		out.Groups = append(out.Groups, answerOffsets(c, g, &stored, err))
	}
	if hasOneGroup {
		setOnlyGroup(out, out.Groups[0])
	}
}

func onlyGroupOf(r *kmsg.OffsetFetchRequest) kmsg.OffsetFetchRequestGroup {
	g := kmsg.OffsetFetchRequestGroup{Group: r.Group}
	if r.Topics != nil { // nil asks for all topics
		g.Topics = make([]kmsg.OffsetFetchRequestGroupTopic, len(r.Topics))
	}
	for i, t := range r.Topics {
		g.Topics[i].Topic, g.Topics[i].Partitions = t.Topic, t.Partitions
	}
	return g
}

func setOnlyGroup(out *kmsg.OffsetFetchResponse, g kmsg.OffsetFetchResponseGroup) {
	out.ErrorCode, out.Groups = g.ErrorCode, nil
	for _, t := range g.Topics {
		partitions := make([]kmsg.OffsetFetchResponseTopicPartition, len(t.Partitions))
		for i, p := range t.Partitions {
			partitions[i] = kmsg.OffsetFetchResponseTopicPartition(p)
		}
		out.Topics = append(out.Topics, kmsg.OffsetFetchResponseTopic{Topic: t.Topic, Partitions: partitions})
	}
}

func maySeeOffsets(c *wire.Call, topic string) bool {
	return c.Principal.Role.MayConsume(topic) || c.Principal.Role.Allows(access.ReadOnly)
}

func answerOffsets(c *wire.Call, g kmsg.OffsetFetchRequestGroup, stored *committed, err error) kmsg.OffsetFetchResponseGroup {
	wanted := g.Topics
	if wanted == nil && err == nil {
		wanted = stored.topics
	}
	out := kmsg.OffsetFetchResponseGroup{Group: g.Group, ErrorCode: groupCode(err)}
	// The text that a consumer commits with an offset is users' data.
	maySeeTexts := c.Principal.Role.MayUseGroup(g.Group) || c.Principal.Role.Permits(access.ReadStates, "")
	for _, t := range wanted {
		answer := kmsg.OffsetFetchResponseGroupTopic{Topic: t.Topic}
		code := out.ErrorCode // the oldest versions have only the codes of the partitions
		if code == 0 && !maySeeOffsets(c, t.Topic) {
			code = groupCode(c.Forbid(kerr.TopicAuthorizationFailed, t.Topic))
		}
		for _, number := range t.Partitions {
			p := kmsg.OffsetFetchResponseGroupTopicPartition{Partition: number, Offset: -1, LeaderEpoch: records.NoEpoch, Metadata: new(""), ErrorCode: code}
			if code == 0 && stored.unstable.Has(t.Topic, number) {
				p.ErrorCode = kerr.UnstableOffsetCommit.Code
			}
			if o := stored.offsets[t.Topic][number]; o != nil && p.ErrorCode == 0 {
				p.Offset = o.Offset
				if maySeeTexts {
					p.Metadata = new(string(o.Metadata))
				}
				o.Metadata = nil // or a small request could repeat a partition, and get a huge answer
			}
			answer.Partitions = append(answer.Partitions, p)
		}
		out.Topics = append(out.Topics, answer)
	}
	return out
}

func (h *Handlers) readCommitted(ctx context.Context, c *wire.Call, g kmsg.OffsetFetchRequestGroup, into *committed) (err error) {
	var wanted []*groupspb.TopicPartitions
	for _, t := range g.Topics {
		wanted = append(wanted, &groupspb.TopicPartitions{Topic: t.Topic, Partitions: t.Partitions})
	}
	into.unstable, err = h.Client.CurrentOffsets(ctx, g.Group, wanted, func(t *groupspb.TopicOffsets) error {
		if !maySeeOffsets(c, t.Topic) {
			return nil
		}
		if isPresent, err := h.hasID(ctx, t.Topic, t.TopicId); !isPresent {
			for _, o := range t.Offsets {
				into.ofOtherTopics[topic.Key{Topic: t.Topic, Partition: uint32(o.Partition)}] = &groupspb.Offset{Epoch: o.Epoch}
				into.bytes += offsetCost
			}
			return cmp.Or(err, c.GrowAnswer(into.bytes))
		}
		if into.offsets[t.Topic] == nil {
			into.offsets[t.Topic] = map[int32]*groupspb.Offset{}
			into.topics = append(into.topics, kmsg.OffsetFetchRequestGroupTopic{Topic: t.Topic})
			into.bytes += offsetCost + len(t.Topic)
		}
		last := &into.topics[len(into.topics)-1]
		for _, o := range t.Offsets {
			last.Partitions = append(last.Partitions, o.Partition)
			into.offsets[t.Topic][o.Partition] = o
			into.bytes += offsetCost + len(o.Metadata)
		}
		return c.GrowAnswer(into.bytes)
	})
	return err
}

// checkRestored refuses to tell a consumer an offset with which it would skip events after a restore or an
// accepted loss. The code isn't OFFSET_OUT_OF_RANGE, after which clients reset their positions by themselves.
func (h *Handlers) checkRestored(ctx context.Context, c *wire.Call, wanted []kmsg.OffsetFetchRequestGroupTopic, stored *committed) error {
	var jobs []func()
	var faults []error
	isChecked := map[*groupspb.Offset]bool{} // a request may repeat a partition
	for _, t := range wanted {
		lookup := cluster.Lookup{Topics: h.Topics, Name: t.Topic}
		for _, number := range t.Partitions {
			other := stored.ofOtherTopics[topic.Key{Topic: t.Topic, Partition: uint32(number)}]
			o := cmp.Or(other, stored.offsets[t.Topic][number])
			if other == nil && o.GetOffset() <= 0 || isChecked[o] {
				continue
			}
			info, err := lookup.Find(ctx, number)
			if err != nil && isRetriable(err) {
				return err
			}
			if err != nil {
				continue
			}
			if i := len(jobs); o.Epoch < info.RestoreEpoch || other == nil && o.Epoch < info.LossEpoch(number) {
				isChecked[o] = true
				jobs = append(jobs, func() { faults[i] = h.checkOffset(ctx, info, number, o, other != nil) })
			}
		}
	}
	faults = make([]error, len(jobs))
	c.RunAll(jobs)
	return errors.Join(faults...)
}

func (h *Handlers) checkOffset(ctx context.Context, t *cluster.Topic, partition int32, o *groupspb.Offset, isOfOtherTopic bool) error {
	cut := kafkagroups.CutAfter(o.Epoch, t.RestoreEpoch, t.LossEpoch(partition))
	if isOfOtherTopic {
		if isDisplaced, err := kafkagroups.IsDisplaced(ctx, h.Logs, t.Key(partition), o); !isDisplaced {
			return err
		}
	} else if offset, err := kafkagroups.RestoredOffset(ctx, h.Logs, t.Key(partition), cut, o); offset >= o.Offset {
		return err
	}
	return kerr.PolicyViolation
}

// offsetCost is the memory that an offset takes on its way into an answer.
const offsetCost = 128

// hasID reports whether a topic exists with an id. Only the metadata's majority can deny that, because this node's copy
// may not yet have the topic for which another node has taken a commit.
func (h *Handlers) hasID(ctx context.Context, name, id string) (bool, error) {
	if t, err := h.Topics.Find(ctx, name, 0); err == nil && t.ID == id {
		return true, nil
	}
	d, _, err := h.Topics.Outline(ctx, name)
	if errors.Is(err, cluster.ErrNoTopic) {
		return false, nil
	}
	return err == nil && d.ID == id, err
}
