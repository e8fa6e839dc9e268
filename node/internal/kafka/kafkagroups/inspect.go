package kafkagroups

import (
	"cmp"
	"context"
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
)

// maxRows limits the partitions in the description of a group.
const maxRows = 2 * MaxOffsets

func summaryOf(name, owner, state string, generation int32, members int) client.KafkaGroup {
	return client.KafkaGroup{Name: name, Owner: owner, State: state, Generation: generation, MemberCount: members, Topics: []string{}}
}

// List returns the groups that read one of some topics, or all groups if it is given no topic. It has none if the cluster
// has never served Kafka's clients. The lags that aren't known when ctx ends are left out.
func (in *Inspector) List(ctx context.Context, topics ...string) ([]client.KafkaGroup, error) {
	groups := []client.KafkaGroup{}
	var shares []client.KafkaGroup
	err := in.groups.List(ctx, func(name string, g *groupspb.Group) {
		switch summary := summaryOf(name, g.Owner, StateOfGroup(g), generationOf(g), len(g.Members)); {
		case !in.seesGroup(name):
		case g.IsShare:
			shares = append(shares, summary)
		default:
			groups = append(groups, summary)
		}
	})
	if err != nil && !errors.Is(err, ringactor.ErrNotFound) {
		return nil, err
	}
	awaitShares := live.Ahead(in.groups.system, func() ([]client.KafkaGroup, error) {
		return in.measureShares(ctx, shares, topics), nil
	})
	if len(groups) > 0 {
		s, awaitTrends := in.newSurvey(), in.groups.askForTrends(ctx, "")
		groups = s.addLags(ctx, groups, slices.Sorted(slices.Values(topics)))
		s.addTrends(groups, awaitTrends())
	}
	shares, _ = awaitShares() // it has no error
	groups = append(groups, shares...)
	slices.SortFunc(groups, func(a, b client.KafkaGroup) int { return cmp.Compare(a.Name, b.Name) })
	return groups, nil
}

// reading is what a group has answered.
type reading struct {
	*client.KafkaGroup
	described *groupspb.Answer // nil for a group without members
	offsets   []*groupspb.TopicOffsets
	err       error
}

// topics iterates over the topics in which the group has offsets or assigned partitions. Names may repeat.
func (r *reading) topics(in *Inspector) iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, t := range r.offsets {
			if !yield(t.Topic) {
				return
			}
		}
		for p := range in.assignments(r.described) {
			if !yield(p.topic) {
				return
			}
		}
	}
}

func (r *reading) readsOneOf(in *Inspector, sorted []string) bool {
	for name := range r.topics(in) {
		if _, found := slices.BinarySearch(sorted, name); found {
			return true
		}
	}
	return false
}

// addLags measures groups in place. If it is given a sorted list of topics, it drops the groups that read none of them.
func (s *survey) addLags(ctx context.Context, groups []client.KafkaGroup, topics []string) []client.KafkaGroup {
	readings := s.readGroups(ctx, groups)
	if len(topics) > 0 {
		readings = slices.DeleteFunc(readings, func(r reading) bool { return r.err == nil && !r.readsOneOf(s.Inspector, topics) })
	}
	s.readTopics(ctx, readings)
	groups = groups[:len(readings)]
	var outage error
	for i, r := range readings {
		groups[i] = *r.KafkaGroup
		err := cmp.Or(r.err, outage)
		if err == nil {
			groups[i].Partitions, err = s.partitionsOf(ctx, r)
			if errors.Is(err, ringactor.ErrUnavailable) { // each of the others would wait as long for the metadata
				outage = err
			}
		}
		if err != nil {
			groups[i].Problem = "its offsets can't be read: " + err.Error()
		}
	}
	s.measure(ctx, groups)
	for i := range groups {
		groups[i].Partitions = nil
	}
	return groups
}

func (in *Inspector) readGroups(ctx context.Context, groups []client.KafkaGroup) []reading {
	readings := make([]reading, len(groups))
	for i, g := range groups {
		readings[i].KafkaGroup = &g
	}
	shares := divide(readings, readsAtOnce)
	in.inParallel(len(shares), func(share int) {
		var err error
		for i := range shares[share] {
			r := &shares[share][i]
			if !errors.Is(err, ringactor.ErrUnavailable) { // or each of the others would wait as long
				err = in.read(ctx, r)
			}
			r.err = err
		}
	})
	return readings
}

func (in *Inspector) read(ctx context.Context, r *reading) (err error) {
	if r.MemberCount > 0 {
		if r.described, err = in.groups.Describe(ctx, r.Name); err != nil {
			return explainRead(r.Name, err)
		}
	}
	r.offsets, err = in.readOffsets(ctx, r.Name)
	return err
}

// readTopics fills the cache. It runs after all groups have answered, so no offset is newer than what it reads of a topic.
// Whoever needs a topic that it couldn't read asks again, and gets the error.
func (s *survey) readTopics(ctx context.Context, readings []reading) {
	wanted := map[string]bool{}
	for i := range readings {
		for name := range readings[i].topics(s.Inspector) {
			wanted[name] = true
		}
	}
	shares := divide(slices.Sorted(maps.Keys(wanted)), readsAtOnce)
	found := make([][]topic.Description, len(shares))
	s.inParallel(len(shares), func(share int) {
		topics := topic.NewClient(s.groups.system)
		for _, name := range shares[share] {
			t, err := topics.Describe(ctx, name)
			if errors.Is(err, ringactor.ErrUnavailable) {
				return
			}
			if err == nil || errors.Is(err, ringactor.ErrNotFound) {
				t.Name = name
				found[share] = append(found[share], t)
			}
		}
	})
	for _, t := range slices.Concat(found...) {
		s.topics[t.Name] = t
	}
}

// assignments iterates over the partitions that the members of a group own, with the id of each member.
func (in *Inspector) assignments(described *groupspb.Answer) iter.Seq2[topicPartition, string] {
	return func(yield func(topicPartition, string) bool) {
		if described.GetProtocolType() != ConsumerProtocol {
			return
		}
		for _, m := range described.Members {
			for name, partition := range Assigned(m.Assignment) {
				if in.seesTopic(name) && !yield(topicPartition{name, partition}, m.Id) {
					return
				}
			}
		}
	}
}

// partitionsOf returns the partitions in which a group has offsets, and those that its members own, in order.
func (s *survey) partitionsOf(ctx context.Context, r reading) (all []client.KafkaGroupPartition, _ error) {
	committed, err := s.rowsOf(ctx, r.Name, r.offsets)
	if err != nil || r.described.GetProtocolType() != ConsumerProtocol {
		return committed, err
	}
	rows := map[topicPartition]client.KafkaGroupPartition{}
	for _, p := range committed {
		rows[topicPartition{p.Topic, p.Partition}] = p
	}
	for p, member := range s.assignments(r.described) {
		if len(rows) < maxRows {
			row := rows[p]
			row.Topic = p.topic
			row.Partition = p.partition
			row.Member = member
			rows[p] = row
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
	if a.ShareGroup != nil {
		return in.describeShare(ctx, name, a.ShareGroup)
	}
	s, awaitTrends := in.newSurvey(), in.groups.askForTrends(ctx, name)
	g := summaryOf(name, a.Owner, StateOf(a.Phase), a.Generation, len(a.Members))
	if a.ConsumerGroup != nil {
		g.State, g.Generation = StateOfGroup(a.ConsumerGroup), generationOf(a.ConsumerGroup)
	}
	for _, m := range a.Members {
		g.Members = append(g.Members, client.KafkaMember{ID: m.Id, Instance: m.Instance, Client: m.Client, Host: m.Host})
	}
	r := reading{KafkaGroup: &g, described: a}
	if r.offsets, err = in.readOffsets(ctx, name); err != nil {
		return nil, err
	}
	s.readTopics(ctx, []reading{r})
	if g.Partitions, err = s.partitionsOf(ctx, r); err != nil {
		return nil, err
	}
	measured := []client.KafkaGroup{g}
	s.measure(ctx, measured)
	s.addTrends(measured, awaitTrends())
	s.addUncommittedRows(&measured[0])
	return &measured[0], nil
}
