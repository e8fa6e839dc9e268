// Package members is not for apps; it tracks the configuration of a Raft group: which replicas are voters, which are
// learners, and on which nodes they run.
//
// [Configuration] is the applied configuration. It checks changes before they are proposed and before they are applied, because RawNode panics at a change
// that is impossible. [Roster] also knows the replicas that are about to become members: messages are accepted from all of them. Nothing here has a clock or
// does I/O.
package members
