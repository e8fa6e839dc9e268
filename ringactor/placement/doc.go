// Package placement is not for apps; it plans which nodes store and lead which partitions.
//
// [Solve] compares the partitions with the nodes and returns a [Plan]: a list of moves, each a change of one partition with its reason, and the partitions that it can't help, with the
// cause. The caller makes the moves; this package has no side effects, and uses neither a clock nor random numbers.
//
// A plan does the following, in this order:
//
//  1. It elects a new leader where the leader is dead or has left, and the same leader again, with a higher epoch, where it has restarted.
//  2. It removes replicas on dead, left or unknown nodes from the in-sync sets, but keeps at least MinISR. It adds live replicas of partitions with ImmediateSync. It assigns
//     replicas and a leader to new partitions.
//  3. It moves leadership away from draining nodes.
//  4. With Config.BalanceLeaders, it spreads the leaders evenly, those of each topic and the totals.
//
// [AssignTopic] assigns the new partitions of one topic, at a cost that doesn't depend on the other topics.
//
// Even totals are not enough, because one topic may carry most of the traffic. So each node has a ceiling for each topic or kind: it stores and leads at most twice its share of the
// topic, rounded up. The share of replicas follows the weights within the limits of zones and racks. The share of leaders follows the weights of the eligible nodes. Zones, racks, pins
// and favourites come before the ceilings, and the ceilings come before even totals.
//
// Guarantees, which property tests check:
//   - A new partition has as many replicas as its replication factor, on distinct eligible nodes. At most ⌈factor/zones⌉ of them are in one zone, or the smallest possible number
//     if some zones have too few nodes. Within that limit, they are spread over the racks in the same way.
//   - Nodes of equal weight in zones of equal size have numbers of replicas that differ by at most one, if they did before. Assigning a new topic moves no other partition.
//   - With Config.BalanceLeaders, no node leads more than its ceiling if the in-sync sets allow that. An election prefers nodes below their ceilings.
//   - Among nodes of equal weight, leaders are spread as evenly as the in-sync sets and the ceilings allow: within one of each other if all partitions have the same replication factor
//     and their replicas are balanced.
//   - After every move the leader is in the in-sync set, and the in-sync set is a subset of the replicas. A new leader was in the in-sync set before the move, unless the partition
//     allows unclean elections.
//   - The plan does not depend on the order of the input, and a second run on its result plans nothing.
//   - All arithmetic uses integers, so every architecture computes the same plan.
//
// [PlanReplicas] moves replicas between nodes: from nodes that drain, have left or were down for too long, to nodes that joined, and between zones and racks. It serves topics and replicated kinds.
// Guarantees, which property tests check, for a single topic against an exact solver:
//   - The number of replicas of each node is its share, rounded up or down. The shares follow the weights, as far as the limits per zone allow.
//   - A replica goes to a node at its ceiling only if zones and racks leave no other node, or if that relieves another node above its ceiling. Replicas leave a node above its
//     ceiling if a node with room can take them, even if the totals are even. These moves come before the other moves for balance.
//   - As long as no ceiling forces or forbids a move, which always holds for a single topic, no plan with fewer moves reaches the shares, and
//     carrying out a plan step by step, with a new plan after each, takes no more moves than the first plan had. Otherwise a plan can have more moves than
//     necessary. The steps still come to an end, and a join of a balanced cluster moves at most 1.1 times the new node's share.
//   - A partition keeps its number of replicas, and changes one at a time unless several are lost.
//
// A hash of topic, partition and node decides between equally loaded nodes, so that each stores a different mix of partitions.
package placement
