// Package effects is the part of a durable partition's state that turns leave for after their
// commit: messages to other keys, activities and events. It also has the requests with which the
// runtime itself reaches a partition.
//
// A [State] changes only by [State.Apply], which does what a [Change] says and decides nothing. So
// the leader's rules can change without a feature level.
package effects
