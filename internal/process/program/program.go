// Package program says which build of a program is running, and whether it runs in a simulation.
package program

import (
	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/extensions"
)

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
