package testkit

import (
	"context"
	"fmt"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/boundary"
	"github.com/hupe1980/rivven-cluster/node"
)

// Go runs code that blocks as a task of the node's present process, once the node belongs to a
// cluster. It returns at once, and does nothing on a node that is down. The task may call
// [ringactor.Request] and its like, [Sleep], and the methods of the World that don't wait.
//
// ctx ends when the process or the seed does. From then on the task's calls fail, and nothing that
// it sends arrives. While the node is paused, the task gets no answers. A panic fails the seed, and
// so does an error that the task returns before ctx has ended.
//
// Without [Scenario.Bubble] a task may only wait in those calls and in <-ctx.Done(). Anything else
// fails the seed with a message that says so.
func (n *Node) Go(name string, task func(ctx context.Context, n *node.Node) error) {
	const every = 10 * time.Millisecond
	n.host.Go(name, func(ctx context.Context) {
		for n.running == nil || !n.world.scenario.ActorsOnly && n.running.ClusterID() == "" {
			if Sleep(ctx, every) != nil {
				return
			}
		}
		if err := task(boundary.WithCaller(ctx, fmt.Sprintf("%s on node %d", name, n.ID())), n.running); err != nil && ctx.Err() == nil {
			n.world.Fail("no task fails", "task %s of node %d: %v", name, n.ID(), err)
		}
	})
}

// Sleep waits for d of virtual time, and returns an error if ctx ends first. It is for tasks and
// activities, with their context or one that derives from it, and needs no [Scenario.Bubble]. It also
// works for the activities in a harness of [ringactor.NewHarnessWith]. With any other context it uses a
// timer of package time.
func Sleep(ctx context.Context, d time.Duration) error {
	if sleep := boundary.SleepOf(ctx); sleep != nil {
		return sleep(ctx, d)
	}
	return live.Sleep(ctx, nil, d)
}
