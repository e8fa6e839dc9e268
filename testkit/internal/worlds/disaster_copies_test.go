package worlds_test

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/recovery"
	"github.com/hupe1980/rivven-cluster/raftactor/applier"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
	"github.com/hupe1980/rivven-cluster/testkit/world"
)

// savedCopy is a replica as it was at one moment, or a group of a backup.
type savedCopy struct {
	ref     *logstore.SnapshotRef
	data    []byte
	entries []*raftpb.Entry
	hard    *raftpb.HardState
}

// survivor is a disk that a recovery uses.
type survivor struct {
	node     *testkit.Node
	identity logstore.Identity
	copies   []*savedCopy
}

func (d *disaster) must(err error) {
	d.Require("disaster: the copies can be read", err == nil, "%v", err)
}

// copiesOf reads the replicas of a node that is up.
func (d *disaster) copiesOf(n *testkit.Node) (copies []*savedCopy) {
	store := n.Running().Store()
	for _, group := range logstore.GroupsWithState(store.Reader) {
		state := store.Reader.State(group)
		if state.Snapshot == nil {
			continue
		}
		c := &savedCopy{ref: state.Snapshot}
		if c.ref.Size > 0 {
			ref, data, err := checkpoint.OpenSnapshot(store.Files, c.ref)
			if d.must(err); err != nil {
				return nil
			}
			c.ref = ref
			c.data, err = io.ReadAll(data)
			d.must(errors.Join(err, data.Close()))
		}
		if c.ref.Index < state.LastIndex {
			var err error
			c.entries, err = store.Reader.Entries(group, c.ref.Index+1, state.LastIndex+1, 1<<62)
			d.must(err)
		}
		c.hard = &raftpb.HardState{Term: new(state.HardState.GetTerm()), Vote: new(uint64(0)), Commit: new(max(state.HardState.GetCommit(), c.ref.Index))}
		copies = append(copies, c)
	}
	return copies
}

func (d *disaster) copiesIn(b *inside.Backup) (copies []*savedCopy) {
	in, err := recovery.NewReader(bytes.NewReader(b.File.Bytes()))
	for err == nil {
		var head *recovery.GroupHeader
		var data io.Reader
		if head, data, err = in.Next(); err == nil {
			c := &savedCopy{ref: &logstore.SnapshotRef{Group: head.Group, Index: head.Index, Term: head.Term, Size: head.Size, Checksum: head.Checksum}}
			c.data, err = io.ReadAll(data)
			copies = append(copies, c)
		}
	}
	if !errors.Is(err, io.EOF) {
		d.must(err)
	}
	return copies
}

// partial returns a backup with only some groups of another one.
func (d *disaster) partial(of *inside.Backup, copies []*savedCopy) *inside.Backup {
	b := &inside.Backup{Table: of.Table}
	out, err := recovery.NewWriter(&b.File, recovery.Header{ClusterID: of.Cluster})
	d.must(err)
	for _, c := range copies {
		d.must(out.Add(c.ref, bytes.NewReader(c.data)))
	}
	d.must(out.Close())
	return b
}

// stateOf returns what a copy of a partition knows to be committed. That of the metadata has no keys.
func (d *disaster) stateOf(c *savedCopy) durable.State {
	replica := &durable.Replica{}
	if c.ref.Group != actors.GroupMeta {
		committed := slices.DeleteFunc(slices.Clone(c.entries), func(e *raftpb.Entry) bool { return e.GetIndex() > c.hard.GetCommit() })
		d.must(applier.Replay(replica.NewMachine(), c.ref, bytes.NewReader(c.data), func(yield func([]*raftpb.Entry, error) bool) { yield(committed, nil) }))
	}
	return replica.State()
}

func sumIn(encoded []byte) int64 {
	sum := &wrapperspb.Int64Value{}
	_ = proto.Unmarshal(encoded, sum) // the checks fail on 0
	return sum.GetValue()
}

// write makes a real data directory.
func (s survivor) write(dir string) error {
	store, err := logstore.OpenBolt(dir, logstore.BoltOptions{NodeID: s.identity.NodeID, DirectoryID: s.identity.DirectoryID, NowMs: 1})
	if err != nil {
		return err
	}
	files, err := snapshots.OpenDirectory(filepath.Join(dir, recovery.SnapshotsDirectory))
	var groups []logstore.GroupWrite
	for _, c := range s.copies {
		groups = append(groups, logstore.GroupWrite{Group: c.ref.Group, Snapshot: c.ref, Entries: c.entries, HardState: c.hard})
		if err == nil && c.ref.Size > 0 {
			err = writeFile(files, c)
		}
	}
	identity := store.Identity()
	identity.ClusterID, identity.InitialConfig = s.identity.ClusterID, s.identity.InitialConfig
	return errors.Join(err, store.SetIdentity(identity, groups), store.Close())
}

func writeFile(files snapshots.Files, c *savedCopy) error {
	w, err := files.Create(*c.ref)
	if err != nil {
		return err
	}
	if _, err := w.Write(c.data); err != nil {
		return err
	}
	_, err = w.Commit()
	return err
}

// recoverFrom runs the real recovery for the first survivor's node, and lets the checks follow the
// new cluster.
func (d *disaster) recoverFrom(survivors []survivor) (plan *recovery.Plan, err error) {
	n, now := survivors[0].node, world.Epoch.Add(d.Now())
	cfg := node.Config{}
	cfg.EnsureDefaults()
	err = n.Disk().Install(func(dir string) error {
		var exports []string
		for i, s := range survivors[1:] {
			other := filepath.Join(dir, "other"+strconv.Itoa(i))
			var export bytes.Buffer
			if err := errors.Join(os.Mkdir(other, 0o700), s.write(other)); err != nil {
				return err
			}
			if _, err := recovery.Export(other, s.identity.NodeID, now, &export); err != nil {
				return err
			}
			exports = append(exports, other+".export")
			if err := os.WriteFile(exports[i], export.Bytes(), 0o600); err != nil {
				return err
			}
		}
		if err := survivors[0].write(dir); err != nil {
			return err
		}
		if plan, err = recovery.MakePlanWith(dir, n.NodeID(), now, exports); err != nil {
			return err
		}
		cluster, err := plan.Apply(recovery.Target{
			DataDir: dir, ClusterName: cfg.Name, NodeID: n.NodeID(), Address: n.Address(), DirectoryID: n.Disk().Identity().DirectoryID, Now: now,
		})
		if err != nil {
			return err
		}
		inside.Of(d.World).ReplaceCluster(cluster.ClusterID)
		return d.followMetadata(plan, survivors)
	})
	return plan, err
}

// followMetadata gives the checks the snapshot from which the new cluster replays its metadata.
func (d *disaster) followMetadata(plan *recovery.Plan, survivors []survivor) error {
	groups := plan.Selection.Groups
	chosen := groups[slices.IndexFunc(groups, func(g recovery.SelectedGroup) bool { return g.Group == actors.GroupMeta })]
	copies := survivors[slices.IndexFunc(survivors, func(s survivor) bool { return s.identity.NodeID == chosen.NodeID })].copies
	c := copies[slices.IndexFunc(copies, func(c *savedCopy) bool { return c.ref.Group == actors.GroupMeta })]
	machine := &metadata.Machine{}
	err := applier.Replay(machine, c.ref, bytes.NewReader(c.data), nil)
	inside.Of(d.World).Metadata().Restored(machine.State())
	return err
}
