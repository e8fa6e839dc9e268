//go:build long

package e2e

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
	"github.com/hupe1980/rivven-cluster/internal/fortests/freeport"
	"github.com/hupe1980/rivven-cluster/node/client"
)

// Four disks are 76 % full, so no three of them can take all replicas.
func TestOperatorSeesThatMovesLackRoom(t *testing.T) {
	const size = 64 << 20
	prepare := func(c *appCluster) {
		c.add(4).app = true
		c.ports = append(c.ports, freeport.Ports(t, 1)...)
		for _, m := range c.members {
			m.environment = append(m.environment, "RIVVEN_PARTITIONING_REPLACEMENT_DELAY_MS=15000")
			c.mountDisk(logsOf(m), size>>20)
		}
	}
	withLog(t, 12, prepare, func(o *operatedLog) {
		o.operate("wait")
		for free := int64(size); free > size*24/100; free, _ = filesystem.FreeAt(logsOf(o.members[0])) {
			o.awaitAppends()
		}
		checkShortage := func(reason string) {
			o.awaitFinding(client.CauseMoveLacksRoom, reason)
			plan := o.operate("partitions plan")
			if t.Log(plan); !strings.Contains(plan, "MISSING") {
				t.Error("the plan doesn't say what is missing")
			}
			_, err := o.appendToAll()
			o.must(err)
		}
		// The disks have filled faster than they are reported. Moves that began on an older report would wait a minute for room.
		o.until("the planner knows that no replica of node 4 fits elsewhere", patience, func(context.Context) error {
			if plan := o.operate("partitions plan --drain 4"); !strings.HasPrefix(plan, "these moves wait") {
				return errors.New(plan)
			}
			return nil
		})
		out, err := o.try(o.members[0], "members", "drain", "4", "--wait", "1m")
		if t.Log(string(out), err); err == nil || !strings.Contains(string(out)+err.Error(), "MiB of room for its logs") {
			t.Error("the drain doesn't say what blocks it")
		}
		checkShortage("node drains")
		o.operate("members undrain 4")
		o.operate("wait")
		o.members[3].kill()
		checkShortage("node down too long")

		// It returns beside a small node, which gets less than its share.
		o.run(o.members[3])
		small := o.add(5)
		small.app = true
		o.ports = append(o.ports, freeport.Ports(t, 1)...)
		o.mountDisk(logsOf(small), 20)
		o.run(small)
		o.wait(o.members[0], 5)
		o.until("the small node has reported its room", patience, func(context.Context) error {
			if plan := o.operate("partitions plan"); !strings.Contains(plan, "MISSING") {
				return errors.New(plan)
			}
			return nil
		})
		o.awaitHealth()
		o.operate("wait")
		if plan := o.operate("partitions plan"); !strings.Contains(plan, "these moves wait") {
			t.Errorf("the plan with a small disk is:\n%s", plan)
		}
	})
}
