package checkpoint_test

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint/statefile"
	"github.com/hupe1980/rivven-cluster/internal/disk/logbase"
	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// node is a store with real files, on a disk that has a capacity.
type node struct {
	*statefile.Disk
	t        *testing.T
	dir      string
	capacity uint64 // 0: unknown
	store    *checkpoint.Store
	now      time.Duration
}

func newNode(t *testing.T) *node { return openNode(t, memoryDir(t)) }

// memoryDir is in memory where that is possible, because each checkpoint is synced.
func memoryDir(t *testing.T) string {
	dir, err := os.MkdirTemp("/dev/shm", "checkpoint")
	if err != nil {
		dir = t.TempDir()
	}
	t.Cleanup(func() { check(t, os.RemoveAll(dir)) })
	return dir
}

func openNode(t *testing.T, dir string) *node {
	n := &node{t: t, dir: dir, now: time.Second}
	var err error
	n.Disk, err = statefile.OpenDisk(n.dir, []string{"g"}, 64<<10, actors.NoMetrics)
	check(t, err)
	n.store = checkpoint.New(n, n, actors.NoMetrics)
	t.Cleanup(func() { check(t, n.store.Close()) })
	return n
}

func (n *node) Free() (uint64, bool) {
	if n.capacity == 0 {
		return 0, false
	}
	return n.capacity - min(n.capacity, n.size("*")), true
}

// isCramped reports whether less than the reserve is free.
func (n *node) isCramped() bool {
	disk := n.store.Measure()
	return disk.Free < disk.Reserve()
}

func (n *node) size(pattern string) (bytes uint64) {
	names, _ := filepath.Glob(filepath.Join(n.dir, pattern))
	for _, name := range names {
		if info, err := os.Stat(name); err == nil {
			bytes += uint64(info.Size())
		}
	}
	return bytes
}

func (*node) Export(base *stored.Version, _ []byte, to io.Writer) (err error) {
	base.Scan(stored.From(""), func(k, v []byte) bool {
		_, err = to.Write(slices.Concat(k, v))
		return err == nil
	})
	return err
}

func (n *node) tend(d time.Duration) {
	for end := n.now + d; n.now < end; {
		n.now += n.store.Tend(n.now)
	}
}

// files is the snapshot files of a node that has checkpoints only.
type files struct{ *node }

func (f files) Checkpoints() *checkpoint.Store                { return f.store }
func (files) Open(logbase.SnapshotRef) (io.ReadCloser, error) { return nil, os.ErrNotExist }

// group is a machine whose next checkpoint has the changes that a test gives it.
type group struct {
	stored.Machine
	node    *node
	handle  *checkpoint.Handle
	base    *stored.Version
	ref     logbase.SnapshotRef
	changes stored.Changes
	model   stored.List
}

func (n *node) group(name string) *group {
	handle, err := n.store.Open(name, func() {})
	check(n.t, err)
	return &group{node: n, handle: handle, ref: logbase.SnapshotRef{Group: name}}
}

func (g *group) Freeze() ([]byte, stored.Changes) { return nil, g.changes }

// set writes a checkpoint that gives keys values of a size, or deletes them if that is 0.
func (g *group) set(first, count, size int) {
	g.node.t.Helper()
	g.change(first, count, size)
	check(g.node.t, g.commit())
}

// change prepares the checkpoint that set writes.
func (g *group) change(first, count, size int) {
	g.ref.Index++
	var changes []stored.Change
	for i := range count {
		changes = append(changes, stored.Change{Key: fmt.Sprintf("k%09d", first+i), Value: bytes.Repeat([]byte{byte(g.ref.Index)}, size), Deleted: size == 0})
	}
	g.apply(changes)
}

func (g *group) apply(changes []stored.Change) {
	before := g.model.Size()
	g.changes.Sorted = slices.Values(changes)
	g.model = g.model.With(g.changes)
	g.changes.Growth = g.model.Size() - before
}

// commit may be called again after an error.
func (g *group) commit() (err error) {
	commit := g.handle.Prepare(g, g.base, nil, 1)
	g.ref, err = commit.Write(g.ref)
	g.base = cmp.Or(commit.Settle(), g.base)
	return err
}

func (g *group) snapshot() []byte {
	_, data, err := checkpoint.OpenSnapshot(files{g.node}, &g.ref)
	check(g.node.t, err)
	all, err := readAll(data)
	check(g.node.t, err)
	return all
}

// keep pins the group's checkpoint as a backup does, which writes the snapshot only when that is first read.
func (g *group) keep() io.ReadCloser {
	pinned, err := checkpoint.Pin(files{g.node}, &g.ref)
	check(g.node.t, err)
	return &keptSnapshot{pinned: pinned}
}

type keptSnapshot struct {
	pinned *checkpoint.Pinned
	file   checkpoint.Temp
}

func (k *keptSnapshot) Read(p []byte) (_ int, err error) {
	if k.file == nil {
		if _, k.file, err = k.pinned.WriteTemp(*k.pinned.Checkpoint().Ref, k.pinned.Snapshot()); err != nil {
			return 0, err
		}
		k.pinned.Close()
	}
	return k.file.Read(p)
}

func (k *keptSnapshot) Close() error {
	k.pinned.Close()
	if k.file == nil {
		return nil
	}
	return k.file.Close()
}

func readAll(data io.ReadCloser) ([]byte, error) {
	all, err := io.ReadAll(data)
	return all, errors.Join(err, data.Close())
}

func TestDeletesGiveRoomBackToAFullDisk(t *testing.T) {
	n := newNode(t)
	g := n.group("g")
	g.set(0, 4000, 1000)
	g.set(10, 3990, 0)
	n.capacity = n.size("*") + 100<<10
	n.store.SetReserve(1 << 20)
	n.tend(3 * time.Second)
	if size := n.size("*"); size > 100<<10 || n.isCramped() {
		t.Errorf("the files still have %d bytes", size)
	}
}

func TestIdleStoreWritesNothing(t *testing.T) {
	n, syncs := newNode(t), 0
	n.ObserveSyncs(func(string) { syncs++ })
	g := n.group("g")
	for i := range 3 {
		g.set(i, 10, 100)
	}
	n.tend(10 * time.Second)
	syncs = 0
	for range 3600 {
		for range 5 { // as the timers of a leader do
			g.base.Walk(stored.From(""), func(_, _ []byte) bool { return false })
		}
		n.tend(time.Second)
	}
	if syncs > 0 {
		t.Errorf("%d syncs in an idle hour", syncs)
	}
}

func TestKeptSnapshotsTakeRoomOneAtATime(t *testing.T) {
	const groups, size, reserve = 4, 1 << 20, 1 << 20
	n := newNode(t)
	var all []*group
	var want [][]byte
	for i := range groups {
		g := n.group(fmt.Sprint("g", i))
		g.set(0, size/1000, 1000)
		all, want = append(all, g), append(want, g.snapshot())
	}
	n.tend(time.Second)
	n.store.SetReserve(reserve)
	n.capacity = n.size("*") + 2*size + reserve
	var kept []io.ReadCloser
	for _, g := range all {
		kept = append(kept, g.keep())
		for i := range 3 {
			g.set(10*i, 10, 1000)
		}
	}
	for i, data := range kept {
		first := make([]byte, 1)
		_, err := data.Read(first)
		check(t, err)
		if temporary := n.size("*.tmp"); temporary > 3*size/2 || n.isCramped() {
			t.Errorf("temporary files have %d bytes, and the disk is cramped: %v", temporary, n.isCramped())
		}
		if rest, err := readAll(data); err != nil || !bytes.Equal(slices.Concat(first, rest), want[i]) {
			t.Errorf("group %d has another snapshot: %v", i, err)
		}
	}
	if temporary := n.size("*.tmp"); temporary > 0 {
		t.Errorf("%d bytes of temporary files are left", temporary)
	}
}

func TestKeptSnapshotOutlastsGrowthAndItsReplica(t *testing.T) {
	n := newNode(t)
	g := n.group("g")
	g.set(0, 300, 1000)
	want, kept := g.snapshot(), g.keep()
	for i := range 4 {
		g.set(100+i*10, 2000<<i, 500)
	}
	n.tend(time.Minute)
	check(t, n.store.Remove("g"))
	if got, err := readAll(kept); err != nil || !bytes.Equal(got, want) || n.size("*") > 0 {
		t.Errorf("the snapshot has %d bytes, want %d, and %d are left on the disk: %v", len(got), len(want), n.size("*"), err)
	}
}

// The backup fails, and the partition goes on.
func TestKeptSnapshotDoesNotTakeTheReserve(t *testing.T) {
	const reserve = 6 << 20
	n := newNode(t)
	g := n.group("g")
	for range 2 {
		g.set(0, 2000, 1000)
	}
	n.tend(time.Minute)
	n.store.SetReserve(reserve)
	n.capacity = n.size("*") + reserve + 1<<20
	kept := g.keep()
	for range 2 {
		g.set(0, 2000, 1000)
		n.tend(time.Minute)
	}
	if _, err := readAll(kept); !errors.Is(err, checkpoint.ErrUnpinned) || g.handle.Err() != nil {
		t.Errorf("the read ends with %v, and the replica is told %v", err, g.handle.Err())
	}
	if len(g.snapshot()) < 2000*1000 {
		t.Error("a disk without room beyond its reserve gives no snapshot")
	}
}

func TestGroupBetweenTwoCheckpointsIsNotIdle(t *testing.T) {
	n := newNode(t)
	g := n.group("g")
	g.set(0, 2000, 1000)
	g.set(0, 1000, 1000)
	before := n.size("*")
	for range 30 {
		g.handle.NoteBusy()
		n.tend(2 * time.Second)
	}
	if n.size("*") != before {
		t.Error("a busy group was merged as eagerly as an idle one")
	}
	if n.tend(7 * time.Second); n.size("*") > before*3/4 {
		t.Error("an idle group keeps its garbage")
	}
}
