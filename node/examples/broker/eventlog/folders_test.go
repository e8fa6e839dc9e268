//go:build long

package eventlog

import (
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"
)

func TestTopicsMayHaveNamesThatNoFolderCanHave(t *testing.T) {
	ctx, dir := t.Context(), Dir(t.TempDir())
	var imitations []string
	if runtime.GOOS == "linux" { // these names then lead where they do on Windows
		for name, target := range map[string]string{"aux": "no/folder", "con.eu": "no/folder", "orders": "Orders", "Orders.": "Orders"} {
			must(t, os.Symlink(target, dir.path(name)))
			imitations = append(imitations, name)
		}
	}
	names := []string{"Orders/1.log", "Orders./2.log", "aux/3.log", "con.eu/4.log", "orders/5.log"}
	expect := func(want ...string) {
		t.Helper()
		got, err := dir.List(ctx)
		got = slices.DeleteFunc(got, func(name string) bool { return slices.Contains(imitations, name) })
		if slices.Sort(got); err != nil || !slices.Equal(got, slices.Sorted(slices.Values(want))) {
			t.Fatalf("the files are %q, want %q: %v", got, want, err)
		}
	}
	for _, name := range names {
		if _, err := dir.Read(ctx, name, 0, 1); unlessMissing(err) != nil {
			t.Errorf("a new file isn't just missing: %v", err)
		}
		must(t, dir.Create(ctx, name))
		must(t, dir.Write(ctx, name, 0, []byte(name)))
		must(t, dir.Create(ctx, name))
		if data, err := dir.Read(ctx, name, 0, 100); string(data) != name {
			t.Errorf("%s contains %q: %v", name, data, err)
		}
	}
	expect(names...)
	if _, err := os.Stat(filepath.Join(string(dir), "Orders", "1.log")); err != nil {
		t.Errorf("a name that works was changed: %v", err)
	}
	for _, name := range names {
		must(t, dir.Remove(ctx, name))
	}
	expect()
}
