package topic_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/testkit"
)

var errStillWaiting = errors.New("the call has not returned")

// ensure begins a call on a node, and returns where its result will be.
func (o *operator) ensure(n *testkit.Node, cfg topic.Config) *error {
	result := new(errStillWaiting)
	n.Go("ensure", func(ctx context.Context, n *node.Node) error {
		*result = n.Topics().Ensure(ctx, "t", cfg)
		return nil
	})
	return result
}

func (o *operator) succeeds(result *error) {
	o.Await("Ensure succeeds", time.Minute, func(testkit.View) error { return *result })
}

func TestEnsureOnAllNodesCreatesOneTopic(t *testing.T) {
	operate(t, true, func(o *operator) {
		var results []*error
		for _, n := range o.Nodes() {
			results = append(results, o.ensure(n, topic.Config{Partitions: 4}))
		}
		for _, result := range results {
			o.succeeds(result)
		}
		o.do("again", func(ctx context.Context, c *topic.Client) {
			o.expect(nil, c.Ensure(ctx, "t", topic.Config{Partitions: 9, ReplicationFactor: 5}))
			o.expect(partition.ErrAlreadyExists, c.Create(ctx, "t", topic.Config{Partitions: 4}))
			if d, err := c.Describe(ctx, "t"); len(d.Partitions) != 4 || !d.Tracked {
				t.Errorf("the topic is %+v, %v", d, err)
			}
			o.expect(partition.ErrInvalid, c.Ensure(ctx, "t", topic.Config{}))
			o.expect(partition.ErrInvalid, c.Ensure(ctx, "no name", topic.Config{Partitions: 1}))
			o.expect(partition.ErrInvalid, c.Ensure(ctx, "u", topic.Config{Partitions: 1, Settings: &topic.Settings{"log.max_age": "soon"}}))
		})
	})
}

func TestEnsureWaitsForALeaderAndForNodes(t *testing.T) {
	operate(t, true, func(o *operator) {
		o.Node(2).Crash(testkit.KeepPageCache)
		o.Node(3).Crash(testkit.KeepPageCache)
		result := o.ensure(o.Node(1), topic.Config{Partitions: 4})
		o.RunFor(time.Minute)
		o.expect(errStillWaiting, *result)
		o.Node(2).Restart()
		o.RunFor(20 * time.Second)
		o.Node(3).Restart()
		o.succeeds(result)
	})
}

func TestEnsureEndsWithItsContextOrItsNode(t *testing.T) {
	operate(t, true, func(o *operator) {
		n, tooMany := o.Node(1), topic.Config{Partitions: 1, ReplicationFactor: 4}
		o.do("cancel", func(ctx context.Context, c *topic.Client) {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			o.After(time.Minute, cancel)
			err := c.Ensure(ctx, "t", tooMany)
			o.expect(context.Canceled, err)
			o.expect(partition.ErrNotEnoughNodes, err)
		})
		result := o.ensure(n, tooMany)
		o.RunFor(time.Second + 100*time.Millisecond)
		o.expect(errStillWaiting, *result)
		n.System().Root.Stop(n.PID(actors.NameNode))
		o.RunFor(300 * time.Millisecond)
		if errors.Is(*result, errStillWaiting) || *result == nil {
			t.Errorf("after the node has stopped: %v", *result)
		}
		n.Crash(testkit.KeepPageCache)
		n.Restart()
	})
}

func TestEnsureOnlyAddsProtectionToAnExistingTopic(t *testing.T) {
	operate(t, true, func(o *operator) {
		o.do("ensure", func(ctx context.Context, c *topic.Client) {
			wanted := topic.Config{Partitions: 2, Settings: &topic.Settings{"log.protected": "true", "log.max_age": "1h"}}
			full := topic.Settings{}
			for i := range metadata.MaxTopicSettings {
				full[fmt.Sprint("key", i)] = "value"
			}
			for _, tc := range []struct {
				before topic.Settings
				want   string
			}{
				{topic.Settings{"log.max_age": "7d"}, "true"},
				{topic.Settings{"log.protected": "false"}, "false"},
				{full, ""},
			} {
				o.expect(nil, c.Create(ctx, "t", topic.Config{Partitions: 1, Settings: &tc.before}))
				o.expect(nil, c.Ensure(ctx, "t", wanted))
				d, err := c.Describe(ctx, "t")
				if err != nil || d.Settings["log.protected"] != tc.want || d.Settings["log.max_age"] != tc.before["log.max_age"] {
					t.Errorf("the settings %v have become %v; error %v", tc.before, d.Settings, err)
				}
				if tc.want == "true" {
					o.expect(partition.ErrInvalid, c.Delete(ctx, "t"))
					unprotect := &topic.SettingsChange{Remove: []string{"log.protected"}}
					o.expect(nil, c.Update(ctx, "t", topic.Update{Settings: unprotect}))
				}
				o.expect(nil, c.Delete(ctx, "t"))
			}
		})
	})
}
