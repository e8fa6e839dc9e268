// Package actors adapts protoactor-go to what the other packages need: actors that run unchanged on a machine and in a
// simulation. Apps need this package only for actors of their own that also run in the test kit.
//
// [NewSystem] creates an actor system with an environment, and [Install] adds one to the system of an application. Package
// [github.com/hupe1980/rivven-cluster/actors/live] calls both with the real environment; the test kit has a simulated one. Every actor of the system then has
//
//   - an [Env]: clocks, random numbers, ids, and timers that deliver messages.
//   - a mailbox that keeps messages that arrive while the actor is being spawned ([Gated]), and with [Named] an id that is the same on every node.
//   - supervision with exponential backoff ([Supervise]).
//   - [Ask], a request whose answer is handled in the actor's own turn.
//
// Between nodes, a message travels in a delivery [Class]. A message from another node to a reserved actor arrives as an [Inbound], with the identity that the
// connection's certificate proves. [Resolve] asks the remote which node has an address.
//
// The packages below this one hold the messages by which the subsystems talk to each other: consensus (Raft groups), membership (SWIM) and partition (topics).
//
// Code in this package is deterministic: it reads no clock and draws no random numbers. Only [Go]
// starts a goroutine, and not in a simulation.
package actors
