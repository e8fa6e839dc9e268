package recovery

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/node/internal/start/statewiring"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/members"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
)

const planFormat = 1

// maxPlanBytes limits a plan that is read.
const maxPlanBytes = 64 << 20

// Plan describes what a surviving node has on disk and what a recovery from quorum loss would keep of it. Operators read and compare
// plans; [Plan.Apply] carries one out.
type Plan struct {
	Format      int         `json:"format"`
	Created     time.Time   `json:"created"`
	NodeID      uint64      `json:"node_id"`
	DirectoryID string      `json:"directory_id"`
	ClusterID   string      `json:"cluster_id"`
	Groups      []GroupPlan `json:"groups"`
	// State is a hash of everything that the plan was made from. It differs if the node ran since.
	State string `json:"state"`
	// Selection is what the new cluster would have. It is nil in an export, and in the plans of
	// earlier versions, which use the groups of this node.
	Selection *Selection `json:"selection,omitempty"`
}

// GroupPlan describes one group's replica on the surviving node. A recovery keeps all its log entries, including those that were not known
// to be committed, because an acknowledged write may be among them.
type GroupPlan struct {
	Group string `json:"group"`
	Term  uint64 `json:"term"` // of the hard state
	// LastTerm and LastIndex are the end of the log. Of several surviving nodes, the one with the highest pair has the most complete log.
	LastTerm  uint64 `json:"last_term"`
	LastIndex uint64 `json:"last_index"`
	Commit    uint64 `json:"commit"`
	// Snapshot is the index of the snapshot that the new group starts with, and Entries the number of log entries after it.
	Snapshot uint64   `json:"snapshot"`
	Entries  uint64   `json:"entries"`
	Voters   []Member `json:"voters"`   // at the snapshot
	Learners []Member `json:"learners"` // at the snapshot
	// ChangedVoters are the voters at the end of the log, if they differ from Voters.
	ChangedVoters []Member `json:"changed_voters,omitempty"`
	// Problem says why this replica can't be recovered. Use a surviving node that has the group intact, or recover without the group
	// ([Target.WithoutGroups]).
	Problem string `json:"problem,omitempty"`
}

// ErrChanged is returned by [Plan.Apply] if the data directory changed since the plan was made.
var ErrChanged = errors.New("the data directory changed since the plan was made")

// ErrBehind is returned by [Plan.CheckMostComplete] if another surviving node has a more complete log.
var ErrBehind = errors.New("another surviving node has more")

// ErrUnusable is returned if a replica, or the requested part of it, can't be recovered.
var ErrUnusable = errors.New("the replica can't be recovered")

// MakePlan reads the data directory of a stopped node. It does not change the node's state.
func MakePlan(dir string, nodeID uint64, now time.Time) (plan *Plan, err error) {
	return MakePlanWith(dir, nodeID, now, nil)
}

// MakePlanWith is [MakePlan] with the files that [Export] wrote on the other surviving nodes. The
// plan takes each group from the node that has most of it. The files must stay until it is applied.
func MakePlanWith(dir string, nodeID uint64, now time.Time, exports []string) (plan *Plan, err error) {
	return Survivor{DataDir: dir, NodeID: nodeID, Now: now}.MakePlan(exports)
}

// MakePlan does the same as [MakePlanWith], and reports its progress.
func (from Survivor) MakePlan(exports []string) (plan *Plan, err error) {
	s, err := from.open()
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	plan, _, err = s.planWith(from.Now, exports)
	return plan, err
}

func (s *dataDirectory) planWith(now time.Time, exports []string) (*Plan, *layout, error) {
	p, err := s.plan(now)
	if err != nil {
		return nil, nil, err
	}
	var l *layout
	var plans []*Plan
	err = s.withSurvivors(p, exports, func(all *survivors) error {
		p.Selection, l = all.selectGroups()
		plans = all.plans
		return nil
	})
	// An export can only be read in order, and the metadata may come after the partitions.
	if err == nil && len(l.candidates(plans)) > 0 {
		err = s.withSurvivors(p, exports, l.examine)
	}
	if err == nil {
		err = l.choose()
	}
	if err != nil {
		return nil, nil, err
	}
	p.Selection.fill(l)
	return p, l, nil
}

// dataDirectory is the open data directory of a stopped node.
type dataDirectory struct {
	store logstore.Store
	files *statewiring.Files
	// bases has the snapshot that the plan chose for each group. Choosing it reads the whole state.
	bases map[string]*logstore.SnapshotRef

	progress  progressMeter
	ownership ownership
}

func (s *dataDirectory) close() error {
	return errors.Join(s.files.Checkpoints().Close(), s.store.Close(), s.ownership.restore())
}

func openDataDirectory(dir string, nodeID uint64, now time.Time) (*dataDirectory, error) {
	if err := CheckInterrupted(dir); err != nil {
		return nil, err
	}
	if _, err := os.Stat(filepath.Join(dir, logstore.DatabaseFile)); errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w: %s contains no state of a node", ErrUnusable, dir)
	}
	// Reading such a file would convert it, and without room for that an intact replica would count as lost.
	if statewiring.HasPagedFiles(filepath.Join(dir, SnapshotsDirectory)) {
		return nil, fmt.Errorf("%w: %s has state files of version 0.3 or 0.4: start the node once, which converts them "+
			"even without its peers, or recover with the old program", ErrUnusable, dir)
	}
	ownership := ownershipOf(dir)
	store, err := logstore.OpenBolt(dir, logstore.BoltOptions{NodeID: nodeID, NowMs: uint64(now.UnixMilli())})
	if err != nil {
		return nil, errors.Join(err, ownership.restore())
	}
	files, err := statewiring.Open(filepath.Join(dir, SnapshotsDirectory), store.Groups(), 0, actors.NoMetrics)
	if err != nil {
		return nil, errors.Join(err, store.Close(), ownership.restore())
	}
	return &dataDirectory{store: store, files: files, ownership: ownership, bases: map[string]*logstore.SnapshotRef{}}, nil
}

func (s *dataDirectory) plan(now time.Time) (*Plan, error) {
	id := s.store.Identity()
	if id.ClusterID == "" {
		return nil, fmt.Errorf("%w: node %d never belonged to a cluster", ErrUnusable, id.NodeID)
	}
	p := &Plan{Format: planFormat, Created: now.UTC(), NodeID: id.NodeID, DirectoryID: id.DirectoryID.String(), ClusterID: id.ClusterID, Groups: []GroupPlan{}}
	state := sha256.New()
	_, _ = fmt.Fprintf(state, "%s %s", p.DirectoryID, p.ClusterID)
	groups := logstore.GroupsWithState(s.store)
	for i, group := range groups {
		s.progress.beginGroup("checking", group, i, len(groups))
		g := s.planGroup(group)
		p.Groups = append(p.Groups, g)
		g.ChangedVoters = nil // the plans of earlier versions stay valid
		b, err := json.Marshal(g)
		if err != nil {
			return nil, err
		}
		_, _ = state.Write(b)
	}
	p.State = hex.EncodeToString(state.Sum(nil))
	return p, nil
}

// planGroup reads everything of a replica that a recovery would use. A fault becomes the group's Problem and does not affect other
// groups.
func (s *dataDirectory) planGroup(group string) GroupPlan {
	gs := s.store.State(group)
	g := GroupPlan{Group: group, Term: gs.HardState.GetTerm(), Commit: gs.HardState.GetCommit(), LastIndex: gs.LastIndex, Voters: []Member{}, Learners: []Member{}}
	base, problem := s.baseSnapshot(group, gs)
	var changes []*raftpb.Entry
	if problem == "" {
		changes, problem = s.readChanges(base, gs.LastIndex)
	}
	last, err := s.store.Term(group, gs.LastIndex)
	if err != nil && problem == "" {
		problem = err.Error()
	}
	g.LastTerm = last
	if g.Problem = problem; problem != "" {
		return g
	}
	voters, learners, err := members.OfSnapshot(base)
	if err != nil {
		g.Problem = err.Error()
		return g
	}
	s.bases[group] = base
	g.Snapshot, g.Entries, g.Voters, g.Learners = base.Index, gs.LastIndex-base.Index, membersOf(voters), membersOf(learners)
	if after := votersAfter(voters, learners, changes); !slices.Equal(after, voters) {
		g.ChangedVoters = membersOf(after)
	}
	return g
}

// readChanges reads the whole log after the snapshot. It returns the membership changes in it, or
// describes the first entry that can't be read.
func (s *dataDirectory) readChanges(base *logstore.SnapshotRef, last uint64) (changes []*raftpb.Entry, problem string) {
	for next := base.Index + 1; next <= last; {
		entries, err := s.store.Entries(base.Group, next, last+1, copyBatchBytes)
		if err != nil {
			return nil, fmt.Sprintf("its log can't be read from index %d: %v", next, err)
		}
		for _, e := range entries {
			if e.GetType() == raftpb.EntryConfChangeV2 {
				changes = append(changes, e)
			}
		}
		next += uint64(len(entries))
	}
	return changes, ""
}

// baseSnapshot returns the newest intact snapshot that the log continues from, or the reason why there is none.
func (s *dataDirectory) baseSnapshot(group string, state logstore.GroupState) (*logstore.SnapshotRef, string) {
	if state.Snapshot == nil {
		return nil, "it never received the group's state"
	}
	if state.Snapshot.Size == 0 {
		return state.Snapshot, ""
	}
	ref, err := checkpoint.VerifyTo(s.files, state.Snapshot, &s.progress)
	if err == nil {
		if term, _ := s.store.Term(group, ref.Index); term != ref.Term {
			return nil, fmt.Sprintf("its state is at index %d, which its log lacks", ref.Index)
		}
		return ref, ""
	}
	earlier, fallbackErr := snapshots.Earlier(s.files, s.store, state.Snapshot)
	if fallbackErr != nil {
		return nil, fmt.Sprintf("its snapshot can't be read: %v; %v", err, fallbackErr)
	}
	return earlier, ""
}

// CheckMostComplete returns an error that wraps ErrBehind for each group of which another surviving node's plan has more than this one.
func (p *Plan) CheckMostComplete(other *Plan) error {
	if other.ClusterID != p.ClusterID {
		return fmt.Errorf("the plans of nodes %d and %d are of different clusters, %s and %s", p.NodeID, other.NodeID, p.ClusterID, other.ClusterID)
	}
	var faults []error
	for _, o := range other.Groups {
		if o.Problem != "" {
			continue
		}
		mine, ok := p.group(o.Group)
		switch {
		case p.Selection.ignores(o.Group):
		case !ok && p.Selection.hasExportOf(other.NodeID):
		case !ok || mine.Problem != "":
			faults = append(faults, fmt.Errorf("%w: node %d has group %q, node %d has not", ErrBehind, other.NodeID, o.Group, p.NodeID))
		case o.hasMoreThan(mine.GroupPlan):
			faults = append(faults, fmt.Errorf("%w: the log of group %q ends at term %d, index %d on node %d, and at %d, %d on node %d",
				ErrBehind, o.Group, o.LastTerm, o.LastIndex, other.NodeID, mine.LastTerm, mine.LastIndex, mine.NodeID))
		}
	}
	return errors.Join(faults...)
}

// group returns the replica that the plan uses for a group.
func (p *Plan) group(name string) (SelectedGroup, bool) {
	if s := p.Selection; s != nil && len(s.Exports) > 0 {
		if i := slices.IndexFunc(s.Groups, func(g SelectedGroup) bool { return g.Group == name }); i >= 0 {
			return s.Groups[i], true
		}
	} else if i := slices.IndexFunc(p.Groups, func(g GroupPlan) bool { return g.Group == name }); i >= 0 {
		return SelectedGroup{p.NodeID, p.Groups[i]}, true
	}
	return SelectedGroup{}, false
}

// Write writes the plan as JSON.
func (p *Plan) Write(out io.Writer) error {
	e := json.NewEncoder(out)
	e.SetIndent("", "  ")
	return e.Encode(p)
}

// ReadPlan reads a plan that [Plan.Write] wrote.
func ReadPlan(in io.Reader) (*Plan, error) {
	b, err := io.ReadAll(io.LimitReader(in, maxPlanBytes+1))
	if err != nil {
		return nil, fmt.Errorf("read the plan: %w", err)
	}
	if len(b) > maxPlanBytes {
		return nil, fmt.Errorf("the plan has more than %d bytes", maxPlanBytes)
	}
	p := &Plan{}
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	if err := d.Decode(p); err != nil {
		return nil, fmt.Errorf("read the plan: %w", err)
	}
	if p.Format != planFormat {
		return nil, fmt.Errorf("%w: plan format %d, this version reads %d", ErrNewerFormat, p.Format, planFormat)
	}
	return p, nil
}
