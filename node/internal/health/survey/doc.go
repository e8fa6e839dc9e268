// Package survey observes the replicas of all Raft groups of a cluster, and judges what it saw.
//
// Each node runs one actor ([Props]). Asked for a [View], it collects one (collect.go): it asks
// each node for a report, for which the node asks each of its replicas (report.go). A view is never
// older than the request for it. It is made of status requests and stale reads, so groups stay
// quiesced.
//
// The rest are pure functions of a view: the state of each group (group.go), the diagnosis
// (facts.go, findings.go), and whether it is safe to continue (safety.go). The partitions of tracked
// topics are judged likewise, from their records and the nodes that have answered (topics*.go).
package survey
