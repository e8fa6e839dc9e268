package repair

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node/internal/keyspace"
	"github.com/hupe1980/rivven-cluster/node/recovery"
	"github.com/hupe1980/rivven-cluster/raftactor/applier"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/members"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// backupReader adds the groups of a backup to the sources of a run.
type backupReader struct {
	*Run
	files   snapshots.Files
	foreign bool
	saved   metadata.Machine         // the backup's metadata
	split   map[keyspace.Wanted]bool // the children whose parents have given up their keys in the backup
}

// ReadBackup makes a backup the source of the partitions of which it has more than any replica. If
// the plan can be carried out, it stores these groups among the node's files. Nothing of a damaged
// backup is used. Errors wrap [ErrRefused], recovery.ErrDamaged or recovery.ErrNewerFormat, or are
// those of the disk.
func (r *Run) ReadBackup(in io.Reader, cluster string, store snapshots.Reader) error {
	files, ok := store.(snapshots.Files)
	if !ok {
		return fmt.Errorf("%w: this node can't write snapshots: ask another one", ErrRefused)
	}
	backup, err := recovery.NewReader(in)
	if err != nil {
		return err
	}
	head := backup.Header()
	b := &backupReader{Run: r, files: files, foreign: head.ClusterID != cluster, split: map[keyspace.Wanted]bool{}}
	if b.foreign && !r.options.OtherCluster {
		return fmt.Errorf("%w: the backup is of cluster %.64q, and this is %q: if this cluster was restored or recovered from that one, add --other-cluster",
			ErrRefused, head.ClusterID, cluster)
	}
	r.backupCreated = head.Created
	if err = b.readGroups(backup); err != nil {
		r.steps = nil
	}
	r.removeStaged(files, func(s *step, ref *logstore.SnapshotRef) bool { return s.from != nil && s.from.Place.saved == ref })
	return err
}

func (b *backupReader) readGroups(backup *recovery.Reader) error {
	for {
		group, data, err := backup.Next()
		switch {
		case errors.Is(err, io.EOF):
			b.choose()
			return b.checkKinds()
		case err != nil:
		case group.Group == actors.GroupMeta:
			err = applier.Replay(&b.saved, snapshotOf(group, group.Group), data, nil)
		default:
			err = b.readGroup(group, data)
		}
		if err != nil {
			return err
		}
	}
}

// readGroup adds a group to the sources of the partitions that it may be the best one for.
func (b *backupReader) readGroup(group *recovery.GroupHeader, data io.Reader) error {
	// Repairs before or after the backup may have given the partition another group.
	id, _ := partition.ParseGroup(group.Group)
	kind, saved := b.plan.State.Kind(id.Kind), b.saved.State().KindPartition(id.Kind, id.Partition)
	if kind == nil || id.KindID < kind.GetId() {
		return nil
	}
	s := &source{Kind: kind, Group: id, Term: group.Term, Index: group.Index, Foreign: b.foreign, Span: &keyspace.Span{Modulus: saved.GetModulus()}}
	targets := slices.DeleteFunc(slices.Clone(b.targets), func(t *target) bool { return !t.mayUse(s) })
	filling := b.saved.State().KindPartition(id.Kind, kind.Child(saved)).GetFilling()
	if len(targets) == 0 && !filling {
		return nil
	}
	name := partition.Group{Kind: id.Kind, KindID: b.plan.groupID, Partition: id.Partition}.Name()
	s.Place.saved = members.SoleVoter(snapshotOf(group, name), b.plan.Self)
	read := func(data io.Reader) error { return b.readSpan(s, saved, data) }
	var err error
	if b.plan.groupID == 0 || len(targets) == 0 {
		err = read(data)
	} else {
		b.staged = append(b.staged, s.Place.saved)
		err = writeSnapshot(b.files, s.Place.saved, data, read)
	}
	for _, t := range targets {
		t.sources = append(t.sources, s)
	}
	return err
}

// mayUse reports whether a source has keys of the partition, and no known one has all and is newer.
func (t *target) mayUse(s *source) bool {
	keys := keyspace.Of(t.kind, t.partition)
	return t.kind == s.Kind && s.Keys().Overlaps(keys) && !slices.ContainsFunc(t.sources, func(o *source) bool {
		return o.IsWhole() && o.GetFilledBy() == 0 && o.Keys().Contains(keys) && o.Compare(s) >= 0
	})
}

// readSpan finds out which keys a group has. Its state may be a step of a split away from the
// metadata in the backup, which are read first.
func (b *backupReader) readSpan(s *source, saved *metadata.KindPartition, data io.Reader) error {
	if s.Kind.GetType() != metadata.KindDurable || b.saved.State().Kind(s.Group.Kind).GetType() == metadata.KindMachine {
		return nil
	}
	spans, err := keyspace.Read(s.Group.Partition, s.Place.saved, data, nil)
	if err != nil {
		return fmt.Errorf("%w: group %s: %w", recovery.ErrDamaged, s.Group.Name(), err)
	}
	s.Span = spans[0]
	if saved != nil && s.HasLeft(keyspace.Of(s.Kind, saved)) {
		b.split[keyspace.Wanted{Kind: s.Group.Kind, Range: keyspace.First(s.Kind, s.Kind.Child(saved))}] = true
	}
	// A backup has all that was committed, so a child is complete if its split is.
	first := keyspace.First(s.Kind, s.Group.Partition)
	if saved != nil && !saved.GetFilling() || b.split[keyspace.Wanted{Kind: s.Group.Kind, Range: first}] {
		if s.Blank = false; s.GetFilledBy() != 0 {
			s.Modulus, s.FilledBy = first.Modulus, 0
		}
	}
	return nil
}

// writeSnapshot stores data, of which read sees as much as it wants.
func writeSnapshot(files snapshots.Files, ref *logstore.SnapshotRef, data io.Reader, read func(io.Reader) error) error {
	w, err := files.Create(*ref)
	if err != nil {
		return err
	}
	out := &firstError{Writer: w}
	if err = read(io.TeeReader(data, out)); err == nil {
		_, err = io.Copy(out, data)
	}
	if out.err != nil { // the disk is at fault, not the backup
		err = out.err
	}
	if err != nil {
		w.Abort()
		return err
	}
	_, err = w.Commit()
	return err
}

// firstError remembers why a write has failed.
type firstError struct {
	io.Writer
	err error
}

func (f *firstError) Write(p []byte) (n int, err error) {
	if f.err == nil {
		n, f.err = f.Writer.Write(p)
	}
	return n, f.err
}

// removeStaged deletes the stored groups of the backup that no step needs.
func (r *Run) removeStaged(files snapshots.Files, needs func(*step, *logstore.SnapshotRef) bool) {
	r.staged = slices.DeleteFunc(r.staged, func(ref *logstore.SnapshotRef) bool {
		if slices.ContainsFunc(r.steps, func(s *step) bool { return needs(s, ref) }) {
			return false
		}
		_ = files.Remove(*ref) // otherwise the next start removes it
		return true
	})
}

func snapshotOf(h *recovery.GroupHeader, group string) *logstore.SnapshotRef {
	return &logstore.SnapshotRef{Group: group, Index: h.Index, Term: h.Term, Size: h.Size, Checksum: h.Checksum}
}

// checkKinds refuses a backup in which a kind only has the same name. Its keys could belong to
// other partitions. Backups of nodes without a replica of the metadata can't be checked.
func (b *backupReader) checkKinds() error {
	for _, s := range b.steps {
		ours, theirs := s.of.kind, b.saved.State().Kind(s.Kind)
		if s.from == nil || s.from.Place.saved == nil || theirs == nil {
			continue
		}
		if ours.GetId() != theirs.GetId() || ours.GetPartitions() != theirs.GetPartitions() || ours.GetType() != theirs.GetType() {
			return fmt.Errorf("%w: the backup has another kind with the name %s, nothing has changed", ErrRefused, s.Kind)
		}
	}
	return nil
}
