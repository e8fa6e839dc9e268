package replica_test

import (
	"bytes"
	"errors"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/fixture"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/keystates"
)

var addGolden = flag.Bool("replica.golden", false, "write the golden snapshots and state files that are missing")

// A state on disk is the same as one in memory, whenever checkpoints are begun, written or lost.
func TestStateOnDiskEqualsStateInMemory(t *testing.T) {
	root := fixture.MemoryDir(t)
	rapid.Check(t, func(t *rapid.T) {
		dir, err := os.MkdirTemp(root, "")
		fixture.Must(t, err)
		d, want := fixture.OnDisk(t, dir), replica.State{}
		defer func() { fixture.Must(t, errors.Join(d.Store.Close(), os.RemoveAll(dir))) }()
		var pending *checkpoint.Commit
		var frozen replica.State
		var now time.Duration
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			e := fixture.DrawEntry(t, want)
			want, _ = want.Apply(1, e)
			_, _ = d.Apply(consensus.Entry{Term: 1, Command: e})
			switch step := rapid.IntRange(0, 9).Draw(t, "then"); {
			case step < 3:
				pending, frozen = d.Prepare(), want
			case step < 6 && pending != nil:
				if d.Write(pending); !bytes.Equal(d.Exported(), fixture.SnapshotBytes(t, frozen)) {
					t.Fatal("the checkpoint has another snapshot")
				}
				pending = nil
			case step == 6:
				d.Write(d.Prepare())
				fixture.Must(t, d.Store.Close())
				d.Start()
				pending = nil
			case step == 8:
				now += time.Second
				d.Store.Tend(now)
			case step == 7:
				d.Install(fixture.SnapshotBytes(t, want))
				pending = nil
			}
			if !bytes.Equal(fixture.SnapshotBytes(t, *d.State()), fixture.SnapshotBytes(t, want)) || d.Digest() != want.Digest() {
				t.Fatal("the states differ")
			}
			if got, want := derivedFrom(*d.State()), derivedFrom(want); got != want {
				t.Fatalf("on disk:\n%s\nin memory:\n%s", got, want)
			}
		}
	})
}

// The file shrinks after deletes, although checkpoints are written meanwhile.
func TestSpaceComesBackWhileKeysChange(t *testing.T) {
	const keys, size, kept = 24_000, 1000, 6000
	d := fixture.OnDisk(t, fixture.MemoryDir(t))
	defer d.Store.Close()
	d.SetKeys(0, keys, size)
	d.Install(fixture.SnapshotBytes(t, *d.State()))
	d.SetKeys(kept, keys-kept, 0)
	d.Write(d.Prepare())
	now, checkpoints := time.Second, 0
	for _, used := d.Files(); used > 3*kept*size/2; _, used = d.Files() {
		now += d.Store.Tend(now)
		d.SetKeys(checkpoints*977%kept, 20, size*(checkpoints%2))
		d.SetKeys(keys+checkpoints, 1, size)
		if d.Write(d.Prepare()); checkpoints > 100 {
			t.Fatalf("the files still have %d bytes", used)
		}
		checkpoints++
	}
	if s, err := replica.ReadState(bytes.NewReader(d.Exported())); err != nil || s.Digest() != d.Digest() {
		t.Errorf("the files have another state: %v", err)
	}
}

func TestScrubFindsDamageInAKeyThatNobodyReads(t *testing.T) {
	d := fixture.OnDisk(t, fixture.MemoryDir(t))
	defer d.Store.Close()
	d.SetKeys(0, 3000, 1000)
	d.Write(d.Prepare())
	paths, _ := d.Files()
	path := paths[len(paths)-1]
	image, err := os.ReadFile(path)
	fixture.Must(t, err)
	fixture.Must(t, os.WriteFile(path, bytes.ReplaceAll(image, []byte("\n\ak002500"), []byte("\n\ak002501")), 0o600))
	for now := time.Second; d.Woken == 0; now += d.Store.Tend(now) {
		if now > 11*time.Minute {
			t.Fatal("the damage is not found")
		}
	}
	var damage *logstore.DamageError
	if err := stored.Catch(func() { keystates.Get(d.State().Tx(), "k002500") }); !errors.As(err, &damage) || !errors.As(d.Handle.Err(), &damage) {
		t.Errorf("a read ends with %v, and the replica is told %v", err, d.Handle.Err())
	}
}

func TestOldStateCanBeReadUntilTheSecondCheckpoint(t *testing.T) {
	d := fixture.OnDisk(t, fixture.MemoryDir(t))
	defer d.Store.Close()
	d.SetKeys(0, 1, 1)
	d.Write(d.Prepare())
	old := d.State()
	for _, want := range []error{nil, stored.ErrRetired} {
		d.SetKeys(0, 1, 2)
		d.Write(d.Prepare())
		var got []byte
		if err := stored.Catch(func() { got = keystates.Get(old.Tx(), "k000000") }); !errors.Is(err, want) || err == nil && len(got) != 1 {
			t.Errorf("got %v, %v, want the old value or %v", got, err, want)
		}
	}
}

// Each golden state file was written from the golden snapshot of the same number.
func TestGoldenStateFilesOpen(t *testing.T) {
	for _, format := range []string{"state-1-of-", "state-2-of-"} {
		openGoldenStates(t, format)
	}
}

func openGoldenStates(t *testing.T, format string) {
	snapshots, _ := filepath.Glob("testdata/snapshot-v*")
	if len(snapshots) < 4 {
		t.Fatalf("there are only %q", snapshots)
	}
	for _, path := range snapshots {
		snapshot, err := os.ReadFile(path)
		fixture.Must(t, err)
		golden, dir := filepath.Join("testdata", format+strings.TrimSuffix(filepath.Base(path), ".bin")), t.TempDir()
		if _, err := os.Stat(golden); err != nil && *addGolden && format != "state-1-of-" {
			d := fixture.OnDisk(t, golden)
			d.Install(snapshot)
			fixture.Must(t, d.Store.Close())
		}
		fixture.Must(t, os.CopyFS(dir, os.DirFS(golden)))
		d := fixture.OnDisk(t, dir)
		want, err := replica.ReadState(bytes.NewReader(snapshot))
		if fixture.Must(t, err); !bytes.Equal(d.Exported(), inNewestFormat(t, snapshot)) || derivedFrom(*d.State()) != derivedFrom(want) {
			t.Errorf("%s has another state than %s", golden, path)
		}
		last, err := d.Handle.Last()
		head := "RVDH\x01"
		if snapshot[4] >= 7 {
			head = "RVDH\x02"
		}
		if fixture.Must(t, err); !strings.HasPrefix(string(last.Head), head) || !strings.HasPrefix(string(d.State().Head()), head) {
			t.Errorf("%s has the head %q, and its state %q", golden, last.Head, d.State().Head())
		}
		fixture.Must(t, d.Store.Close())
		d.Start()
		if paged, _ := filepath.Glob(filepath.Join(dir, "*.db")); len(paged) > 0 || !bytes.Equal(d.Exported(), inNewestFormat(t, snapshot)) || derivedFrom(*d.State()) != derivedFrom(want) {
			t.Errorf("%s has another state after its conversion, or still has %q", golden, paged)
		}
		fixture.Must(t, d.Store.Close())
	}
}
