package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"
)

// killPoint is a moment at which the process of a release is killed. Most last for less than a
// millisecond, so the release is built with a line that kills it there, and is otherwise unchanged.
type killPoint struct {
	name     string
	file     string // of the release
	function string // how its declaration begins; the process is killed when it is called
	when     string // a condition in that function
}

// sendingPoint is the only kill point that a message leads to. A split leads to all others.
const sendingPoint = "message-in-outbox"

var killPointsOf8d6ac20 = []killPoint{
	{sendingPoint, "ringactor/durable/courier.go", "func (s *server) sendDelivery(", "len(r.queue) > 0"},
	{"split-begun", "ringactor/durable/handover.go", "func (s *server) beginHandover(", "true"},
	{"child-half-filled", "ringactor/durable/handover.go", "func (s *server) onFilled(", "h.position == 1 && h.walk.stage < walkEnded"},
	{"parent-sealed", "ringactor/durable/split.go", "func (s *server) reportSealed(", "true"},
	{"split-in-metadata", "ringactor/durable/split.go", "func (s *server) proposeShare(", "next.GetModulus() == 2"},
	{"parent-half-swept", "ringactor/durable/split.go", "func (s *server) queueSweep(", "s.cfg.Group.Partition == 0 && s.split.swept.walk.size > 0"},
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
// of its work: with a message in an outbox, and in each phase of a split. The work must finish, and
// all that was stored must be there.
func TestReleasedWorkGoesOn(t *testing.T) {
	t.Parallel()
	for _, r := range releases {
		if len(r.kills) == 0 {
			continue
		}
		if _, err := os.Stat(r.killsArchive()); err != nil && *recordReleases {
			r.recordKills(t)
		}
		for _, k := range append([]killPoint{{name: "backup"}}, r.kills...) {
			t.Run(r.commit+"/"+k.name, func(t *testing.T) {
				t.Parallel()
				c, m := newRecordedCluster(t)
				c.flags = []string{"-partitions", "1"}
				c.unpack(r.killsArchive(), k.name)
				c.startAfter(2 * time.Minute)
				c.wait(m, 1)
				partitions := 2
				if k.name == sendingPoint {
					partitions = 1
					c.until("the message arrives", patience, func(ctx context.Context) error { return checkTransfers(ctx, c, item{sendingPoint, 1}) })
				}
				if kind, err := c.api.Kind(t.Context(), "counter"); err != nil || len(kind.PartitionList) != partitions {
					t.Fatalf("the counters are %+v, want %d partitions: %v", kind, partitions, err)
				}
				c.has(r.batches()...)
				c.eachLongKey(readFrom("counter"))
				c.noPanics()
			})
		}
	}
}

// eachLongKey handles keys that together are large enough for a split to take several steps.
func (c *appCluster) eachLongKey(do func(context.Context, *appCluster, item) error) {
	c.t.Helper()
	const keys, callers = 1200, 32
	var running sync.WaitGroup
	for first := range int64(callers) {
		running.Go(func() {
			for value := first + 1; value <= keys && !c.t.Failed(); value += callers {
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
	c.programs, c.flags = r.build(t, r.kills...), []string{"-partitions", "1"}
	c.storeAroundSnapshots(r)
	c.eachLongKey(addTo("counter"))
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
		// The process may be killed before it answers.
		if k.name == sendingPoint {
			_, _ = c.call(t.Context(), "transfer", sendingPoint, 1, 0)
		} else {
			_, _ = c.try(m, "kinds", "split", "counter")
		}
		if code := m.wait(patience); code != -1 {
			t.Fatalf("%s: the process exits with %d, and is not killed", k.name, code)
		}
		c.keepDataDir(filepath.Join(out, k.name))
	}
	startWith("")
	c.command(m, "kinds", "split", "counter")
	c.wait(m, 1)
	c.command(m, "backup", "save", filepath.Join(out, "backup"))
	c.stop(m)
	pack(t, out, r.killsArchive())
}
