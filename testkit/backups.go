package testkit

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
)

// backups is an operator who takes backups through any node, and checks each one that succeeds.
type backups struct {
	world   *World
	rand    *rand.Rand
	taken   []*inside.Backup
	running int
	healed  bool  // one has succeeded that began after the faults
	err     error // of the last one that failed
}

// startBackups takes backups at a mean interval while there are faults, and one after them.
func startBackups(w *World, every time.Duration) *backups {
	b := &backups{world: w, rand: w.SeededRand("backups")}
	b.later(every)
	w.Eventually("backup: one succeeds", 2*time.Minute, func(View) error {
		if b.running == 0 && b.healed {
			b.checkCalls()
			return nil
		}
		if b.running == 0 {
			b.take()
		}
		return errors.Join(errors.New("a backup runs"), b.err)
	})
	return b
}

// checkCalls compares all backups with the model, which is complete once the calls have settled.
func (b *backups) checkCalls() {
	for _, one := range b.taken {
		if one.Calls != nil {
			one.Calls.Check()
		}
	}
}

func (b *backups) later(mean time.Duration) {
	b.world.After(time.Duration(b.rand.ExpFloat64()*float64(mean)), func() {
		if !b.world.chaos.faultsOver {
			b.take()
			b.later(mean)
		}
	})
}

func (b *backups) take() {
	w := b.world
	n, healed := w.anyNode(b.rand), w.chaos.faultsOver
	if !n.Up() || n.disk.ClusterID() == "" {
		return
	}
	one := n.beginBackup()
	b.running++
	n.readBackup(0, nil, func(parts []*node.BackupPart, err error) {
		w.After(100*time.Millisecond, func() { b.running-- })
		if err != nil {
			b.err = err
			w.Count("backup failed")
			return
		}
		w.Count("backup")
		w.Sometimes("a backup succeeds under faults", !w.chaos.faultsOver)
		one.Repaired = w.chaos.hasLost
		if err := one.Check(parts); err != nil {
			w.Fail("backup: whole", "through node %d: %v", n.ID(), err)
		}
		b.taken, b.healed = append(b.taken, one), b.healed || healed
	})
}

// beginBackup notes all that has been acknowledged in the node's cluster.
func (n *Node) beginBackup() *inside.Backup {
	w := n.world
	one := &inside.Backup{Cluster: n.disk.ClusterID(), Applied: map[string]uint64{}}
	for _, holder := range w.nodes {
		for _, group := range holder.disk.Groups() {
			one.Applied[group] = w.observed.groupIn(one.Cluster, group).Last()
		}
	}
	if w.sums != nil {
		one.Answered = w.sums.Highest()
	}
	if w.calls != nil {
		one.Calls = w.calls.BeginBackup()
	}
	if w.bank != nil {
		one.Bank = w.bank.BeginBackup()
	}
	return one
}

// readBackup reads a backup to its end, and joins the parts of each group.
func (n *Node) readBackup(id uint64, groups []*node.BackupPart, end func([]*node.BackupPart, error)) {
	n.Request(actors.NameNode, &node.ReadBackup{ID: id, WithoutLogs: true}, 20*time.Second, func(answer any, err error) {
		part, ok := answer.(*node.BackupPart)
		switch {
		case !ok:
			end(nil, fmt.Errorf("node %d: %w", n.ID(), err))
			return
		case part.Done || part.Err != nil:
			end(groups, part.Err)
			return
		case part.Snapshot != nil:
			groups = append(groups, part)
		case len(part.Data) > 0:
			last := groups[len(groups)-1]
			last.Data = append(last.Data, part.Data...)
		}
		// The pause lets faults happen in the middle of a backup.
		n.world.After(50*time.Millisecond, func() { n.readBackup(part.ID, groups, end) })
	})
}
