package joining

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
)

// MaxVoters is the highest number of voters that a cluster can start with. More voters only make writes slower.
const MaxVoters = 9

// MaxReplicas is the highest number of nodes with a replica of the metadata. Further nodes observe it. The Raft group accepts more replicas, so
// that a node that lost its disk can replace its own.
const MaxReplicas = 64

// maxPeers is the highest number of configured addresses.
const maxPeers = 64

// configurationFormat is the current Configuration.format.
const configurationFormat = 1

// maxAddressBytes limits the address that a peer reports.
const maxAddressBytes = 256

// configurationOf returns the configuration that the candidates form, or an error that says why they can't.
func configurationOf(clusterName string, candidates []*Candidate) (*Configuration, error) {
	voters := slices.Clone(candidates)
	slices.SortFunc(voters, compareCandidates)
	if len(voters) > MaxVoters {
		return nil, fmt.Errorf("%d nodes can't all start as voters: at most %d; list fewer in raft.peers and let the others join", len(voters), MaxVoters)
	}
	for i := 1; i < len(voters); i++ {
		if a, b := voters[i-1], voters[i]; a.GetNodeId() == b.GetNodeId() {
			return nil, fmt.Errorf("node id %d is used by %s and by %s: give each node its own id", a.GetNodeId(), a.GetAddress(), b.GetAddress())
		}
	}
	return &Configuration{Format: configurationFormat, ClusterName: clusterName, Voters: voters}, nil
}

func compareCandidates(a, b *Candidate) int {
	return cmp.Or(cmp.Compare(a.GetNodeId(), b.GetNodeId()), bytes.Compare(a.GetDirectoryId(), b.GetDirectoryId()))
}

// digest hashes the fields with their lengths instead of the encoded message, because protobuf encodings are not canonical.
func (c *Configuration) digest() []byte {
	h := sha256.New()
	number := func(n uint64) { _, _ = h.Write(binary.BigEndian.AppendUint64(nil, n)) }
	text := func(b []byte) {
		number(uint64(len(b)))
		_, _ = h.Write(b)
	}
	number(uint64(c.GetFormat()))
	text([]byte(c.GetClusterName()))
	number(uint64(len(c.GetVoters())))
	for _, v := range c.GetVoters() {
		number(v.GetNodeId())
		text(v.GetDirectoryId())
		text([]byte(v.GetAddress()))
	}
	return h.Sum(nil)
}

// clusterID is the first half of the digest, in hexadecimal.
func (c *Configuration) clusterID() string { return hex.EncodeToString(c.digest()[:16]) }

// names reports whether this data directory is one of the initial voters.
func (c *Configuration) names(nodeID uint64, directory actors.ID) bool {
	return slices.ContainsFunc(c.GetVoters(), func(v *Candidate) bool {
		return v.GetNodeId() == nodeID && bytes.Equal(v.GetDirectoryId(), directory[:])
	})
}

// Peers returns the initial voters as Raft peers.
func (c *Configuration) Peers() []*consensus.Peer {
	out := make([]*consensus.Peer, 0, len(c.GetVoters()))
	for _, v := range c.GetVoters() {
		out = append(out, v.peer())
	}
	return out
}

// DefaultVoters returns the number of voters that the cluster keeps unless one is configured.
func (c *Configuration) DefaultVoters() int {
	if len(c.GetVoters()) >= 5 || c.GetFormerVoters() >= 5 {
		return 5
	}
	return 3
}

func (c *Candidate) directory() actors.ID {
	id, _ := actors.IDFromBytes(c.GetDirectoryId())
	return id
}

func (c *Candidate) peer() *consensus.Peer {
	return &consensus.Peer{NodeId: c.GetNodeId(), Replica: actors.ReplicaID(c.directory()), Address: c.GetAddress()}
}

func (c *Candidate) check() error {
	switch {
	case c.GetNodeId() == 0:
		return fmt.Errorf("candidate without a node id")
	case len(c.GetDirectoryId()) != len(actors.ID{}) || c.directory().IsZero():
		return fmt.Errorf("candidate %d has a directory id of %d bytes, want %d", c.GetNodeId(), len(c.GetDirectoryId()), len(actors.ID{}))
	case c.GetAddress() == "" || len(c.GetAddress()) > maxAddressBytes:
		return fmt.Errorf("candidate %d has an address of %d bytes, want 1 to %d", c.GetNodeId(), len(c.GetAddress()), maxAddressBytes)
	}
	return nil
}

// check validates a configuration that was received or read from disk.
func (c *Configuration) check() error {
	if c.GetFormat() != configurationFormat {
		return fmt.Errorf("initial configuration has format %d, this version reads %d", c.GetFormat(), configurationFormat)
	}
	if n := len(c.GetVoters()); n == 0 || n > MaxVoters {
		return fmt.Errorf("initial configuration has %d voters, want 1 to %d", n, MaxVoters)
	}
	for _, v := range c.GetVoters() {
		if err := v.check(); err != nil {
			return err
		}
	}
	if !slices.IsSortedFunc(c.GetVoters(), compareCandidates) {
		return fmt.Errorf("initial configuration is not sorted")
	}
	return nil
}

// ParseConfiguration decodes the initial configuration that a store keeps. No bytes decode to an empty configuration.
func ParseConfiguration(b []byte) (*Configuration, error) {
	c := &Configuration{}
	if len(b) == 0 {
		return c, nil
	}
	if err := proto.Unmarshal(b, c); err != nil {
		return nil, fmt.Errorf("initial configuration: %w", err)
	}
	return c, c.check()
}

// SuccessorIdentity returns the identity that makes an empty data directory the only node of a new cluster,
// which replaces one with formerVoters voters.
func SuccessorIdentity(id logstore.Identity, clusterName, address string, formerVoters int) (logstore.Identity, error) {
	self := &Candidate{NodeId: id.NodeID, DirectoryId: id.DirectoryID[:], Address: address}
	if err := self.check(); err != nil {
		return id, err
	}
	configuration, err := configurationOf(clusterName, []*Candidate{self})
	if err != nil {
		return id, err
	}
	configuration.FormerVoters = uint32(formerVoters)
	if id.InitialConfig, err = (proto.MarshalOptions{Deterministic: true}).Marshal(configuration); err != nil {
		return id, fmt.Errorf("encode the initial configuration: %w", err)
	}
	id.ClusterID = configuration.clusterID()
	return id, nil
}
