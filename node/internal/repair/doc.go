// Package repair gives partitions that have lost their quorum a new Raft group, while the cluster
// runs. Every node has the actor, and the one that an operator asks directs the others.
//
//  1. [MakePlan] asks all nodes what they have (survey.go), and finds the groups that can't elect a
//     leader any more (plan.go).
//     For partitions that have split, it also asks which keys the copies have (examine.go).
//  2. [NewRun] and [Run.ReadBackup] choose a source for each of them (run.go, backup.go).
//  3. [Apply] lets one node write a new group with itself as the only voter (seed.go), and then
//     names that group in the metadata. The controller adds the other replicas as it always does.
//
// Nothing runs a group that the metadata doesn't name. So a repair that is interrupted before its
// last step has no effect, and after that step the old group is fenced. Its data is never changed.
package repair
