//go:build long

package scenarios_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

func (d *desks) eraseUntilDone(ctx context.Context, n *node.Node, key string) (err error) {
	for range 10 {
		if err = ringactor.Erase(ctx, n, d.desk, key); err == nil {
			break
		}
	}
	return err
}

func (d *desks) addOnce(key string) (err error) {
	d.operate("add", func(ctx context.Context, n *node.Node) error {
		_, err = ringactor.Request[*wrapperspb.Int64Value](ctx, n, d.desk, key, wrapperspb.Int64(7), ringactor.WithRequestID("once"))
		return nil
	})
	return err
}

// keptFor lists a key's pending work without the outbox, which may have the reply to an inquiry after a split.
func (d *desks) keptFor(key string) []string {
	work, _ := d.pending(key)
	return slices.DeleteFunc(work, func(line string) bool { return strings.HasPrefix(line, "outbox") })
}

// requireEvent checks the key's first event after a cursor, and returns the cursor of that event.
func (d *desks) requireEvent(key string, after ringactor.Cursor, want string) ringactor.Cursor {
	var first ringactor.Event
	d.operate("watch", func(ctx context.Context, n *node.Node) (err error) {
		for first, err = range ringactor.Watch(ctx, n, d.desk, key, ringactor.Since(after)) {
			break
		}
		return err
	})
	d.Require("erasing: watchers get all events but the erased ones", proto.Equal(first.Message, wrapperspb.String(want)), "%s has %v, want %s", key, first.Message, want)
	return first.Cursor()
}

func TestScenarioKeysAreErasedThroughASplitAndAFailover(t *testing.T) {
	playDesks(t, func(d *desks) {
		erased, spared, cursors := strings.Fields("a b c d"), strings.Fields("e f"), map[string]ringactor.Cursor{}
		for _, key := range slices.Concat(erased, spared) {
			d.Require("the request succeeds", d.addOnce(key) == nil, "%s", key)
			d.tell(d.desk, key, "publish first", "publish old", "remind fail", "run 50m")
			d.tell(d.other, key, "call desk "+key+" defer")
			cursors[key] = d.requireEvent(key, "", "first")
		}
		d.RunFor(time.Second)

		r, leader, splits, done := d.Rand("moments"), leaderOf(d.World, "desk", 0), budgetWorld{d.World, d.desk}, 0
		d.via = d.NodesWithout(leader)[0]
		splits.splitTo(2)
		for _, key := range erased {
			d.RunFor(time.Duration(r.IntN(100)) * time.Millisecond)
			d.tell(d.desk, key, "send other "+key+" in-order 0")
			d.via.Go("erase", func(ctx context.Context, n *node.Node) error {
				defer func() { done++ }()
				return d.eraseUntilDone(ctx, n, key)
			})
		}
		d.RunFor(time.Duration(r.IntN(20_000)) * time.Microsecond)
		leader.Crash(testkit.LoseUnsynced)
		leader.Restart()
		awaitCount(d.World, "erasing: an erasure ends", 2*time.Minute, func() int { return done }, len(erased))
		d.Await("the kind is split", time.Minute, splits.hasPartitions(2))
		d.RunFor(2 * time.Second)

		for _, key := range erased {
			err := d.addOnce(key)
			d.Require("erasing: a repeated request is told that it took effect", errors.Is(err, ringactor.ErrRejected) && ringactor.RefusalReason(err) == ringactor.ReasonErased, "%s: %v", key, err)
			d.Require("erasing: the state is gone", d.sumOf(d.desk, key) == 0, "%s", key)
			d.Require("erasing: other keys lose nothing", d.sumOf(d.other, key) == 1 && slices.Contains(d.failures, key+" "+ringactor.ReasonErased), "%s: %q", key, d.failures)
			left := d.keptFor(key)
			d.Require("erasing: the work is gone", len(left) == 0, "%s has %q", key, left)
			d.tell(d.desk, key, "publish new")
			cursors[key] = d.requireEvent(key, cursors[key], "new")
		}
		for _, key := range spared {
			work := d.keptFor(key)
			d.Require("erasing: other keys lose nothing", d.addOnce(key) == nil && d.sumOf(d.desk, key) == 7 && len(work) == 3, "%s has %q", key, work)
			d.requireEvent(key, cursors[key], "old")
		}

		d.tell(d.desk, "d", "publish buffered") // by the node, which has just had a watcher
		d.requireEvent("d", cursors["d"], "buffered")
		d.operate("erase", func(ctx context.Context, n *node.Node) error { return d.eraseUntilDone(ctx, n, "d") })
		d.tell(d.desk, "d", "publish last")
		d.requireEvent("d", cursors["d"], "last")
	})
}
