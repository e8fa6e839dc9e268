package ringactor

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/plain"
)

// CheckSchema fails a test if the kind can no longer read what earlier versions of the program have stored.
// A field that was renamed would otherwise read as zero, silently.
//
// file lists the fields of the kind's state, messages and events. Commit it. CheckSchema creates it, and
// adds new fields to it. A field that is gone or has another type fails the test, unless the kind has
// declared that with [Removed] or [Migrate].
func (k *Typed[S]) CheckSchema(t TestingT, file string) {
	t.Helper()
	var lines []string
	for i, declared := range k.declared {
		name := strings.TrimPrefix(string(declared.FullName()), string(plain.Name(k.Name))+".")
		if i == 0 {
			name = fmt.Sprint("State@", k.version)
		}
		for _, f := range declared.Form.Fields() {
			lines = append(lines, strings.TrimSpace(name+" "+f.Path)+": "+f.Form)
		}
	}
	slices.Sort(lines)
	committed, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		t.Errorf("CheckSchema: %v", err)
		return
	}
	broken := false
	for line := range strings.Lines(string(committed)) {
		if line = strings.TrimSpace(line); !slices.Contains(lines, line) && !k.hasGivenUp(line) {
			broken = true
			t.Errorf("kind %q no longer has %q: bring it back, or use Removed or Migrate; if nothing stored has it any more, delete that line of %s", k.Name, line, file)
		}
	}
	if current := strings.Join(lines, "\n") + "\n"; !broken && current != string(committed) {
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o750), os.WriteFile(file, []byte(current), 0o600)); err != nil {
			t.Errorf("CheckSchema: %v", err)
		}
	}
}

// hasGivenUp reports whether a line of a schema is of a field of the state that is removed or migrated.
func (k *Typed[S]) hasGivenUp(line string) bool {
	place, _, _ := strings.Cut(line, ":")
	name, path, _ := strings.Cut(place, " ")
	digits, ofState := strings.CutPrefix(name, "State@")
	version, _ := strconv.Atoi(digits)
	return line == "" || ofState && (k.upgrades[version] != nil || slices.ContainsFunc(k.settings.Removed, func(removed string) bool {
		return strings.HasPrefix(path+".", removed+".")
	}))
}
