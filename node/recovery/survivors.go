package recovery

import (
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/node/internal/keyspace"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
)

// Selection says from which surviving node a recovery takes each group.
type Selection struct {
	// Exports are the files of the other surviving nodes. [Plan.Apply] reads them again.
	Exports []ExportFile `json:"exports,omitempty"`
	// Groups has the best replica of each group, in the order of their names. It has a problem only
	// if all replicas have one.
	Groups []SelectedGroup `json:"groups"`
	// Unused are partitions that a node stores and that the metadata don't name: their kind was
	// deleted, a repair replaced them, or they are newer than all surviving metadata.
	Unused []string `json:"unused,omitempty"`
	// Derived are the partitions that come from other replicas than those in Groups.
	Derived []DerivedGroup `json:"derived,omitempty"`
	// Incomplete are those of the missing partitions whose surviving replicas lack keys, because they
	// have missed the end of their split.
	Incomplete []string `json:"incomplete,omitempty"`
	// Gaps has the partitions of which no surviving node has a usable replica.
	Gaps
}

// ignores reports whether a group is a partition that the metadata don't name.
func (s *Selection) ignores(group string) bool {
	return s != nil && s.Unchecked == "" && isPartition(group) && !slices.Contains(s.Missing, group) &&
		!s.derives(group) && !s.derivesFrom(group) &&
		!slices.ContainsFunc(s.Groups, func(g SelectedGroup) bool { return g.Group == group })
}

// hasExportOf reports whether the selection was made with the export of a node.
func (s *Selection) hasExportOf(node uint64) bool {
	return s != nil && slices.ContainsFunc(s.Exports, func(f ExportFile) bool { return f.NodeID == node })
}

// ExportFile identifies a file that [Export] wrote.
type ExportFile struct {
	Path   string `json:"path"`
	NodeID uint64 `json:"node_id"`
	State  string `json:"state"` // see Plan.State
}

// SelectedGroup is a replica and the node that has it.
type SelectedGroup struct {
	NodeID uint64 `json:"node_id"`
	GroupPlan
}

// replica is the content of a replica: a snapshot, and the log after it in batches.
type replica struct {
	snapshot *logstore.SnapshotRef
	data     io.Reader
	log      iter.Seq2[[]*raftpb.Entry, error]
}

// logAfter iterates over the log of a replica after an index.
func (s *dataDirectory) logAfter(g GroupPlan, index uint64) iter.Seq2[[]*raftpb.Entry, error] {
	return func(yield func([]*raftpb.Entry, error) bool) {
		for next := index + 1; next <= g.LastIndex; {
			entries, err := s.store.Entries(g.Group, next, g.LastIndex+1, copyBatchBytes)
			if !yield(entries, err) || err != nil {
				return
			}
			next += uint64(len(entries))
		}
	}
}

func (s *dataDirectory) readReplica(g GroupPlan, use func(replica) error) error {
	base := s.bases[g.Group]
	r := replica{snapshot: base, data: strings.NewReader(""), log: s.logAfter(g, base.Index)}
	if base.Size == 0 {
		return use(r)
	}
	ref, data, err := checkpoint.OpenSnapshot(s.files, base)
	if err != nil {
		return err
	}
	r.snapshot, r.data = ref, io.TeeReader(data, &s.progress)
	return errors.Join(use(r), data.Close())
}

// survivors are the data directory of one node and the open exports of the others.
type survivors struct {
	own     *dataDirectory
	plans   []*Plan // the first is that of the data directory
	files   []ExportFile
	exports map[uint64]*exportReader // by node id
}

// withSurvivors calls use, which may read groups in the order of their names. It returns nil only
// if all exports are intact.
func (s *dataDirectory) withSurvivors(own *Plan, paths []string, use func(*survivors) error) error {
	all := &survivors{own: s, plans: []*Plan{own}, exports: map[uint64]*exportReader{}}
	for _, path := range paths {
		s.progress.begin("reading the exports")
		f, err := os.Open(path) //nolint:gosec // a path of the operator's own
		if err != nil {
			return err
		}
		defer func() { _ = f.Close() }() // it was only read
		if err := all.add(path, io.TeeReader(f, &s.progress)); err != nil {
			return err
		}
	}
	if err := use(all); err != nil {
		return err
	}
	for _, f := range all.files {
		s.progress.begin(fmt.Sprintf("checking the export of node %d", f.NodeID))
		if err := all.exports[f.NodeID].verify(); err != nil {
			return err
		}
	}
	return nil
}

func (s *survivors) add(path string, in io.Reader) error {
	r, err := newExportReader(path, in)
	if err != nil {
		return err
	}
	switch own := s.plans[0]; {
	case r.plan.ClusterID != own.ClusterID:
		return fmt.Errorf("the export %s is of cluster %q, and node %d of %q", path, r.plan.ClusterID, own.NodeID, own.ClusterID)
	case r.plan.NodeID == own.NodeID || s.exports[r.plan.NodeID] != nil:
		return fmt.Errorf("the export %s is of node %d, whose data the plan has already: leave it out", path, r.plan.NodeID)
	}
	if path, err = filepath.Abs(path); err != nil {
		return err
	}
	s.plans, s.exports[r.plan.NodeID] = append(s.plans, r.plan), r
	s.files = append(s.files, ExportFile{Path: path, NodeID: r.plan.NodeID, State: r.plan.State})
	return nil
}

func (s *survivors) readReplica(g SelectedGroup, use func(replica) error) error {
	if r := s.exports[g.NodeID]; r != nil {
		return r.readReplica(g.GroupPlan, use)
	}
	return s.own.readReplica(g.GroupPlan, use)
}

// readHead is readReplica for a reader that needs none of the records of a checkpoint.
func (s *survivors) readHead(g SelectedGroup, use func(replica) error) error {
	if s.exports[g.NodeID] != nil {
		return s.readReplica(g, use)
	}
	stored := s.own.store.State(g.Group).Snapshot
	if !stored.IsCheckpoint() {
		return s.readReplica(g, use)
	}
	ref, data, err := checkpoint.OpenHead(s.own.files, stored)
	if err != nil {
		return err
	}
	return errors.Join(use(replica{snapshot: ref, data: data, log: s.own.logAfter(g.GroupPlan, ref.Index)}), data.Close())
}

// selectGroups chooses the best replicas, and reads the best replica of the metadata.
func (s *survivors) selectGroups() (*Selection, *layout) {
	l := &layout{best: map[string]SelectedGroup{}, sources: map[string][]*source{}, chosen: map[keyspace.Wanted]*source{}}
	for _, p := range s.plans {
		for _, g := range p.Groups {
			if have, ok := l.best[g.Group]; !ok || g.hasMoreThan(have.GroupPlan) {
				l.best[g.Group] = SelectedGroup{p.NodeID, g}
			}
		}
	}
	out := &Selection{Exports: s.files, Groups: []SelectedGroup{}}
	if err := s.readMetadata(l); err != nil {
		out.Unchecked = err.Error()
	}
	return out, l
}

var errNoMetadata = errors.New("no node of the plan has a usable replica of the metadata")

func (s *survivors) readMetadata(l *layout) error {
	meta, ok := l.best[actors.GroupMeta]
	switch {
	case !ok && !slices.ContainsFunc(slices.Collect(maps.Keys(l.best)), isPartition):
		return nil // a node that runs only the group of an app
	case !ok || meta.Problem != "":
		return errNoMetadata
	}
	l.meta = meta.GroupPlan
	return s.readReplica(meta, func(r replica) (err error) {
		l.state, err = readMetadata(r.snapshot, r.data, r.log)
		return err
	})
}

// fill compares the replicas with the partitions of the new cluster.
func (s *Selection) fill(l *layout) {
	s.TrackedTopics = trackedTopics(l.state)
	s.Unconfirmed = unconfirmedIn(l.state)
	own := map[string]bool{}
	for p := range l.state.KindPartitions() {
		own[l.state.Kind(p.GetKind()).Group(p).Name()] = l.place(p, s)
	}
	for _, name := range slices.Sorted(maps.Keys(l.best)) {
		switch kept, named := own[name]; {
		case kept || !isPartition(name) || s.Unchecked != "":
			s.Groups = append(s.Groups, l.best[name])
		case !named && !s.derivesFrom(name):
			s.Unused = append(s.Unused, name)
		}
	}
}

func (s *Selection) derivesFrom(group string) bool {
	return slices.ContainsFunc(s.Derived, func(d DerivedGroup) bool { return d.From == group })
}

func (s *Selection) derives(group string) bool {
	return s != nil && slices.ContainsFunc(s.Derived, func(d DerivedGroup) bool { return d.Group == group })
}

func isPartition(group string) bool {
	_, ok := partition.ParseGroup(group)
	return ok
}

// hasMoreThan compares two replicas of a group as Raft compares candidates (section 5.4.1). That
// rule relies on a majority: without one, the log of a deposed leader may have the higher term and
// end before entries that the other replica knows to be committed.
func (g GroupPlan) hasMoreThan(o GroupPlan) bool {
	switch {
	case g.Problem != "" || o.Problem != "":
		return g.Problem == ""
	case g.Commit > o.LastIndex || o.Commit > g.LastIndex:
		return g.Commit > o.Commit
	case g.LastTerm != o.LastTerm:
		return g.LastTerm > o.LastTerm
	}
	return g.LastIndex > o.LastIndex
}
