package run

import (
	"context"
	"math"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
)

const (
	// handOverPatience is how long a node waits for the next of its partitions to get another leader.
	handOverPatience = 3 * time.Second
	handOverInterval = 20 * time.Millisecond
)

// handOver lets other nodes take over the partitions of topics that a node leads, if the app wants that before it stops.
// It waits for as long as that makes progress, and at most for a quarter of the time of a drain, which hands over the rest.
func (a App) handOver(ctx context.Context, n *Node, drain time.Duration) {
	if !a.HandOverFirst || a.Serve == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, drain/4)
	defer cancel()
	system := n.System()
	system.Root.Send(system.NewLocalPID(actors.NameSwim), &nodeview.ReplaceTags{
		Owns: func(tag string) bool { return tag == nodeview.TagRetiring }, Tags: map[string]string{nodeview.TagRetiring: "1"},
	})
	left := math.MaxInt
	for until := time.Now().Add(handOverPatience); time.Now().Before(until); {
		answer, _ := live.AskWithin(ctx, system, system.NewLocalPID(actors.NameRing), &nodeview.CountLed{}, handOverPatience)
		led, answered := answer.(*nodeview.Led)
		if !answered || led.Transferable == 0 { // a node that has no cluster yet doesn't answer
			return
		}
		if led.Transferable < left {
			left, until = led.Transferable, time.Now().Add(handOverPatience)
		}
		if live.Sleep(ctx, system, handOverInterval) != nil {
			break
		}
	}
	n.Log.Warn("the app stops although the node still leads partitions", "partitions", left)
}
