package actors

import "github.com/asynkron/protoactor-go/actor"

// Problem is something on this node that an operator must look at. It is a finding in the status
// of every node until it is withdrawn or this node stops.
type Problem struct {
	// Cause is the cause of the finding, one of those in package node/client.
	Cause string
	// Group is the Raft group whose replica has the problem, or "" if the node has it. The problem
	// of a replica ends when the replica is stopped.
	Group string
	// Message says what is wrong, with the values. The status adds the node and the group.
	// Anybody may read it, even without a token, so it must not contain users' data.
	Message string
	// Private adds keys, states and the texts of handlers' errors. Only those see it who may read the
	// states of the group's kind, or of all kinds if the group belongs to none.
	Private string
	// NextStep says what the operator can do.
	NextStep string
}

// ReportProblem replaces the node's problem with the same cause and group. One without a message
// withdraws it. A node keeps 64 problems of each cause, and 500 bytes of each text. The call never
// blocks, may be made from any goroutine, and does nothing in a system that runs no node.
func ReportProblem(system *actor.ActorSystem, p Problem) {
	if _, runs := system.ProcessRegistry.GetLocal(NameHealth); runs {
		system.Root.Send(system.NewLocalPID(NameHealth), &p)
	}
}
