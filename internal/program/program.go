// Package program says which build of a program is running, and whether it runs in a simulation.
package program

import (
	"hash/crc32"
	"io"
	"os"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/extensions"
)

// Build is the same in all processes of one executable, and 0 if that can't be read. It is read at the start,
// because a deployment may replace the file later.
var Build = readBuild()

// headBytes is the part of an executable in which Go's linker puts the build id, which is a hash of the rest.
const headBytes = 32 << 10

func readBuild() uint32 {
	path, err := os.Executable()
	if err != nil {
		return 0
	}
	file, err := os.Open(path) //nolint:gosec // the program itself
	if err != nil {
		return 0
	}
	defer file.Close()
	hash := crc32.NewIEEE()
	if _, err := io.CopyN(hash, file, headBytes); err != nil {
		return 0
	}
	return hash.Sum32()
}

// Test is the simulation in which a node runs.
type Test struct {
	// Fail fails the seed because a workflow is not deterministic.
	Fail func(text string)
}

var extensionID = extensions.NextExtensionID()

// ExtensionID implements protoactor's extensions.Extension.
func (*Test) ExtensionID() extensions.ExtensionID { return extensionID }

// TestOf returns the test that was registered as an extension of an actor system, nil outside of simulations.
func TestOf(system *actor.ActorSystem) *Test {
	t, _ := system.Extensions.Get(extensionID).(*Test)
	return t
}
