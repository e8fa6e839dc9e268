package handover

import "github.com/asynkron/protoactor-go/actor"

// Work that must not run twice has to stop before its group's leadership moves. Every planned move, no matter who asked for it,
// passes through the leading replica, so the replica asks the work's server first:
//
//	caller                 replica                  server
//	  TransferLeadership ->   Yield ------------------> stops its actor
//	                          <------------------------ Yielded
//	                          transfers, answers -----> passes the answer on to the caller

// AskFirst makes a replica send a [Yield] to the sender, instead of transferring its leadership at once. Local message.
type AskFirst struct{}

// Yield asks a server to stop its work, and then to send [Yielded]. Local message.
type Yield struct {
	ToReplica uint64
	Caller    *actor.PID // waits for the replica's answer; may be nil
}

// Yielded is a request for a transfer, for which the replica doesn't ask first. Local message.
type Yielded struct{ ToReplica uint64 }
