package rivven_test

import (
	"bytes"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
)

// newerProtoactor lists the changes of protoactor-go since our pinned version that affect what we use.
var newerProtoactor = []struct{ pattern, replacement string }{
	{`\bNextId\b`, "NextID"},
	{`type Future struct`, "type Future interface { PID() *PID; PipeTo(...*PID); Result() (any, error); Wait() error }\ntype futureState struct"},
	{`func \(f \*Future\)`, "func (f *futureState)"},
	{`(?m)(\{|&ref\.|^\t)Future\b`, "${1}futureState"},
	{`\*Future\b`, "Future"},
	{`future\.pid\b`, "future.PID()"},
	{`ReenterAfter\(f Future,(.*)\{\n`, "ReenterAfter(public Future,$1{\nf := public.(*futureState)\n"},
	{`RestartChildren\(pids `, "RestartChildren(reason any, pids "},
	{`supervisor\.RestartChildren\(`, "supervisor.RestartChildren(nil, "},
}

// TestNewerProtoactor runs a program and the tests of ordinary actors with a copy of protoactor-go that has these changes.
func TestNewerProtoactor(t *testing.T) {
	await.Long(t)
	const module = "github.com/asynkron/protoactor-go"
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	run := func(args ...string) string {
		t.Helper()
		var stderr bytes.Buffer
		cmd := exec.CommandContext(t.Context(), "go", args...)
		cmd.Stderr = &stderr
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("go %v: %v\n%s%s", args, err, out, &stderr)
		}
		return strings.TrimSpace(string(out))
	}
	dir := t.TempDir()
	edited, modfile, program := filepath.Join(dir, "protoactor"), filepath.Join(dir, "newer.mod"), filepath.Join(dir, "main.go")
	must(os.CopyFS(edited, os.DirFS(run("list", "-m", "-f", "{{.Dir}}", module))))
	files, err := filepath.Glob(filepath.Join(edited, "actor", "*.go"))
	must(err)
	for _, file := range files {
		source, err := os.ReadFile(file)
		must(err)
		for _, change := range newerProtoactor {
			source = regexp.MustCompile(change.pattern).ReplaceAll(source, []byte(change.replacement))
		}
		must(os.WriteFile(file, source, 0o600))
	}
	for _, extension := range []string{".mod", ".sum"} {
		content, err := os.ReadFile("go" + extension)
		must(err)
		must(os.WriteFile(filepath.Join(dir, "newer"+extension), content, 0o600))
	}
	run("mod", "edit", "-replace", module+"="+edited, modfile)
	must(os.WriteFile(program, []byte(spawningProgram), 0o600))
	if got, want := run("run", "-modfile", modfile, program), "<nil> <nil> <nil> <nil>"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	run("test", "-vet=off", "-modfile", modfile, "./ringactor/internal/ordinary")
}

// Compiling all packages with the copy would take minutes, so the others just must not name what has changed.
func TestNothingElseDependsOnTheVersionOfProtoactor(t *testing.T) {
	compiled := []string{"remote/spawn.go", "actors/next_id.go"}
	for _, folder := range strings.Fields(strings.ReplaceAll(folders, "/...", ""))[1:] {
		err := fs.WalkDir(os.DirFS("."), folder, func(path string, _ fs.DirEntry, err error) error {
			if path == "testkit/versus" { // a module of its own
				return fs.SkipDir
			}
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") || slices.Contains(compiled, path) {
				return err
			}
			source, err := os.ReadFile(path)
			if bytes.Contains(source, []byte("*actor.Future")) || bytes.Contains(source, []byte(".NextId(")) {
				t.Errorf("%s doesn't compile with newer versions of protoactor-go: use actors.NextID, and don't name the type of a future", path)
			}
			if bytes.Contains(source, []byte(".RestartChildren(")) {
				t.Errorf("%s restarts nobody with newer versions of protoactor-go: use actors.Restart", path)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

const spawningProgram = `package main

import (
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/remote"
)

var _ actor.Future = nil // only the newer form compiles

func main() {
	config := func() *remote.Config { return remote.Configure("127.0.0.1", 0, remote.WithDevTLS()) }
	a, b := remote.NewRemote(live.NewSystem().ActorSystem, config()), remote.NewRemote(live.NewSystem().ActorSystem, config())
	b.Register("idle", actor.PropsFromFunc(func(actor.Context) {}))
	startA, startB := a.Start(), b.Start()
	_, err := a.Spawn(b.Self().Address, "idle", time.Minute)
	future := a.SpawnFuture(b.Self().Address, "named", "idle", time.Minute)
	fmt.Println(startA, startB, err, (*future).Wait())
}
`
