package child

import (
	"strings"
	"syscall"
	"testing"
)

// A program chooses its name, which must not change what is read about it.
func FuzzParseStat(f *testing.F) {
	for _, name := range []string{"sh", "a b", ") S 1 1 (", "\n"} {
		f.Add(name)
	}
	f.Fuzz(func(t *testing.T, name string) {
		parseStat(name)
		p, ok := parseStat("7 (" + name + ") S 6 5" + strings.Repeat(" 0", 16) + " 900" + strings.Repeat(" 0", 10) + " 2 0\n")
		if !ok || p != (process{id: 7, parent: 6, group: 5, started: "900", ignored: 2}) || !p.ignores(syscall.SIGINT) {
			t.Errorf("got %+v", p)
		}
	})
}
