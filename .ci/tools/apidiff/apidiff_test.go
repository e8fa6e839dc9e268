package main

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

// write creates a module. Its files are a/a.go, the same for the other directories, and a/example_test.go.
func write(t *testing.T, dir string, files map[string]string) string {
	t.Helper()
	tree := fstest.MapFS{"go.mod": {Data: []byte("module example.com/m\ngo 1.26\n")}}
	for path, text := range files {
		name := path[strings.LastIndex(path, "/")+1:]
		file := path + "/" + name + ".go"
		if path == "a_test" {
			file = "a/example_test.go"
		}
		tree[file] = &fstest.MapFile{Data: []byte("package " + name + "\n" + strings.ReplaceAll(text, `"m/`, `"example.com/m/`))}
	}
	dir = t.TempDir() + "/" + dir
	if err := os.CopyFS(dir, tree); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestFindings(t *testing.T) {
	type files = map[string]string
	const (
		thing   = `type T struct{ N int }; func (*T) Do(T) {}; type List[E any] []E; func (List[E]) First() (e E) { return }`
		aliases = `import "m/internal/c"; type T = c.T; type List[E any] = c.List[E]`
		user    = `import "m/a"; func Use(*a.T, a.List[a.T]) {}`
	)
	for name, c := range map[string]struct {
		old, present files
		want         []string
	}{
		"moved behind an alias": {files{"a": thing, "b": user}, files{"a": aliases, "b": user, "internal/c": thing}, nil},
		"moved back":            {files{"a": aliases, "b": user, "internal/c": thing}, files{"a": thing, "b": user}, nil},
		"moved and changed": {
			files{"a": thing}, files{"a": aliases, "internal/c": strings.NewReplacer("N int", "N string", "Do", "Run").Replace(thing)},
			[]string{"(*a.T).Do: removed", "a.T.N: changed from int to string"},
		},
		"changed behind an alias": {
			files{"a": aliases, "internal/c": thing}, files{"a": aliases, "internal/c": strings.Replace(thing, "N int", "", 1)},
			[]string{"internal/c.T.N: removed"},
		},
		"an alias became another type": {
			files{"a": `type T int`, "b": `import "m/a"; type T = a.T`}, files{"a": `type T int`, "b": `type T int`},
			[]string{"b.T: changed from a.T to b.T"},
		},
		"only mentioned": {
			files{"a": `import "m/internal/c"; var V c.T`, "internal/c": thing}, files{"a": `import "m/internal/c"; var V c.T`, "internal/c": `type T struct{}`}, nil,
		},
		"embedded": {
			files{"a": `import "m/internal/c"; type U struct{ *c.T }`, "internal/c": thing},
			files{"a": `import "m/internal/c"; type U struct{ *c.T }`, "internal/c": strings.Replace(thing, "Do(T)", "Do()", 1)},
			[]string{"(*internal/c.T).Do: changed from func(internal/c.T) to func()"},
		},
		"embedded in a result": {
			files{"a": `import "m/internal/c"; type u struct{ *c.T }; func F() []u { return nil }`, "internal/c": thing},
			files{"a": `import "m/internal/c"; type u struct{ *c.T }; func F() []u { return nil }`, "internal/c": strings.Replace(thing, "Do(T)", "Do()", 1)},
			[]string{"(*internal/c.T).Do: changed from func(internal/c.T) to func()"},
		},
		"embedded out of reach": {
			files{"a": `import "m/internal/c"; var V c.T; type u struct{ *c.T }`, "internal/c": thing},
			files{"a": `import "m/internal/c"; var V c.T; type u struct{ *c.T }`, "internal/c": `type T struct{}`}, nil,
		},
		"names and values": {
			files{"a": `const C = 1; func F() {}`, "b": `var V int`}, files{"a": `const C = 2; func G() {}`},
			[]string{"a.C: value changed from 1 to 2", "a.F: removed", "b.V: removed"},
		},
		"an example": {
			files{"a": `type T struct{ N int }`, "a_test": `import "m/a"` + "\n" + `var _ = a.T{1}`}, files{"a": `type T struct{ N, M int }`},
			[]string{"example a/example_test.go:3:14: too few values in struct literal of type a.T"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var got, want strings.Builder
			if err := run(&got, write(t, "new", c.present), []string{write(t, "v1", c.old)}, ""); err != nil {
				t.Fatal(err)
			}
			for _, line := range c.want {
				want.WriteString("v1 " + line + "\n")
			}
			if got.String() != want.String() {
				t.Errorf("got:\n%swant:\n%s", got.String(), want.String())
			}
		})
	}
}

func TestNewNamesMustBeListed(t *testing.T) {
	type files = map[string]string
	first := files{"a": `func F() {}`}
	last := files{
		"a":          `import "m/internal/c"; type T struct{ N int }; type I interface{ m() }; type Moved = c.T; func F() {}; func Released() {}`,
		"b":          `import "m/a"; type T = a.T`,
		"internal/c": `type T struct{}`,
	}
	present := files{
		"a": `import "m/internal/c"; type T struct{ N, M, m int }; func (*T) GetM() {}; func (*T) GetN() {}; func (T) Do() {}
			type I interface{ m(); Do() }; type Moved = c.T; func F() {}; func Released() {}
			type U struct{ N int }; const Meant = 1; var Slipped, hidden int`,
		"b":          last["b"],
		"d":          `func F() {}`,
		"empty":      `func f() {}`,
		"internal/c": `type T struct{ N int }; func F() {}`,
		"main":       `func F() {}; func main() {}`,
	}
	list := t.TempDir() + "/list"
	if err := os.WriteFile(list, []byte("# a comment\n\na.Meant  with a reason\na.Released\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	var got, want strings.Builder
	if err := run(&got, write(t, "new", present), []string{write(t, "v1", first), write(t, "v2", last)}, list); err != nil {
		t.Fatal(err)
	}
	for name := range strings.FieldsSeq("a.I.Do a.Moved.N a.Slipped a.T.Do a.T.GetN a.T.M a.U d") {
		want.WriteString("v2 " + name + ": new, but not listed\n")
	}
	want.WriteString("v2 a.Released: listed, but not new\n")
	if got.String() != want.String() {
		t.Errorf("got:\n%swant:\n%s", got.String(), want.String())
	}
}
