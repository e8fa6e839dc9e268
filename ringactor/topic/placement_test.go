package topic_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/internal/leaderrank"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// stores counts the replicas that a node has, or is about to get.
func (o *operator) stores(node uint64) (count int) {
	for p := range o.View().Table().Partitions() {
		if slices.Contains(p.Replicas, node) || slices.Contains(p.Target(), node) {
			count++
		}
	}
	return count
}

func TestPausedBalanceMovesOnlyWhatMustMove(t *testing.T) {
	await.Medium(t)
	operate(t, true, func(o *operator) {
		expect := func(when string, want ...int) {
			t.Helper()
			o.RunFor(time.Minute)
			if got := []int{o.stores(1), o.stores(2), o.stores(3), o.stores(4)}; !slices.Equal(got, want) {
				t.Errorf("%s, the nodes store %v replicas, want %v", when, got, want)
			}
		}
		drain := func(on bool) {
			o.propose(&metadata.UpdateNode{NodeId: 3, Generation: o.View().Table().Node(3).Generation, Drain: &on})
		}
		o.do("create", func(ctx context.Context, c *topic.Client) {
			o.expect(nil, c.Create(ctx, "t", topic.Config{Partitions: 12, ReplicationFactor: 2}))
		})
		expect("at first", 8, 8, 8, 0)
		o.propose(&metadata.SetConfig{Key: leaderrank.PauseKey})
		o.AddNode().Restart()
		expect("after a join during the pause", 8, 8, 8, 0)
		drain(true)
		expect("after a drain during the pause", 8, 8, 0, 8)
		drain(false)
		expect("after the end of the drain", 8, 8, 0, 8)
		o.propose(&metadata.SetConfig{Key: leaderrank.PauseKey, Delete: true})
		expect("after the pause", 6, 6, 6, 6)
	})
}

func TestRetiringNodeLeadsOnlyWhereNoOtherCan(t *testing.T) {
	for _, tracked := range []bool{true, false} {
		operate(t, tracked, func(o *operator) {
			o.do("create", func(ctx context.Context, c *topic.Client) {
				o.expect(nil, c.Create(ctx, "t", topic.Config{Partitions: 6}))
				o.expect(nil, c.Create(ctx, "single", topic.Config{Partitions: 3, ReplicationFactor: 1}))
			})
			o.RunFor(20 * time.Second)
			before, n := o.View().Table(), o.Node(3)
			n.System().Root.Send(n.Running().Swim(), &nodeview.ReplaceTags{
				Owns: func(tag string) bool { return tag == nodeview.TagRetiring }, Tags: map[string]string{nodeview.TagRetiring: "1"},
			})
			for _, wait := range []time.Duration{2 * time.Second, time.Minute} { // balancing doesn't bring them back
				o.RunFor(wait)
				for p := range o.View().Table().Partitions() {
					old := before.Partition(p.Topic, p.Partition)
					if len(p.Isr) != len(p.Replicas) || p.Leader == 0 || p.Topic == "t" && p.Leader == 3 || p.Topic == "single" && p.LeaderEpoch != old.LeaderEpoch {
						t.Errorf("after %v, %v has become %v", wait, old, p)
					}
				}
			}
		})
	}
}
