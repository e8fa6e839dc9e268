package ringactor_test

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

// verdict stands in for the *testing.T of a test, and notes whether that would fail.
type verdict struct {
	printing
	failed bool
}

func (v *verdict) Errorf(string, ...any) { v.failed = true }

// Three versions of an app run the same test. A real test keeps the file in its folder testdata.
func ExampleKind_CheckSchema() {
	dir, err := os.MkdirTemp("", "rivven-example-*")
	if err != nil {
		panic(err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	passes := func(kind ringactor.Kind) bool {
		t := &verdict{}
		kind.CheckSchema(t, filepath.Join(dir, "guest.schema"))
		return !t.failed
	}

	type Guest struct{ Name string }
	fmt.Println("the run that creates the file passes:", passes(ringactor.Define[Guest]("guest").Kind))
	fmt.Println("the first version passes:", passes(ringactor.Define[Guest]("guest").Kind))

	type Renamed struct{ FullName string }
	fmt.Println("a renamed field passes:", passes(ringactor.Define[Renamed]("guest").Kind))

	type Tagged struct {
		FullName string `json:"Name"`
	}
	fmt.Println("with its stored name as a tag:", passes(ringactor.Define[Tagged]("guest").Kind))
	// Output:
	// the run that creates the file passes: false
	// the first version passes: true
	// a renamed field passes: false
	// with its stored name as a tag: true
}
