package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

func init() {
	on(0, 4, (*call).createTopics)
	on(0, 3, (*call).deleteTopics)
	on(0, 1, (*call).createPartitions)
	on(0, 2, (*call).describeConfigs)
}

const (
	// A change is committed before it is answered, even if the client doesn't want to wait.
	minAdminTimeout, maxAdminTimeout = 5 * time.Second, time.Minute
	// configsCost is the memory for the settings of one topic in an answer.
	configsCost = 2 << 10
)

var errAssignment = refuse(kerr.InvalidReplicaAssignment, `the cluster places replicas itself: move them afterwards with "rivven-node topics reassign"`)

func (c *call) adminContext(timeoutMillis int32) (context.Context, context.CancelFunc) {
	return context.WithTimeout(c.ctx, min(max(time.Duration(timeoutMillis)*time.Millisecond, minAdminTimeout), maxAdminTimeout))
}

// change checks the role, makes a change to a topic, and audits it unless the client only wanted it checked.
func (c *call) change(name, detail string, onlyCheck bool, do func() error) (code int16, message *string) {
	if !c.isAdmin() {
		err := c.forbid(kerr.TopicAuthorizationFailed, name)
		return codeOf(err, nil), messageOf(err)
	}
	err := do()
	code = codeOf(err, kerr.RequestTimedOut)
	if !onlyCheck {
		c.audit(name, code, detail)
	}
	return code, messageOf(err)
}

func (c *call) createTopics(r *kmsg.CreateTopicsRequest, out *kmsg.CreateTopicsResponse) {
	ctx, cancel := c.adminContext(r.TimeoutMillis)
	defer cancel()
	for _, t := range r.Topics {
		answer := kmsg.CreateTopicsResponseTopic{Topic: t.Topic}
		answer.ErrorCode, answer.ErrorMessage = c.change(t.Topic, "", r.ValidateOnly, func() error { return c.createTopic(ctx, t, r.ValidateOnly) })
		out.Topics = append(out.Topics, answer)
	}
}

func (c *call) createTopic(ctx context.Context, t kmsg.CreateTopicsRequestTopic, onlyCheck bool) error {
	view := c.brokers.view.Load()
	switch err := metadata.ValidTopicName(t.Topic); {
	case err != nil:
		return refuse(kerr.InvalidTopicException, "%v", err)
	case !view.stores(t.Topic):
		return refuse(kerr.PolicyViolation, "no node would store the events of a topic with this name: see the setting logs.topics")
	case len(t.ReplicaAssignment) > 0:
		return errAssignment
	case t.NumPartitions == 0 || t.NumPartitions < -1 || t.NumPartitions > metadata.MaxPartitions:
		return refuse(kerr.InvalidPartitions, "the topic has %d partitions, want 1 to %d", t.NumPartitions, metadata.MaxPartitions)
	case t.ReplicationFactor == 0 || t.ReplicationFactor < -1 || int(t.ReplicationFactor) > view.state.NodeCount():
		return refuse(kerr.InvalidReplicationFactor, "the replication factor is %d, and the cluster has %d nodes", t.ReplicationFactor, view.state.NodeCount())
	}
	cfg, err := configOf(t.Configs)
	if err != nil {
		return err
	}
	cfg.Partitions = cmp.Or(max(int(t.NumPartitions), 0), c.Node.Config().Kafka.CreatePartitions, 1)
	cfg.ReplicationFactor = max(int(t.ReplicationFactor), 0)
	if onlyCheck {
		_, err = c.Node.Topics().Describe(ctx, t.Topic)
		if errors.Is(err, partition.ErrNotFound) {
			return nil
		}
		return cmp.Or[error](err, kerr.TopicAlreadyExists)
	}
	err = c.Node.Topics().Create(ctx, t.Topic, cfg)
	if errors.Is(err, partition.ErrInvalid) {
		return refuse(kerr.InvalidConfig, "%v", err)
	}
	return err
}

func (c *call) deleteTopics(r *kmsg.DeleteTopicsRequest, out *kmsg.DeleteTopicsResponse) {
	ctx, cancel := c.adminContext(r.TimeoutMillis)
	defer cancel()
	for _, name := range r.TopicNames {
		code, _ := c.change(name, "", false, func() error {
			if _, err := describe(ctx, c.Node.Topics(), name); err != nil { // it must not reach a hidden topic
				return err
			}
			err := c.Node.Topics().Delete(ctx, name)
			if errors.Is(err, partition.ErrInvalid) { // it is protected
				return kerr.TopicDeletionDisabled
			}
			return err
		})
		out.Topics = append(out.Topics, kmsg.DeleteTopicsResponseTopic{Topic: &name, ErrorCode: code})
	}
}

func (c *call) createPartitions(r *kmsg.CreatePartitionsRequest, out *kmsg.CreatePartitionsResponse) {
	ctx, cancel := c.adminContext(r.TimeoutMillis)
	defer cancel()
	for _, t := range r.Topics {
		answer := kmsg.CreatePartitionsResponseTopic{Topic: t.Topic}
		answer.ErrorCode, answer.ErrorMessage = c.change(t.Topic, fmt.Sprintf("%d partitions", t.Count), r.ValidateOnly, func() error {
			switch d, err := describe(ctx, c.Node.Topics(), t.Topic); {
			case err != nil:
				return err
			case len(t.Assignment) > 0:
				return errAssignment
			case int(t.Count) <= len(d.Partitions) || t.Count > metadata.MaxPartitions:
				return refuse(kerr.InvalidPartitions, "the topic has %d partitions, and can only grow, up to %d", len(d.Partitions), metadata.MaxPartitions)
			case r.ValidateOnly:
				return nil
			}
			return c.Node.Topics().AddPartitions(ctx, t.Topic, int(t.Count))
		})
		out.Topics = append(out.Topics, answer)
	}
}

func (c *call) describeConfigs(r *kmsg.DescribeConfigsRequest, out *kmsg.DescribeConfigsResponse) {
	if c.reserve(len(r.Resources)*configsCost) != nil {
		return
	}
	reader := &freshReader{client: c.Node.Topics()}
	for _, wanted := range r.Resources {
		var configs []config
		var err error
		switch isTopic := wanted.ResourceType == kmsg.ConfigResourceTypeTopic; {
		case isTopic && !c.mayDescribe(wanted.ResourceName):
			err = c.forbid(kerr.TopicAuthorizationFailed, wanted.ResourceName)
		case isTopic:
			var d topic.Description
			d, err = reader.describe(c.ctx, wanted.ResourceName)
			if err == nil {
				configs = topicConfigs(d)
			}
		case c.principal.Role == "":
			err = c.forbid(kerr.ClusterAuthorizationFailed, "")
		case wanted.ResourceType == kmsg.ConfigResourceTypeBroker:
			configs = brokerConfigs(c.Node.Config().Kafka.CreatePartitions)
		default:
			err = refuse(kerr.InvalidRequest, "only topics and brokers have settings")
		}
		out.Resources = append(out.Resources, kmsg.DescribeConfigsResponseResource{
			ResourceType: wanted.ResourceType, ResourceName: wanted.ResourceName, Configs: selectConfigs(configs, wanted.ConfigNames),
			ErrorCode: codeOf(err, kerr.RequestTimedOut), ErrorMessage: messageOf(err),
		})
	}
}
