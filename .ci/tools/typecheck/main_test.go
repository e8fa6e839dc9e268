package main

import (
	"os"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"
)

func TestFaults(t *testing.T) {
	type files = map[string]string
	const onlyLinux = "package a\nfunc Kill() {}"
	for name, c := range map[string]struct {
		files files
		want  string // a pattern for all faults
	}{
		"none": {files{"a/a.go": "package a\nimport \"unsafe\"\nconst N = unsafe.Sizeof(0)"}, ``},
		"in a body": {
			files{"a/a_linux.go": onlyLinux, "a/a.go": "package a\nfunc F() { Kill() }"}, `windows/amd64: .*a\.go:2:12: undefined: Kill`,
		},
		"in a test": {
			files{"a/a_linux.go": onlyLinux, "a/a.go": "package a", "a/a_test.go": "package a\nfunc f() { Kill() }"},
			`windows/amd64: .*a_test\.go:2:12: undefined: Kill`,
		},
		"in an external test": {
			files{"a/a_linux.go": onlyLinux, "a/a.go": "package a", "a/a_test.go": "package a_test\nimport \"m/a\"\nfunc f() { a.Kill() }"},
			`windows/amd64: .*a_test\.go:3:14: undefined: a.Kill`,
		},
		"only a test declares it": {
			files{"a/a_linux.go": onlyLinux, "a/a.go": "package a\nfunc F() { Kill() }", "a/a_windows_test.go": onlyLinux},
			`windows/amd64: .*a\.go:2:12: undefined: Kill`,
		},
		"a package is missing": {
			files{"a/a_linux.go": onlyLinux, "b/b.go": "package b\nimport _ \"m/a\""}, `windows/amd64: m/a: build constraints exclude all(?s:.*)`,
		},
		"a test sees what its package exports to it": {
			files{
				"a/a.go": "package a\ntype T int", "a/export_test.go": "package a\nfunc Use(T) {}", "b/b.go": "package b\nimport \"m/a\"\nvar V a.T",
				"a/a_test.go": "package a_test\nimport (\"m/a\"; \"m/b\")\nfunc f() { a.Use(b.V) }",
			},
			``,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir, tree := t.TempDir(), fstest.MapFS{"go.mod": {Data: []byte("module m\ngo 1.27\n")}}
			for path, text := range c.files {
				tree[path] = &fstest.MapFile{Data: []byte(text)}
			}
			if err := os.CopyFS(dir, tree); err != nil {
				t.Fatal(err)
			}
			faults, err := check(dir, []string{"linux/arm64", "windows/amd64"})
			if got := strings.Join(faults, "\n"); err != nil || !regexp.MustCompile("^"+c.want+"$").MatchString(got) {
				t.Errorf("got %q, %v, want %q", got, err, c.want)
			}
		})
	}
}
