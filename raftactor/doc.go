// Package raftactor runs Raft groups as actors, over etcd's Raft library. Most apps use it through package node.
//
// [Props] makes the actor of one replica from a [Config]. Its id is cluster$raft/<group>, which the
// picture shortens. It finds its peers under the same id on their nodes, and answers the
// messages of [github.com/hupe1980/rivven-cluster/actors/consensus] on every node. It needs the log store and the snapshot actor of its node ([NodeStorage]),
// and the timer of [github.com/hupe1980/rivven-cluster/raftactor/ticker].
//
//	Propose ─▶ raft/<group> ─▶ RawNode ─▶ Ready ┬▶ MsgApp ──────────▶ raft/<group> of the peers
//	              ▲  ▲  ▲                       ├▶ MsgStorageAppend ▶ log store ──▶ Written ─┐
//	              │  │  └── Step (guarded) ◀────┼─ peers                                     │
//	              │  └──────────────────────────┼────────────── responses, when durable ◀────┘
//	              └───────────── results ◀──────┴▶ MsgStorageApply ─▶ raft/<group>/apply ─▶ state machine
//
// Guarantees:
//
//   - A write is acknowledged when a majority of the voters has it on disk.
//   - A proposal is answered with its result, with an error that says that it had no effect, or with CODE_UNKNOWN_OUTCOME. In a client session it is applied
//     once, however often it is sent.
//   - Queries and read indexes are linearizable on every replica, unless a query asks for a stale answer.
//   - Messages of other nodes are checked before they have an effect. Refused ones are counted by reason.
//   - A command that panics, or whose type or fields this version doesn't know, halts the replica at its index. The node's other groups continue.
//   - Every queue and table has a limit. Beyond it, requests fail with CODE_BUSY.
//
// Where to find what:
//
//   - Batches of proposals and their results: proposals.go. Requests that go to the leader: forward.go. Retries that are applied once: package applier.
//   - Linearizable reads: reads.go and package readindex.
//   - Election timeouts: package elections. A leader whose process has exited: failover.go. Leadership transfer: leadership.go and slow_disk.go. Groups without work: quiesce.go and package ticker.
//   - Checks of messages from other nodes: senders.go, senders_candidates.go and package guard.
//   - Writes to the log and what waits for them: writes.go. Snapshots and log compaction: snapshots.go.
//   - Membership changes: membership.go and package members; which voters a group should have: package autopilot.
//
// DESIGN.md describes the parts and the reasons.
package raftactor
