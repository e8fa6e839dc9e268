// Package hosting is not for apps; it runs the Raft groups of an application's kinds. A kind is a type of durable actors,
// and each of its partitions is a group. So there are many groups, and their replicas move between nodes while they are in
// use.
//
// [Props] makes the one actor of a node. It is told which replicas are wanted ([github.com/hupe1980/rivven-cluster/actors/consensus.HostGroups]), and does the rest:
//
//   - It starts the replicas of this node. Those of a new group create it; later ones wait until the leader adds them.
//   - Where this node leads a group, it changes the members towards the wanted replicas, one step at a time: it adds new replicas as learners, waits until they have copied
//     the state, and then gives them votes and removes the others in one change. It hands over leadership first if this node's replica has to go.
//   - When the members are the wanted replicas, it reports [github.com/hupe1980/rivven-cluster/actors/consensus.GroupSettled].
//   - It hands over the leadership of any group, also of the metadata, to a replica that ranks higher (rank.go). It does so at once if this node can't serve the group,
//     drains or is slow. For the preferred zone, and so that each node leads its share, it waits until the group is healthy.
//   - It deletes a replica that is no longer wanted, but only after another member has confirmed that the group continues without it.
//
// The decisions of a leader are a pure function of the group's status and of the wanted replicas (plan.go). [GetGroups] asks for the state of all groups, and what each of them
// waits for.
package hosting
