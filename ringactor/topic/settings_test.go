package topic_test

import (
	"context"
	"errors"
	"maps"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/testkit"
)

func (o *operator) propose(command proto.Message) {
	o.t.Helper()
	_, err := consensus.Reply[*consensus.Proposed](o.Node(1).Ask(actors.RaftName(actors.GroupMeta), consensus.NewPropose(command), time.Minute))
	o.expect(nil, err)
}

func (o *operator) expectRefusal(text string, err error) {
	o.t.Helper()
	if !errors.Is(err, partition.ErrInvalid) || !strings.Contains(err.Error(), text) {
		o.t.Errorf("got error %v, want an invalid request and %q", err, text)
	}
}

func changing(set topic.Settings, remove ...string) topic.Update {
	return topic.Update{Settings: &topic.SettingsChange{Set: set, Remove: remove}}
}

func TestSettingsReachReplicasAndWatchers(t *testing.T) {
	operate(t, true, func(o *operator) {
		first, second := topic.Settings{"log.max_age": "7d", "owner": "billing"}, topic.Settings{"log.max_age": "7d", "log.max_bytes": "10GB"}
		want, known := first, map[uint64]map[string]string{}
		o.told = func(r topic.Replica, message any) {
			switch message.(type) {
			case *topic.Lead, *topic.Follow:
				if !maps.Equal(r.Settings(), want) {
					t.Errorf("node %d has the settings %v with %T, want %v", r.Host().Node, r.Settings(), message, want)
				}
				known[r.Host().Node] = r.Settings()
			case *topic.Changed:
				known[r.Host().Node] = r.Settings()
			}
		}
		allKnow := func() {
			t.Helper()
			o.RunFor(20 * time.Second)
			for node := uint64(1); node <= 3; node++ {
				if got, ok := known[node]; !ok || !maps.Equal(got, want) {
					t.Errorf("node %d was told the settings %v, want %v", node, got, want)
				}
			}
		}
		o.do("create", func(ctx context.Context, c *topic.Client) {
			o.expect(nil, c.Create(ctx, "t", topic.Config{Partitions: 1, Settings: &first}))
		})
		allKnow()
		kept := known[2]
		o.do("change", func(ctx context.Context, c *topic.Client) {
			for deltas, err := range c.WatchDeltas(ctx, "t") {
				if err != nil || len(deltas) != 1 || !maps.Equal(deltas[0].Topic.Settings, want) {
					t.Errorf("got %+v and error %v, want the settings %v", deltas, err, want)
				}
				if maps.Equal(want, second) {
					return
				}
				want = second
				o.expect(nil, c.Update(ctx, "t", changing(topic.Settings{"log.max_bytes": "10GB"}, "owner", "absent")))
			}
		})
		if allKnow(); !maps.Equal(kept, first) {
			t.Errorf("a map that a replica has kept has become %v", kept)
		}
		clear(known)
		for _, n := range o.Nodes() {
			n.Crash(testkit.LoseUnsynced)
		}
		for _, n := range o.Nodes() {
			n.Restart()
		}
		allKnow()
		clear(known)
		o.do("create again", func(ctx context.Context, c *topic.Client) {
			o.expect(nil, c.Delete(ctx, "t"))
			want = nil
			o.expect(nil, c.Create(ctx, "t", topic.Config{Partitions: 1}))
		})
		allKnow()
	})
}

func TestBadSettingsChangeNothing(t *testing.T) {
	operate(t, true, func(o *operator) {
		good := topic.Settings{"log.max_age": "7d"}
		o.do("refusals", func(ctx context.Context, c *topic.Client) {
			o.expect(nil, c.Create(ctx, "t", topic.Config{Partitions: 1, Settings: &good}))
			for _, bad := range [][3]string{
				{"log.max_age", "0s", "at least 1s"}, {"log.max_age", "7", "with the unit"}, {"log.max_bytes", "-2", "with the unit"}, {"log.max_ago", "7d", "is unknown"},
				{"a b", "", "can't be the key"}, {"k", "\xff", "invalid UTF-8"}, {"k", strings.Repeat("v", 5<<20), "want at most 1024"},
			} {
				settings := topic.Settings{bad[0]: bad[1], "other": "fine"}
				o.expectRefusal(bad[2], c.Create(ctx, "u", topic.Config{Partitions: 1, Settings: &settings}))
				update := changing(settings)
				update.MinInSync = 1
				o.expectRefusal(bad[2], c.Update(ctx, "t", update))
			}
			// Only a new topic takes -1, with which it declines the cluster's default.
			o.expectRefusal("with the unit", c.Update(ctx, "t", changing(topic.Settings{"log.max_bytes": "-1"})))
			o.expectRefusal("is unknown", c.Update(ctx, "t", changing(nil, "log.maxage")))
			o.expectRefusal("is empty", c.Update(ctx, "t", changing(nil)))
			if all, _, err := c.List(ctx, topic.Page{}); err != nil || len(all) != 1 || all[0].MinInSync != 2 || !maps.Equal(all[0].Settings, good) {
				t.Errorf("got %+v and error %v", all, err)
			}
		})
		// A later version may have left a key behind.
		o.propose(&metadata.UpdateTopicConfig{Name: "t", SetSettings: []*metadata.TopicSetting{{Key: "log.future"}}})
		o.RunFor(time.Second)
		o.do("remove", func(ctx context.Context, c *topic.Client) {
			o.expect(nil, c.Update(ctx, "t", changing(nil, "log.future")))
		})
	})
}

func TestProtectionHoldsAtOnce(t *testing.T) {
	operate(t, true, func(o *operator) {
		o.do("protection", func(ctx context.Context, c *topic.Client) {
			o.expect(nil, c.Create(ctx, "t", topic.Config{Partitions: 1}))
			o.expect(nil, c.Update(ctx, "t", changing(topic.Settings{"log.protected": "true"})))
			o.expectRefusal("is protected", c.Delete(ctx, "t"))
			o.expect(nil, c.Update(ctx, "t", changing(topic.Settings{"log.protected": "false"})))
			o.expect(nil, c.Delete(ctx, "t"))
		})
	})
}
