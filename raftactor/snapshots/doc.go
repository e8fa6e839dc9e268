// Package snapshots is not for apps; it keeps the snapshot files of a node's Raft groups and sends them to other nodes.
//
// A node has one snapshot actor, made by [Props] over the files of [OpenDirectory] or [NewMemory]. Groups send it [Save], [Send], [Prune] and
// [Remove]. To bring a follower up to date, a leader first sends the file and then the Raft message that refers to it:
//
//	group ── *Send ──▶ snapshots ══ Offer, Chunk, … (class Bulk) ══▶ snapshots of the peer ──▶ file, synced
//	group ◀── *Sent ──┘ ◀══ Accept, Ack, Complete ══┘
//
// The leader's group notes in [Sends] what it is sending, because its log must keep the entries after that.
//
// A file becomes visible when it is complete and synced, and is verified whenever it is opened. The snapshot that a group's log begins after is
// named by a [logbase.SnapshotRef]; if its file is damaged, [Earlier] finds the snapshot to start from instead.
//
// The actors are deterministic. File access lies behind [Files].
package snapshots
