package testkit

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/process/lowered"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// OnMetadata calls f for each command of the metadata when the first replica applies it.
func (w *World) OnMetadata(f func(*consensus.Applied)) { w.observed.onMetadata = f }

// WithCrashNotes returns a scenario whose nodes set work aside that keeps ending their processes.
func (s Scenario) WithCrashNotes() Scenario {
	s.notesCrashes = true
	return s
}

// LowerLimits restarts all nodes with the low limits of the kit's own workloads, or only a small inbox.
func (w *World) LowerLimits(inbox int64) {
	w.load.Limits = &lowered.Limits{lowered.Inbox: inbox}
	if inbox == 0 {
		w.load.Limits = drawLimits(w.SeededRand("limits"))
	}
	for _, n := range w.nodes {
		n.Restart()
	}
}

// SetApplyTimes makes the state machines of nodes take a time for each message, and all others none.
func (w *World) SetApplyTimes(byNode map[int]time.Duration) { w.applyTimes = byNode }

// AskKey sends a message to a key through a node that is up. end is called once, also if the node crashes.
func (n *Node) AskKey(key *actor.PID, message *ringactor.Call, end func(answer any, err error)) {
	process, _ := n.System().ProcessRegistry.Get(key)
	n.askProcess(process, key, message, 2*message.Timeout, end)
}

// TakeBackup runs the world until a backup through node 1 has succeeded, and returns its file.
func (w *World) TakeBackup() []byte {
	parts := gaps{World: w}.readBackup()
	saved := &backup{cluster: w.Node(1).disk.ClusterID()}
	err := saved.check(parts)
	w.Require("backup: whole", err == nil, "%v", err)
	return saved.file.Bytes()
}
