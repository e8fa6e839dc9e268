// Package rawnode contains what RawNode of go.etcd.io/raft reads and writes: [Storage] shows it the
// durable log of a group, and [NewLogger] returns its logger.
package rawnode
