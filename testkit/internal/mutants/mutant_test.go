package mutants_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/testkit/internal/mutants"
)

const small = `breaks: one is two
hunt: mixed
caught by: a: b; c
seeds: 3
budget: 10s

--- a/b.go
@@ instead of
	return 1
@@ put
	return 2
@@ end
`

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o750); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, text string) (*mutants.Mutant, error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "small.mutant")
	write(t, path, text)
	return mutants.Read(path)
}

func TestRead(t *testing.T) {
	m, err := read(t, small)
	if err != nil {
		t.Fatal(err)
	}
	if m.Name != "small" || m.Hunt != "mixed" || len(m.CaughtBy) != 2 || m.CaughtBy[0] != "a: b" || m.Seeds != 3 || m.Budget != 10*time.Second {
		t.Errorf("read %+v", m)
	}
	if want := (mutants.Edit{File: "a/b.go", Search: "\treturn 1\n", Replace: "\treturn 2\n"}); len(m.Edits) != 1 || m.Edits[0] != want {
		t.Errorf("edits %+v, want %+v", m.Edits, want)
	}
}

func TestReadRefusesWhatIsNotWhole(t *testing.T) {
	for name, text := range map[string]string{
		"no end":        strings.TrimSuffix(small, "@@ end\n"),
		"no edit":       small[:strings.Index(small, "---")],
		"no hunt":       strings.Replace(small, "hunt: mixed\n", "", 1),
		"unknown field": "colour: red\n" + small,
		"no number":     strings.Replace(small, "seeds: 3", "seeds: few", 1),
	} {
		if _, err := read(t, text); err == nil || !strings.Contains(err.Error(), "mutant small") {
			t.Errorf("%s: error %v, want one that names the mutant", name, err)
		}
	}
}

func TestCombineEditsCopiesAndRefusesWhatDoesNotFit(t *testing.T) {
	m, err := read(t, small)
	if err != nil {
		t.Fatal(err)
	}
	root, dir := t.TempDir(), t.TempDir()
	source := filepath.Join(root, "a", "b.go")
	const original = "package a\n\nfunc f() int {\n\treturn 1\n}\n"
	write(t, source, original)
	if _, err := mutants.Combine(root, dir, []*mutants.Mutant{m}); err != nil {
		t.Fatal(err)
	}
	if b, err := os.ReadFile(filepath.Join(dir, "a_b.go")); err != nil || !strings.Contains(string(b), "return 2") {
		t.Errorf("copy %s, %v", b, err)
	}
	if b, err := os.ReadFile(source); err != nil || string(b) != original {
		t.Errorf("the source itself changed: %s, %v", b, err)
	}
	for text, want := range map[string]string{
		"package a\n\nfunc f() int {\n\treturn 3\n}\n":       "mutant small no longer applies",
		original + "\nfunc g() int {\n\treturn 1\n}\n":       "mutant small no longer applies",
		"package a\n\nvar f = func() int {\n\treturn 1\n}\n": "mutant small: a/b.go: it edits more than the bodies of functions",
	} {
		write(t, source, text)
		if _, err := mutants.Combine(root, dir, []*mutants.Mutant{m}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: error %v, want %q", text, err, want)
		}
	}
}

// TestCombine compiles and runs a program with two mutants: each is active only where the variable names it.
func TestCombine(t *testing.T) {
	await.Medium(t)
	root, dir := t.TempDir(), t.TempDir()
	write(t, filepath.Join(root, "go.mod"), "module example.com/sum\n\ngo 1.27\n")
	write(t, filepath.Join(root, "main.go"), `package main

import "fmt"

const limit = 9

type sum struct{ total int }

func (s *sum) add(numbers ...int) {
	for _, n := range numbers {
		s.total += n
	}
}

func double(n int, _ string) int { return 2 * n }

func main() {
	s := &sum{}
	s.add(1, 2)
	fmt.Println(double(s.total, ""), limit)
}
`)
	mutant := func(name, from, to string) *mutants.Mutant {
		return &mutants.Mutant{Name: name, Edits: []mutants.Edit{{File: "main.go", Search: from, Replace: to}}}
	}
	all := []*mutants.Mutant{mutant("lost-number", "s.total += n", "s.total = n"), mutant("no-double", "2 * n", "n")}
	overlay, err := mutants.Combine(root, dir, all)
	if err != nil {
		t.Fatal(err)
	}
	binary := filepath.Join(dir, "sum.exe")                                                          // Windows needs the suffix
	build := exec.CommandContext(t.Context(), "go", "build", "-o", binary, "-overlay", overlay, ".") //nolint:gosec // arguments of the test's own
	build.Dir = root
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for active, want := range map[string]string{"": "6 9\n", "lost-number": "4 9\n", "no-double": "3 9\n"} {
		cmd := exec.CommandContext(t.Context(), binary)
		cmd.Env = append(os.Environ(), mutants.Variable+"="+active)
		if out, err := cmd.CombinedOutput(); err != nil || string(out) != want {
			t.Errorf("mutant %q prints %q, %v, want %q", active, out, err, want)
		}
	}
}

// TestEveryMutantApplies fails where product code moved on: each piece must be there, and the code must still compile with what replaces it.
func TestEveryMutantApplies(t *testing.T) {
	root, err := filepath.Abs(filepath.Join("..", "..", ".."))
	if err != nil {
		t.Fatal(err)
	}
	all := readAll(t)
	if len(all) < 70 {
		t.Errorf("%d mutants", len(all))
	}
	overlay, err := mutants.Combine(root, t.TempDir(), all)
	if err != nil {
		blame(t, root, all, func(string) error { return nil })
		t.Fatal(err)
	}
	await.Medium(t) // compiling them takes seconds
	c := newCompiler(t, root)
	if err := c.check(overlay); err != nil {
		blame(t, root, all, c.check)
		t.Fatal(err)
	}
}

// blame reports each mutant that can't be applied on its own, or whose overlay fails a check.
func blame(t *testing.T, root string, all []*mutants.Mutant, check func(overlay string) error) {
	t.Helper()
	for _, m := range all {
		overlay, err := mutants.Combine(root, t.TempDir(), []*mutants.Mutant{m})
		if err != nil {
			t.Error(err)
		} else if err := check(overlay); err != nil {
			t.Errorf("mutant %s no longer compiles, adapt it to the present code: %v", m.Name, err)
		}
	}
}

func readAll(t *testing.T) []*mutants.Mutant {
	t.Helper()
	files, err := filepath.Glob(filepath.Join("testdata", "*.mutant"))
	if err != nil {
		t.Fatal(err)
	}
	var all []*mutants.Mutant
	for _, file := range files {
		m, err := mutants.Read(file)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, m)
	}
	return all
}
