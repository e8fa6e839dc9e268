// Package ticker is not for apps; it is the timer of all Raft groups of a node.
//
// [Props] makes the one actor. Groups send it [Register] and get a [Tick] per interval. Each tick must be answered with [TickDone]: a busy group gets
// fewer ticks, and sees from the time in the next one how much it missed.
//
// It does two more things for them, so that the number of messages between two nodes does not grow with the number of groups:
//
//   - It coalesces heartbeats: a [Heartbeat] goes to the other node together with those of all groups.
//   - It watches the nodes on which quiesced groups have replicas. A group that sends [Quiesce] gets no more ticks. It gets a [PeerSilent] if one of these
//     nodes sends nothing for too long, or was restarted.
package ticker
