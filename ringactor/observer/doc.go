// Package observer is not for apps; it lets nodes work in a cluster that have no replica of the metadata group, because
// the group has as many replicas as it may have.
//
// On such a node an observer runs under the name of the group's actor, and answers the same messages. So the actors of the node don't notice the difference:
//
//	props, err := observer.Props(observer.Config{NodeID: 70, Replica: replica, Address: "10.0.0.70:9093", Replicas: members, Report: root})
//	pid, err := ctx.SpawnNamed(props, actors.RaftName(actors.GroupMeta))
//
// An observer follows the group through a feed, which every node with a replica runs ([FeedProps]). It loads the metadata once, applies the same commands as the replicas,
// and sends the same events to its subscribers. Stale reads are answered from its copy, all other requests by the group's leader.
//
// The other actors of every node reach the metadata through a proxy ([ProxyProps]). It runs an observer beside the node's replica while that doesn't hear the leader.
//
// Guarantees:
//   - An observer's copy is the state of the group at some index, and that index only rises. Its digest is compared with that of a replica.
//   - An observer that loses its feed, or whose feed's replica has no leader, continues with another replica. Until then it reports that it knows no leader.
//   - Once the group has added the node as a replica, the observer sends [Promoted], and the node replaces it with a replica.
package observer
