package testkit

import (
	"math/rand/v2"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

// Machine describes an app's state machine for a [MachineScenario]. Its functions must take all their randomness
// from r, or a seed can't be repeated.
type Machine struct {
	// New returns an empty state machine, as Config.Machine of package raftnode does. Required.
	New func() consensus.Machine
	// Command returns a random command. Let the commands share a few keys, and include some that the machine refuses.
	// Required.
	Command func(r *rand.Rand) proto.Message
	// Query returns a random query. The kit compares states only by the answers to these and by the results of
	// commands, so together they should show all of the state. The same state must always give the same answer, so a
	// list must be sorted. It may be nil for a machine without queries.
	Query func(r *rand.Rand) proto.Message

	// CommandAfter is optional. It returns a command that uses what an earlier reply contains, such as a token or an id.
	// The kit calls it for about half of the commands, with a command or a query that has succeeded. That is usually a
	// recent one, but can be old or come several times. Return nil if nothing follows from it, and the kit calls Command.
	CommandAfter func(r *rand.Rand, request, reply proto.Message) proto.Message
	// QueryAfter does the same for queries. It is used only if Query is set too.
	QueryAfter func(r *rand.Rand, request, reply proto.Message) proto.Message
}

// MachineScenario returns a scenario that tests a state machine on the nodes of package raftnode. Give it to [Run].
//
// Each seed first checks the rules of [consensus.Machine] one by one, so that a failure names the method that is wrong.
// Then clients send commands and queries through all nodes, while these take snapshots, meet the faults of [Mixed], shut
// down and hand over the leadership. At the end one node catches up from the leader's snapshot, and all restart from their
// own. All answers must be linearizable, and equal those of a machine that has applied the whole log. The bytes of
// snapshots are never compared.
//
// You can change the scenario's Nodes, For, Net, Disk, Chaos, Setup and Parallel. Its nodes have no metadata, so
// [World.Leader] and [Node.Status] refer to the machine's group. Kinds, workloads and the other fields that need a full node
// fail the seed, as do the faults Wipe, Demote, Move, Drain, Factor, Split, Link and Lose.
func MachineScenario(m Machine) Scenario {
	plan := Mixed
	plan.Boundary = 0 // there are no kinds
	plan.Leave = 15 * time.Second
	plan.Transfer = 10 * time.Second
	return Scenario{For: 20 * time.Second, Chaos: plan, machine: &m}
}
