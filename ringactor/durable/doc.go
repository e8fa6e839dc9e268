// Package durable serves the keys of one partition of a durable kind: actors whose state survives the loss of a node.
// Apps need it only as a reference for [Turn] and [Failure], which handlers know as ringactor.Turn and
// ringactor.Failure.
//
// A node that runs the kind starts, for its replica of a partition:
//
//	replica := &durable.Replica{}
//	group, err := raftactor.Props(raftactor.Config{Group: p.Name(), Machine: replica.NewMachine, …})
//	server := durable.Props(durable.Config{Group: p, Replica: replica, Handler: handler})
//
// The server on the leader runs the handler, and the result is replicated, not the request. One [Entry]
// for each batch of requests has the new states, the answers and the reminders. So followers never run
// application code, and a changed handler can't make replicas diverge. Answers leave once a majority
// has the entry on disk.
//
// Guarantees:
//
//   - An entry applies only directly after the entry that its requests were evaluated on, and only in
//     the term of the leader that evaluated them. Otherwise the requests are evaluated again.
//   - Each request takes effect at most once: its answer is part of the state, and a router that sends
//     it again receives the same answer.
//   - Requests are linearizable, also those that change nothing. The latter need no entry.
//   - A reminder is removed by the entry that has its effects, so it takes effect once.
//   - At the budget of a node, the leader refuses turns that grow the state before it proposes them.
//
// This package has only the names that programs may use. DESIGN.md is the map of the implementation.
package durable
