//go:build long

package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
)

// killPoint is a moment at which the process of a release is killed. Most last for less than a
// millisecond, so the release is built with a line that kills it there, and is otherwise unchanged.
type killPoint struct {
	name     string
	file     string // of the release
	function string // how its declaration begins; the process is killed when it is called
	when     string // a condition in that function
	work     interruptedWork
}

// interruptedWork leads to a kill point. Its item has the name of the point, and the value 1.
type interruptedWork struct {
	// begin starts the work, and isDone returns an error until it has finished by itself.
	begin, isDone func(context.Context, *appCluster, item) error
}

var (
	sending     = interruptedWork{begin: asking("transfer", "", 1), isDone: checkTransfers}
	transacting = interruptedWork{begin: addTo("transact"), isDone: func(ctx context.Context, c *appCluster, i item) error {
		if err := readFrom("transact")(ctx, c, i); err != nil { // repeating the request would hide that it was lost
			return err
		}
		return checkTransaction(ctx, c, i)
	}}
	claiming = interruptedWork{
		begin: func(ctx context.Context, c *appCluster, i item) error {
			_, err := c.call(ctx, "counter", i.key, 1, uniqueValue(i)+1)
			return err
		},
		isDone: func(ctx context.Context, c *appCluster, i item) error {
			if err := readFrom("counter")(ctx, c, item{i.key, uniqueValue(i) + 1}); err != nil {
				return err
			}
			return checkUnique(ctx, c, i)
		},
	}
	checkpointing = interruptedWork{
		begin: func(ctx context.Context, c *appCluster, i item) error {
			return errors.Join(addTo("counter")(ctx, c, i), c.snapshotAll(ctx))
		},
		isDone: func(ctx context.Context, c *appCluster, i item) error {
			return errors.Join(c.snapshotAll(ctx), readFrom("counter")(ctx, c, i))
		},
	}
	erasing = interruptedWork{
		begin: func(ctx context.Context, c *appCluster, i item) error {
			if err := addTo("counter")(ctx, c, i); err != nil {
				return err
			}
			return c.api.Durable("counter").EraseKey(ctx, i.key, client.EraseOptions{})
		},
		isDone: func(ctx context.Context, c *appCluster, i item) error {
			if err := readFrom("counter")(ctx, c, item{i.key, 0}); err != nil {
				return err
			}
			if err := addTo("counter")(ctx, c, i); !strings.Contains(fmt.Sprint(err), "erased") {
				return errors.Join(errors.New("a repeated request is not told of the erasure"), err)
			}
			return nil
		},
	}
	splitting = interruptedWork{
		begin: func(_ context.Context, c *appCluster, _ item) error {
			_, err := c.try(c.members[0], "kinds", "split", "counter")
			return err
		},
		isDone: func(ctx context.Context, c *appCluster, _ item) error {
			kind, err := c.api.Kind(ctx, "counter")
			if err == nil && len(kind.PartitionList) != 2 {
				return fmt.Errorf("the counters are %+v, want 2 partitions", kind)
			}
			return err
		},
	}
)

var killPointsOf8d6ac20 = []killPoint{
	{"message-in-outbox", "ringactor/durable/courier.go", "func (s *server) sendDelivery(", "len(r.queue) > 0", sending},
	{"split-begun", "ringactor/durable/handover.go", "func (s *server) beginHandover(", "true", splitting},
	{"child-half-filled", "ringactor/durable/handover.go", "func (s *server) onFilled(", "h.position == 1 && h.walk.stage < walkEnded", splitting},
	{"parent-sealed", "ringactor/durable/split.go", "func (s *server) reportSealed(", "true", splitting},
	{"split-in-metadata", "ringactor/durable/split.go", "func (s *server) proposeShare(", "next.GetModulus() == 2", splitting},
	{"parent-half-swept", "ringactor/durable/split.go", "func (s *server) queueSweep(", "s.cfg.Group.Partition == 0 && s.split.swept.walk.size > 0", splitting},
}

// At the first three points, counters are locked. The last key of their transaction has either not had its turn, or committed.
var killPointsOfF12a168 = []killPoint{
	{"locked-undecided", "ringactor/internal/serving/turn/transactions.go", "func (b *Batch) receivePrepare(", "true", transacting},
	{"locked-committed", "ringactor/internal/serving/turn/decisions.go", "func (b *Batch) settle(", "true", transacting},
	{"locked-value-claimed", "ringactor/internal/serving/turn/decisions.go", "func (b *Batch) settle(", "true", claiming},
	{"parent-sealed", "ringactor/internal/serving/leader/splits.go", "func (s *splits) reportEnding(", "c.Phase == split.Finishing", splitting},
}

// At the last point, a checkpoint has written a segment that no manifest lists.
var killPointsOf11aabf7 = []killPoint{
	{"locked-committed", "ringactor/internal/serving/turn/decisions.go", "func (ch chain) settle(", "true", transacting},
	{"parent-sealed", "ringactor/internal/serving/leader/splits.go", "func (s *splits) reportEnding(", "c.Phase == split.Finishing", splitting},
	{"layer-unlisted", "internal/disk/checkpoint/statefile/sorted/file.go", "func (f *File) commit(", "len(next.layers) > len(f.manifest.layers)", checkpointing},
}

// At the last point, a key has lost its state, and still has its request id.
var killPointsOf40a49b5 = []killPoint{
	{"locked-committed", "ringactor/internal/serving/turn/decisions.go", "func (ch *chain) settle(", "true", transacting},
	{"parent-sealed", "ringactor/internal/serving/leader/splits.go", "func (s *splits) reportEnding(", "c.Phase == split.Finishing", splitting},
	{"half-erased", "ringactor/internal/serving/turn/erase_records.go", "func (e *eraser) removeRecords(", "true", erasing},
}

var killPointsOf8e39378 = []killPoint{
	{"locked-committed", "ringactor/internal/durable/serving/turn/decisions.go", "func (ch *chain) settle(", "true", transacting},
	{"parent-sealed", "ringactor/internal/durable/serving/leader/splits.go", "func (s *splits) reportEnding(", "c.Phase == split.Finishing", splitting},
	{"half-erased", "ringactor/internal/durable/serving/turn/erase_records.go", "func (e *eraser) removeRecords(", "true", erasing},
}

// killEnvironment names the kill point at which a process ends.
const killEnvironment = "E2E_KILL_POINT"

func (k killPoint) insert(t *testing.T, tree string) {
	t.Helper()
	path := filepath.Join(tree, filepath.FromSlash(k.file))
	source, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	before, after, found := strings.Cut(string(source), "\n"+k.function)
	if !found {
		t.Fatalf("%s has no %s", k.file, k.function)
	}
	after = strings.Replace(after, "\n", fmt.Sprintf("\nif %s { killAt(%q) }\n", k.when, k.name), 1)
	writeFile(t, path, []byte(before+"\n"+k.function+after))
	dir := filepath.Dir(path)
	writeFile(t, filepath.Join(dir, "kill.go"), fmt.Appendf(nil, `package %s
import ("os"; "syscall")
func killAt(name string) { if os.Getenv(%q) == name { syscall.Kill(os.Getpid(), syscall.SIGKILL); select {} } }
`, filepath.Base(dir), killEnvironment))
}

// killsArchive has a data directory for each kill point, and the file "backup", which was saved
// after a split. Their kinds began with one partition.
func (r release) killsArchive() string {
	return filepath.Join("testdata", "released", r.commit+"-kills.zip")
}

// TestReleasedWorkGoesOn runs this version on what a release left when it was killed in the middle
// of its work: with a message in an outbox, with locked keys, in a checkpoint, in an erasure, and in each
// phase of a split. The work must finish, and all that was stored must be there.
func TestReleasedWorkGoesOn(t *testing.T) {
	t.Parallel()
	for _, r := range releases {
		if len(r.kills) == 0 {
			continue
		}
		if _, err := os.Stat(r.killsArchive()); err != nil && *recordReleases {
			r.recordKills(t)
		}
		for _, k := range append([]killPoint{{name: "backup", work: splitting}}, r.kills...) {
			t.Run(r.commit+"/"+k.name, func(t *testing.T) {
				t.Parallel()
				c, m := newRecordedCluster(t)
				c.flags = []string{"-partitions", "1"}
				c.unpack(r.killsArchive(), k.name)
				c.startAfter(2 * time.Minute)
				c.wait(m, 1)
				c.until("the work finishes", patience, func(ctx context.Context) error { return k.work.isDone(ctx, c, item{k.name, 1}) })
				c.has(r.batches()...)
				if r.hasLayers() {
					c.readsLayers(recordedLayers)
				}
				c.eachLongKey(r, readFrom("counter"))
				c.noPanics()
			})
		}
	}
}

// eachLongKey handles the long keys of a release.
func (c *appCluster) eachLongKey(r release, do func(context.Context, *appCluster, item) error) {
	c.t.Helper()
	const callers = 32
	var running sync.WaitGroup
	for first := range int64(callers) {
		running.Go(func() {
			for value := first + 1; value <= r.longKeys && !c.t.Failed(); value += callers {
				if err := do(c.t.Context(), c, item{fmt.Sprintf("%01000d", value), value}); err != nil {
					c.t.Errorf("long key %d: %v", value, err)
				}
			}
		})
	}
	running.Wait()
}

// recordKills lets the release write its killsArchive.
func (r release) recordKills(t *testing.T) {
	out, stored := t.TempDir(), filepath.Join(t.TempDir(), "stored")
	c, m := newRecordedCluster(t)
	c.programs, c.flags = r.buildIn(t, t.TempDir(), r.kills...), []string{"-partitions", "1"}
	c.storeAroundSnapshots(r)
	c.eachLongKey(r, addTo("counter"))
	c.stop(m)
	replace(t, stored, m.dataDir())
	environment := m.environment
	startWith := func(killPoint string) {
		replace(t, m.dataDir(), stored)
		m.environment = append([]string{killEnvironment + "=" + killPoint}, environment...)
		c.startAfter(time.Minute)
	}
	for _, k := range r.kills {
		startWith(k.name)
		c.wait(m, 1)
		_ = k.work.begin(t.Context(), c, item{k.name, 1}) // the process may be killed before it answers
		if code := m.wait(patience); code != -1 {
			t.Fatalf("%s: the process exits with %d, and is not killed", k.name, code)
		}
		m.keepDataDir(filepath.Join(out, k.name))
	}
	startWith("")
	c.command(m, "kinds", "split", "counter")
	c.wait(m, 1)
	c.command(m, "backup", "save", filepath.Join(out, "backup"))
	c.stop(m)
	pack(t, out, r.killsArchive())
}
