package stage

import (
	"errors"
	"flag"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
)

// Main runs the tests of a package. A quick run gives each test one seed and leaves out the saved plans,
// unless a flag of the kit says what to run. Our worlds have events that are too rare for a few seeds, so only runs
// of 20 or more require them.
func Main(m *testing.M) {
	if err := flag.Lookup("testkit.demand").Value.Set("20"); err != nil { // unlike flag.Set, that only changes the default
		panic(err)
	}
	flag.Parse()
	quick := await.Quick()
	flag.Visit(func(f *flag.Flag) { quick = quick && !strings.HasPrefix(f.Name, "testkit.") })
	if quick {
		if err := errors.Join(flag.Set("testkit.seed", "1"), flag.Set("testkit.seeds", "1")); err != nil {
			panic(err)
		}
	}
	m.Run()
}
