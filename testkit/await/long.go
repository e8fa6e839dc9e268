package await

import (
	"flag"
	"os"
	"testing"
)

// Long skips a test that takes long, unless RIVVEN_LONG_TESTS is 1 or tests were chosen with -run.
// With -short it always skips.
func Long(t testing.TB) {
	t.Helper()
	chosen := flag.Lookup("test.run").Value.String() != ""
	if testing.Short() || !chosen && os.Getenv("RIVVEN_LONG_TESTS") != "1" {
		t.Skip("a long test: set RIVVEN_LONG_TESTS=1 or name it with -run, without -short")
	}
}
