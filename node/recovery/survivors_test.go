package recovery_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node/recovery"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/members"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// goldenExport is the export of secondNode in the format RVEXPO01. It must never be written again.
const goldenExport = "testdata/node2-v1.export"

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// cartCommands create the groups cart.3.0 to cart.3.3 if they are the first entries of the metadata.
func cartCommands() []proto.Message {
	one := &metadata.KindReplicas{Replicas: []*metadata.KindReplica{{NodeId: 1, Replica: 11}}}
	return []proto.Message{
		&metadata.RegisterNode{Node: &metadata.Node{NodeId: 1, Replica: 11, Address: "a:1", Weight: 1, Generation: 1, FeatureLevel: 2}},
		&metadata.CreateKind{Name: "cart", Type: metadata.KindDurable, ReplicationFactor: 1, Partitions: []*metadata.KindReplicas{one, one, one, one}},
	}
}

// survivor creates the data directory of a node from the logs of its groups.
func survivor(t *testing.T, node uint64, cluster string, logs ...logstore.GroupWrite) string {
	t.Helper()
	dir := t.TempDir()
	d := openDiskOf(t, dir, node)
	defer d.close()
	id := d.store.Identity()
	id.ClusterID, id.InitialConfig = cluster, []byte{}
	if err := d.store.SetIdentity(id, nil); err != nil {
		t.Fatal(err)
	}
	for _, w := range logs {
		d.write(members.InitialWrite(w.Group, three))
		d.write(w)
		if w.HardState.GetCommit() >= 4 {
			d.write(logstore.GroupWrite{Group: w.Group, Snapshot: d.snapshot(w.Group, 4, fmt.Sprint("state of node ", node))})
		}
	}
	return dir
}

func logOf(group string, term uint64, count int, commit uint64) logstore.GroupWrite {
	return logstore.GroupWrite{Group: group, Entries: entries(2, term, count), HardState: hard(term, 22, commit)}
}

// firstNode has no replica of the metadata. It led cart.3.2 in a term in which nothing was committed.
func firstNode(t *testing.T) string {
	return survivor(t, 1, "0123", logOf("cart.3.0", 2, 9, 5), logOf("cart.3.1", 2, 5, 5), logOf("cart.3.2", 3, 1, 1), logOf("cart.2.3", 2, 1, 1))
}

// secondNode has the kind only in the end of its log.
func secondNode(t *testing.T) string {
	meta := logOf("meta", 2, 2, 2)
	for i, c := range cartCommands() {
		meta.Entries[i].Data = must(proto.Marshal(&wire.LogEntry{Format: 1, Origin: 1, Number: 1, Body: &wire.LogEntry_Command{Command: consensus.Pack(c)}}))
	}
	return survivor(t, 2, "0123", meta, logOf("cart.3.0", 2, 6, 5), logOf("cart.3.1", 2, 8, 5), logOf("cart.3.2", 2, 6, 6))
}

func export(t *testing.T, dir string, node uint64) string {
	t.Helper()
	f := must(os.Create(filepath.Join(t.TempDir(), "export")))
	_, err := recovery.Export(dir, node, epoch, f)
	if err = errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
	return f.Name()
}

func TestRecoveryTakesEachGroupFromItsBestSurvivor(t *testing.T) {
	second := secondNode(t)
	for _, file := range []string{export(t, second, 2), goldenExport} {
		dir := firstNode(t)
		var text bytes.Buffer
		if err := must(recovery.MakePlanWith(dir, 1, epoch, []string{file})).Write(&text); err != nil {
			t.Fatal(err)
		}
		plan := must(recovery.ReadPlan(&text))
		if err := plan.CheckMostComplete(must(recovery.MakePlan(second, 2, epoch))); err != nil {
			t.Errorf("the plan has all of node 2: %v", err)
		}
		cluster := must(plan.Apply(target(dir)))
		if got := fmt.Sprint(cluster.Groups, cluster.Missing, plan.Selection.Unused); got != "[cart.3.0 cart.3.1 cart.3.2 meta] [cart.3.3] [cart.2.3]" {
			t.Fatalf("recovered, missing and unused are %s: %+v", got, cluster.Gaps)
		}
		d := openDisk(t, dir)
		for group, want := range map[string]struct{ node, last uint64 }{"cart.3.0": {1, 10}, "cart.3.1": {2, 9}, "cart.3.2": {2, 7}} {
			d.checkNewCluster(group, 4, fmt.Sprint("state of node ", want.node))
			log := must(d.store.Entries(group, 5, d.store.State(group).LastIndex+1, 1<<20))
			if got := string(log[len(log)-1].GetData()); got != fmt.Sprint("e", want.last) {
				t.Errorf("the log of %s ends with %s, want entry %d", group, got, want.last)
			}
		}
	}
}

func TestRecoveryReportsItsProgress(t *testing.T) {
	var steps string
	var last recovery.Progress
	report := func(p recovery.Progress) { steps, last = steps+p.Step+"\n", p }
	expect := func(want ...string) {
		t.Helper()
		for _, step := range want {
			if !strings.Contains(steps, step) || last.Bytes == 0 {
				t.Errorf("want %q and some bytes, got %d bytes and:\n%s", step, last.Bytes, steps)
			}
		}
		steps = ""
	}
	first, second := firstNode(t), secondNode(t)
	must(recovery.Survivor{DataDir: second, NodeID: 2, Now: epoch, Progress: report}.Export(&bytes.Buffer{}))
	expect("checking group cart.3.0", "exporting group meta (4 of 4)")
	plan := must(recovery.Survivor{DataDir: first, NodeID: 1, Now: epoch, Progress: report}.MakePlan([]string{export(t, second, 2)}))
	expect("checking group cart.2.3", "checking the export of node 2")
	to := target(first)
	to.Progress = report
	must(plan.Apply(to))
	expect("copying group cart.3.0 (1 of 4)", "copying group meta (4 of 4)")
}

func TestRecoveryRefusesWrongExports(t *testing.T) {
	await.Medium(t)
	dir, file := firstNode(t), export(t, secondNode(t), 2)
	if _, err := must(recovery.MakePlan(dir, 1, epoch)).Apply(target(dir)); err == nil || !strings.Contains(err.Error(), "metadata") {
		t.Errorf("a recovery without the metadata: %v", err)
	}
	for want, files := range map[string][]string{
		"is of cluster": {export(t, survivor(t, 2, "other"), 2)},
		"has already":   {file, file},
		"is no file":    {"survivors_test.go"},
	} {
		if _, err := recovery.MakePlanWith(dir, 1, epoch, files); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	plan := must(recovery.MakePlanWith(dir, 1, epoch, []string{file}))
	intact := must(os.ReadFile(file))
	flipped := bytes.Clone(intact)
	flipped[len(flipped)-20] ^= 1
	for _, changed := range [][]byte{intact[:len(intact)-1], flipped, must(os.ReadFile(export(t, survivor(t, 2, "0123", logOf("meta", 2, 0, 1)), 2)))} {
		if err := os.WriteFile(file, changed, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := plan.Apply(target(dir)); err == nil {
			t.Fatal("an export changed, and the plan was applied")
		}
	}
	if must(recovery.MakePlan(dir, 1, epoch)).State != plan.State {
		t.Error("the data directory has changed")
	}
}

func FuzzExport(f *testing.F) {
	f.Add(must(recovery.UnpackExport(must(os.ReadFile(goldenExport)))))
	f.Fuzz(func(t *testing.T, content []byte) {
		packed := recovery.PackExport(content)
		if recovery.ReadExport(packed) == nil && recovery.ReadExport(packed[:len(packed)-1]) == nil {
			t.Fatal("a truncated export was accepted")
		}
	})
}

// Earlier versions saved only the groups of one node, and noted nothing about the others.
func TestInspectAndRestoreNameMissingPartitions(t *testing.T) {
	var state metadata.State
	for i, c := range cartCommands() {
		var err error
		if state, _, err = state.Apply(uint64(2+i), c); err != nil {
			t.Fatal(err)
		}
	}
	data := bytes.NewBufferString("RVDATA01\x00\x00\x00\x00") // without client sessions
	must(state.WriteTo(data))
	dir := survivor(t, 1, "0123", logOf("meta", 2, 2, 3), logOf("cart.3.0", 2, 5, 5), logOf("cart.3.2", 2, 5, 5))
	d := openDisk(t, dir)
	d.write(logstore.GroupWrite{Group: "meta", Snapshot: d.snapshot("meta", 3, data.String())})
	d.close()
	backup := backupOf(t, dir)
	for _, gaps := range []recovery.Gaps{
		must(recovery.Inspect(bytes.NewReader(backup))).Gaps,
		must(recovery.Restore(bytes.NewReader(backup), target(t.TempDir()))).Gaps,
	} {
		if fmt.Sprint(gaps.Missing) != "[cart.3.1 cart.3.3]" || gaps.Unchecked != "" {
			t.Errorf("%+v", gaps)
		}
	}
	if s := must(recovery.Inspect(bytes.NewReader(backupOf(t, dataDirectory(t))))); s.Unchecked == "" {
		t.Error("a backup whose metadata can't be read counts as whole")
	}
}
