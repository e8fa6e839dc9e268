//go:build long

package e2e

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
	"github.com/hupe1980/rivven-cluster/internal/fortests/freeport"
	"github.com/hupe1980/rivven-cluster/node/client"
)

const layoutDiskMiB = 48

// withFilledDisks runs a test on nodes in some zones, whose logs take a percentage of their room.
func withFilledDisks(t *testing.T, nodes, zones, partitions int, percent int64, test func(*operatedLog)) {
	prepare := func(c *appCluster) {
		for id := 4; id <= nodes; id++ {
			c.add(id).app = true
			c.ports = append(c.ports, freeport.Ports(t, 1)...)
		}
		for _, m := range c.members {
			m.environment = append(m.environment, "RIVVEN_PARTITIONING_REPLACEMENT_DELAY_MS=15000", fmt.Sprint("RIVVEN_ZONE=zone", m.id%zones))
			c.mountDisk(logsOf(m), layoutDiskMiB)
		}
	}
	withLog(t, partitions, prepare, func(o *operatedLog) {
		const size = layoutDiskMiB << 20
		o.wait(o.members[0], nodes)
		o.awaitEvenLayout(zones)
		for free := int64(size); size-free < size*15/16*percent/100; free, _ = filesystem.FreeAt(logsOf(o.members[0])) {
			o.awaitAppends()
		}
		test(o)
	})
}

// awaitEvenLayout waits until all nodes have the same number of replicas, and each partition is in all zones.
func (o *operatedLog) awaitEvenLayout(zones int) {
	o.t.Helper()
	o.until("the layout is even", 2*patience, func(ctx context.Context) error {
		described, err := o.api.Topic(ctx, "orders")
		if err != nil {
			return err
		}
		counts := map[uint64]int{}
		for _, p := range described.Partitions {
			in := map[int]bool{}
			for _, id := range p.Replicas {
				counts[id]++
				in[int(id)%zones] = true
			}
			if len(in) < zones || len(p.Replicas) != 3 || len(p.ISR) != 3 {
				return fmt.Errorf("%+v", p)
			}
		}
		for _, m := range o.members {
			if counts[uint64(m.id)] != 3*o.partitions/len(o.members) {
				return fmt.Errorf("the nodes have %v replicas", counts)
			}
		}
		return nil
	})
}

// awaitFewerReplicas waits until a node has given away a number of its share of replicas.
func (o *operatedLog) awaitFewerReplicas(m *member, fewer int) {
	o.t.Helper()
	o.until("the node loses replicas", 2*patience, func(ctx context.Context) error {
		described, err := o.api.Topic(ctx, "orders")
		if err != nil {
			return err
		}
		left := 0
		for _, p := range described.Partitions {
			if slices.Contains(p.Replicas, uint64(m.id)) {
				left++
			}
		}
		if left > 3*o.partitions/len(o.members)-fewer {
			return fmt.Errorf("it has %d", left)
		}
		return nil
	})
}

func TestZonesRecoverOnNearlyFullDisks(t *testing.T) {
	withFilledDisks(t, 6, 3, 24, 81, func(o *operatedLog) {
		away := o.members[5]
		away.kill()
		o.awaitFinding(client.CauseMoveLacksRoom, "node down too long")
		o.awaitFewerReplicas(away, 5)
		o.run(away)
		o.awaitEvenLayout(3)
		o.awaitAppends()
	})
}

func TestUndrainRecoversOnNearlyFullDisks(t *testing.T) {
	withFilledDisks(t, 4, 1, 12, 79, func(o *operatedLog) {
		if _, err := o.try(o.members[0], "members", "drain", "4"); err == nil {
			t.Fatal("the other nodes have taken all replicas")
		}
		o.awaitFewerReplicas(o.members[3], 3)
		o.operate("members undrain 4")
		o.awaitEvenLayout(1)
		o.awaitAppends()
	})
}

// Three disks are 72 % full, and three 67 %.
func TestNewTopicUsesDisksOnBothSidesOfTheMark(t *testing.T) {
	withFilledDisks(t, 6, 1, 12, 67, func(o *operatedLog) {
		const room = layoutDiskMiB << 20 * 15 / 16
		for _, m := range o.members[:3] {
			free, _ := filesystem.FreeAt(logsOf(m))
			o.leaveFree(logsOf(m), free-(room-room*67/72))
		}
		// Only the layout of a new topic shows that the reports of the disks have reached the controller. Until all have,
		// it compares the disks that it knows to be full with others that still seem half empty.
		o.until("the fuller disks get fewer replicas, but at least 9", patience, func(ctx context.Context) error {
			o.operate("topics create payments --partitions 24")
			described, err := o.api.Topic(ctx, "payments")
			o.must(err)
			o.operate("topics delete payments")
			var replicas [6]int
			for _, p := range described.Partitions {
				for _, id := range p.Replicas {
					replicas[id-1]++
				}
			}
			if slices.Max(replicas[:3]) >= slices.Min(replicas[3:]) || slices.Min(replicas[:]) < 9 {
				return fmt.Errorf("the nodes have %v", replicas)
			}
			return nil
		})
	})
}
