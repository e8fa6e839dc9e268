package testkit

import (
	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// OnMetadata calls f for each command of the metadata when the first replica applies it.
func (w *World) OnMetadata(f func(*consensus.Applied)) { w.observed.onMetadata = f }

// AskKey sends a message to a key through a node that is up. end is called once, also if the node crashes.
func (n *Node) AskKey(key *actor.PID, message *ringactor.Call, end func(answer any, err error)) {
	process, _ := n.System().ProcessRegistry.Get(key)
	n.askProcess(process, key, message, 2*message.Timeout, end)
}
