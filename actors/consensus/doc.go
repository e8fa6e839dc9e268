// Package consensus defines how to talk to a Raft group: the messages that its actor accepts, the events that it
// publishes, the errors of its answers, and the [Machine] that a group replicates. Apps need this package only for a
// state machine of their own.
//
// Package raftactor runs groups. Their actors have the id [actors.RaftName](group) on every node, and each replica forwards requests to the leader:
//
//	actors.Ask(ctx, group, consensus.NewPropose(&pb.Put{Key: "a"}), time.Second, func(res any, err error) {
//	    done, err := consensus.Reply[*pb.PutDone](res, err)
//	    …
//	})
//
// A proposal that fails with [ErrUnknownOutcome] may or may not take effect. With a client session ([OpenSession], [NewProposeOnce]) it can be sent again and is
// applied at most once. A session expires after a million log entries in which it was not used, or earlier if more than 4,096 sessions are open; its proposals then fail
// with [ErrSessionExpired].
//
// Messages are used by pointer and must not be changed after they were sent.
package consensus
