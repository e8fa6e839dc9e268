package node_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/recovery"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
)

func (f *fleet) stop(i int) {
	f.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 15*time.Second)
	defer cancel()
	if err := f.nodes[i].Shutdown(ctx); err != nil {
		f.t.Fatal(err)
	}
}

// wipe empties a data directory except for the certificates.
func (f *fleet) wipe(i int) {
	f.t.Helper()
	if err := os.RemoveAll(f.dataDir(i)); err != nil {
		f.t.Fatal(err)
	}
	f.certify(uint64(i+1), f.dataDir(i))
}

func (f *fleet) target(i int) recovery.Target {
	env := live.NewSystem().Env()
	cfg := f.config(i)
	cfg.EnsureDefaults()
	return recovery.Target{DataDir: cfg.DataDir, ClusterName: cfg.Name, NodeID: cfg.ID, Address: cfg.Advertise, DirectoryID: env.NewID(), Now: env.Now()}
}

func reads(n *node.Node, key, want string) func() error {
	return func() error {
		v, err := get(n, key)
		if err == nil && v != want {
			err = fmt.Errorf("%s is %q, want %q", key, v, want)
		}
		return err
	}
}

func voters(n *node.Node, want int) func() error {
	return func() error {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		s, err := consensus.Reply[*consensus.Status](live.Ask(ctx, n.System(), n.Group(), &consensus.GetStatus{}))
		if err == nil && len(s.GetVoters()) != want {
			err = fmt.Errorf("%d voters, want %d", len(s.GetVoters()), want)
		}
		return err
	}
}

func TestBackupOfAClusterBecomesAnother(t *testing.T) {
	t.Parallel()
	await.Long(t)
	f := newFleet(t, 3)
	for i := range 3 {
		f.start(i)
	}
	f.ready(f.nodes...)
	until(t, "a write", 10*time.Second, func() error { return put(f.nodes[0], "a", "1") })
	old := f.nodes[0].ClusterID()
	var backup bytes.Buffer
	until(t, "a backup", 20*time.Second, func() error {
		backup.Reset()
		// A backup from a follower must contain every acknowledged write, like one from the leader.
		c, err := client.New(client.Config{Addresses: []string{f.nodes[2].AdminAddress()}})
		if err != nil {
			return err
		}
		defer c.Close()
		return c.Backup(t.Context(), &backup)
	})
	if err := put(f.nodes[0], "a", "later"); err != nil {
		t.Fatal(err)
	}
	for i := range 3 {
		f.stop(i)
		f.wipe(i)
	}
	created, err := recovery.Restore(bytes.NewReader(backup.Bytes()), f.target(1))
	if err != nil {
		t.Fatal(err)
	}
	f.ready(f.start(1))
	if id := f.nodes[1].ClusterID(); id == old || id != created.ClusterID {
		t.Fatalf("cluster %s, before %s, created %s", id, old, created.ClusterID)
	}
	until(t, "what the backup held", 10*time.Second, reads(f.nodes[1], "a", "1"))
	f.ready(f.start(0), f.start(2))
	until(t, "three voters", 30*time.Second, voters(f.nodes[1], 3))
	until(t, "a write", 10*time.Second, func() error { return put(f.nodes[0], "b", "2") })
	until(t, "a read from a node that joined", 10*time.Second, reads(f.nodes[2], "b", "2"))
	until(t, "the old state there", 10*time.Second, reads(f.nodes[2], "a", "1"))
}

func TestSurvivorOfALostMajorityFormsANewCluster(t *testing.T) {
	t.Parallel()
	await.Long(t)
	f := newFleet(t, 3)
	for i := range 3 {
		f.start(i)
	}
	f.ready(f.nodes...)
	for i := range 20 {
		until(t, "a write", 10*time.Second, func() error { return put(f.nodes[0], fmt.Sprint("k", i), "v") })
	}
	until(t, "the write on node 2", 10*time.Second, reads(f.nodes[1], "k19", "v"))
	old := f.nodes[0].ClusterID()
	for i := range 3 {
		f.stop(i)
	}
	plan, err := recovery.MakePlan(f.dataDir(1), 2, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	created, err := plan.Apply(f.target(1))
	if err != nil {
		t.Fatal(err)
	}
	f.wipe(2)
	f.ready(f.start(1))
	if id := f.nodes[1].ClusterID(); id == old || id != created.ClusterID {
		t.Fatalf("cluster %s, before %s, created %s", id, old, created.ClusterID)
	}
	until(t, "every acknowledged write", 10*time.Second, reads(f.nodes[1], "k19", "v"))
	// Node 1 starts with its old data. The old cluster must neither continue beside the new one nor join it.
	f.start(0)
	f.ready(f.start(2))
	until(t, "node 3 votes", 30*time.Second, voters(f.nodes[1], 2))
	until(t, "a write", 10*time.Second, func() error { return put(f.nodes[2], "new", "1") })
	if err := put(f.nodes[0], "split", "1"); err == nil {
		t.Fatal("a node of the lost cluster took a write")
	}
	if v, err := get(f.nodes[1], "split"); !errors.Is(err, consensus.ErrRefused) {
		t.Fatalf("the new cluster has %q of the lost one: %v", v, err)
	}
	f.stop(0)
	f.wipe(0)
	f.ready(f.start(0))
	until(t, "three voters", 30*time.Second, voters(f.nodes[1], 3))
	until(t, "a read from node 1", 10*time.Second, reads(f.nodes[0], "new", "1"))
}

// commit appends a command to a stopped node's log without validating it, as an older leader might have done.
func (f *fleet) commit(i int, command *anypb.Any) (index uint64) {
	f.t.Helper()
	store, err := logstore.OpenBolt(f.dataDir(i), logstore.BoltOptions{NodeID: uint64(i + 1), NowMs: uint64(time.Now().UnixMilli())})
	if err != nil {
		f.t.Fatal(err)
	}
	data, err := proto.Marshal(&wire.LogEntry{Format: 1, Origin: 1, Number: 1, Body: &wire.LogEntry_Command{Command: command}})
	if err != nil {
		f.t.Fatal(err)
	}
	state := store.State("meta")
	index = state.LastIndex + 1
	term := state.HardState.GetTerm()
	done := make(chan logstore.Completion, 1)
	store.Attach(func(d logstore.Completion) { done <- d })
	store.Submit([]logstore.GroupWrite{{
		Group: "meta", Entries: []*raftpb.Entry{{Index: &index, Term: &term, Type: raftpb.EntryNormal.Enum(), Data: data}},
		HardState: &raftpb.HardState{Term: &term, Vote: proto.Uint64(state.HardState.GetVote()), Commit: &index},
	}}, 1)
	if d := await.Value(f.t, done); d.Err != nil || len(d.Refused) > 0 {
		f.t.Fatalf("%+v", d)
	}
	if err := store.Close(); err != nil {
		f.t.Fatal(err)
	}
	return index
}

func TestSkippedCommandNoLongerHaltsTheMetadata(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 1)
	f.ready(f.start(0))
	until(t, "a write", 10*time.Second, func() error { return put(f.nodes[0], "a", "1") })
	f.stop(0)
	index := f.commit(0, &anypb.Any{TypeUrl: "type.googleapis.com/rivven.metadata.v9.FromTheFuture"})

	n := f.start(0)
	until(t, "the halt", 20*time.Second, func() error {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		s, err := consensus.Reply[*consensus.Status](live.Ask(ctx, n.System(), n.Group(), &consensus.GetStatus{}))
		if err == nil && !strings.Contains(s.GetHalted(), fmt.Sprintf("command at index %d", index)) {
			err = fmt.Errorf("halted: %q", s.GetHalted())
		}
		return err
	})
	f.stop(0)

	skipped, err := recovery.Skip(f.dataDir(0), 1, "meta", index, time.Now())
	if err != nil || !strings.HasSuffix(skipped.Command, "FromTheFuture") {
		t.Fatalf("%+v, %v", skipped, err)
	}
	f.ready(f.start(0))
	until(t, "what was written before", 10*time.Second, reads(f.nodes[0], "a", "1"))
	until(t, "a write", 10*time.Second, func() error { return put(f.nodes[0], "b", "2") })
}
