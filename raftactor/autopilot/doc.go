// Package autopilot is not for apps; it manages the members of a Raft group: it keeps the number of voters, and replaces
// those that are dead.
//
// [Props] makes the actor. Every node runs one for its replica of the group, and only that of the leader acts. It makes one change at a time:
//
//   - A learner that has caught up becomes a voter if there are fewer voters than the target.
//   - A node that comes back with an empty data directory has a new replica id. The new replica replaces the old one at once.
//   - A voter that was silent for a grace period is replaced by a learner. Without a learner it stays: the number of voters doesn't shrink.
//   - A learner that was silent for long is removed. With [Config.KeepAbsent], silent nodes stay as learners while there is room.
//   - A node of the cluster without a replica in the group is added as a learner, up to a limit.
//   - Voters are distributed over the zones in the nodes' tags, and then over the racks.
//   - Within that, a vote moves to a learner with a higher [Rank] once that has caught up.
//   - A client gets no replica.
//
// The decisions are a pure function of the group's status and of the membership (plan.go).
package autopilot
