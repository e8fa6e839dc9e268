//go:build long

package kafkagroups_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// Each node is lost in turn, so the tracker begins again while the greedy user keeps asking.
func TestFailoversKeepTheReserveOfGroups(t *testing.T) {
	play(t, func(w *testkit.World) {
		const askers = 300
		pause, next, created, isOver := time.Millisecond, 0, 0, false
		for i := range askers {
			w.Go("greedy", func(ctx context.Context) {
				for !isOver && testkit.Sleep(ctx, pause) == nil {
					if n := w.Node(1 + i%3); !n.Up() || n.Running() == nil {
						continue
					}
					next++
					err := via(w, 1+i%3).For("greedy").Commit(ctx, fmt.Sprint(next), outsider, offsetsAt(0, 1))
					switch {
					case err == nil:
						created++
					case errors.Is(err, kafkagroups.TooManyGroups):
						pause = 300 * time.Millisecond
					}
				}
			})
		}
		w.RunUntil(func() bool { return created >= kafkagroups.MaxGroups }, time.Minute)
		for _, n := range w.Nodes() {
			n.Crash(testkit.LoseUnsynced)
			w.After(10*time.Second, n.Restart)
			w.RunFor(25 * time.Second)
		}
		isOver = true
		w.Require("a greedy user stays out of the reserve", created <= kafkagroups.MaxGroups+150, "%d groups", created)
		err := via(w, 1).For("billing").Commit(context.Background(), "billing", outsider, offsetsAt(0, 1))
		w.Require("another user gets a group", err == nil, "%v", err)
	})
}

func TestDeadMembersOfOneUserDontKeepThoseOfAnother(t *testing.T) {
	play(t, func(w *testkit.World) {
		invited, open := joining("leaked"), 2000
		invited.WantsInvitation = true
		for i := range open {
			w.Go("greedy", func(ctx context.Context) {
				_, _ = via(w, 1).For("greedy").Join(ctx, fmt.Sprint("a", i%100), invited)
				open--
			})
		}
		w.RunUntil(func() bool { return open == 0 }, time.Minute)
		settleAlone(w, "billing", joining("ann"))
		w.RunFor(session + 2*time.Second)
		w.Require("a dead member is removed", membersOf(w, "billing") == 0, "it is still there")
	})
}
