package testkit

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/recovery"
	"github.com/hupe1980/rivven-cluster/raftactor/applier"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit/internal/load"
)

// backups is an operator who takes backups through any node, and checks each one that succeeds.
type backups struct {
	world   *World
	rand    *rand.Rand
	taken   []*backup
	running int
	healed  bool  // one has succeeded that began after the faults
	err     error // of the last one that failed
}

// backup is one backup, with what was acknowledged before it began.
type backup struct {
	cluster  string
	applied  map[string]uint64 // the highest index, by group
	answered map[string]int64  // the highest sum, by key
	idle     map[string]bool   // the groups of a restore point that have not changed since it began
	repaired bool              // disks were lost before it ended

	restore func(recovery.Target) (*recovery.NewCluster, error) // nil restores the file

	file  bytes.Buffer
	table metadata.State
	sums  load.SavedSums
	calls *load.SavedCalls // nil without Workload.Callers
	bank  *load.SavedBank  // nil without Workload.Accounts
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
		if one.calls != nil {
			one.calls.Check()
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
		one.repaired = w.chaos.hasLost
		if err := one.check(parts); err != nil {
			w.Fail("backup: whole", "through node %d: %v", n.ID(), err)
		}
		b.taken, b.healed = append(b.taken, one), b.healed || healed
	})
}

// beginBackup notes all that has been acknowledged in the node's cluster.
func (n *Node) beginBackup() *backup {
	w := n.world
	one := &backup{cluster: n.disk.ClusterID(), applied: map[string]uint64{}}
	for _, holder := range w.nodes {
		for _, group := range holder.disk.Groups() {
			one.applied[group] = w.observed.groupIn(one.cluster, group).Last()
		}
	}
	if w.sums != nil {
		one.answered = w.sums.Highest()
	}
	if w.calls != nil {
		one.calls = w.calls.BeginBackup()
	}
	if w.bank != nil {
		one.bank = w.bank.BeginBackup()
	}
	return one
}

// readBackup reads a backup to its end, and joins the parts of each group.
func (n *Node) readBackup(id uint64, groups []*node.BackupPart, end func([]*node.BackupPart, error)) {
	n.Request(actors.NameNode, &node.ReadBackup{ID: id}, 20*time.Second, func(answer any, err error) {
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

// check writes the file, and checks that it has all groups with all that was acknowledged.
func (b *backup) check(groups []*node.BackupPart) error {
	out, err := recovery.NewWriter(&b.file, recovery.Header{ClusterID: b.cluster})
	if err != nil {
		return err
	}
	for _, g := range groups {
		ref := g.Snapshot
		if ref.Index < b.applied[ref.Group] {
			return fmt.Errorf("group %s has index %d, and %d was applied before", ref.Group, ref.Index, b.applied[ref.Group])
		}
		if err := errors.Join(out.Add(ref, bytes.NewReader(g.Data)), b.decode(ref, bytes.NewReader(g.Data))); err != nil {
			return err
		}
	}
	if err := out.Close(); err != nil {
		return err
	}
	summary, err := recovery.Inspect(bytes.NewReader(b.file.Bytes()))
	if err != nil {
		return err
	}
	if len(summary.Missing) > 0 || summary.Unchecked != "" {
		return fmt.Errorf("it lacks %+v", summary.Gaps)
	}
	if b.bank != nil {
		b.bank.Check()
	}
	return b.sums.Contain(b.answered)
}

// decode reads the metadata, which come first, and the keys of the workloads.
func (b *backup) decode(ref *logstore.SnapshotRef, data io.Reader) error {
	if ref.Group == actors.GroupMeta {
		machine := &metadata.Machine{}
		err := applier.Replay(machine, ref, data, nil)
		b.table = machine.State()
		return err
	}
	group, ok := partition.ParseGroup(ref.Group)
	if !ok {
		return nil
	}
	kind, p := b.table.Kind(group.Kind), b.table.KindPartition(group.Kind, group.Partition)
	if p == nil || kind.Group(p) != group {
		return fmt.Errorf("its metadata don't name group %s", ref.Group)
	}
	ofCalls := b.calls != nil && group.Kind == load.CallsKind
	ofBank := b.bank != nil && b.bank.Has(group.Kind)
	if group.Kind != "sum" && !ofCalls && !ofBank {
		return nil
	}
	if b.repaired { // that may lose what was answered
		b.answered = nil
	}
	replica := &durable.Replica{}
	if err := applier.Replay(replica.NewMachine(), ref, data, nil); err != nil {
		return err
	}
	saved := load.SavedPartition{State: replica.State(), Kind: kind, Partition: p}
	if ofCalls {
		return b.calls.Add(saved)
	}
	if ofBank {
		b.bank.Add(saved, b.idle[ref.Group])
		return nil
	}
	b.sums = append(b.sums, saved)
	return nil
}
