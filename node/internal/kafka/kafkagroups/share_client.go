package kafkagroups

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/internal/messages/sharekind"
	"github.com/hupe1980/rivven-cluster/internal/process/extension"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/delivery"
)

// Queues returns the store with the delivery state of the share groups. Its kind exists once a share group has.
func (c *Client) Queues() *delivery.Store { return c.queues }

var dispatcherSlot = extension.NewSlot()

// dispatcher holds nil until the node serves Kafka's clients.
func (c *Client) dispatcher() *atomic.Pointer[delivery.Dispatcher] {
	return extension.Get(c.system, dispatcherSlot, func() *atomic.Pointer[delivery.Dispatcher] { return new(atomic.Pointer[delivery.Dispatcher]) })
}

// MoveDeadWith gives the node's reviews a dispatcher, with which they move the dead records of share groups to their topics.
func (c *Client) MoveDeadWith(d *delivery.Dispatcher) { c.dispatcher().Store(d) }

// Lacks reports whether some node is known to be below a feature level. A node that has just started knows of none.
func (c *Client) Lacks(level uint32) bool {
	known := c.queues.Level()
	return known != 0 && known < level
}

// checkLevel returns an error unless all nodes have share groups. Only Unsupported is final for a client.
func (c *Client) checkLevel() error {
	switch {
	case c.queues.Level() >= featurelevel.Queues:
		return nil
	case c.Lacks(featurelevel.Queues):
		return Unsupported
	}
	return ringactor.ErrUnavailable
}

// useShares has the controller create the kind of the delivery state, and waits for that.
func (c *Client) useShares(ctx context.Context) error {
	const pause, patience = 20 * time.Millisecond, 20 * time.Second // tools don't repeat a change of settings
	if err := c.checkLevel(); err != nil || c.queues.Exists() {
		return err
	}
	write := &nodeview.WriteTopics{Command: &metadata.SetConfig{Key: sharekind.UseKey}, Timeout: requestTimeout}
	res, err := live.AskWithin(ctx, c.system, c.system.NewLocalPID(actors.NameRing), write, 2*requestTimeout)
	if answer, ok := res.(*nodeview.TopicsAnswer[metadata.State]); ok {
		err = answer.Err
	}
	for waited := time.Duration(0); err == nil && !c.queues.Exists() && waited < patience; waited += pause {
		err = live.Sleep(ctx, c.system, pause)
	}
	if !c.queues.Exists() {
		return errors.Join(fmt.Errorf("%w: the kind %s isn't created yet", ringactor.ErrUnavailable, sharekind.Name), err)
	}
	return nil
}

// askShare is ask for the requests of share groups, which treat a group of another type as missing.
func (c *Client) askShare(ctx context.Context, group string, message proto.Message) (*groupspb.Answer, error) {
	if err := c.checkLevel(); err != nil {
		return nil, err
	}
	if proto.Size(message) > durable.MaxMessage-MaxName {
		return nil, GroupFull
	}
	a, err := c.ask(ctx, group, message)
	if errors.Is(err, otherType) {
		return nil, ErrOtherType
	}
	return a, err
}

// ErrOtherType matches [NoSuchGroup], as Kafka's answer does.
var ErrOtherType = fmt.Errorf("the name belongs to a group of another type: %w", NoSuchGroup)

// ShareHeartbeat sends a heartbeat, which it may change. The answer has the member's epoch as its generation, its
// subscription, and the time until its next heartbeat.
func (c *Client) ShareHeartbeat(ctx context.Context, group string, h *groupspb.ShareHeartbeat) (*groupspb.Answer, error) {
	if err := checkCaller(group, h.Caller); err != nil {
		return nil, err
	}
	if h.Names != nil { // no topic can have one of the names that are dropped
		names := slices.DeleteFunc(slices.Sorted(slices.Values(h.Names.Names)), func(name string) bool { return !ValidName(name) })
		h.Names = &groupspb.TopicNames{Names: slices.Compact(names)}
	}
	if h.Caller.Generation != JoinEpoch {
		h.Member = nil
		c.renewInBackground(ctx, group, h.Caller.Member)
		return c.askShare(ctx, group, h)
	}
	if err := c.useShares(ctx); err != nil {
		return nil, err
	}
	settings, err := c.queues.Settings(ctx, group)
	if err != nil {
		return nil, err
	}
	h.Owner = c.user
	h.Member = &groupspb.Member{
		Id: h.Caller.Member, Client: label(h.Member.GetClient()), Host: label(h.Member.GetHost()), Rack: label(h.Member.GetRack()),
		SessionMs: sessionSetting.numberIn(settings), HeartbeatMs: heartbeatSetting.numberIn(settings),
	}
	if err := c.admit(ctx, &groupspb.Admit{Group: group, Member: h.Member.Id, SessionMs: h.Member.SessionMs}); err != nil {
		return nil, err
	}
	return c.askShare(ctx, group, h)
}

// CheckShareGroup returns [NoSuchGroup] unless a share group exists. With needsEmpty, it must have no members.
func (c *Client) CheckShareGroup(ctx context.Context, group string, needsEmpty bool) error {
	_, err := c.askShare(ctx, group, &groupspb.OpenShare{NeedsEmpty: needsEmpty})
	if err != nil {
		return err
	}
	return c.useShares(ctx) // this node's copy of the metadata may lag, and a repair may have gone back before the first use
}

// OpenShareGroup is like CheckShareGroup, but creates the group if the name is free.
func (c *Client) OpenShareGroup(ctx context.Context, group string, needsEmpty bool) error {
	err := c.CheckShareGroup(ctx, group, needsEmpty)
	if !errors.Is(err, NoSuchGroup) || errors.Is(err, ErrOtherType) {
		return err
	}
	if err := c.useShares(ctx); err != nil {
		return err
	}
	if err := c.admit(ctx, &groupspb.Admit{Group: group}); err != nil {
		return err
	}
	_, err = c.askShare(ctx, group, &groupspb.OpenShare{MayCreate: true, Owner: c.user, NeedsEmpty: needsEmpty})
	return err
}

// DescribeShareGroup returns a share group with its members, or [NoSuchGroup].
func (c *Client) DescribeShareGroup(ctx context.Context, group string) (*groupspb.Group, error) {
	a, err := c.ask(ctx, group, &groupspb.Describe{WithMembers: true})
	if err == nil && a.ShareGroup == nil {
		return nil, ErrOtherType
	}
	return a.GetShareGroup(), err
}

// isShareGroup returns an error only if that is unknown, or if no group can have the name.
func (c *Client) isShareGroup(ctx context.Context, group string) (bool, error) {
	err := c.CheckShareGroup(ctx, group, false)
	if errors.Is(err, NoSuchGroup) || errors.Is(err, Unsupported) {
		return false, nil
	}
	return err == nil, err
}

// ShareSettings returns the settings that a share group has set. A name that no share group has gets none.
func (c *Client) ShareSettings(ctx context.Context, group string) ([]delivery.Setting, error) {
	if isShare, err := c.isShareGroup(ctx, group); !isShare {
		return nil, err
	}
	return c.queues.Settings(ctx, group)
}

// ReadQueue returns a share group's settings and progress. A name that no share group has gets neither.
func (c *Client) ReadQueue(ctx context.Context, group string) (*delivery.Queue, error) {
	if isShare, err := c.isShareGroup(ctx, group); !isShare {
		return &delivery.Queue{Name: group}, err
	}
	return c.queues.Read(ctx, group)
}

// deleteShareGroup deletes the delivery state first, so that no later group with the name inherits it.
func (c *Client) deleteShareGroup(ctx context.Context, group string) error {
	err := c.useShares(ctx)
	if err == nil {
		err = c.queues.Delete(ctx, group)
	}
	if err == nil {
		_, err = c.ask(ctx, group, &groupspb.Delete{HasWaited: true, HasNoQueue: true})
	}
	if errors.Is(err, NotEmpty) { // the state is gone, so a member that has joined meanwhile is the first of a new group
		return nil
	}
	return err
}
