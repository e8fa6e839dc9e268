// Package rawnode contains what RawNode of go.etcd.io/raft reads and writes: [Storage] shows it the durable log of a group, and [NewLogger] returns its logger.
//
// Apps don't need this package: it is part of the implementation of raftactor.
package rawnode
