// Package clientsession sends a request to a Raft group until its outcome is known. It proposes
// commands in client sessions, so that each is applied at most once.
//
// [Sessions.Send] is the loop. It works with callbacks and reads no clock, because actors and goroutines
// wait in different ways. A [Call] says which replica to ask, and for how long to go on.
package clientsession
