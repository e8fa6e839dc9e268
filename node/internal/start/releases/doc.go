// Package releases keeps a full node apart from the releases with which it can't form a cluster.
//
// A cluster rolls only from the previous release. The wire versions refuse older peers while the node runs, and
// [CheckCluster] keeps the node from starting among them. The way back is guarded by the feature level that the log store
// records.
package releases
