package e2e

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// TestUpgrade replaces the processes of a release one by one with those of this version, as
// docs/operate/upgrades/README.md tells operators. Before the last one it takes a node back, which is possible
// until then. If the release can split partitions, one splits at each step. Callers write all the
// time: no request may fail, be lost or take effect twice. The new program also has more
// kinds than early releases allow, which must wait for the last node. If the release has workflows,
// both programs start runs and advance those of the other, and no run may be parked or change its path.
// Partition actors must follow their leaders at each step, and after a crash at the new feature level.
func TestUpgrade(t *testing.T) {
	t.Parallel()
	for _, r := range releases {
		if r.level >= metadata.LevelKinds { // earlier ones can't be upgraded node by node
			t.Run(r.commit, func(t *testing.T) { upgradeFrom(t, r) })
		}
	}
}

func upgradeFrom(t *testing.T, last release) {
	t.Parallel()
	c := newAppCluster(t, 3)
	previous, next := last.build(t), c.programs
	c.programs = previous
	if last.level >= metadata.LevelSplits {
		c.flags = []string{"-partitions", "3"}
	}
	c.enableParts(last)
	c.start(c.members...)
	c.wait(c.members[0], 3)
	if got := c.featureLevel(c.members[0]); got != last.level {
		t.Fatalf("release %s has feature level %d, want %d", last.commit, got, last.level)
	}
	batches := []batch{{"before", last.level}}
	c.store(batches[0])
	c.rememberTopic()
	load := c.startLoad(last.level)
	load.served()
	runs := upgradedRuns{c: c, patterns: sagaPatterns(last.level)}
	if last.hasSagas() {
		runs.advanceOn(c.members[0], last.level)
	}
	if last.level < 5 {
		c.refusesServices()
	}

	restart := func(m *member, with programs, level uint64) {
		t.Helper()
		if last.level >= metadata.LevelSplits {
			c.command(m, "kinds", "split", "counter", "--to", strconv.Itoa(3+len(batches)))
		}
		load.expectClosedConnections()
		c.stop(m)
		load.served() // so that the node has to catch up
		c.topicGoesOn(m, c.allBut(m))
		c.programs = with
		if last.level < metadata.LevelManyKinds {
			m.environment = []string{"APP_NEW_KINDS=30"} // the release ignores it
		}
		c.start(m)
		c.wait(m, 3)
		load.served()
		b := batch{fmt.Sprint("restart", len(batches)), level}
		c.store(b)
		batches = append(batches, b)
		c.has(batches...)
		c.topicGoesOn(m, c.members)
		if !last.hasSagas() {
			return
		}
		c.servesOnce(m)
		switch {
		case level > last.level:
			runs.finish()
		case with == previous:
			runs.advanceOn(m, last.level)
		default:
			runs.advanceOn(m, metadata.FeatureLevel)
		}
	}
	restart(c.members[0], next, last.level)
	restart(c.members[1], next, last.level)
	restart(c.members[0], previous, last.level)
	restart(c.members[2], next, last.level)
	restart(c.members[0], next, metadata.FeatureLevel)
	if got := c.featureLevel(c.members[0]); got != metadata.FeatureLevel {
		t.Errorf("feature level %d after the upgrade, want %d", got, metadata.FeatureLevel)
	}
	if last.level < metadata.LevelManyKinds {
		c.command(c.members[0], "kinds", "describe", fmt.Sprintf("%064d", 29))
	}
	c.healthy(c.members[0])
	load.end()
	c.topicFailsOver()
	t.Logf("%d increments", load.answers())
	c.noPanics()
}

// featureLevel returns the feature level that all members announce, as one of them sees it.
func (c *cluster) featureLevel(seenBy *member) uint64 {
	c.t.Helper()
	var level uint64
	cl := seenBy.client()
	c.until("one feature level", 30*time.Second, func(ctx context.Context) error {
		members, err := cl.Members(ctx)
		if err != nil {
			return err
		}
		level = 0
		for _, m := range members.Members {
			got, err := strconv.ParseUint(m.Tags[ringactor.TagFeatureLevel], 10, 32)
			if err != nil || level != 0 && got != level {
				return fmt.Errorf("members announce %+v: %w", members.Members, err)
			}
			level = got
		}
		if level == 0 {
			return errors.New("no members")
		}
		return nil
	})
	return level
}

// builtReleases contains the programs that the tests share, by commit.
var builtReleases = struct {
	sync.Mutex
	programs map[string]programs
}{programs: map[string]programs{}}

// build builds the programs of a release once for all tests.
func (r release) build(t *testing.T) programs {
	t.Helper()
	builtReleases.Lock()
	defer builtReleases.Unlock()
	if _, ok := builtReleases.programs[r.commit]; !ok {
		builtReleases.programs[r.commit] = r.buildIn(t, filepath.Join(filepath.Dir(mustProgram(t)), r.commit))
	}
	return builtReleases.programs[r.commit]
}

// buildIn builds the programs of a release, which can kill themselves at the given points. It skips
// the test if this is no clone with that commit.
func (r release) buildIn(t *testing.T, bin string, kills ...killPoint) programs {
	t.Helper()
	source, err := stdoutOf("git", "-C", repositoryRoot(t), "archive", r.commit, "--", ":!:*/testdata/*")
	if err != nil {
		report := t.Skipf
		if os.Getenv("RIVVEN_REQUIRE_PROGRAMS") != "" {
			report = t.Fatalf
		}
		report("release %s is needed from the history (git fetch --unshallow): %v", r.commit, err)
	}
	tree := t.TempDir()
	shared := []string{"main.go"}
	if r.hasSagas() {
		shared = append(shared, "sagas.go")
	}
	if r.hasTopic() {
		shared = append(shared, "topics.go")
	}
	for _, name := range shared {
		app, err := os.ReadFile(filepath.Join("internal", "app", name))
		if err != nil {
			t.Fatal(err)
		}
		writeFile(t, filepath.Join(tree, "node", "e2e", "internal", "app", name), app)
	}
	extract(t, source, tree) // a release that has these files replaces them
	for _, k := range kills {
		k.insert(t, tree)
	}
	built := programs{node: filepath.Join(bin, "rivven-node")}
	// The flags are those of releases, so that CI compiles the dependencies once. With -trimpath the cache also works for another directory.
	build := exec.Command("go", "build", "-trimpath", "-buildvcs=false", "-ldflags=-s -w", "-o", bin+"/", "./node/rivven-node")
	if r.level >= metadata.LevelKinds {
		built.app = filepath.Join(bin, "app")
		build.Args = append(build.Args, "./node/e2e/internal/app")
	}
	build.Dir, build.Env = tree, append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build release %s: %v\n%s", r.commit, err, out)
	}
	return built
}

func extract(t *testing.T, archive []byte, dir string) {
	t.Helper()
	files := tar.NewReader(bytes.NewReader(archive))
	for {
		header, err := files.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		if err != nil {
			t.Fatal(err)
		}
		if header.Typeflag != tar.TypeReg {
			continue
		}
		b, err := io.ReadAll(files)
		if err != nil {
			t.Fatal(err)
		}
		writeFile(t, filepath.Join(dir, filepath.FromSlash(header.Name)), b)
	}
}

// stdoutOf returns the standard output of a command. The error contains its standard error.
func stdoutOf(name string, args ...string) ([]byte, error) {
	out, err := exec.Command(name, args...).Output()
	var exit *exec.ExitError
	if errors.As(err, &exit) {
		err = fmt.Errorf("%s %s: %w: %s", name, args[0], err, bytes.TrimSpace(exit.Stderr))
	}
	return out, err
}
