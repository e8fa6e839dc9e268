package checkpoint_test

import (
	"bytes"
	"errors"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
)

// powerDisk knows what a power failure may leave of a directory. A file has what was last synced.
// Each name is as it was at the last sync of the directory, or as it is now, whatever the others are.
type powerDisk struct {
	t     *testing.T
	dir   string
	files []*syncedFile
	names map[string]*syncedFile
}

type syncedFile struct {
	identity os.FileInfo
	data     []byte
}

func (d *powerDisk) file(path string) *syncedFile {
	info, err := os.Stat(path)
	check(d.t, err)
	if i := slices.IndexFunc(d.files, func(f *syncedFile) bool { return os.SameFile(f.identity, info) }); i >= 0 {
		return d.files[i]
	}
	open, err := os.Open(path) // so that no later file gets its identity
	check(d.t, err)
	d.t.Cleanup(func() { _ = open.Close() })
	d.files = append(d.files, &syncedFile{identity: info})
	return d.files[len(d.files)-1]
}

func (d *powerDisk) presentNames() map[string]*syncedFile {
	names := map[string]*syncedFile{}
	paths, _ := filepath.Glob(filepath.Join(d.dir, "*"))
	for _, path := range paths {
		names[filepath.Base(path)] = d.file(path)
	}
	return names
}

func (d *powerDisk) noteSync(path string) {
	if path == d.dir {
		d.names = d.presentNames()
		return
	}
	data, err := os.ReadFile(path)
	check(d.t, err)
	d.file(path).data = data
}

func (d *powerDisk) image(r *rand.Rand) (dir string) {
	dir, present := memoryDir(d.t), d.presentNames()
	all := maps.Clone(present)
	maps.Copy(all, d.names)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if f := [...]*syncedFile{d.names[name], present[name]}[r.IntN(2)]; f != nil {
			check(d.t, os.WriteFile(filepath.Join(dir, name), f.data, 0o600))
		}
	}
	return dir
}

// The power fails before each sync and after each step, during checkpoints and merges.
func TestStateSurvivesPowerFailureAtEveryPoint(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("the test keeps files open while they are renamed")
	}
	r, n, images := rand.New(rand.NewPCG(1, 1)), newNode(t), 0
	n.Shrink()
	g, disk := n.group("g"), &powerDisk{t: t, dir: n.dir}
	var written stored.List
	cut := func() {
		for range await.ScaleLong(1, 4) {
			images++
			if got := recordsAfterRestart(t, disk.image(r)); !bytes.Equal(got, snapshotOf(written)) && !bytes.Equal(got, snapshotOf(g.model)) {
				t.Fatalf("image %d has neither the last checkpoint nor the next one", images)
			}
		}
	}
	n.ObserveSyncs(func(path string) {
		cut()
		disk.noteSync(path)
	})
	for round := range await.ScaleLong(20, 80) {
		g.set(r.IntN(150), r.IntN(60), (round+1)%3*80)
		written = g.model
		cut()
		for range r.IntN(4) {
			n.tend(1)
			cut()
		}
	}
	if n.size("g.1.seg") > 0 {
		t.Error("the file was not merged")
	}
	t.Logf("%d images", images)
}

// recordsAfterRestart lets the interrupted work end first, which must leave no garbage behind.
func recordsAfterRestart(t *testing.T, dir string) (records []byte) {
	n := openNode(t, dir)
	n.Shrink()
	g := n.group("g")
	last, err := g.handle.Last()
	check(t, err)
	n.tend(10 * time.Second)
	if last != nil {
		g.ref = *last.Ref
		records = g.snapshot()
	}
	if size := n.size("*"); size > uint64(2*len(records)+2000) || n.size("*.db") > 0 {
		t.Fatalf("%d bytes of records take %d", len(records), size)
	}
	check(t, errors.Join(n.store.Close(), os.RemoveAll(dir)))
	return records
}
