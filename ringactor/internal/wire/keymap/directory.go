package keymap

import "time"

// Directory is one state of the metadata. It is immutable and comparable.
type Directory interface {
	Kind(name string) Kind
	// Absent reports whether there is no durable kind of that name and none is about to be
	// created, although the metadata have reached a log index.
	Absent(name string, index uint64) bool
	// AbsentSince returns since when this node has known that of an absent kind, on Env.Boot.
	AbsentSince(name string) time.Duration
	// Deletions changes whenever a durable kind is deleted.
	Deletions() uint64
	// Regrouped changes whenever a repair or a split gives a partition a new group.
	Regrouped() uint64
	// Partition returns a partition of a kind, the zero value if there is none.
	Partition(kind string, index uint32) Partition
	// Index returns the log index that the metadata have reached.
	Index() uint64
	// Config returns a key of the configuration. The revision is 0 if there is no such key.
	Config(key string) (value []byte, revision uint64)
}

// Partition is what the metadata say of a partition that is split off another one.
type Partition struct {
	// GroupID is the log index of the split, or a later one after a repair.
	GroupID uint64
	// Filling says that its keys still belong to its parent, and Stopped that they are to stay there.
	Filling, Stopped bool
}

// FillingID returns the group id while the partition is filling, and otherwise 0.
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
