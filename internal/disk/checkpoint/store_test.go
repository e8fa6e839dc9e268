package checkpoint_test

import (
	"bytes"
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

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// node is a store with real files, on a disk that has a capacity and counts what is done to it.
type node struct {
	checkpoint.Disk
	t        *testing.T
	dir      string
	capacity uint64 // 0: unknown
	store    *checkpoint.Store
	now      time.Duration
	created  map[string]int // files, by group
}

func newNode(t *testing.T) *node {
	n := &node{t: t, dir: t.TempDir(), created: map[string]int{}, now: time.Second}
	var err error
	n.Disk, err = statefile.OpenDisk(n.dir, nil, 64<<10, actors.NoMetrics)
	check(t, err)
	n.store = checkpoint.New(n, n, actors.NoMetrics)
	t.Cleanup(func() { check(t, n.store.Close()) })
	return n
}

func (n *node) Create(group string) (checkpoint.File, error) {
	n.created[group]++
	return n.Disk.Create(group)
}

func (n *node) Free() (uint64, bool) {
	return n.capacity - min(n.capacity, n.size("*")), n.capacity > 0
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
	base.Scan("", func(k, v []byte) bool {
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
	node     *node
	handle   *checkpoint.Handle
	base     *stored.Version
	ref      logbase.SnapshotRef
	keyBytes int
	changes  []stored.Change
}

func (n *node) group(name string, keyBytes int) *group {
	handle, err := n.store.Open(name, func() {})
	check(n.t, err)
	return &group{node: n, handle: handle, ref: logbase.SnapshotRef{Group: name}, keyBytes: keyBytes}
}

func (g *group) Freeze() ([]byte, stored.Changes) { return nil, slices.Values(g.changes) }

// set writes a checkpoint that gives keys values of a size, or deletes them if that is 0.
func (g *group) set(first, count, size int) {
	g.node.t.Helper()
	g.ref.Index++
	g.changes = nil
	for i := range count {
		g.changes = append(g.changes, stored.Change{Key: fmt.Sprintf("k%0*d", g.keyBytes-1, first+i), Value: bytes.Repeat([]byte{byte(g.ref.Index)}, size), Deleted: size == 0})
	}
	commit := g.handle.Prepare(g, g.base, nil, 1)
	var err error
	g.ref, err = commit.Write(g.ref)
	check(g.node.t, err)
	g.base = commit.Settle()
}

func (g *group) snapshot() []byte {
	_, data, err := checkpoint.OpenSnapshot(files{g.node}, &g.ref)
	check(g.node.t, err)
	all, err := readAll(data)
	check(g.node.t, err)
	return all
}

func (g *group) keep() io.ReadCloser {
	_, data, err := checkpoint.KeepSnapshot(files{g.node}, &g.ref)
	check(g.node.t, err)
	return data
}

func readAll(data io.ReadCloser) ([]byte, error) {
	all, err := io.ReadAll(data)
	return all, errors.Join(err, data.Close())
}

// wasteful returns a group whose file has 2 MB, and almost no records.
func (n *node) wasteful(name string) *group {
	g := n.group(name, 10)
	g.set(0, 2000, 1000)
	g.set(10, 1990, 0)
	return g
}

// Pages with long keys are so empty that even a new file has three times its records.
func TestFileThatCannotShrinkIsCopiedOnce(t *testing.T) {
	n := newNode(t)
	long := n.group("long", 1000)
	long.set(0, 2000, 100)
	n.wasteful("other")
	n.tend(5 * time.Second)
	for i := range 5 {
		long.set(i, 1, 100)
		n.tend(time.Second)
	}
	if copies := n.created["long"] - 1; copies != 1 {
		t.Fatalf("the file was copied %d times, want once", copies)
	}
	long.set(100, 1900, 0)
	n.tend(time.Minute)
	if size := n.size("*"); size > 1<<20 {
		t.Errorf("both files have %d bytes after most keys were deleted", size)
	}
}

// The sweep of a split empties a file over many checkpoints.
func TestShrinkingFileIsCopiedAtTheEnd(t *testing.T) {
	for _, cramped := range []bool{false, true} {
		n := newNode(t)
		g := n.group("g", 10)
		g.set(0, 6400, 1000)
		if cramped {
			n.capacity = 64 << 20
			n.store.SetReserve(n.capacity)
		}
		for first := 0; first < 6000; first += 400 {
			n.tend(2 * time.Second)
			g.set(first, 400, 0)
		}
		if early := n.created["g"] - 1; early > 0 != cramped {
			t.Errorf("cramped %v: %d copies were made while the file was shrinking", cramped, early)
		}
		for i := range 10 { // these records don't put the copy off
			n.tend(time.Second)
			g.set(0, 400, i%2*1000)
		}
		if size := n.size("*"); size > 3<<20 {
			t.Errorf("cramped %v: the file still has %d bytes", cramped, size)
		}
	}
}

func TestPinnedFileLetsOthersShrink(t *testing.T) {
	n := newNode(t)
	first := n.group("first", 10)
	first.set(0, 12_000, 1000)
	first.set(3000, 9000, 0)
	n.wasteful("second")
	for n.created["first"] == 1 {
		n.tend(1)
	}
	kept := first.keep()
	n.tend(time.Minute)
	if size := n.size("second.*"); size > 512<<10 {
		t.Errorf("the second file has %d bytes", size)
	}
	check(t, kept.Close())
	n.tend(time.Minute)
	if size := n.size("first.*"); size > 7<<20 || n.created["first"] != 2 {
		t.Errorf("the first file has %d bytes after %d copies", size, n.created["first"]-1)
	}
}

func TestKeptSnapshotsTakeRoomOneAtATime(t *testing.T) {
	const groups, size, reserve = 4, 1 << 20, 1 << 20
	n := newNode(t)
	var all []*group
	var want [][]byte
	for i := range groups {
		g := n.group(fmt.Sprint("g", i), 10)
		g.set(0, size/1000, 1000)
		all, want = append(all, g), append(want, g.snapshot())
	}
	n.tend(time.Second)
	n.store.SetReserve(reserve)
	n.capacity = n.size("*") + 2*size + reserve
	var kept []io.ReadCloser
	for _, g := range all {
		kept = append(kept, g.keep())
		for i := range 3 { // the third one reuses pages of the kept checkpoint
			g.set(10*i, 10, 1000)
		}
	}
	for i, data := range kept {
		first := make([]byte, 1)
		_, err := data.Read(first)
		check(t, err)
		if temporary := n.size("*.tmp"); temporary > 3*size/2 || n.store.Cramped() {
			t.Errorf("temporary files have %d bytes, and the disk is cramped: %v", temporary, n.store.Cramped())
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
	g := n.group("g", 10)
	g.set(0, 300, 1000)
	want, kept := g.snapshot(), g.keep()
	for i := range 4 {
		g.set(100+i*10, 2000<<i, 500)
	}
	check(t, n.store.Remove("g"))
	if got, err := readAll(kept); err != nil || !bytes.Equal(got, want) || n.size("*") > 0 {
		t.Errorf("the snapshot has %d bytes, want %d, and %d are left on the disk: %v", len(got), len(want), n.size("*"), err)
	}
}

// The backup fails, and the partition goes on.
func TestKeptSnapshotDoesNotTakeTheReserve(t *testing.T) {
	const reserve = 1 << 20
	n := newNode(t)
	g := n.group("g", 10)
	for range 2 {
		g.set(0, 2000, 1000)
	}
	n.store.SetReserve(reserve)
	n.capacity = n.size("*") + reserve + reserve/2
	kept := g.keep()
	for range 2 {
		g.set(0, 2000, 1000)
	}
	if _, err := readAll(kept); !errors.Is(err, checkpoint.ErrUnpinned) || g.handle.Err() != nil {
		t.Errorf("the read ends with %v, and the replica is told %v", err, g.handle.Err())
	}
	if len(g.snapshot()) < 2000*1000 {
		t.Error("a disk without room beyond its reserve gives no snapshot")
	}
}
