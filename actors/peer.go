package actors

import "fmt"

// Inbound wraps a message that another node sent to a reserved actor. Peer is the node that the connection's certificate names. The Sender of the envelope is only a return
// address; it does not prove who sent the message.
type Inbound struct {
	Peer    *PeerInfo
	Class   Class
	Message any

	backlog *Backlog // nil once the actor has received the message
	bytes   int64
}

// PeerInfo describes the node at an address, as its Hello says. Its certificate proves the node id. Immutable.
type PeerInfo struct {
	NodeID      uint64
	Name        string
	ClusterID   string // empty while the node belongs to no cluster
	DirectoryID ID
	Generation  uint64 // rises with each start of the node: max(stored + 1, Unix ms), and above those of its earlier directories
	// PreviousGeneration is the generation of the node's previous start, as found in its data directory. 0: none, or unknown.
	PreviousGeneration uint64
	// Address is the address in PIDs. GossipAddress is only used to connect.
	Address       string
	GossipAddress string
	// IsOlder is true if the peer runs the previous release, and so lacks this node's newest wire version.
	IsOlder bool
}

// Replica returns the Raft id of the peer's replicas.
func (p *PeerInfo) Replica() uint64 { return ReplicaID(p.DirectoryID) }

func (p *PeerInfo) String() string {
	return fmt.Sprintf("node %d (%s) at %s, directory %s", p.NodeID, p.Name, p.Address, p.DirectoryID)
}

// Resolve asks the actor [NameRemote] which node has an address. Main and gossip addresses and their aliases are allowed. The answer is a *Resolved, at the latest after the
// remote's dial timeout. Local message.
type Resolve struct{ Address string }

// Lookup asks the actor [NameRemote] for the IP addresses of a host:port. A host name may have several, each of another node, such as that of a headless service in
// Kubernetes. The answer is a *LookedUp. Local message.
type Lookup struct{ Address string }

// LookedUp answers Lookup with 1 to 64 addresses in order, or with Err. Where the host is an IP address or has only one, Addresses has the address that was asked for.
type LookedUp struct {
	Address   string
	Addresses []string
	Err       error
}

// Resolved answers Resolve. Exactly one of Peer and Err is set.
type Resolved struct {
	Address string
	Peer    *PeerInfo
	Err     error
}

// SubscribePeers asks the actor [NameRemote] for a [PeerUp] for each connected peer, and then for each PeerUp and [PeerDown] in order until the subscriber stops. After a
// restart of the remote, the subscriber receives a PeerDown for every peer. Local message.
type SubscribePeers struct{}

// PeerUp is the event that a session with a peer was established, or that the Hello of a connected peer changed, for example because it joined a cluster. A session also
// remains while its connection is closed because it was idle: the next message opens the connection again.
type PeerUp struct{ Peer *PeerInfo }

// PeerDown is the event that a session ended. Messages in flight may or may not have arrived. A session whose connection was closed because it was idle ends when the
// connection can't be opened again, or when the membership declares the peer dead.
type PeerDown struct {
	Peer   *PeerInfo
	Reason string
	// Exited reports that the peer's process has ended or is stopping: its machine refuses packets to its port, it closed its connection in good order, or a later process of
	// the node has connected. A firewall that refuses packets looks the same. Without Exited, the process may run, and only the network has failed.
	Exited bool
}

// PeerLiveness tells the actor [NameRemote] what the membership knows about a node. Watches and requests that wait for a dead node end at once, and the remote connects to it
// only while there are messages to send. GossipAddress is optional; with it, datagrams can be sent without a main connection. Local message.
type PeerLiveness struct {
	NodeID        uint64
	Address       string
	GossipAddress string
	Alive         bool
	// DeadGeneration is the generation that was declared dead; sessions with a later one remain. It is 0 for a node that is alive, and for one that left, which closes its
	// sessions itself.
	DeadGeneration uint64
}

// SetClusterID tells the actor [NameRemote] the id of this node's cluster, which its Hellos contain from then on. The actor [NameBootstrap] sends it once; another id later
// makes the remote panic. The answer is a *ClusterIDSet. Local message.
type SetClusterID struct{ ClusterID string }

// SetGeneration tells the actors [NameRemote] and [NameRouter] that this process continues with a higher generation, before it takes part in a cluster. Peers take it
// for a new process. Local message.
type SetGeneration struct{ Generation uint64 }

// ClusterIDSet answers SetClusterID.
type ClusterIDSet struct{}

// SetBlocked tells the actor [NameRemote] which nodes the cluster has blocked. The remote refuses their connections and messages until the next SetBlocked. Local message.
type SetBlocked struct{ Nodes []uint64 }

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*Inbound) IgnoreDeadLetterLogging() {}
