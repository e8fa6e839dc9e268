// Package clientsession has the rules for sending a request to a Raft group until its outcome is
// known, and for proposing in a client session, so that a command is applied at most once.
//
// A [Pool] numbers the proposals, and [Request.Judge] says what to do after each attempt. The package
// sends nothing and reads no clock: actors and goroutines wait in different ways, and each caller has
// its own deadlines and its own choice of replicas.
package clientsession
