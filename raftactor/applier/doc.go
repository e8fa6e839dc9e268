// Package applier is not for apps; it is the actor that owns the state machine of one Raft group. Because it is an actor
// of its own, a slow command delays no heartbeat.
//
// The group starts it with [Spawn], sends [Begin] and then every committed entry in a [Batch], and gets an [Applied] with the results. Queries are in an
// [Ask], and answered after all entries that came before. Answers carry the instance of the group that asked, so that a group that has started again can
// tell them from those to its predecessor.
//
// Around the state machine the package keeps client sessions, which make retries safe: a command is applied once, however often it is proposed in its
// session. Their limits decide what is applied, so they are part of the log's format.
package applier
