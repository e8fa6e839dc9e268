package ordinary

import (
	"github.com/hupe1980/rivven-cluster/internal/testhooks/boundary"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
)

// An activation tells a simulation when it starts and stops, and which sends it gets. The callers tell their requests.

// whyStopped completes "stops on node 2".
var whyStopped = [...]string{
	StopNone:     ", by itself or after failures",
	StopIdle:     ", because it is idle",
	StopMoving:   ", because it moves",
	StopReplaced: ", because the node has lost its partition",
}

func (a *activation) storyLine() boundary.Line {
	return boundary.Line{Actor: boundary.Actor{Kind: a.identity.Kind, Key: a.identity.Key}}
}

func (a *activation) tellStart() {
	if a.test.Listens() {
		a.test.Tell(a.storyLine(), "starts on node %d with the token %d", a.node, a.identity.Token)
	}
}

func (a *activation) tellStop() {
	if a.test.Listens() {
		line := a.storyLine()
		line.MayLose = true
		a.test.Tell(line, "stops on node %d%s", a.node, whyStopped[a.stopReason()])
	}
}

func (a *activation) tellSend(m *message) {
	if a.test.Listens() && m.deadline == 0 {
		line := a.storyLine()
		line.IsRoutine = true
		a.test.Tell(line, "gets the send %s", turn.Show(m.content.packed()))
	}
}
