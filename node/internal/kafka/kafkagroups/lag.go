package kafkagroups

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// ConsumerProtocol is the protocol type of the groups whose members consume topics.
const ConsumerProtocol = "consumer"

const (
	// callsPerLeader is how many logs of one node are asked at the same time.
	callsPerLeader = 16
	// readsAtOnce is how many groups, or topics, are read at the same time.
	readsAtOnce = 32
)

// topicPartition is a partition of a topic.
type topicPartition struct {
	topic     string
	partition uint32
}

func comparePartitions(a, b topicPartition) int {
	return cmp.Or(cmp.Compare(a.topic, b.topic), cmp.Compare(a.partition, b.partition))
}

// Inspector compares groups with the logs that they read, for operators. It is safe for concurrent use.
type Inspector struct {
	groups               *Client
	seesGroup, seesTopic func(name string) bool
}

// NewInspector returns an inspector that works on any full node.
func NewInspector(n ringactor.Node) *Inspector {
	all := func(string) bool { return true }
	return &Inspector{groups: NewClient(n.System()), seesGroup: all, seesTopic: all}
}

// Within returns an inspector that lists only some groups, and for which the other topics don't exist.
func (in *Inspector) Within(seesGroup, seesTopic func(name string) bool) *Inspector {
	return &Inspector{groups: in.groups, seesGroup: seesGroup, seesTopic: seesTopic}
}

// survey measures the lags of some groups for one request or review, and is then thrown away. It caches topics, and asks
// each log once, however many groups share it. It isn't safe for concurrent use.
type survey struct {
	*Inspector
	// logs is nil until a log is asked, because it starts actors that a node without logs doesn't need.
	logs *topiclog.Client
	// topics has neither an id nor partitions for a topic that doesn't exist.
	topics map[string]topic.Description
	// outdated lists the offsets whose topics were deleted, in the groups that will soon need their room. Other
	// groups keep them, because a topic that a repair has lost may still be adopted with its id.
	outdated []outdatedOffsets
	// beforeRestore has, by group, the offsets that are older than the last restore or loss of their partitions.
	// ofOtherTopics has those that were committed in another topic with the same name.
	beforeRestore, ofOtherTopics map[string]map[topicPartition]*groupspb.Offset
	// isSpent has the groups whose offsets all lie in deleted topics, or before the starts of their logs.
	isSpent map[string]bool
	// logBounds has the bounds of all partitions of the topics that the groups read.
	logBounds map[string][]bounds
	standings map[string]standing // by group
}

type outdatedOffsets struct {
	group  string
	forget *groupspb.ForgetTopic
}

func (in *Inspector) newSurvey() *survey {
	return &survey{
		Inspector:     in,
		topics:        map[string]topic.Description{},
		beforeRestore: map[string]map[topicPartition]*groupspb.Offset{},
		ofOtherTopics: map[string]map[topicPartition]*groupspb.Offset{},
		isSpent:       map[string]bool{},
		logBounds:     map[string][]bounds{},
		standings:     map[string]standing{},
	}
}

func (s *survey) topic(ctx context.Context, name string) (topic.Description, error) {
	if t, ok := s.topics[name]; ok {
		return t, nil
	}
	t, err := topic.NewClient(s.groups.system).Describe(ctx, name)
	if err != nil && !errors.Is(err, ringactor.ErrNotFound) {
		return t, err
	}
	s.topics[name] = t
	return t, nil
}

// offsetsOf returns a group's offsets in the topics that exist, in order.
func (s *survey) offsetsOf(ctx context.Context, group string) ([]client.KafkaGroupPartition, error) {
	stored, err := s.readOffsets(ctx, group)
	if err != nil {
		return nil, err
	}
	return s.rowsOf(ctx, group, stored)
}

func (in *Inspector) readOffsets(ctx context.Context, group string) (stored []*groupspb.TopicOffsets, _ error) {
	err := in.groups.Offsets(ctx, group, nil, func(t *groupspb.TopicOffsets) error {
		if in.seesTopic(t.Topic) {
			stored = append(stored, t)
		}
		return nil
	})
	return stored, explainRead(group, err)
}

// rowsOf returns those of a group's offsets whose topics exist, and notes what is special about the others.
func (s *survey) rowsOf(ctx context.Context, group string, stored []*groupspb.TopicOffsets) ([]client.KafkaGroupPartition, error) {
	count := 0
	for _, t := range stored {
		count += len(t.Offsets)
	}
	var rows []client.KafkaGroupPartition
	s.beforeRestore[group] = map[topicPartition]*groupspb.Offset{}
	s.ofOtherTopics[group] = map[topicPartition]*groupspb.Offset{}
	for _, t := range stored {
		present, err := s.topic(ctx, t.Topic)
		if err != nil {
			return nil, err
		}
		if present.ID != t.TopicId {
			for _, o := range t.Offsets {
				if o.Epoch < present.RestoreEpoch && s.hasLeader(client.KafkaGroupPartition{Topic: t.Topic, Partition: uint32(o.Partition)}) {
					s.ofOtherTopics[group][topicPartition{t.Topic, uint32(o.Partition)}] = &groupspb.Offset{Epoch: o.Epoch}
				}
			}
			if count > MaxOffsets/2 {
				s.outdated = append(s.outdated, outdatedOffsets{group, &groupspb.ForgetTopic{Topic: t.Topic, TopicId: t.TopicId}})
			}
			continue
		}
		for _, o := range t.Offsets {
			if o.Offset >= 0 && int(o.Partition) < len(present.Partitions) {
				if o.Epoch < max(present.RestoreEpoch, present.Partitions[o.Partition].LossEpoch) && o.Offset > 0 {
					s.beforeRestore[group][topicPartition{t.Topic, uint32(o.Partition)}] = &groupspb.Offset{Offset: o.Offset, Epoch: o.Epoch}
				}
				rows = append(rows, rowOf(t.Topic, o))
			}
		}
	}
	return rows, nil
}

func rowOf(topic string, o *groupspb.Offset) client.KafkaGroupPartition {
	row := client.KafkaGroupPartition{
		Topic:     topic,
		Partition: uint32(o.Partition),
		Offset:    new(uint64(o.Offset)),
	}
	if o.CommittedMs != 0 {
		row.Committed = time.UnixMilli(o.CommittedMs).UTC()
	}
	return row
}

// forEach makes a call for each place, and returns their errors. The places of each leader have callers of their own, so
// that a node which doesn't answer uses up the time of no other.
func (s *survey) forEach(places []topicPartition, call func(i int) error) []error {
	if s.logs == nil && len(places) > 0 {
		s.logs = topiclog.NewClient(s.groups)
	}
	byLeader := map[uint64][]int{}
	for i, p := range places {
		leader := s.topics[p.topic].Partitions[p.partition].Leader
		byLeader[leader] = append(byLeader[leader], i)
	}
	faults := make([]error, len(places))
	var shares [][]int
	for _, leader := range slices.Sorted(maps.Keys(byLeader)) {
		shares = append(shares, divide(byLeader[leader], callsPerLeader)...)
	}
	s.inParallel(len(shares), func(share int) {
		for _, i := range shares[share] {
			faults[i] = call(i)
		}
	})
	return faults
}

// divide cuts a list into at most so many shares.
func divide[T any](all []T, shares int) [][]T {
	return slices.Collect(slices.Chunk(all, max((len(all)+shares-1)/shares, 1)))
}

// inParallel makes calls at the same time, or in a simulation one after the other, and waits for them.
func (in *Inspector) inParallel(calls int, call func(i int)) {
	waits := make([]func() (struct{}, error), calls)
	for i := range waits {
		waits[i] = live.Ahead(in.groups.system, func() (struct{}, error) {
			call(i)
			return struct{}{}, nil
		})
	}
	for _, wait := range waits {
		_, _ = wait() // it has no result
	}
}

func (s *survey) exists(p client.KafkaGroupPartition) bool {
	return s.topics[p.Topic].Tracked && int(p.Partition) < len(s.topics[p.Topic].Partitions)
}

func (s *survey) hasLeader(p client.KafkaGroupPartition) bool {
	return s.exists(p) && s.topics[p.Topic].Partitions[p.Partition].Leader != 0
}

// Assigned iterates over the topics and partitions in a consumer's assignment, as far as that is well-formed. It has a version
// of two bytes, and then a list of topics, each with a list of partitions. A client has written it, so no length is trusted.
func Assigned(assignment []byte) iter.Seq2[string, uint32] {
	const headBytes = 2 + 4
	return func(yield func(string, uint32) bool) {
		if len(assignment) < headBytes {
			return
		}
		rest := assignment[headBytes:]
		for topics := binary.BigEndian.Uint32(assignment[2:]); topics > 0 && len(rest) >= 2; topics-- {
			end := 2 + int(binary.BigEndian.Uint16(rest))
			if end > 2+MaxName || len(rest) < end+4 {
				return
			}
			name, partitions := string(rest[2:end]), binary.BigEndian.Uint32(rest[end:])
			for rest = rest[end+4:]; partitions > 0; partitions-- {
				if len(rest) < 4 || !yield(name, binary.BigEndian.Uint32(rest)) {
					return
				}
				rest = rest[4:]
			}
		}
	}
}
