package recovery

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/members"
)

// copyBatchBytes limits the log entries that are copied in one step.
const copyBatchBytes = 4 << 20

// Apply makes the surviving node that the plan describes the first node of a new cluster, with the groups of its [Selection]. The old data
// moves to an archive within the data directory. Apply returns ErrChanged if the node ran or an export changed since the plan was made, and ErrUnusable if
// a group can't be recovered and is not listed in t.WithoutGroups.
// If an earlier call was interrupted while it replaced the data, Apply finishes that instead.
func (p *Plan) Apply(t Target) (*NewCluster, error) {
	if err := t.check(); err != nil {
		return nil, err
	}
	ownership := ownershipOf(t.DataDir)
	cluster, err := p.apply(t)
	return cluster, errors.Join(err, ownership.restore())
}

func (p *Plan) apply(t Target) (*NewCluster, error) {
	cluster, err := finishInterrupted(t.DataDir)
	if cluster != nil || err != nil {
		return cluster, err
	}
	s, err := Survivor{DataDir: t.DataDir, NodeID: t.NodeID, Now: t.Now, Progress: t.Progress}.open()
	if err != nil {
		return nil, err
	}
	st, cluster, err := p.stage(s, t)
	// Closing the store releases the directory lock. Since the staging is committed, no node can start in between.
	if err = errors.Join(err, s.close()); err != nil {
		if st != nil {
			err = errors.Join(err, st.abort())
		}
		return nil, fmt.Errorf("recover node %d: %w", t.NodeID, err)
	}
	lock, err := logstore.LockDirectory(t.DataDir)
	if err != nil {
		return nil, errors.Join(err, st.abort())
	}
	return cluster, errors.Join(st.publish(cluster), lock.Close())
}

func finishInterrupted(dir string) (*NewCluster, error) {
	if CheckInterrupted(dir) == nil {
		return nil, nil
	}
	lock, err := logstore.LockDirectory(dir)
	if err != nil {
		return nil, err
	}
	cluster, err := finishReplacement(dir)
	return cluster, errors.Join(err, lock.Close())
}

// stage creates the new state from the groups of the surviving nodes.
func (p *Plan) stage(s *dataDirectory, t Target) (*staging, *NewCluster, error) {
	var exports []ExportFile
	if p.Selection != nil {
		exports = p.Selection.Exports
	}
	paths := make([]string, len(exports))
	for i, f := range exports {
		paths[i] = f.Path
	}
	now, l, err := s.planWith(t.Now, paths)
	if err != nil {
		return nil, nil, err
	}
	if now.State != p.State || !slices.Equal(now.Selection.Exports, exports) {
		return nil, nil, fmt.Errorf("%w: make a new one", ErrChanged)
	}
	kept, err := now.groupsToRecover(t.WithoutGroups)
	if err != nil {
		return nil, nil, err
	}
	if err := l.noteRecovery(t.Now); err != nil {
		return nil, nil, err
	}
	st, err := newStaging(t)
	if err != nil {
		return nil, nil, err
	}
	if err := st.continueAfter(s.store.Identity().Generation); err != nil {
		return st, nil, err
	}
	cluster, err := st.writeIdentity(s.formerVoters(now))
	if err != nil {
		return st, nil, err
	}
	cluster.Archive = filepath.Join(t.DataDir, "archive-"+t.Now.UTC().Format("20060102T150405Z")+"-"+now.DirectoryID[:8])
	cluster.WithoutGroups = slices.Compact(slices.Sorted(slices.Values(t.WithoutGroups)))
	cluster.Gaps = now.Selection.Gaps
	return st, cluster, s.withSurvivors(now, paths, func(all *survivors) error {
		if err := st.copyGroups(all, kept, now.Selection.Derived); err != nil {
			return err
		}
		for _, g := range st.groups {
			cluster.Groups = append(cluster.Groups, g.Group)
		}
		if len(l.added) == 0 {
			return nil
		}
		return st.write(logstore.GroupWrite{Group: actors.GroupMeta, Entries: l.added})
	})
}

// copyGroups reads each replica once, and writes all groups that come from it.
func (st *staging) copyGroups(all *survivors, kept []SelectedGroup, derived []DerivedGroup) error {
	type replicaID struct {
		node  uint64
		group string
	}
	targets := map[replicaID][]DerivedGroup{}
	for _, g := range kept {
		targets[replicaID{g.NodeID, g.Group}] = []DerivedGroup{{Group: g.Group, LastIndex: g.LastIndex}}
	}
	for _, d := range derived {
		if d.From != "" {
			targets[replicaID{d.NodeID, d.From}] = append(targets[replicaID{d.NodeID, d.From}], d)
			continue
		}
		st.groups = append(st.groups, members.InitialWrite(d.Group, []members.Peer{st.self}))
		if err := st.write(st.groups[len(st.groups)-1]); err != nil {
			return err
		}
	}
	copied := 0
	for _, p := range all.plans {
		for _, g := range p.exported() {
			if to := targets[replicaID{p.NodeID, g.Group}]; len(to) > 0 {
				all.own.progress.beginGroup("copying", g.Group, copied, len(targets))
				copied++
				if err := all.readReplica(SelectedGroup{p.NodeID, g}, func(r replica) error { return st.copyReplica(g, r, to) }); err != nil {
					return err
				}
			}
		}
	}
	slices.SortFunc(st.groups, func(a, b logstore.GroupWrite) int { return strings.Compare(a.Group, b.Group) })
	return nil
}

// groupsToRecover returns the groups of the new cluster: all but those that are left out, which must be those with a problem.
func (p *Plan) groupsToRecover(withoutGroups []string) ([]SelectedGroup, error) {
	var kept []SelectedGroup
	var faults []error
	for _, name := range withoutGroups {
		if g, ok := p.group(name); (!ok || g.Problem == "") && !slices.Contains(p.Selection.Missing, name) && !slices.Contains(p.Selection.Unused, name) && !p.Selection.derives(name) {
			faults = append(faults, fmt.Errorf("group %q is to be left out, but the plan names no problem with it", name))
		}
	}
	if _, ok := p.group(actors.GroupMeta); !ok && p.Selection.Unchecked != "" {
		faults = append(faults, fmt.Errorf("%w: add the export of a node that has one, or restore a backup", errNoMetadata))
	}
	for _, g := range p.Selection.Groups {
		switch {
		case g.Problem == "":
			kept = append(kept, g)
		case g.Group == actors.GroupMeta:
			faults = append(faults, fmt.Errorf("%w: group %q: %s: a cluster needs its metadata; use another surviving node, or restore a backup", ErrUnusable, g.Group, g.Problem))
		case !slices.Contains(withoutGroups, g.Group):
			faults = append(faults, fmt.Errorf("%w: group %q: %s: use a surviving node that has it intact, or recover without it", ErrUnusable, g.Group, g.Problem))
		}
	}
	if len(kept) == 0 && len(faults) == 0 {
		faults = append(faults, fmt.Errorf("%w: the node has no group that can be recovered", ErrUnusable))
	}
	return kept, errors.Join(faults...)
}

// copyReplica copies a group's snapshot and the log after it to groups of the new cluster, for each
// up to its last index. Membership changes become empty entries, because these have their own members.
func (st *staging) copyReplica(g GroupPlan, r replica, to []DerivedGroup) error {
	if err := st.copySnapshot(r, to); err != nil {
		return err
	}
	for entries, err := range r.log {
		if err != nil {
			return err
		}
		entries, _ = members.WithoutChanges(entries)
		for _, d := range to {
			kept := slices.DeleteFunc(slices.Clone(entries), func(e *raftpb.Entry) bool { return e.GetIndex() > d.LastIndex })
			if len(kept) == 0 {
				continue
			}
			if err := st.write(logstore.GroupWrite{Group: d.Group, Entries: kept}); err != nil {
				return err
			}
		}
	}
	for _, d := range to {
		// The vote was cast by another replica.
		hard := &raftpb.HardState{Term: proto.Uint64(g.Term), Vote: proto.Uint64(0), Commit: proto.Uint64(min(g.Commit, d.LastIndex))}
		if err := st.write(logstore.GroupWrite{Group: d.Group, HardState: hard}); err != nil {
			return err
		}
	}
	return nil
}

// copySnapshot writes the data for the first group, and copies that file for the others.
func (st *staging) copySnapshot(r replica, to []DerivedGroup) error {
	first := *r.snapshot
	first.Group = to[0].Group
	for i, d := range to {
		ref, data := *r.snapshot, io.NopCloser(r.data)
		if ref.Group = d.Group; i > 0 && ref.Size > 0 {
			var err error
			if data, err = st.files.Open(first); err != nil {
				return err
			}
		}
		if err := errors.Join(st.addSnapshot(&ref, data), data.Close()); err != nil {
			return err
		}
		if err := st.write(st.groups[len(st.groups)-1]); err != nil {
			return err
		}
	}
	return nil
}
