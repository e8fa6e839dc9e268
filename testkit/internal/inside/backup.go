package inside

import (
	"bytes"
	"errors"
	"fmt"
	"io"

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

// Backup is one backup, with what was acknowledged before it began.
type Backup struct {
	Cluster  string
	Applied  map[string]uint64 // the highest index, by group
	Answered map[string]int64  // the highest sum, by key
	Idle     map[string]bool   // the groups of a restore point that have not changed since it began
	Repaired bool              // disks were lost before it ended

	Restore func(recovery.Target) (*recovery.NewCluster, error) // nil restores the file

	File  bytes.Buffer
	Table metadata.State
	Sums  load.SavedSums
	Calls *load.SavedCalls // nil without Workload.Callers
	Bank  *load.SavedBank  // nil without Workload.Accounts
}

// Check writes the file, and checks that it has all groups with all that was acknowledged.
func (b *Backup) Check(groups []*node.BackupPart) error {
	out, err := recovery.NewWriter(&b.File, recovery.Header{ClusterID: b.Cluster})
	if err != nil {
		return err
	}
	for _, g := range groups {
		ref := g.Snapshot
		if ref.Index < b.Applied[ref.Group] {
			return fmt.Errorf("group %s has index %d, and %d was applied before", ref.Group, ref.Index, b.Applied[ref.Group])
		}
		if err := errors.Join(out.Add(ref, bytes.NewReader(g.Data)), b.decode(ref, bytes.NewReader(g.Data))); err != nil {
			return err
		}
	}
	if err := out.Close(); err != nil {
		return err
	}
	summary, err := recovery.Inspect(bytes.NewReader(b.File.Bytes()))
	if err != nil {
		return err
	}
	if len(summary.Missing) > 0 || summary.Unchecked != "" {
		return fmt.Errorf("it lacks %+v", summary.Gaps)
	}
	if b.Bank != nil {
		b.Bank.Check()
	}
	return b.Sums.Contain(b.Answered)
}

// decode reads the metadata, which come first, and the keys of the workloads.
func (b *Backup) decode(ref *logstore.SnapshotRef, data io.Reader) error {
	if ref.Group == actors.GroupMeta {
		machine := &metadata.Machine{}
		err := applier.Replay(machine, ref, data, nil)
		b.Table = machine.State()
		return err
	}
	group, ok := partition.ParseGroup(ref.Group)
	if !ok {
		return nil
	}
	kind, p := b.Table.Kind(group.Kind), b.Table.KindPartition(group.Kind, group.Partition)
	if p == nil || kind.Group(p) != group {
		return fmt.Errorf("its metadata don't name group %s", ref.Group)
	}
	ofCalls := b.Calls != nil && group.Kind == load.CallsKind
	ofBank := b.Bank != nil && b.Bank.Has(group.Kind)
	if group.Kind != "sum" && !ofCalls && !ofBank {
		return nil
	}
	if b.Repaired { // that may lose what was answered
		b.Answered = nil
	}
	replica := &durable.Replica{}
	if err := applier.Replay(replica.NewMachine(), ref, data, nil); err != nil {
		return err
	}
	saved := load.SavedPartition{State: replica.State(), Kind: kind, Partition: p}
	if ofCalls {
		return b.Calls.Add(saved)
	}
	if ofBank {
		b.Bank.Add(saved, b.Idle[ref.Group])
		return nil
	}
	b.Sums = append(b.Sums, saved)
	return nil
}
