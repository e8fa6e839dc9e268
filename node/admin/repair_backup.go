package admin

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/recovery"
	"github.com/hupe1980/rivven-cluster/raftactor/applier"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/members"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// readBackup makes a backup the source of the partitions of which it has more than any replica.
// Nothing of a damaged backup is used.
func (r *repairRun) readBackup(in io.Reader) error {
	files, ok := r.cfg.Store.Files.(snapshots.Files)
	if !ok {
		return &client.Error{Code: client.CodeRefused, Message: "this node can't write snapshots: ask another one"}
	}
	err := r.takeGroups(in, files)
	if err == nil {
		return nil
	}
	for _, step := range r.steps {
		if step.Snapshot != nil {
			_ = files.Remove(*step.Snapshot) // otherwise the next start removes it
		}
	}
	if errors.Is(err, recovery.ErrDamaged) || errors.Is(err, recovery.ErrNewerFormat) {
		return invalid("nothing has changed: %v", err)
	}
	return err
}

func (r *repairRun) takeGroups(in io.Reader, files snapshots.Files) error {
	backup, err := recovery.NewReader(in)
	if err != nil {
		return err
	}
	head := backup.Header()
	own := head.ClusterID == r.cfg.Self.ClusterID()
	if !own && !r.options.OtherCluster {
		return &client.Error{Code: client.CodeRefused, Message: fmt.Sprintf(
			"the backup is of cluster %.64q, and this is %q: if this cluster was restored or recovered from that one, add --other-cluster", head.ClusterID, r.cfg.Self.ClusterID())}
	}
	r.out.BackupCreated = head.Created
	theirs := &metadata.Machine{}
	for {
		group, data, err := backup.Next()
		if errors.Is(err, io.EOF) {
			return r.checkKinds(theirs.State())
		}
		if err == nil && group.Group == actors.GroupMeta {
			err = applier.Replay(theirs, snapshotOf(group, group.Group), data, nil)
		}
		if err != nil {
			return err
		}
		if err := r.takeGroup(r.stepsFor(group, theirs.State(), own), group, data, files); err != nil {
			return err
		}
	}
}

// stepsFor returns the steps for which a group of the backup has more than any replica. It has the
// keys of its own partition, and of those that were split off that one since.
func (r *repairRun) stepsFor(group *recovery.GroupHeader, backup metadata.State, own bool) (steps []int) {
	// Repairs before or after the backup may have given the partition another group.
	id, _ := partition.ParseGroup(group.Group)
	kind, saved := r.plan.State.Kind(id.Kind), backup.KindPartition(id.Kind, id.Partition)
	if kind == nil || id.KindID < kind.GetId() || saved.GetFilling() {
		return nil
	}
	for i, step := range r.steps {
		p, c := step.Partition, step.From.Copy
		hasKeys := p.GetPartition() == id.Partition || saved != nil && p.GetPartition()%kind.Modulus(saved) == id.Partition
		// Only logs of the same group in the same cluster can be compared.
		newer := group.Term > c.GetLastTerm() || group.Term == c.GetLastTerm() && group.Index > c.GetLastIndex()
		if p.GetKind() == id.Kind && hasKeys && (c == nil || own && group.Group == c.GetGroup() && newer) {
			steps = append(steps, i)
		}
	}
	return steps
}

// takeGroup makes a group of the backup the source of steps, and stores it unless this is a plan.
func (r *repairRun) takeGroup(steps []int, group *recovery.GroupHeader, data io.Reader, files snapshots.Files) error {
	var first *logstore.SnapshotRef
	for _, i := range steps {
		out := &r.out.Partitions[i]
		out.Source, out.Node, out.Index, out.Problem = client.RepairFromBackup, r.cfg.Self.ID, group.Index, ""
		out.MayLose = "writes since " + r.out.BackupCreated.UTC().Format(time.RFC3339)
		if !r.apply {
			continue
		}
		ref := members.SoleVoter(snapshotOf(group, r.plan.NewGroup(r.steps[i].Partition)), r.plan.Self)
		r.steps[i].Snapshot = ref
		var err error
		if first == nil {
			first, err = ref, writeSnapshot(files, ref, data)
		} else {
			err = copySnapshot(files, ref, first)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func copySnapshot(files snapshots.Files, to, from *logstore.SnapshotRef) error {
	data, err := files.Open(*from)
	if err != nil {
		return err
	}
	return errors.Join(writeSnapshot(files, to, data), data.Close())
}

func writeSnapshot(files snapshots.Files, ref *logstore.SnapshotRef, data io.Reader) error {
	w, err := files.Create(*ref)
	if err != nil {
		return err
	}
	if _, err := io.Copy(w, data); err != nil {
		w.Abort()
		return err
	}
	_, err = w.Commit()
	return err
}

func snapshotOf(h *recovery.GroupHeader, group string) *logstore.SnapshotRef {
	return &logstore.SnapshotRef{Group: group, Index: h.Index, Term: h.Term, Size: h.Size, Checksum: h.Checksum}
}

// checkKinds refuses a backup in which a kind only has the same name. Its keys could belong to
// other partitions. Backups of nodes without a replica of the metadata can't be checked.
func (r *repairRun) checkKinds(backup metadata.State) error {
	for _, p := range r.out.Partitions {
		ours, theirs := r.plan.State.Kind(p.Kind), backup.Kind(p.Kind)
		if p.Source != client.RepairFromBackup || theirs == nil {
			continue
		}
		if ours.GetId() != theirs.GetId() || ours.GetPartitions() != theirs.GetPartitions() || ours.GetType() != theirs.GetType() {
			return &client.Error{Code: client.CodeRefused, Message: fmt.Sprintf("the backup has another kind with the name %s, nothing has changed", p.Kind)}
		}
	}
	return nil
}
