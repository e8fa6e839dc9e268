package kafkagroups

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// ErrHasMembers refuses a reset. Members keep their positions in memory, so their next commits would undo it.
var ErrHasMembers = errors.New("the group has members: stop its consumers, and wait until they have left or their sessions are over")

// explain turns a group's refusal into an error for an operator.
func explain(group string, err error) error {
	switch {
	case errors.Is(err, NoSuchGroup), errors.Is(err, ringactor.ErrNotFound):
		return fmt.Errorf("%w: Kafka's clients have no group %q", ringactor.ErrNotFound, group)
	case errors.Is(err, InvalidGroup):
		return fmt.Errorf("%w: %.70q is no name for a group: want 1 to %d bytes of UTF-8", ringactor.ErrInvalid, group, MaxName)
	case errors.Is(err, UnknownMember), errors.Is(err, NotEmpty):
		return ErrHasMembers
	case errors.Is(err, TooManyGroups):
		return fmt.Errorf("%w: the cluster already has %d groups", ringactor.ErrInvalid, MaxGroups)
	case errors.Is(err, Loading):
		return fmt.Errorf("%w: the groups are still being counted: try again", ringactor.ErrUnavailable)
	case errors.Is(err, TooManyOffsets):
		return fmt.Errorf("%w: these are too many offsets for one group, or for one reset", ringactor.ErrInvalid)
	}
	return err
}

// explainRead is explain for a request that can have had no effect.
func explainRead(group string, err error) error {
	if errors.Is(err, ringactor.ErrUnknownOutcome) {
		return fmt.Errorf("%w: group %q hasn't answered in time", ringactor.ErrUnavailable, group)
	}
	return explain(group, err)
}

// Delete removes a group with its offsets. The group must have no members.
func (in *Inspector) Delete(ctx context.Context, name string) error {
	a, err := in.groups.ask(ctx, name, &groupspb.Describe{}) // so that an outage leaves no doubt about the outcome
	if err != nil {
		return explainRead(name, err)
	}
	err = explain(name, in.groups.Delete(ctx, name))
	isRefused := errors.Is(err, ErrHasMembers) || errors.Is(err, ringactor.ErrNotFound)
	if err != nil && !isRefused && a.ShareGroup != nil { // its delivery state is deleted key by key
		return fmt.Errorf("%w: the group may be deleted in part, so repeat this: %s", ringactor.ErrUnknownOutcome, err.Error())
	}
	return err
}

// Reset moves all the offsets that r names, or none. The group must have no members.
func (in *Inspector) Reset(ctx context.Context, name string, r client.ResetKafkaGroup) (*client.KafkaGroupReset, error) {
	to := r.To
	if given := slices.DeleteFunc([]bool{to.Start, to.End, to.Time != nil, to.Offset != nil}, func(set bool) bool { return !set }); len(given) != 1 {
		return nil, fmt.Errorf("%w: want exactly one of start, end, time and offset", ringactor.ErrInvalid)
	}
	switch a, err := in.groups.Describe(ctx, name); {
	case errors.Is(err, NoSuchGroup) && r.Topic != "":
	case err != nil:
		return nil, explainRead(name, err)
	case len(a.Members) > 0, len(a.ShareGroup.GetMembers()) > 0:
		return nil, ErrHasMembers
	case a.ShareGroup != nil:
		return in.resetShare(ctx, name, r)
	case a.IsMarked: // so that the reset also covers a topic whose first offsets are on their way
		if err := in.groups.awaitDeliveries(ctx, name); err != nil {
			return nil, err
		}
	}
	s := in.newSurvey()
	before, err := s.offsetsOf(ctx, name)
	if err != nil {
		return nil, err
	}
	places, err := s.placesFor(ctx, r, before)
	if err != nil {
		return nil, err
	}
	moves := make([]client.KafkaOffsetMove, len(places))
	for _, err := range s.forEach(places, func(i int) error {
		at, err := s.locate(ctx, places[i], to)
		moves[i] = client.KafkaOffsetMove{Topic: places[i].topic, Partition: places[i].partition, To: at}
		return err
	}) {
		if err != nil {
			return nil, fmt.Errorf("no offset was moved: %w", err)
		}
	}
	for _, p := range before {
		if i, found := slices.BinarySearchFunc(places, topicPartition{p.Topic, p.Partition}, comparePartitions); found {
			moves[i].From = p.Offset
		}
	}
	if !to.DryRun {
		if err := in.groups.Commit(ctx, name, &groupspb.Caller{Generation: -1}, s.commitOf(moves)...); err != nil {
			return nil, explain(name, err)
		}
	}
	return &client.KafkaGroupReset{Moves: moves, DryRun: to.DryRun}, nil
}

// placesFor returns the partitions that a reset moves, in order.
func (s *survey) placesFor(ctx context.Context, r client.ResetKafkaGroup, committed []client.KafkaGroupPartition) ([]topicPartition, error) {
	names := []string{r.Topic}
	if r.Topic == "" {
		names = nil
		for _, p := range committed {
			names = append(names, p.Topic)
		}
		names = slices.Compact(names)
	}
	switch {
	case len(names) == 0:
		return nil, fmt.Errorf("%w: the group has no offsets yet, so name a topic", ringactor.ErrInvalid)
	case len(names) > 1 && len(r.To.Partitions) > 0:
		return nil, fmt.Errorf("%w: the group has offsets in %d topics, so name the topic of the partition", ringactor.ErrInvalid, len(names))
	}
	var places []topicPartition
	for _, name := range names {
		t, err := s.topic(ctx, name)
		if err != nil {
			return nil, err
		}
		if !t.Tracked {
			return nil, fmt.Errorf("%w: there is no log %.70q", ringactor.ErrNotFound, name)
		}
		if len(r.To.Partitions) > 0 && int64(slices.Max(r.To.Partitions)) >= int64(len(t.Partitions)) {
			return nil, fmt.Errorf("%w: topic %q has no partition %d", ringactor.ErrNotFound, name, slices.Max(r.To.Partitions))
		}
		for _, p := range t.Partitions {
			if len(r.To.Partitions) == 0 || slices.Contains(r.To.Partitions, p.Key.Partition) {
				places = append(places, topicPartition{name, p.Key.Partition})
			}
		}
	}
	if r.To.Offset != nil && len(places) > 1 {
		return nil, fmt.Errorf("%w: an offset belongs to one partition, so name that partition", ringactor.ErrInvalid)
	}
	return places, nil
}

// locate returns the offset for a target.
func (s *survey) locate(ctx context.Context, p topicPartition, to client.ResetConsumer) (uint64, error) {
	if to.Time != nil {
		at, err := s.logs.Seek(ctx, p.topic, p.partition, *to.Time)
		if err != nil {
			return 0, err
		}
		return s.firstReadable(ctx, p, at), nil
	}
	switch start, end, err := s.logs.Bounds(ctx, p.topic, p.partition); {
	case err != nil || to.End:
		return end.Offset, err
	case to.Start:
		return s.firstReadable(ctx, p, start), nil
	case *to.Offset < start.Offset || *to.Offset > end.Offset:
		return 0, fmt.Errorf("%w: the offset is %d, but %s/%d goes from %d to %d", ringactor.ErrInvalid, *to.Offset, p.topic, p.partition, start.Offset, end.Offset)
	}
	return *to.Offset, nil
}

// firstReadable goes past the events whose loss was accepted. It leaves other errors to the group's consumers.
func (s *survey) firstReadable(ctx context.Context, p topicPartition, at topiclog.Cursor) uint64 {
	for {
		_, err := readOne(ctx, s.logs, p.topic, p.partition, at)
		lost, ok := errors.AsType[*topiclog.LostError](err)
		if !ok {
			return at.Offset
		}
		at = lost.Next
	}
}

func (s *survey) commitOf(moves []client.KafkaOffsetMove) (topics []*groupspb.TopicOffsets) {
	var last *groupspb.TopicOffsets
	var epoch uint64
	for _, m := range moves {
		if last.GetTopic() != m.Topic {
			last = &groupspb.TopicOffsets{Topic: m.Topic, TopicId: s.topics[m.Topic].ID}
			topics = append(topics, last)
			epoch = HighestEpoch(s.topics[m.Topic].Partitions)
		}
		last.Offsets = append(last.Offsets, &groupspb.Offset{Partition: int32(m.Partition), Offset: int64(m.To), Epoch: epoch}) //nolint:gosec // neither gets that large
	}
	return topics
}
