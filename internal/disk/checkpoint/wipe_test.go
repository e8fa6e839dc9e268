package checkpoint_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem/faults"
	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
)

const marker = "<erased>"

func markedFiles(t *testing.T, dir string) (names []string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	check(t, err)
	for _, e := range entries {
		data, err := os.ReadFile(filepath.Join(dir, e.Name()))
		if check(t, err); bytes.Contains(data, []byte(marker)) {
			names = append(names, e.Name())
		}
	}
	return names
}

// mark writes or deletes records with the marker in keys and values: the first one, the last one, and one between.
func (g *group) mark(deleted bool) {
	g.ref.Index++
	var changes []stored.Change
	for _, key := range []string{"a", fmt.Sprintf("k%09d", 10), "z"} {
		c := stored.Change{Key: key + marker, Deleted: deleted}
		if !deleted {
			c.Value = []byte(marker)
		}
		changes = append(changes, c)
	}
	g.apply(changes)
	check(g.node.t, g.commit())
}

// buried returns a group whose deleted records are too few to cause a merge.
func (n *node) buried(records int) *group {
	n.Shrink()
	g := n.group("g")
	g.set(0, records, 100)
	g.mark(false)
	g.mark(true)
	if n.tend(10 * time.Second); len(markedFiles(n.t, n.dir)) == 0 {
		n.t.Fatal("the marker is gone without a wipe")
	}
	return g
}

// wipe calls between while it waits. If that doesn't help, it returns the reason.
func (g *group) wipe(between func()) (waits string) {
	store, index, unlisted := g.node.store, g.ref.Index, new(checkpoint.UnlistedWait)
	for range 100 {
		var err error
		left := 0
		if waits, err = store.Wipe("g", index); waits == "" && err == nil {
			if left, err = store.AwaitUnlisted(unlisted); left == 0 && err == nil {
				return ""
			}
		}
		waits = fmt.Sprintf("%q, %d old files, error %v", waits, left, err)
		between()
	}
	return waits
}

func (n *node) second() { n.tend(time.Second) }

func (g *group) checkWipe(between func()) {
	t := g.node.t
	t.Helper()
	if waits := g.wipe(between); waits != "" {
		t.Fatalf("the wipe doesn't end: %s", waits)
	}
	if files := markedFiles(t, g.node.dir); len(files) > 0 {
		t.Errorf("the marker is still in %q", files)
	}
	if !bytes.Equal(g.snapshot(), snapshotOf(g.model)) {
		t.Error("the wipe has changed the records")
	}
}

func TestWipeRemovesHiddenRecordsAndTheirKeys(t *testing.T) {
	n := newNode(t)
	g := n.buried(200)
	g.checkWipe(n.second)
	g.mark(false)
	g.mark(true)
	g.checkWipe(n.second)
	g.set(0, 0, 0)
	g.checkWipe(func() { t.Fatal("a file without garbage is rewritten") })
}

func TestWipeEndsWhileCheckpointsOutrunTheMerges(t *testing.T) {
	n := newNode(t)
	g := n.buried(200)
	g.checkWipe(func() {
		for range 6 {
			g.set(199, 1, 10)
		}
		n.tend(1)
	})
}

func TestWipeWaitsForBackups(t *testing.T) {
	for _, removed := range []bool{false, true} {
		n := newNode(t)
		g, unlisted := n.buried(50), new(checkpoint.UnlistedWait)
		g.mark(false)
		backup := g.keep()
		if g.mark(true); removed {
			check(t, n.store.Remove("g"))
		}
		expect := func(when string, remains bool) {
			left, err := n.store.AwaitUnlisted(unlisted)
			if files := markedFiles(t, n.dir); err != nil || (left > 0) != remains || (len(files) > 0) != remains {
				t.Fatalf("%s: %d files are left, and the marker is in %q: %v", when, left, files, err)
			}
		}
		if waits := g.wipe(n.second); !removed && !strings.Contains(waits, "earlier checkpoint") {
			t.Fatalf("the wipe waits for %s", waits)
		}
		expect("while the checkpoint is pinned", true)
		_, err := backup.Read(make([]byte, 1))
		check(t, err)
		expect("while its export is read", true)
		check(t, backup.Close())
		expect("after the backup", false)
	}
}

func TestWipeWaitsForRoom(t *testing.T) {
	n := newNode(t)
	g := n.buried(200)
	n.capacity = n.size("*") + 1000
	if waits := g.wipe(n.second); !strings.Contains(waits, "lacks room") {
		t.Fatalf("on a full disk, the wipe waits for %s", waits)
	}
	n.capacity += 16 << 10 // less than a copy
	g.checkWipe(n.second)
}

func TestWipeSurvivesPowerFailureAtEveryPoint(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("the test keeps files open while they are renamed")
	}
	r, n, cut := rand.New(rand.NewPCG(1, 1)), newNode(t), func() {}
	disk := &powerDisk{t: t, dir: n.dir}
	n.ObserveSyncs(func(path string) {
		cut()
		disk.noteSync(path)
	})
	g := n.buried(100)
	cut = func() {
		restarted := openNode(t, disk.image(r))
		again := restarted.group("g")
		again.ref, again.model = g.ref, g.model
		again.checkWipe(restarted.second)
	}
	g.checkWipe(n.second)
	for range 8 {
		if files := markedFiles(t, disk.image(r)); len(files) > 0 {
			t.Fatalf("a power failure brings %q back", files)
		}
	}
}

func TestWipeOutlastsAShortageAtEveryOperation(t *testing.T) {
	faults.Each(t, await.ScaleLong(11, 1), func(t *testing.T, fault *faults.Fault) {
		n := newNode(t)
		g := n.buried(20)
		fault.Arm(n.dir)
		waits := g.wipe(n.second)
		fault.Disarm()
		if files := markedFiles(t, n.dir); waits == "" && len(files) > 0 || waits != "" && !fault.SyncFailed() {
			t.Fatalf("the marker is in %q, and the wipe waits for %s", files, waits)
		}
		n.group("g") // after a failed sync, the replica starts again
		g.checkWipe(n.second)
	})
}
