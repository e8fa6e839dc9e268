// Package topic coordinates apps that store the partitions of topics themselves, such as databases. It
// tells them who leads a partition, which replicas must have a write, and when a copy may be deleted.
//
// If your data is a log of events, use package topiclog, which does all of this for you.
//
// Otherwise, declare your topics with ringactor.Topics. Each node then runs one of your actors for each of its replicas.
// The actor receives [Open], [Lead], [Follow], [Wait], [Changed], [Resign] and [Drop], all as pointers, and
// answers through its [Replica]. If your writes have offsets, a [Watermark] makes the leader's reports for you.
//
// No acknowledged write is lost while fewer copies than the topic's minimum are lost at once, provided that:
//   - the leader acknowledges a write only after all of [Replica.Required] have synced it;
//   - a replica takes records only from the leader of the epoch that it was last told to follow;
//   - a follower first truncates whatever its log has and the leader's doesn't.
//
// node/examples/broker is a complete app.
package topic
