package worlds_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
)

func TestAdoptedDataKeepsItsForm(t *testing.T) {
	s := &teaShop{}
	testkit.Run(t, testkit.Scenario{
		For:       time.Millisecond,
		Configure: func(_ int, cfg *node.Config) { cfg.Logs.Topics = "*" },
		Setup: func(w *testkit.World) {
			s.World = w
			w.RunFor(15 * time.Second)
			restore := inside.Of(w).BackupNow()
			w.RunFor(10 * time.Second)
			// As a plain event, these bytes look like a record.
			sent, ids := topiclog.Record{Key: []byte("ann"), Data: []byte("\xb0tea")}, map[string]string{}
			names := []string{"true", "false"}
			for _, name := range names {
				s.do("an event is stored", func(ctx context.Context, n *node.Node) error {
					err := n.Topics().Ensure(ctx, name, topic.Config{Partitions: 1, Settings: &topic.Settings{"log.records": name}})
					d, undescribed := n.Topics().Describe(ctx, name)
					ids[name] = d.ID
					return errors.Join(err, undescribed, topiclog.NewClient(n).Producer(name).Produce(ctx, sent))
				})
			}
			_, restored := restore(1)
			s.Require("a backup is restored", restored, "there is none")
			s.restart()
			for i, name := range names {
				s.do("the event is read", func(ctx context.Context, n *node.Node) error {
					err := n.Topics().Create(ctx, name, topic.Config{Partitions: 1, Adopt: ids[name], Settings: &topic.Settings{"log.records": names[1-i]}})
					s.Require("the other form is refused", errors.Is(err, partition.ErrInvalid), "%s: %v", name, err)
					if err := n.Topics().Create(ctx, name, topic.Config{Partitions: 1, Adopt: ids[name]}); err != nil {
						return err
					}
					d, undescribed := n.Topics().Describe(ctx, name)
					page, err := topiclog.NewClient(n).Fetch(ctx, name, 0, topiclog.Cursor{}, 1, time.Minute)
					if err = errors.Join(err, undescribed); err != nil {
						return err
					}
					got := fmt.Sprintf("%s %s %x", d.Settings["log.records"], page.Events[0].Key, page.Events[0].Data)
					s.Require("the data keeps its form", got == []string{"true ann b0746561", "  b0746561"}[i], "%s has %q", name, got)
					return nil
				})
			}
		},
	})
}
