package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/kafkasettings"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

func init() {
	on(0, 7, (*call).createTopics)
	on(0, 6, (*call).deleteTopics)
	on(0, 3, (*call).createPartitions)
}

const (
	// A change is committed before it is answered, even if the client doesn't want to wait.
	minAdminTimeout, maxAdminTimeout = 5 * time.Second, time.Minute
	// alterTimeout is for the requests that name no timeout. Java's client waits for 30 seconds.
	alterTimeout = 25 * time.Second
	// adminEntryBytes is the size of a topic's entry in an answer, with a short error but without its name and settings.
	adminEntryBytes = 64
)

var (
	errAssignment = refuse(kerr.InvalidReplicaAssignment, `the cluster places replicas itself: move them afterwards with "rivven-node topics reassign"`)
	errRepeated   = refuse(kerr.InvalidRequest, "the request names this topic twice")
)

func (c *call) adminContext(timeoutMillis int32) (context.Context, context.CancelFunc) {
	return context.WithTimeout(c.ctx, min(max(time.Duration(timeoutMillis)*time.Millisecond, minAdminTimeout), maxAdminTimeout))
}

// change checks the role, makes a change to a topic, and audits it unless the client only wanted it checked.
func (c *call) change(name, detail string, onlyCheck bool, do func() error) error {
	if !c.principal.Role.MayManage(name) {
		return c.forbid(kerr.TopicAuthorizationFailed, name)
	}
	err := do()
	if !onlyCheck && !errors.Is(err, kerr.TopicAuthorizationFailed) { // forbid has audited that
		c.audit(name, codeOf(err, kerr.RequestTimedOut), detail)
	}
	return err
}

// withoutRepeats returns the first entry with each key, and a function that refuses an entry whose key came several
// times. Kafka follows none of those, because they may contradict each other.
func withoutRepeats[Entry any](entries []Entry, keyOf func(Entry) string) (distinct []Entry, checkOnce func(Entry) error) {
	counts := map[string]int{}
	for _, e := range entries {
		key := keyOf(e)
		counts[key]++
		if counts[key] == 1 {
			distinct = append(distinct, e)
		}
	}
	return distinct, func(e Entry) error {
		if counts[keyOf(e)] > 1 {
			return errRepeated
		}
		return nil
	}
}

func (c *call) createTopics(r *kmsg.CreateTopicsRequest, out *kmsg.CreateTopicsResponse) {
	wanted, checkOnce := withoutRepeats(r.Topics, func(t kmsg.CreateTopicsRequestTopic) string { return t.Topic })
	room, err := c.reserveConfigs(len(wanted))
	if err != nil {
		return
	}
	ctx, cancel := c.adminContext(r.TimeoutMillis)
	defer cancel()
	for _, t := range wanted {
		var created newTopic
		err := c.change(t.Topic, "", r.ValidateOnly, func() (err error) {
			if err := checkOnce(t); err != nil {
				return err
			}
			for _, setting := range t.Configs {
				if err := c.checkMaySet(t.Topic, setting.Name); err != nil {
					return err
				}
			}
			created, err = c.createTopic(ctx, t, r.ValidateOnly)
			return err
		})
		answer := kmsg.NewCreateTopicsResponseTopic()
		answer.Topic, answer.Configs = t.Topic, []kmsg.CreateTopicsResponseTopicConfig{}
		answer.ErrorCode, answer.ErrorMessage = codeOf(err, kerr.RequestTimedOut), messageOf(err)
		if err == nil && r.Version >= 5 { // the topic exists even if it can't be described
			answer.ConfigErrorCode = codeOf(c.describeNew(ctx, created, &room, &answer), kerr.RequestTimedOut)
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

func (c *call) createTopic(ctx context.Context, t kmsg.CreateTopicsRequestTopic, onlyCheck bool) (newTopic, error) {
	view, defaults := c.brokers.view.Load(), c.Node.Config()
	factor := cmp.Or(max(int(t.ReplicationFactor), 0), defaults.Partitioning.ReplicationFactor)
	settings, err := newSettings(t.Configs, factor, c.inheritance())
	// Frameworks create their topics at each start, and go on only after "already exists", so that comes first.
	if err := cmp.Or(c.checkNameIsFree(ctx, t.Topic), err, view.checkPlacement(t, factor)); err != nil {
		return newTopic{}, err
	}
	created := newTopic{Topic: settings.Topic, partitions: cmp.Or(max(int(t.NumPartitions), 0), defaults.Kafka.CreatePartitions, 1), exists: !onlyCheck}
	created.Settings = kafkasettings.WithDefaults(settings.Settings, defaults.LogDefaults, false) // as the controller will add them
	if onlyCheck {
		return created, nil
	}
	return created, asConfigError(c.Node.Topics().Create(ctx, t.Topic, topic.Config{
		Partitions: created.partitions, ReplicationFactor: max(int(t.ReplicationFactor), 0), MinInSync: updateOf(settings).MinInSync,
		UncleanElection: settings.UncleanElection, Settings: new(topic.Settings(settings.Settings)),
	}))
}

func (c *call) checkNameIsFree(ctx context.Context, name string) error {
	if err := metadata.ValidTopicName(name); err != nil {
		return refuse(kerr.InvalidTopicException, "%v", err)
	}
	_, err := c.Node.Topics().Describe(ctx, name)
	switch {
	case err == nil:
		return &partition.Error{Code: partition.CodeAlreadyExists, Message: fmt.Sprintf("topic %q already exists", name)}
	case errors.Is(err, partition.ErrNotFound):
		return nil
	}
	return err
}

func (v *brokerView) checkPlacement(t kmsg.CreateTopicsRequestTopic, factor int) error {
	switch {
	case !v.stores(t.Topic):
		return refuse(kerr.PolicyViolation, "no node would store the events of a topic with this name: see the setting logs.topics")
	case len(t.ReplicaAssignment) > 0:
		return errAssignment
	case t.ReplicationFactor == 0 || t.ReplicationFactor < -1:
		return refuse(kerr.InvalidReplicationFactor, "the replication factor is %d, want at least 1, or -1 for the default", t.ReplicationFactor)
	case t.NumPartitions == 0 || t.NumPartitions < -1 || t.NumPartitions > metadata.MaxPartitions:
		return refuse(kerr.InvalidPartitions, "the topic has %d partitions, want 1 to %d", t.NumPartitions, metadata.MaxPartitions)
	case factor > v.state.NodeCount():
		return refuse(kerr.InvalidReplicationFactor, "the replication factor is %d, and the cluster has %d nodes", factor, v.state.NodeCount())
	}
	return nil
}

// describeNew adds a new topic's id, size and settings to its answer.
func (c *call) describeNew(ctx context.Context, t newTopic, room *configsRoom, answer *kmsg.CreateTopicsResponseTopic) error {
	if t.exists {
		d, err := describe(ctx, c.Node.Topics(), answer.Topic)
		if err != nil {
			return err
		}
		answer.TopicID = uuidOf(d.ID)
		t.Topic = settingsOf(d)
	}
	answer.NumPartitions, answer.ReplicationFactor = int32(t.partitions), int16(t.ReplicationFactor)
	configs := topicConfigs(t.Topic, c.inheritance())
	if err := room.take(len(configs)*configCost + encodedSize(configs)); err != nil {
		c.meters.refused(tooLarge)
		return err
	}
	for _, s := range configs {
		answer.Configs = append(answer.Configs, kmsg.CreateTopicsResponseTopicConfig{Name: s.Name, Value: s.Value, Source: int8(s.Source)})
	}
	return nil
}

func (c *call) deleteTopics(r *kmsg.DeleteTopicsRequest, out *kmsg.DeleteTopicsResponse) {
	ctx, cancel := c.adminContext(r.TimeoutMillis)
	defer cancel()
	for _, name := range r.TopicNames {
		r.Topics = append(r.Topics, kmsg.DeleteTopicsRequestTopic{Topic: &name})
	}
	wanted, checkOnce := withoutRepeats(r.Topics, func(t kmsg.DeleteTopicsRequestTopic) string { return string(t.TopicID[:]) + *cmp.Or(t.Topic, new("")) })
	names, lookupErr := c.namesByID(ctx, wanted)
	for _, t := range wanted {
		answer := kmsg.DeleteTopicsResponseTopic{Topic: t.Topic, TopicID: t.TopicID}
		err := checkOnce(t)
		switch hasID := t.TopicID != [16]byte{}; {
		case err != nil:
		case hasID == (t.Topic != nil):
			err = refuse(kerr.InvalidRequest, "give either the name or the id of a topic")
		case !hasID:
			err = c.change(*t.Topic, "", false, func() error { return c.deleteByName(ctx, &answer) })
		case names[t.TopicID] != "":
			answer.Topic = new(names[t.TopicID])
			err = c.change(*answer.Topic, "", false, func() error { return c.deleteByID(ctx, *answer.Topic, t.TopicID) })
		default:
			err = cmp.Or[error](lookupErr, kerr.UnknownTopicID)
		}
		answer.ErrorCode, answer.ErrorMessage = codeOf(err, kerr.RequestTimedOut), messageOf(err)
		out.Topics = append(out.Topics, answer)
	}
}

// namesByID leaves out the topics that the client may not see, so that an id doesn't give a name away.
func (c *call) namesByID(ctx context.Context, wanted []kmsg.DeleteTopicsRequestTopic) (map[[16]byte]string, error) {
	if !slices.ContainsFunc(wanted, func(t kmsg.DeleteTopicsRequestTopic) bool { return t.Topic == nil }) {
		return nil, nil
	}
	if c.principal.Role == "" {
		return nil, c.forbid(kerr.TopicAuthorizationFailed, "")
	}
	// Without the majority, eachTopic would use an old copy, and a client takes an unknown id for a topic that is gone.
	if _, _, err := c.Node.Topics().List(ctx, topic.Page{Limit: 1}); err != nil {
		return nil, err
	}
	if err := c.reserve(c.topics.countPartitions(nil, true, c.mayDescribe) * partitionCost); err != nil {
		return nil, err
	}
	names := map[[16]byte]string{}
	return names, c.eachTopic(func(d topic.Description) { names[uuidOf(d.ID)] = d.Name })
}

func (c *call) deleteByName(ctx context.Context, answer *kmsg.DeleteTopicsResponseTopic) error {
	d, err := describe(ctx, c.Node.Topics(), *answer.Topic) // it must not reach a hidden topic
	if err != nil {
		return unknownIfInvalid(err)
	}
	answer.TopicID = uuidOf(d.ID)
	return asDeletionError(c.Node.Topics().Delete(ctx, d.Name))
}

// deleteByID passes the id on to the controller, so that it never deletes a later topic with the same name.
func (c *call) deleteByID(ctx context.Context, name string, id [16]byte) error {
	system := c.Node.System()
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
		return refuse(kerr.TopicDeletionDisabled, "%v", err)
	}
	return err
}

// unknownIfInvalid is for the requests in which Kafka looks a name up without checking it.
func unknownIfInvalid(err error) error {
	if errors.Is(err, kerr.InvalidTopicException) {
		return errNoTopic
	}
	return err
}

func (c *call) createPartitions(r *kmsg.CreatePartitionsRequest, out *kmsg.CreatePartitionsResponse) {
	ctx, cancel := c.adminContext(r.TimeoutMillis)
	defer cancel()
	wanted, checkOnce := withoutRepeats(r.Topics, func(t kmsg.CreatePartitionsRequestTopic) string { return t.Topic })
	for _, t := range wanted {
		err := c.change(t.Topic, fmt.Sprintf("%d partitions", t.Count), r.ValidateOnly, func() error {
			if err := checkOnce(t); err != nil {
				return err
			}
			switch d, err := describe(ctx, c.Node.Topics(), t.Topic); {
			case err != nil:
				return unknownIfInvalid(err)
			case int(t.Count) <= len(d.Partitions) || t.Count > metadata.MaxPartitions:
				return refuse(kerr.InvalidPartitions, "the topic has %d partitions, and can only grow, up to %d", len(d.Partitions), metadata.MaxPartitions)
			case len(t.Assignment) > 0:
				return errAssignment
			case r.ValidateOnly:
				return nil
			}
			return c.Node.Topics().AddPartitions(ctx, t.Topic, int(t.Count))
		})
		out.Topics = append(out.Topics, kmsg.CreatePartitionsResponseTopic{Topic: t.Topic, ErrorCode: codeOf(err, kerr.RequestTimedOut), ErrorMessage: messageOf(err)})
	}
}
