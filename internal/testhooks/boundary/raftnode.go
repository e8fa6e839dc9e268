package boundary

// SpawnRaftNode holds the function with which the test kit starts a node of package raftnode, which sets it. This package
// lies below the types of that function, so it can't name them.
var SpawnRaftNode any

// SmallFile is a simulated file that is read and replaced as a whole.
type SmallFile interface {
	Read() ([]byte, error)
	Write([]byte) error
}
