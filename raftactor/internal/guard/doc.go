// Package guard decides which Raft messages of other replicas are safe to give to etcd raft's RawNode.
//
// RawNode trusts its input: a forged or damaged message can make it panic, or break a promise that this replica made. [View.Check] compares a message
// with the state that RawNode had last, and returns the reason why the message must be refused. It is a pure function.
package guard
