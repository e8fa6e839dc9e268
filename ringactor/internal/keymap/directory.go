package keymap

import "time"

// Directory is a node's view of the cluster's metadata at one moment. Partitions and routers use it to look up kinds
// and their partitions. It may lag behind the metadata's leader. A Directory is immutable and comparable, so == tells
// whether the view has been replaced.
type Directory interface {
	Kind(name string) Kind
	// Absent reports whether a durable kind is known not to exist: the metadata have reached the given log index,
	// contain no such kind, and none is about to be created.
	Absent(name string, index uint64) bool
	// AbsentSince returns the time, on the clock Env.Boot, since which this node has known that the kind is absent.
	AbsentSince(name string) time.Duration
	// Deletions changes whenever a durable kind is deleted.
	Deletions() uint64
	// Regrouped changes whenever a repair or a split gives a partition a new group.
	Regrouped() uint64
	// Partition returns a partition of a kind, the zero value if there is none.
	Partition(kind string, index uint32) Partition
	// Index returns the log index that the metadata have reached.
	Index() uint64
	// Config returns the value and the revision of a configuration key. The revision is 0 if there is no such key.
	Config(key string) (value []byte, revision uint64)
}

// Partition is the metadata's view of a partition that a split has created.
type Partition struct {
	// GroupID identifies the partition's Raft group. It is the log index of the split, or of a later repair.
	GroupID uint64
	// Filling says that the partition's keys still belong to its parent. Stopped says that the split was stopped, so
	// they will stay there.
	Filling, Stopped bool
}

// FillingID returns the id of the partition's Raft group while a split copies keys into it, and otherwise 0.
func (p Partition) FillingID() uint64 {
	if p.Filling {
		return p.GroupID
	}
	return 0
}

// NoDirectory is the directory of a node that has no metadata yet.
var NoDirectory Directory = noDirectory{}

type noDirectory struct{}

func (noDirectory) Kind(string) Kind                   { return Kind{} }
func (noDirectory) Absent(string, uint64) bool         { return false }
func (noDirectory) AbsentSince(string) time.Duration   { return 0 }
func (noDirectory) Deletions() uint64                  { return 0 }
func (noDirectory) Regrouped() uint64                  { return 0 }
func (noDirectory) Partition(string, uint32) Partition { return Partition{} }
func (noDirectory) Index() uint64                      { return 0 }
func (noDirectory) Config(string) ([]byte, uint64)     { return nil, 0 }
