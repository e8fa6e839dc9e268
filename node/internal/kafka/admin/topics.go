package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/kafkasettings"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/cluster"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/errcode"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/meters"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/wire"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// CreateTopics serves versions 0 to 7 (KIP-4).
//
// Kafka creates each topic by itself, with the broker's default where the partitions or the replication factor are -1 (KIP-464).
// From version 5 on the response has the topic's settings (KIP-525), and from version 7 on its id (KIP-516).
//
// We differ in these points:
//   - An assignment of replicas is refused, because the cluster places them itself.
//   - We wait for the change to be committed, even if the request's timeout is 0.
//   - A setting with a null value gets its default, and a name may differ from another only in dots and underscores.
//   - A request that only validates gets no id.
//   - A team gets POLICY_VIOLATION beyond its share, and an admin may ask for more partitions than Kafka allows.
func (h *Handlers) CreateTopics(c *wire.Call, r *kmsg.CreateTopicsRequest, out *kmsg.CreateTopicsResponse) {
	wanted, checkOnce := withoutRepeats(r.Topics, func(t kmsg.CreateTopicsRequestTopic) string { return t.Topic })
	room, err := reserveConfigs(c, len(wanted))
	if err != nil {
		return
	}
	ctx, cancel := adminContext(c, r.TimeoutMillis)
	defer cancel()
	for _, t := range wanted {
		var created newTopic
		err := changeTopic(c, t.Topic, "", r.ValidateOnly, func() (err error) {
			if err := checkOnce(t); err != nil {
				return err
			}
			for _, setting := range t.Configs {
				if err := checkMaySet(c, t.Topic, setting.Name); err != nil {
					return err
				}
			}
			created, err = h.createTopic(ctx, c, t, r.ValidateOnly)
			return err
		})
		answer := kmsg.NewCreateTopicsResponseTopic()
		answer.Topic, answer.Configs = t.Topic, []kmsg.CreateTopicsResponseTopicConfig{}
		answer.ErrorCode, answer.ErrorMessage = errcode.Of(err, kerr.RequestTimedOut), errcode.Message(err)
		if err == nil && r.Version >= 5 { // the topic exists even if it can't be described
			answer.ConfigErrorCode = errcode.Of(h.describeNew(ctx, created, &room, &answer), kerr.RequestTimedOut)
		}
		out.Topics = append(out.Topics, answer)
	}
}

// newTopic is a topic that has been created, or that would have been.
type newTopic struct {
	kafkasettings.Topic
	partitions int
	exists     bool
}

func (h *Handlers) createTopic(ctx context.Context, c *wire.Call, t kmsg.CreateTopicsRequestTopic,
	onlyCheck bool) (newTopic, error) {
	view, defaults := h.Brokers.Current(), h.Node.Config()
	factor := cmp.Or(max(int(t.ReplicationFactor), 0), defaults.Partitioning.ReplicationFactor)
	in := h.inheritance()
	settings, err := newSettings(t.Configs, factor, in)
	// Frameworks create their topics at each start, and go on only after "already exists", so that comes first.
	if err := cmp.Or(h.checkNameIsFree(ctx, t.Topic), err, checkPlacement(view, t, factor)); err != nil {
		return newTopic{}, err
	}
	created := newTopic{Topic: settings.Topic, partitions: cmp.Or(max(int(t.NumPartitions), 0), defaults.Kafka.CreatePartitions, 1), exists: !onlyCheck}
	created.Settings = kafkasettings.WithDefaults(settings.Settings, defaults.LogDefaults, false) // as the controller will add them
	if onlyCheck {
		if err := h.checkNewTiering(t.Topic, created.Topic); err != nil {
			return newTopic{}, err
		}
	}
	config := topic.Config{
		Partitions:        created.partitions,
		ReplicationFactor: max(int(t.ReplicationFactor), 0),
		MinInSync:         updateOf(settings).MinInSync,
		UncleanElection:   settings.UncleanElection,
		Settings:          new(topic.Settings(settings.Settings)),
	}
	g := growth{topics: 1, partitions: created.partitions, factor: factor}
	create := func(topics *topic.Client) error { return topics.Create(ctx, t.Topic, config) }
	return created, asConfigError(h.addWithinShare(ctx, c, g, onlyCheck, create))
}

// CreateWithDefaults creates a topic on its first use. The caller checks the client's role, and audits the change.
func (h *Handlers) CreateWithDefaults(c *wire.Call, name string, partitions int) error {
	t := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: int32(partitions), ReplicationFactor: -1}
	_, err := h.createTopic(c.Ctx, c, t, false)
	return err
}

func (h *Handlers) checkNameIsFree(ctx context.Context, name string) error {
	if err := cluster.CheckName(name); err != nil {
		return err
	}
	s, err := h.Topics.Confirmed(ctx)
	if err == nil && s.HasTopic(name) {
		return &partition.Error{Code: partition.CodeAlreadyExists, Message: fmt.Sprintf("topic %q already exists", name)}
	}
	return err
}

func checkPlacement(v *cluster.View, t kmsg.CreateTopicsRequestTopic, factor int) error {
	switch {
	case !v.Stores(t.Topic):
		return errcode.Refuse(kerr.PolicyViolation, "no node would store the events of a topic with this name: see the setting logs.topics")
	case len(t.ReplicaAssignment) > 0:
		return errAssignment
	case t.ReplicationFactor == 0 || t.ReplicationFactor < -1:
		return errcode.Refuse(kerr.InvalidReplicationFactor, "the replication factor is %d, want at least 1, or -1 for the default", t.ReplicationFactor)
	case t.NumPartitions == 0 || t.NumPartitions < -1 || t.NumPartitions > metadata.MaxPartitions:
		return errcode.Refuse(kerr.InvalidPartitions, "the topic has %d partitions, want 1 to %d", t.NumPartitions, metadata.MaxPartitions)
	case factor > v.State.NodeCount():
		return errcode.Refuse(kerr.InvalidReplicationFactor, "the replication factor is %d, and the cluster has %d nodes", factor, v.State.NodeCount())
	}
	return nil
}

// describeNew adds a new topic's id, size and settings to its answer.
func (h *Handlers) describeNew(ctx context.Context, t newTopic, room *configsRoom, answer *kmsg.CreateTopicsResponseTopic) error {
	if t.exists {
		d, _, err := h.Topics.Outline(ctx, answer.Topic)
		if err != nil {
			return err
		}
		answer.TopicID = cluster.UUIDOf(d.ID)
		t.Topic = cluster.SettingsOf(d)
	}
	answer.NumPartitions, answer.ReplicationFactor = int32(t.partitions), int16(t.ReplicationFactor)
	configs := topicConfigs(t.Topic, h.inheritance())
	if err := room.take(len(configs)*configCost + encodedSize(configs)); err != nil {
		h.Meters.Refused(meters.TooLarge)
		return err
	}
	for _, s := range configs {
		answer.Configs = append(answer.Configs, kmsg.CreateTopicsResponseTopicConfig{Name: s.Name, Value: s.Value, Source: int8(s.Source)})
	}
	return nil
}

// DeleteTopics serves versions 0 to 6 (KIP-4).
//
// Kafka deletes each topic by its name, or from version 6 on by its id (KIP-516).
//
// We do the same. A protected topic gets TOPIC_DELETION_DISABLED, and one that is no log counts as unknown.
func (h *Handlers) DeleteTopics(c *wire.Call, r *kmsg.DeleteTopicsRequest, out *kmsg.DeleteTopicsResponse) {
	ctx, cancel := adminContext(c, r.TimeoutMillis)
	defer cancel()
	for _, name := range r.TopicNames {
		r.Topics = append(r.Topics, kmsg.DeleteTopicsRequestTopic{Topic: &name})
	}
	wanted, checkOnce := withoutRepeats(r.Topics, func(t kmsg.DeleteTopicsRequestTopic) string { return string(t.TopicID[:]) + *cmp.Or(t.Topic, new("")) })
	names, lookupErr := h.namesByID(ctx, c, wanted)
	for _, t := range wanted {
		answer := kmsg.DeleteTopicsResponseTopic{Topic: t.Topic, TopicID: t.TopicID}
		err := checkOnce(t)
		switch hasID := t.TopicID != [16]byte{}; {
		case err != nil:
		case hasID == (t.Topic != nil):
			err = errcode.Refuse(kerr.InvalidRequest, "give either the name or the id of a topic")
		case !hasID:
			err = changeTopic(c, *t.Topic, "", false, func() error { return h.deleteByName(ctx, &answer) })
		case names[t.TopicID] != "":
			answer.Topic = new(names[t.TopicID])
			err = changeTopic(c, *answer.Topic, "", false, func() error { return h.deleteByID(ctx, *answer.Topic, t.TopicID) })
		default:
			err = cmp.Or[error](lookupErr, kerr.UnknownTopicID)
		}
		answer.ErrorCode, answer.ErrorMessage = errcode.Of(err, kerr.RequestTimedOut), errcode.Message(err)
		out.Topics = append(out.Topics, answer)
	}
}

// namesByID leaves out the topics that the client may not see, so that an id doesn't give a name away.
func (h *Handlers) namesByID(ctx context.Context, c *wire.Call, wanted []kmsg.DeleteTopicsRequestTopic) (map[[16]byte]string, error) {
	if !slices.ContainsFunc(wanted, func(t kmsg.DeleteTopicsRequestTopic) bool { return t.Topic == nil }) {
		return nil, nil
	}
	if c.Principal.Role == "" {
		return nil, c.Forbid(kerr.TopicAuthorizationFailed, "")
	}
	// An old copy won't do, because a client takes an unknown id for a topic that is gone.
	s, err := h.Topics.Confirmed(ctx)
	if err != nil {
		return nil, err
	}
	names := map[[16]byte]string{}
	for t := range s.Logs(c) {
		names[[16]byte(t.Id)] = t.Name
	}
	return names, nil
}

func (h *Handlers) deleteByName(ctx context.Context, answer *kmsg.DeleteTopicsResponseTopic) error {
	d, _, err := h.Topics.Outline(ctx, *answer.Topic) // it must not reach a hidden topic
	if err != nil {
		return unknownIfInvalid(err)
	}
	answer.TopicID = cluster.UUIDOf(d.ID)
	return asDeletionError(h.inTurn(ctx, func() error { return h.Node.Topics().Delete(ctx, d.Name) }))
}

// deleteByID passes the id on to the controller, so that it never deletes a later topic with the same name.
func (h *Handlers) deleteByID(ctx context.Context, name string, id [16]byte) error {
	if err := h.Changes.Take(ctx); err != nil {
		return err
	}
	defer h.Changes.Release()
	system := h.Node.System()
	answer, err := live.Ask(ctx, system, system.NewLocalPID(actors.NameRing), &partition.DeleteTopic{Name: name, Id: id[:]})
	if failure, ok := answer.(*partition.Failed); ok {
		err = failure.AsError()
	}
	if errors.Is(err, partition.ErrNotFound) {
		return kerr.UnknownTopicID
	}
	return asDeletionError(err)
}

func asDeletionError(err error) error {
	if errors.Is(err, partition.ErrInvalid) { // the topic is protected
		return errcode.Refuse(kerr.TopicDeletionDisabled, "%v", err)
	}
	return err
}

// unknownIfInvalid is for the requests in which Kafka looks a name up without checking it.
func unknownIfInvalid(err error) error {
	if errors.Is(err, kerr.InvalidTopicException) {
		return cluster.ErrNoTopic
	}
	return err
}

// CreatePartitions serves versions 0 to 3 (KIP-195).
//
// Kafka grows a topic to the given number of partitions, and optionally takes the brokers for the new ones.
//
// We refuse such an assignment, because the cluster places replicas itself.
func (h *Handlers) CreatePartitions(c *wire.Call, r *kmsg.CreatePartitionsRequest, out *kmsg.CreatePartitionsResponse) {
	ctx, cancel := adminContext(c, r.TimeoutMillis)
	defer cancel()
	wanted, checkOnce := withoutRepeats(r.Topics, func(t kmsg.CreatePartitionsRequestTopic) string { return t.Topic })
	for _, t := range wanted {
		err := changeTopic(c, t.Topic, fmt.Sprintf("%d partitions", t.Count), r.ValidateOnly, func() error {
			if err := checkOnce(t); err != nil {
				return err
			}
			outline, partitions, err := h.Topics.Outline(ctx, t.Topic)
			switch {
			case err != nil:
				return unknownIfInvalid(err)
			case int(t.Count) <= partitions || t.Count > metadata.MaxPartitions:
				return errcode.Refuse(kerr.InvalidPartitions, "the topic has %d partitions, and can only grow, up to %d",
					partitions, metadata.MaxPartitions)
			case len(t.Assignment) > 0:
				return errAssignment
			}
			g := growth{partitions: int(t.Count) - partitions, factor: outline.ReplicationFactor}
			return h.addWithinShare(ctx, c, g, r.ValidateOnly, func(topics *topic.Client) error {
				return topics.AddPartitions(ctx, t.Topic, int(t.Count))
			})
		})
		out.Topics = append(out.Topics, kmsg.CreatePartitionsResponseTopic{Topic: t.Topic, ErrorCode: errcode.Of(err, kerr.RequestTimedOut), ErrorMessage: errcode.Message(err)})
	}
}
