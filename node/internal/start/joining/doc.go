// Package joining is the actor "bootstrap", which makes a node part of a cluster. At the first start it forms a new
// cluster with the configured peers, adopts the configuration of a cluster that they formed while this node was
// down, or joins an existing cluster as a learner.
//
// Spawn the actor with the [Props] of a [Config], and start the node's groups when Config.Report receives [*Ready].
//
// A new node, whose data directory has no cluster id yet, does the following, each [Config.PollInterval]:
//
//  1. It asks which node answers at each configured address, and sends each of them a Report: the nodes that it reaches, and a hash of
//     the configuration that they would form.
//  2. If a peer belongs to a cluster already, the node adopts that cluster's initial configuration if it is named in it. Otherwise it
//     asks to join (join.go).
//  3. If all configured peers answer and report the same hash, the node writes its identity and the group's initial state in one
//     transaction (form.go).
//
// The nodes that form the cluster are those that name each other, directly or through others. A node that is named by none of them waits and joins,
// so any number of nodes can start at once.
//
// Guarantees:
//
//   - Two nodes never write different initial configurations that contain both of them. The cluster id is the configuration's hash.
//   - A crash at any point does not block the others: a peer that has written the configuration passes it on.
//   - A new node does not form a second cluster while it can reach a node that belongs to one.
//   - A node that was reset forms no cluster without all members that it knew. One that lost its
//     whole disk and has no other peers first waits for members to connect (former.go).
//   - A node that lost its data directory is a new replica. It joins as a learner once its old replica no longer answers. Promotions
//     are made by the autopilot (raftactor/autopilot).
//
// After that the actor answers other new nodes, keeps [actors.Members] current (members.go, claimants.go), and stores the generations of
// peers, by which an old copy of a data directory is recognised (generations.go).
//
// The actor is deterministic: it takes time, randomness and ids from [actors.Env].
package joining
