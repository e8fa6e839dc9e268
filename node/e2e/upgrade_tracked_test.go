//go:build long

package e2e

import (
	"context"
	"fmt"

	"github.com/hupe1980/rivven-cluster/node/client"
)

const numbersTopic = "tracked.numbers"

// upgradedNumbers is a tracked topic of TestUpgrade, which gets further numbers at each step.
type upgradedNumbers struct {
	c       *appCluster
	offsets []int64 // at which the numbers from 0 were acknowledged
}

func (c *appCluster) startNumbers() *upgradedNumbers {
	c.t.Helper()
	c.must(writeTopic(c.t.Context(), c, item{numbersTopic, 1}))
	u := &upgradedNumbers{c: c}
	u.add()
	return u
}

func (u *upgradedNumbers) add() {
	for range 3 {
		u.c.until("a number is acknowledged", patience, func(ctx context.Context) error {
			offset, err := u.c.call(ctx, "put-number", numbersTopic, 0, int64(len(u.offsets)))
			if err == nil {
				u.offsets = append(u.offsets, offset)
			}
			return err
		})
	}
}

// goOnAt lets a node lead, so that all numbers are read from its own file. Then it adds further numbers.
func (u *upgradedNumbers) goOnAt(m *member) {
	u.c.t.Helper()
	u.c.leadsPartition(m, numbersTopic)
	for want, offset := range u.offsets {
		var got int64
		u.c.until(fmt.Sprint("offset ", offset, " is read"), patience, func(ctx context.Context) (err error) {
			got, err = u.c.call(ctx, "get-number", numbersTopic, 0, offset)
			return err
		})
		if got != int64(want) {
			u.c.t.Fatalf("node %d has %d at offset %d, where %d was acknowledged", m.id, got, offset, want)
		}
	}
	u.add()
}

// leadsPartition makes a node the leader of a tracked topic's first partition, as soon as it is in sync.
func (c *appCluster) leadsPartition(m *member, topic string) {
	c.t.Helper()
	c.until(fmt.Sprint("node ", m.id, " is chosen to lead ", topic), patience, func(ctx context.Context) error {
		return c.api.ElectLeader(ctx, topic, 0, client.ElectLeader{Node: uint64(m.id)})
	})
	c.awaitPartition(topic, fmt.Sprint("node ", m.id, " leads"), func(p client.Partition) bool { return p.Leader == uint64(m.id) })
}

// awaitPartition waits for a state of a topic's first partition.
func (c *appCluster) awaitPartition(topic, what string, reached func(client.Partition) bool) {
	c.t.Helper()
	c.until(what, patience, func(ctx context.Context) error {
		t, err := c.api.Topic(ctx, topic)
		if err == nil && !reached(t.Partitions[0]) {
			return fmt.Errorf("the partition is %+v, with the move %+v", t.Partitions[0], t.Partitions[0].Move)
		}
		return err
	})
}
