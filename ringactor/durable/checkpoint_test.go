package durable

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/checkpoint"
	"github.com/hupe1980/rivven-cluster/internal/checkpoint/statefile"
	"github.com/hupe1980/rivven-cluster/internal/stored"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
)

var addGolden = flag.Bool("durable.golden", false, "write the golden snapshots and state files that are missing")

const storedGroup = "g"

type fataler interface {
	Helper()
	Fatal(...any)
}

func must(t fataler, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// onDisk is a machine with the product's store, as the applier drives them.
type onDisk struct {
	*machine
	t      fataler
	dir    string
	store  *checkpoint.Store
	handle *checkpoint.Handle
	ref    logstore.SnapshotRef
	woken  int
}

func newOnDisk(t fataler, dir string) *onDisk {
	d := &onDisk{t: t, dir: dir}
	d.open()
	return d
}

func (d *onDisk) Checkpoints() *checkpoint.Store { return d.store }

func (*onDisk) Open(logstore.SnapshotRef) (io.ReadCloser, error) { return nil, os.ErrNotExist }

// open starts from the last checkpoint.
func (d *onDisk) open() {
	disk, err := statefile.OpenDisk(d.dir, []string{storedGroup}, 32<<10, actors.NoMetrics)
	must(d.t, err)
	d.machine = &machine{replica: &Replica{}}
	d.store = checkpoint.New(disk, d.machine, actors.NoMetrics)
	d.handle, err = d.store.Open(storedGroup, func() { d.woken++ })
	must(d.t, err)
	last, err := d.handle.Last()
	if must(d.t, err); last != nil {
		d.ref = *last.Ref
		must(d.t, d.machine.Open(last.Records, last.Head))
	}
}

func (d *onDisk) prepare() *checkpoint.Commit {
	return d.handle.Prepare(d.machine, d.state.base, nil, 1)
}

func (d *onDisk) write(c *checkpoint.Commit) {
	ref, err := c.Write(logstore.SnapshotRef{Group: storedGroup, Index: d.ref.Index + 1})
	must(d.t, err)
	d.ref = ref
	d.Rebase(c.Settle())
}

func (d *onDisk) exported() []byte {
	_, data, err := checkpoint.OpenSnapshot(d, &d.ref)
	must(d.t, err)
	snapshot, err := io.ReadAll(data)
	must(d.t, errors.Join(err, data.Close()))
	return snapshot
}

func (d *onDisk) install(snapshot []byte) {
	must(d.t, d.handle.Discard())
	d.ref = *(&logstore.SnapshotRef{Group: storedGroup, Index: d.ref.Index + 1}).AsCheckpoint(1)
	last, err := d.handle.Import(checkpoint.Checkpoint{Ref: new(d.ref)}, d.machine, bytes.NewReader(snapshot))
	must(d.t, err)
	must(d.t, d.machine.Open(last.Records, last.Head))
}

func (d *onDisk) setKeys(first, count, size int) {
	e := &Entry{Id: d.state.last + 1, Base: d.state.last}
	for i := range count {
		e.Keys = append(e.Keys, &Key{Key: fmt.Sprintf("k%06d", first+i), State: bytes.Repeat([]byte{byte(e.Id)}, size)})
	}
	_, err := d.Apply(consensus.Entry{Command: e})
	must(d.t, err)
}

func (d *onDisk) file() (path string, size int64) {
	paths, _ := filepath.Glob(filepath.Join(d.dir, "*.db"))
	info, err := os.Stat(paths[0])
	must(d.t, err)
	return paths[0], info.Size()
}

func snapshotBytes(t fataler, s State) []byte {
	var b bytes.Buffer
	_, err := s.WriteTo(&b)
	must(t, err)
	return b.Bytes()
}

// memoryDir is in memory where that is possible, because each checkpoint is synced.
func memoryDir(t *testing.T) string {
	dir, err := os.MkdirTemp("/dev/shm", "durable")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

// A state on disk is the same as one in memory, whenever checkpoints are begun, written or lost.
func TestStateOnDiskEqualsStateInMemory(t *testing.T) {
	root := memoryDir(t)
	rapid.Check(t, func(t *rapid.T) {
		dir, err := os.MkdirTemp(root, "")
		must(t, err)
		d, want := newOnDisk(t, dir), State{}
		defer func() { must(t, errors.Join(d.store.Close(), os.RemoveAll(dir))) }()
		var pending *checkpoint.Commit
		var frozen State
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			e := drawEntry(t, want)
			want, _ = want.Apply(1, e)
			_, _ = d.Apply(consensus.Entry{Term: 1, Command: e})
			switch step := rapid.IntRange(0, 9).Draw(t, "then"); {
			case step < 3:
				pending, frozen = d.prepare(), want
			case step < 6 && pending != nil:
				if d.write(pending); !bytes.Equal(d.exported(), snapshotBytes(t, frozen)) {
					t.Fatal("the checkpoint has another snapshot")
				}
				pending = nil
			case step == 6:
				d.write(d.prepare())
				must(t, d.store.Close())
				d.open()
				pending = nil
			case step == 7:
				d.install(snapshotBytes(t, want))
				pending = nil
			}
			if !bytes.Equal(snapshotBytes(t, d.state), snapshotBytes(t, want)) || d.Digest() != want.Digest() {
				t.Fatal("the states differ")
			}
			if got, want := derivedFrom(d.state), derivedFrom(want); got != want {
				t.Fatalf("on disk:\n%s\nin memory:\n%s", got, want)
			}
		}
	})
}

// The file shrinks after deletes, although checkpoints are written between the parts of its copy.
func TestSpaceComesBackWhileKeysChange(t *testing.T) {
	const keys, size, kept = 24_000, 1000, 6000
	d := newOnDisk(t, memoryDir(t))
	defer d.store.Close()
	d.setKeys(0, keys, size)
	d.install(snapshotBytes(t, d.state))
	d.setKeys(kept, keys-kept, 0)
	d.write(d.prepare())
	before, full := d.file()
	now, checkpoints := time.Second, 0
	for path := before; path == before; path, _ = d.file() {
		now += d.store.Tend(now)
		d.setKeys(checkpoints*977%kept, 20, size*(checkpoints%2))
		d.setKeys(keys+checkpoints, 1, size)
		if d.write(d.prepare()); checkpoints > 100 {
			t.Fatal("the file is not replaced")
		}
		checkpoints++
	}
	if _, small := d.file(); small > 3*kept*size/2 || checkpoints < 3 {
		t.Errorf("the file went from %d to %d bytes during %d checkpoints", full, small, checkpoints)
	}
	if s, err := ReadState(bytes.NewReader(d.exported())); err != nil || s.Digest() != d.Digest() {
		t.Errorf("the copy has another state: %v", err)
	}
}

func TestScrubFindsDamageInAKeyThatNobodyReads(t *testing.T) {
	d := newOnDisk(t, memoryDir(t))
	defer d.store.Close()
	d.setKeys(0, 3000, 1000)
	d.write(d.prepare())
	path, _ := d.file()
	image, err := os.ReadFile(path)
	must(t, err)
	must(t, os.WriteFile(path, bytes.ReplaceAll(image, []byte("\n\ak002500"), []byte("\n\ak002501")), 0o600))
	for now := time.Second; d.woken == 0; now += d.store.Tend(now) {
		if now > 11*time.Minute {
			t.Fatal("the damage is not found")
		}
	}
	var damage *logstore.DamageError
	if err := stored.Catch(func() { d.state.Get("k002500") }); !errors.As(err, &damage) || !errors.As(d.handle.Err(), &damage) {
		t.Errorf("a read ends with %v, and the replica is told %v", err, d.handle.Err())
	}
}

func TestOldStateCanBeReadUntilTheSecondCheckpoint(t *testing.T) {
	d := newOnDisk(t, memoryDir(t))
	defer d.store.Close()
	d.setKeys(0, 1, 1)
	d.write(d.prepare())
	old := d.state
	for _, want := range []error{nil, stored.ErrRetired} {
		d.setKeys(0, 1, 2)
		d.write(d.prepare())
		var got []byte
		if err := stored.Catch(func() { got = old.Get("k000000") }); !errors.Is(err, want) || err == nil && len(got) != 1 {
			t.Errorf("got %v, %v, want the old value or %v", got, err, want)
		}
	}
}

// Each golden state file was written from the golden snapshot of the same number.
func TestGoldenStateFilesOpen(t *testing.T) {
	snapshots, _ := filepath.Glob("testdata/snapshot-v*")
	if len(snapshots) < 4 {
		t.Fatalf("there are only %q", snapshots)
	}
	for _, path := range snapshots {
		snapshot, err := os.ReadFile(path)
		must(t, err)
		golden, dir := filepath.Join("testdata", "state-1-of-"+strings.TrimSuffix(filepath.Base(path), ".bin")), t.TempDir()
		if _, err := os.Stat(golden); err != nil && *addGolden {
			d := newOnDisk(t, golden)
			d.install(snapshot)
			must(t, d.store.Close())
		}
		must(t, os.CopyFS(dir, os.DirFS(golden)))
		d := newOnDisk(t, dir)
		want, err := ReadState(bytes.NewReader(snapshot))
		if must(t, err); !bytes.Equal(d.exported(), snapshot) || derivedFrom(d.state) != derivedFrom(want) {
			t.Errorf("%s has another state than %s", golden, path)
		}
		must(t, d.store.Close())
	}
}
