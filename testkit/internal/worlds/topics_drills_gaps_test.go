package worlds_test

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

func TestGapInAllInSyncCopiesSparesTheStoppedOne(t *testing.T) {
	brokerCluster{nodes: 3, replacementDelay: 5 * time.Minute, logs: true}.drill(t, topic.Config{Partitions: 1}, drill.sharedGap)
}

// sharedGap stops one replica, and then damages the same events in all in-sync copies: the last ones of that replica, some
// later ones, and any election between them. Whenever the operator accepts the loss, it must cost only the later ones.
func (d drill) sharedGap() {
	const promise = "topics: the only intact copy of an event is never erased"
	d.mustWrite(4)
	keeper, kept := d.roles()[d.rand.IntN(3)/2], d.end(d.key)
	if !slices.Contains(d.p().Isr, keeper) {
		return
	}
	if keeper == d.p().Leader && d.coin() {
		d.diverge()
	}
	d.crash(keeper)
	if !d.write(4, 15*time.Second) || d.p().Move != nil || slices.Contains(d.p().Isr, keeper) || !slices.Contains(d.p().Replicas, keeper) {
		d.mend()
		return
	}
	from, to := kept-1-d.rand.Uint64N(3), d.end(d.key)-2
	d.log(d.key).removableUpTo = max(d.log(d.key).removableUpTo, to)
	d.sleep(time.Second)
	d.awaitIdle()
	for _, id := range d.p().Isr {
		d.now(func() { d.wipeEvents(id, from, to) })
	}
	if leader := d.p().Leader; leader != 0 && d.coin() {
		d.crash(leader)
		d.restart(0, leader)
	}
	accept := func(n *node.Node) error {
		_, _ = d.consume(d.ctx, n, d.key, from) // so that the leader finds the gap
		return d.logsOf(n).AcceptGaps(d.ctx, d.key.Topic, d.key.Partition)
	}
	if n := d.viaLeader(); n != nil && d.coin() {
		_ = accept(n)
	}
	d.restart(5*time.Second, keeper)
	d.retry(d.ctx, "topics: a copy with a gap goes on replicating", func(n *node.Node) error {
		if err := accept(n); err != nil {
			return err
		}
		return d.settled(n)
	})
	d.retry(d.ctx, promise, func(n *node.Node) error {
		if end, err := d.consume(d.ctx, n, d.key, from); end < kept {
			return fmt.Errorf("node %d had offsets %d to %d of %v: %w", keeper, end, kept, d.p(), err)
		}
		return nil
	})
	d.w.Count("gap filled from outside the in-sync set")
	d.retry(d.ctx, "topics: old events can be removed", func(n *node.Node) error {
		_, err := d.trim(d.ctx, n, d.key, to+1)
		return err
	})
	d.mend()
}

// wipeEvents overwrites some events on a node with zeros, together with all that lies between them in the same file.
func (d drill) wipeEvents(id, from, to uint64) {
	for _, name := range d.disk(id).namesOf(d.key) {
		content := slices.Clone(d.disk(id).Content(name))
		var places []int
		for offset := from; offset < to; offset++ {
			if at := bytes.Index(content, []byte(d.log(d.key).events[offset])); at > 0 {
				places = append(places, at)
			}
		}
		if len(places) > 0 {
			clear(content[slices.Min(places) : slices.Max(places)+1])
			d.disk(id).SetContent(name, content)
		}
	}
}
