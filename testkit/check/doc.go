// Package check is not for apps; it verifies what a cluster does: invariants that hold at every step, and histories of
// clients.
//
// [Raft] follows every Raft group over all nodes: elections, durable logs, promises, and what is applied. [Metadata] follows the commands of
// the metadata group. [Members] checks what one node learns about the others, [Detector] whether members are declared dead for a reason. [Linearizable] compares what clients were
// told with the order in which their commands were applied.
//
// The package runs nothing: package testkit passes it the events of a simulation, and reports the errors.
package check
