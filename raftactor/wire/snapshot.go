package wire

import (
	"errors"
	"fmt"
	"math"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/disk/logbase"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
)

const snapshotFormat = 1

var errSnapshotFormat = errors.New("unknown snapshot format")

// EncodeSnapshot returns the snapshot as Raft knows it, with a [SnapshotHandle] in place of the data.
func EncodeSnapshot(ref *logstore.SnapshotRef) *raftpb.Snapshot {
	data, err := proto.Marshal(&SnapshotHandle{Format: snapshotFormat, Size: ref.Size, Checksum: ref.Checksum, Peers: ref.Peers})
	if err != nil {
		panic(err) // numbers and bytes can always be marshalled
	}
	return &raftpb.Snapshot{
		Data: data,
		Metadata: &raftpb.SnapshotMetadata{
			ConfState: proto.Clone(ref.ConfState).(*raftpb.ConfState), Index: new(ref.Index), Term: new(ref.Term),
		},
	}
}

// DecodeSnapshot returns the reference that [EncodeSnapshot] encoded.
func DecodeSnapshot(group string, s *raftpb.Snapshot) (*logstore.SnapshotRef, error) {
	h := &SnapshotHandle{}
	if err := proto.Unmarshal(s.GetData(), h); err != nil {
		return nil, err
	}
	if h.GetFormat() != snapshotFormat {
		return nil, errSnapshotFormat
	}
	meta := s.GetMetadata()
	return &logstore.SnapshotRef{
		Group: group, Index: meta.GetIndex(), Term: meta.GetTerm(), ConfState: meta.GetConfState(),
		Peers: h.GetPeers(), Size: h.GetSize(), Checksum: h.GetChecksum(),
	}, nil
}

// EncodePeers encodes an [AddressBook]. Equal lists have equal encodings.
func EncodePeers(peers []*consensus.Peer) []byte {
	data, err := proto.MarshalOptions{Deterministic: true}.Marshal(&AddressBook{Peers: peers})
	if err != nil {
		panic(fmt.Sprintf("raftactor: can't marshal the address book: %v", err))
	}
	return data
}

// DecodePeers decodes an [AddressBook] and checks its replica ids.
func DecodePeers(data []byte) ([]*consensus.Peer, error) {
	m := &AddressBook{}
	if err := proto.Unmarshal(data, m); err != nil {
		return nil, fmt.Errorf("address book: %w", err)
	}
	for _, p := range m.GetPeers() {
		if !ValidReplica(p.GetReplica()) {
			return nil, fmt.Errorf("address book: replica id %d is reserved", p.GetReplica())
		}
	}
	return m.GetPeers(), nil
}

// ValidReplica reports whether a number can be a replica id. Raft reserves 0 and the two highest numbers.
func ValidReplica(id uint64) bool { return id != 0 && id < math.MaxUint64-1 }

// ValidGroup reports whether a name can be a group's: 1 to [logstore.MaxGroupName] letters, digits, '-', '_' or '.'.
func ValidGroup(name string) bool { return logbase.ValidGroup(name) }
