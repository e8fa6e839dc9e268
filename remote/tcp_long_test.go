//go:build long

package remote

import (
	"os"
	"os/exec"
	"testing"
)

// TestAllWithTCP runs the other tests of this package once more, with TCP on in every node that has real connections.
func TestAllWithTCP(t *testing.T) {
	if *allWithTCP {
		t.Skip("this is that run")
	}
	if out, err := exec.CommandContext(t.Context(), os.Args[0], "-remote.tcp", "-test.run=^Test").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}
