package await

import (
	"flag"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"
)

// effort is how much of the tests a run includes.
type effort int

const (
	quick effort = iota
	medium
	long
)

func chosenEffort() effort {
	switch setting := os.Getenv("RIVVEN_LONG_TESTS"); {
	case testing.Short():
		return quick
	case setting == "1", flag.Lookup("test.run").Value.String() != "":
		return long
	case setting == "medium":
		return medium
	case hasOurLongTag():
		return long
	}
	return quick
}

// hasOurLongTag reports whether this module's own tests were built with the tag "long". In an app, that tag may
// mean something else. A tagged file here would make Go compile all tests again.
var hasOurLongTag = sync.OnceValue(func() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && info.Main.Path == "github.com/hupe1980/rivven-cluster" && slices.ContainsFunc(info.Settings, func(s debug.BuildSetting) bool {
		return s.Key == "-tags" && slices.Contains(strings.Split(s.Value, ","), "long")
	})
})

// Long skips a test that takes long, unless RIVVEN_LONG_TESTS is 1 or tests were chosen with -run.
// With -short it always skips.
func Long(t testing.TB) {
	t.Helper()
	if chosenEffort() < long {
		t.Skip("a long test: set RIVVEN_LONG_TESTS=1 or name it with -run, without -short")
	}
}

// Medium is like [Long], but the test also runs if RIVVEN_LONG_TESTS is "medium". Use it for a test
// that is too slow for a quick run, but fast enough for the race detector.
func Medium(t testing.TB) {
	t.Helper()
	if Quick() {
		t.Skip("not a quick test: set RIVVEN_LONG_TESTS=medium or name it with -run, without -short")
	}
}

// Quick reports whether this run leaves out the tests that call [Medium]. The flags must have been parsed.
func Quick() bool { return chosenEffort() == quick }

// Scale returns few in a [Quick] run, and full otherwise. Use it for numbers of seeds, rounds or cases.
func Scale[T any](few, full T) T {
	if Quick() {
		return few
	}
	return full
}

// ScaleLong is like [Scale], but returns full only in a run that includes the tests that call [Long].
// Use it for a large test on one goroutine, in which the race detector has nothing to find.
func ScaleLong[T any](few, full T) T {
	if chosenEffort() < long {
		return few
	}
	return full
}

// Main runs the tests of a package from its TestMain. It turns on -short in a [Quick] run, so that
// property tests try fewer cases.
func Main(m *testing.M) {
	flag.Parse()
	if Quick() {
		if err := flag.Set("test.short", "true"); err != nil {
			panic(err)
		}
	}
	m.Run()
}
