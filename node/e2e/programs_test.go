//go:build long

package e2e

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

const (
	modulePath = "github.com/hupe1980/rivven-cluster"
	nodeFolder = "node/rivven-node"
	appFolder  = "node/e2e/internal/app"
)

// programDir has the programs that the tests share.
var programDir = sync.OnceValues(func() (string, error) { return os.MkdirTemp("", "rivven-e2e-*") })

func removePrograms() {
	if dir, err := programDir(); err == nil {
		_ = os.RemoveAll(dir)
	}
}

// builds has a function for each folder that a test has passed to buildOnce.
var builds sync.Map

// buildOnce builds the program in a folder of this repository once for all tests, and returns its path.
func buildOnce(folder string) (string, error) {
	build, _ := builds.LoadOrStore(folder, sync.OnceValues(func() (string, error) {
		dir, err := programDir()
		if err != nil {
			return "", err
		}
		if _, err := stdoutOf("go", "build", "-o", dir+"/", modulePath+"/"+folder); err != nil {
			return "", err
		}
		return exec.LookPath(filepath.Join(dir, path.Base(folder))) // adds the extension on Windows
	}))
	return build.(func() (string, error))()
}

func mustBuild(t testing.TB, folder string) string {
	t.Helper()
	built, err := buildOnce(folder)
	if err != nil {
		t.Fatal(err)
	}
	return built
}

// program returns the path of rivven-node.
func program() (string, error) { return buildOnce(nodeFolder) }

func mustProgram(t testing.TB) string {
	t.Helper()
	return mustBuild(t, nodeFolder)
}

func repositoryRoot(t *testing.T) string {
	t.Helper()
	root, err := filepath.Abs(filepath.Join("..", ".."))
	if err != nil {
		t.Fatal(err)
	}
	return root
}

// skipOutsideCI ends a test that lacks something on this machine.
func skipOutsideCI(t testing.TB, format string, args ...any) {
	t.Helper()
	if os.Getenv("RIVVEN_REQUIRE_PROGRAMS") != "" {
		t.Fatalf(format, args...)
	}
	t.Skipf(format, args...)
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

// buildIn builds the programs of a release, which can kill themselves at the given points.
func (r release) buildIn(t *testing.T, bin string, kills ...killPoint) programs {
	t.Helper()
	built, packages := programs{node: filepath.Join(bin, "rivven-node")}, []string{"./" + nodeFolder}
	if r.hasKinds() {
		built.app, packages = filepath.Join(bin, "app"), append(packages, "./"+appFolder)
	}
	goIn(t, r.checkOut(t, kills...), "build", append([]string{"-o", bin + "/"}, packages...)...)
	return built
}

// goIn runs "go build" or "go run" in the tree of a release, and returns its output. It uses the same flags as CI, so
// the dependencies are compiled only once. With -trimpath the cache also works for another directory.
func goIn(t *testing.T, dir, command string, args ...string) []byte {
	t.Helper()
	if !strings.HasPrefix(dir, repositoryRoot(t)) { // a release is in no cache, and compiles faster without inlining
		args = append([]string{"-gcflags=" + modulePath + "/...=-l -dwarf=false"}, args...)
	}
	var stderr bytes.Buffer
	cmd := exec.CommandContext(t.Context(), "go", append([]string{command, "-trimpath", "-buildvcs=false", "-ldflags=-s -w"}, args...)...)
	cmd.Dir, cmd.Env, cmd.Stderr = dir, append(os.Environ(), "CGO_ENABLED=0"), &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go %s %q: %v\n%s", command, args, err, &stderr)
	}
	return out
}

// checkOut returns a directory with the sources of a release, and with the files of internal/app that the tests
// need in it. It skips the test if this is no clone with that commit.
func (r release) checkOut(t *testing.T, kills ...killPoint) (tree string) {
	t.Helper()
	source, err := stdoutOf("git", "-C", repositoryRoot(t), "archive", r.commit, "--", ":!:*/testdata/*")
	if err != nil {
		skipOutsideCI(t, "release %s is needed from the history (git fetch --unshallow): %v", r.commit, err)
	}
	tree = t.TempDir()
	share := func(name string) {
		app, err := os.ReadFile(filepath.Join("internal", "app", name))
		if err != nil {
			t.Fatal(err)
		}
		writeFile(t, filepath.Join(tree, "node", "e2e", "internal", "app", filepath.Base(name)), app)
	}
	share("main.go")
	extract(t, source, tree) // a release that has its own main.go replaces ours
	if r.hasSagas() {
		share("sagas.go")
	}
	if r.hasTopic() {
		share("../../testdata/partitionactors/topics.go")
	}
	if r.hasTracking() {
		share("tracked_numbers.go")
	}
	if r.hasLogs() {
		share("logs.go")
	}
	if r.hasKafka() {
		share("kafka.go")
	}
	if r.hasUndecidedTables() {
		share("deployed.go")
	}
	for _, k := range kills {
		k.insert(t, tree)
	}
	return tree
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
