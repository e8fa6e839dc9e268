// Package manager is the partition manager, which decides on which nodes partitions are.
//
// Every node runs a manager, the actor [actors.NameRing]. [Props] makes it from a [Config]; package node spawns it. It
// also places the partitions of topics, which belong to data planes outside of the cluster;
// [github.com/hupe1980/rivven-cluster/actors/partition] has the requests for them.
//
// Partitions are placed by the metadata, a replicated table that all nodes agree on, and not by a hash ring. For sharding that needs no consensus, package node
// offers a consistent-hash ring over the alive members, (*Node).HashRing().
//
//	swim ────── the shared view of members ──▶ ring ── Propose(plan) ──▶ raft/meta     on the controller
//	raft/meta ─ Applied, LeaderChanged ──────▶ ring ── HostGroups ─────▶ groups        which runs the replicas of kinds
//	groups ──── GroupSettled ────────────────▶ ring ── ReportSettled ──▶ ring of the controller
//	ring ────── ReportKinds, if tags have no room for them ────────────▶ ring of the controller
//	clients ─── CreateTopic, ListTopics, … ──▶ ring ── forward once ───▶ ring of the controller
//
// The controller is the node whose replica leads the metadata group. It registers nodes, creates kinds, plans with package placement, and proposes each plan as one batch of
// commands of package metadata.
//
// Guarantees:
//   - Only commands of the metadata group change the partition table. Each is a compare-and-set on epochs, versions and generations, so a plan that was made on an old state is
//     refused and planned again.
//   - A dead node keeps the leadership of its topics' partitions for the grace period. Then in-sync replicas are elected with higher epochs. A node that leaves
//     loses leadership at once. One that restarts within the grace period continues to lead, with a higher epoch.
//   - The partitions of a kind are Raft groups, which elect their leaders themselves. The metadata only says which replicas they should have. The replicas of a group are not
//     changed before the first ones have created it.
//   - A request that fails says with its code whether it had no effect, or may have had one.
package manager
