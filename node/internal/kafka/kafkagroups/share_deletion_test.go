//go:build long

package kafkagroups_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/delivery"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// A member joins before, during and after the deletion of its group.
func TestRefusedDeletionOfAShareGroupHasNoEffect(t *testing.T) {
	play(t, func(w *testkit.World) {
		ctx, c := context.Background(), via(w, 1)
		refusals := 0
		for lead := -20 * time.Millisecond; lead < 60*time.Millisecond; lead += 2 * time.Millisecond {
			group := fmt.Sprint("mails", lead)
			err := c.OpenShareGroup(ctx, group, false)
			if err == nil {
				err = c.Queues().Configure(ctx, group, []delivery.Setting{{Name: "share.delivery.count.limit", Value: "3"}}, nil)
			}
			w.Require("the group is created", err == nil, "%v", err)
			w.Go("member", func(ctx context.Context) {
				_ = testkit.Sleep(ctx, 100*time.Millisecond-lead)
				join := &groupspb.ShareHeartbeat{
					Caller: &groupspb.Caller{Member: "ann", Generation: kafkagroups.JoinEpoch},
					Names:  &groupspb.TopicNames{Names: []string{"mails"}},
				}
				_, err := via(w, 2).ShareHeartbeat(ctx, group, join)
				w.Require("the member joins", err == nil, "%v", err)
			})
			w.RunFor(100 * time.Millisecond)
			err = c.Delete(ctx, group)
			isRefused := errors.Is(err, kafkagroups.NotEmpty)
			w.Require("the outcome is known", err == nil || isRefused, "%v", err)
			settings, err := c.Queues().Settings(ctx, group)
			w.Require("a group keeps its state exactly if its deletion is refused", err == nil && isRefused == (len(settings) == 1),
				"%s: refused %t, settings %v, error %v", group, isRefused, settings, err)
			if isRefused {
				refusals++
			}
			w.RunFor(time.Second)
		}
		w.Require("both outcomes occur", refusals > 0 && refusals < 40, "%d refusals", refusals)
	})
}
