package kafkagroups

import (
	"context"
	"errors"
	"slices"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
)

// A Resolver returns the topics of a subscription, as [NewResolution] makes them. It is called for every heartbeat.
type Resolver func(*groupspb.Subscription) *groupspb.Resolution

// ConsumerHeartbeat sends a request of the consumer protocol, which it may change. The answer has the member's epoch
// as its generation, its whole assignment, and the time until its next heartbeat.
func (c *Client) ConsumerHeartbeat(ctx context.Context, group string, h *groupspb.ConsumerHeartbeat, resolve Resolver) (*groupspb.Answer, error) {
	if err := checkCaller(group, h.Caller); err != nil {
		return nil, err
	}
	if !utf8.ValidString(h.GetPattern()) || !areTexts(h.GetAssignor()) {
		return nil, InvalidRequest
	}
	h.Owner, h.Client, h.Host = c.user, label(h.Client), label(h.Host)
	if h.Names != nil { // no topic can have one of the names that are dropped
		names := slices.DeleteFunc(slices.Sorted(slices.Values(h.Names.Names)), func(name string) bool { return !ValidName(name) })
		h.Names = &groupspb.TopicNames{Names: slices.Compact(names)}
	}
	if h.Caller.Generation == JoinEpoch {
		if err := c.admit(ctx, &groupspb.Admit{Group: group, Member: h.Caller.Member, SessionMs: consumerSessionMs}); err != nil {
			return nil, err
		}
	} else { // librdkafka gives up a heartbeat after one interval, so this must not wait for the tracker
		c.renewInBackground(ctx, group, h.Caller.Member)
	}
	return ExchangeHeartbeat(h, resolve, func() (*groupspb.Answer, error) { return c.askConsumer(ctx, group, h) })
}

// ExchangeHeartbeat calls send, and does so again with the topics in h if the group's are out of date.
// It is the part of [Client.ConsumerHeartbeat] that needs no cluster.
func ExchangeHeartbeat(h *groupspb.ConsumerHeartbeat, resolve Resolver, send func() (*groupspb.Answer, error)) (*groupspb.Answer, error) {
	if h.Caller.Generation == JoinEpoch { // it has its whole subscription
		h.Resolution = resolve(subscriptionAfter(nil, h))
		return send()
	}
	a, err := send()
	if s := a.GetSubscription(); s != nil {
		if r := resolve(s); isNews(r, s) {
			h.Resolution = r
			return send()
		}
	}
	return a, err
}

func (c *Client) askConsumer(ctx context.Context, group string, h *groupspb.ConsumerHeartbeat) (*groupspb.Answer, error) {
	if proto.Size(h) > durable.MaxMessage-MaxName {
		return nil, GroupFull
	}
	a, err := c.ask(ctx, group, h)
	if errors.Is(err, ringactor.ErrTooLarge) {
		return nil, GroupFull
	}
	return a, err
}

// DescribeConsumerGroup returns [NoSuchGroup] unless [IsConsumerGroup] holds for the group.
func (c *Client) DescribeConsumerGroup(ctx context.Context, group string) (*groupspb.Group, error) {
	a, err := c.ask(ctx, group, &groupspb.Describe{WithMembers: true})
	if err == nil && a.ConsumerGroup == nil {
		return nil, NoSuchGroup
	}
	return a.GetConsumerGroup(), err
}
