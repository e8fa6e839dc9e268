package kafkagroups

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"iter"
	"maps"
	"slices"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// ConsumerProtocol is the protocol type of the groups whose members consume topics.
const ConsumerProtocol = "consumer"

// callsPerLeader is how many logs of one node are asked at the same time.
const callsPerLeader = 8

// topicPartition is a partition of a topic.
type topicPartition struct {
	topic     string
	partition uint32
}

func comparePartitions(a, b topicPartition) int {
	return cmp.Or(cmp.Compare(a.topic, b.topic), cmp.Compare(a.partition, b.partition))
}

// Inspector compares groups with the logs that they read, for operators. It is safe for concurrent use.
type Inspector struct{ groups *Client }

// NewInspector returns an inspector that works on any full node.
func NewInspector(n ringactor.Node) *Inspector { return &Inspector{NewClient(n.System())} }

// survey measures the lags of some groups for one request or review, and is then thrown away. It caches topics, and asks
// each log once, however many groups share it. It isn't safe for concurrent use.
type survey struct {
	*Inspector
	// logs is nil until a log is asked, because it starts actors that a node without logs doesn't need.
	logs *topiclog.Client
	// topics has the zero value for a topic that doesn't exist.
	topics map[string]topic.Description
	// outdated lists the offsets whose topics were deleted, in the groups that will soon need their room. Other
	// groups keep them, because a topic that a repair has lost may still be adopted with its id.
	outdated []outdatedOffsets
	// beforeRestore has, by group, the offsets that are older than the last restore or loss of their partitions.
	// ofOtherTopics has those that were committed in another topic with the same name.
	beforeRestore, ofOtherTopics map[string]map[topicPartition]*groupspb.Offset
	// isSpent has the groups whose offsets all lie in deleted topics, or before the starts of their logs.
	isSpent map[string]bool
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
	var stored []*groupspb.TopicOffsets
	count := 0
	err := s.groups.Offsets(ctx, group, nil, func(t *groupspb.TopicOffsets) error {
		stored = append(stored, t)
		count += len(t.Offsets)
		return nil
	})
	if err != nil {
		return nil, explainRead(group, err)
	}
	var rows []client.KafkaGroupPartition
	s.beforeRestore[group] = map[topicPartition]*groupspb.Offset{}
	s.ofOtherTopics[group] = map[topicPartition]*groupspb.Offset{}
	for _, t := range stored {
		if s.topics[t.Topic].ID != t.TopicId {
			delete(s.topics, t.Topic) // the offsets may be newer than what the survey has read of their topic
		}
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
				rows = append(rows, client.KafkaGroupPartition{Topic: t.Topic, Partition: uint32(o.Partition), Offset: new(uint64(o.Offset))}) //nolint:gosec // only partitions that exist are committed
			}
		}
	}
	return rows, nil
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
	var waits []func() (struct{}, error)
	for _, leader := range slices.Sorted(maps.Keys(byLeader)) {
		all := byLeader[leader]
		for share := range slices.Chunk(all, (len(all)+callsPerLeader-1)/callsPerLeader) {
			waits = append(waits, live.Ahead(s.groups.system, func() (struct{}, error) {
				for _, i := range share {
					faults[i] = call(i)
				}
				return struct{}{}, nil
			}))
		}
	}
	for _, wait := range waits {
		_, _ = wait() // the errors are in faults
	}
	return faults
}

// measure fills in the topics and the lags of groups from their partitions. It waits for the logs until ctx ends.
func (s *survey) measure(ctx context.Context, groups []client.KafkaGroup) {
	var places []topicPartition
	for _, g := range groups {
		for _, p := range g.Partitions {
			if s.hasLeader(p) {
				places = append(places, topicPartition{p.Topic, p.Partition})
			}
		}
	}
	slices.SortFunc(places, comparePartitions)
	places = slices.Compact(places)
	starts, ends := make([]topiclog.Cursor, len(places)), make([]topiclog.Cursor, len(places))
	faults := s.forEach(places, func(i int) (err error) {
		starts[i], ends[i], err = s.logs.Bounds(ctx, places[i].topic, places[i].partition)
		return err
	})
	for i := range groups {
		g := &groups[i]
		spent := 0
		for j, p := range g.Partitions {
			if len(g.Topics) == 0 || g.Topics[len(g.Topics)-1] != p.Topic {
				g.Topics = append(g.Topics, p.Topic)
			}
			switch at, found := slices.BinarySearchFunc(places, topicPartition{p.Topic, p.Partition}, comparePartitions); {
			case p.Offset == nil && (!s.exists(p) || s.topics[p.Topic].Partitions[p.Partition].State == topic.Starting): // it has no events
			case !found || faults[at] != nil:
				g.Unknown++
			case p.Offset == nil: // only its member knows whether it has begun at the start or at the end
				if starts[at].Offset < ends[at].Offset {
					g.Unknown++
					g.Uncommitted++
				}
			default:
				lag := ends[at].Offset - min(max(*p.Offset, starts[at].Offset), ends[at].Offset)
				g.Partitions[j].Lag = &lag
				g.Lag += lag
				if *p.Offset < starts[at].Offset {
					spent++
				}
			}
		}
		s.noteDisplaced(ctx, g)
		s.noteRestores(ctx, g)
		s.isSpent[g.Name] = g.Problem == "" && g.Stopped == "" && spent == len(g.Partitions)
	}
}

func (s *survey) exists(p client.KafkaGroupPartition) bool {
	return s.topics[p.Topic].Tracked && int(p.Partition) < len(s.topics[p.Topic].Partitions)
}

func (s *survey) hasLeader(p client.KafkaGroupPartition) bool {
	return s.exists(p) && s.topics[p.Topic].Partitions[p.Partition].Leader != 0
}

func summaryOf(name, owner, state string, generation int32, members int) client.KafkaGroup {
	return client.KafkaGroup{Name: name, Owner: owner, State: state, Generation: generation, MemberCount: members, Topics: []string{}}
}

// List returns all groups with their lags. It has none if the cluster has never served Kafka's clients.
// The lags that aren't known when ctx ends are left out.
func (in *Inspector) List(ctx context.Context) ([]client.KafkaGroup, error) {
	groups := []client.KafkaGroup{}
	err := in.groups.List(ctx, func(name string, g *groupspb.Group) {
		groups = append(groups, summaryOf(name, g.Owner, StateOfGroup(g), generationOf(g), len(g.Members)))
	})
	if err != nil && !errors.Is(err, ringactor.ErrNotFound) {
		return nil, err
	}
	in.newSurvey().addLags(ctx, groups)
	return groups, nil
}

func (s *survey) addLags(ctx context.Context, groups []client.KafkaGroup) {
	var err error
	for i := range groups {
		if !errors.Is(err, ringactor.ErrUnavailable) { // or each of the others would wait as long
			groups[i].Partitions, err = s.listedPartitions(ctx, &groups[i])
		}
		if err != nil {
			groups[i].Problem = "its offsets can't be read: " + err.Error()
		}
	}
	s.measure(ctx, groups)
	for i := range groups {
		groups[i].Partitions = nil
	}
}

func (s *survey) listedPartitions(ctx context.Context, g *client.KafkaGroup) ([]client.KafkaGroupPartition, error) {
	if g.MemberCount == 0 {
		return s.offsetsOf(ctx, g.Name)
	}
	described, err := s.groups.Describe(ctx, g.Name)
	if err != nil {
		return nil, explainRead(g.Name, err)
	}
	return s.partitionsOf(ctx, g.Name, described)
}

// partitionsOf returns the partitions in which a group has offsets, and those that its members own, in order.
func (s *survey) partitionsOf(ctx context.Context, group string, described *groupspb.Answer) (all []client.KafkaGroupPartition, _ error) {
	committed, err := s.offsetsOf(ctx, group)
	if err != nil || described.ProtocolType != ConsumerProtocol {
		return committed, err
	}
	rows := map[topicPartition]client.KafkaGroupPartition{}
	for _, p := range committed {
		rows[topicPartition{p.Topic, p.Partition}] = p
	}
	for _, m := range described.Members {
		for name, partition := range Assigned(m.Assignment) {
			if p := (topicPartition{name, partition}); len(rows) < 2*MaxOffsets {
				rows[p] = client.KafkaGroupPartition{Topic: name, Partition: partition, Offset: rows[p].Offset, Member: m.Id}
			}
		}
	}
	for _, p := range slices.SortedFunc(maps.Keys(rows), comparePartitions) {
		if metadata.ValidTopicName(p.topic) == nil {
			if _, err := s.topic(ctx, p.topic); err != nil {
				return nil, err
			}
		}
		all = append(all, rows[p])
	}
	return all, nil
}

// Describe returns a group with its members and its partitions. The lags that aren't known when ctx ends are left out.
func (in *Inspector) Describe(ctx context.Context, name string) (*client.KafkaGroup, error) {
	a, err := in.groups.Describe(ctx, name)
	if err != nil {
		return nil, explainRead(name, err)
	}
	s := in.newSurvey()
	g := summaryOf(name, a.Owner, StateOf(a.Phase), a.Generation, len(a.Members))
	if a.ConsumerGroup != nil {
		g.State, g.Generation = StateOfGroup(a.ConsumerGroup), generationOf(a.ConsumerGroup)
	}
	for _, m := range a.Members {
		g.Members = append(g.Members, client.KafkaMember{ID: m.Id, Instance: m.Instance, Client: m.Client, Host: m.Host})
	}
	if g.Partitions, err = s.partitionsOf(ctx, name, a); err != nil {
		return nil, err
	}
	measured := []client.KafkaGroup{g}
	s.measure(ctx, measured)
	return &measured[0], nil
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
