// Package membership defines how to talk to the membership actor, [actors.NameSwim]: ask for the members,
// subscribe to changes, leave the cluster, and change this node's tags. Apps need this package only to
// follow the members of a cluster.
//
// An actor calls [Follow], or sends [Subscribe] as a request. It receives a [Snapshot], and then [Joined], [Updated], [Suspected], [Died], [Left] and [Recovered] in the order in which they happen. A
// [View] applies them to a table of members.
//
// Messages are used by pointer and must not be changed after they were sent.
package membership
