package logbase

import (
	"errors"
	"fmt"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// SnapshotRef identifies one snapshot of a group's state. The log refers to snapshots by it; package snapshots keeps the files. A
// reference with Size 0 has no file: it stands for the state of a new state machine, with which every group begins.
type SnapshotRef struct {
	Group     string
	Index     uint64
	Term      uint64
	ConfState *raftpb.ConfState
	// Peers is the group's address book at Index, encoded by the group.
	Peers    []byte
	Size     uint64 // of the data, in bytes
	Checksum uint64 // CRC-64/ECMA of the data
}

// checkpointMark is a stored format: the Checksum of a checkpoint. It spells RVCHECK1.
const checkpointMark = 0x5256434845434b31

// IsCheckpoint reports whether the state is not in a snapshot file, but in the group's state file.
// Size is an estimate then. Such a reference never leaves its node.
func (r *SnapshotRef) IsCheckpoint() bool { return r != nil && r.Checksum == checkpointMark }

// AsCheckpoint returns the reference of a checkpoint at the same index, for a state of about a size.
func (r *SnapshotRef) AsCheckpoint(size uint64) *SnapshotRef {
	c := *r
	c.Size, c.Checksum = max(size, 1), checkpointMark
	return &c
}

// MaxGroupName is the length limit of group names, in bytes.
const MaxGroupName = 128

// ValidGroup reports whether a name can be a group's: 1 to [MaxGroupName] letters, digits, '-', '_' or '.'.
func ValidGroup(name string) bool {
	if name == "" || len(name) > MaxGroupName || name == "." || name == ".." {
		return false
	}
	for _, r := range []byte(name) {
		if !(r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '-' || r == '_' || r == '.') {
			return false
		}
	}
	return true
}

// Limits of a reference that is read from a file or received from a peer.
const (
	maxConfStateBytes = 64 << 10
	maxPeersBytes     = 1 << 20
)

// MaxSnapshotRefBytes is an upper bound of an encoded reference.
const MaxSnapshotRefBytes = 2 * (maxConfStateBytes + maxPeersBytes)

// Check returns an error if the reference is larger than its readers accept.
func (r *SnapshotRef) Check() error {
	return checkRef(len(r.Group), proto.Size(r.ConfState), len(r.Peers))
}

func checkRef(group, confState, peers int) error {
	if group == 0 || group > MaxGroupName {
		return fmt.Errorf("snapshot of a group whose name has %d bytes, want 1 to %d", group, MaxGroupName)
	}
	if confState > maxConfStateBytes || peers > maxPeersBytes {
		return fmt.Errorf("snapshot with a configuration of %d bytes and an address book of %d bytes, want at most %d and %d",
			confState, peers, maxConfStateBytes, maxPeersBytes)
	}
	return nil
}

// ToProto encodes the reference for log records, snapshot files and peers.
func (r *SnapshotRef) ToProto() *Ref {
	out := &Ref{Group: r.Group, Index: r.Index, Term: r.Term, Peers: r.Peers, Size: r.Size, Checksum: r.Checksum}
	if r.ConfState != nil {
		// Marshaling can't fail: ConfState has no required fields and no strings.
		out.ConfState, _ = proto.MarshalOptions{Deterministic: true}.Marshal(r.ConfState)
	}
	return out
}

// SnapshotRefFromProto decodes and checks a reference.
func SnapshotRefFromProto(in *Ref) (*SnapshotRef, error) {
	if in == nil {
		return nil, errors.New("snapshot without a reference")
	}
	if err := checkRef(len(in.GetGroup()), len(in.GetConfState()), len(in.GetPeers())); err != nil {
		return nil, err
	}
	ref := &SnapshotRef{Group: in.GetGroup(), Index: in.GetIndex(), Term: in.GetTerm(), Peers: in.GetPeers(), Size: in.GetSize(), Checksum: in.GetChecksum()}
	if in.ConfState != nil {
		ref.ConfState = &raftpb.ConfState{}
		if err := proto.Unmarshal(in.GetConfState(), ref.ConfState); err != nil {
			return nil, fmt.Errorf("snapshot with an invalid configuration: %w", err)
		}
	}
	return ref, nil
}
