package config

import (
	"maps"
	"slices"
	"time"
)

// AdminOff, as the value of Admin.Bind, disables the admin API.
const AdminOff = "off"

// AnyPort, as the value of Gossip.BindPort, selects any free port.
const AnyPort = -1

// DefaultWipeWithin is the default of Config.WipeWithin.
const DefaultWipeWithin = 24 * time.Hour

// Config is the configuration of a node. Every field except ID has a default, which the zero value stands for: EnsureDefaults
// sets the defaults, and Validate returns all faults. The YAML key of each field is given in brackets.
type Config struct {
	// ID is the node's number in the cluster, never 0. It must be unique in the
	// cluster, and the node's certificate must contain it. Required. In YAML "auto"
	// takes the ordinal of a StatefulSet host name plus one, so that "rivven-0" is node 1. [node_id]
	ID uint64

	// Name is the cluster's name and the SPIFFE trust domain of its certificates: 1 to 63 of a-z, 0-9,
	// '.', '_', '-'. Default "rivven". [name]
	Name string

	// NodeName is the node's name in logs and tables. Default: the host's name. [node_name]
	NodeName string

	// Role says whether the node votes and stores replicas: [RoleMember], [RoleVoter] or [RoleClient].
	// Default RoleMember. [node_role]
	Role string

	// Bind is the host:port that the remote listens on (QUIC, so UDP). Default "0.0.0.0:9093". [bind_address]
	Bind string

	// Advertise is the host:port at which the other nodes reach this one, unique in the cluster. The default
	// is Bind if it names a host. Otherwise it is the host's name if that is in the hosts file or resolves to an address other than
	// loopback, or else the address of the first usable interface, each with Bind's port. [advertise_address]
	Advertise string

	// DataDir is the directory for the node's state. Each node needs its own.
	// Default "rivven-data/node<id>". [data_dir]
	DataDir string

	// Zone is the failure domain that replicas are spread over, such as an availability zone or a rack;
	// empty means none. Members see it as the tag "zone". [zone]
	Zone string

	// Rack is a smaller failure domain within the zone, which replicas are spread over after the zones; empty
	// means none. Members see it as the tag "rack". [rack]
	Rack string

	// Tags are names and values that all members see, at most 2 KiB together. The tag "version" is the build's version
	// unless it is set here. [tags]
	Tags map[string]string

	// LogDefaults has values of log.backup, log.max_age and log.max_bytes, which a new replicated log gets unless it has its own.
	// They should be the same on all nodes. Default: none. [logs.defaults]
	LogDefaults map[string]string

	// Peers are the nodes that form the cluster at its first start, as "host:port" or "id@host:port". The
	// list may contain this node. A node without Peers and Gossip.KnownPeers forms a cluster on its own. [raft.peers]
	Peers []string

	// HostsFile is a file in the format of /etc/hosts that is asked before the system's resolver.
	// Default: none. [hosts_file]
	HostsFile string

	// WipeWithin is the time within which erased data leaves the files of all nodes, 1 min to 365 days. A wipe begins
	// after half of it. If the nodes differ, the shortest time counts. Zero means [DefaultWipeWithin]. [wipe_within]
	WipeWithin time.Duration

	Raft         Raft
	Budget       Budget
	Remote       Remote
	Gossip       Gossip
	Partitioning Partitioning
	TLS          TLS
	Admin        Admin
	Backup       Backup
	Log          Log
	Logs         Logs
	Kafka        Kafka

	unknownVariables []string // warnings of Load; they never change afterwards
}

// The values of Config.Role.
const (
	// RoleMember stores replicas, and votes in the metadata group if that needs it.
	RoleMember = "member"
	// RoleVoter is a member that is preferred for a vote, as the cluster's initial voters are.
	RoleVoter = "voter"
	// RoleClient only sends, requests, subscribes and follows the members. It never votes, stores no replica and needs no
	// lasting data directory, and the cluster forgets it when it goes.
	RoleClient = "client"
)

// Raft contains the settings of every Raft group of the node. They should be the same on all nodes.
type Raft struct {
	// Profile sets the times below that are zero. "default" has election timeouts of 1 to 2 s and a heartbeat every 100 ms, which suits
	// one data centre. "fast" has 150 to 300 ms and 50 ms: a leader whose machine fails is replaced sooner, but busy nodes cause needless
	// elections. "wan" has 3 to 6 s and 300 ms, for round trips of up to 300 ms. Default "default". [raft.profile]
	Profile string

	// ElectionTimeoutMin and ElectionTimeoutMax limit how long a follower waits for its leader before it
	// starts an election. A leader whose process exits is replaced at once, so they matter if a machine or the network fails. Raft draws
	// the timeout from [Min, 2·Min), so a Max other than 2·Min is accepted with a warning. Default: those of the profile; if
	// only one is set, the other is derived from it. [raft.election_timeout_min_ms, raft.election_timeout_max_ms]
	ElectionTimeoutMin time.Duration
	ElectionTimeoutMax time.Duration

	// Heartbeat is the time between two heartbeats of a leader, at most half of ElectionTimeoutMin.
	// Default: that of the profile, at most a third of ElectionTimeoutMin. [raft.heartbeat_interval_ms]
	Heartbeat time.Duration

	// SnapshotThreshold is the number of applied log entries after which a group takes a snapshot. A lower value
	// means a shorter log and faster restarts, a higher one less writing. Default 10,000. [raft.snapshot_threshold]
	SnapshotThreshold uint64

	// SnapshotLogMiB is the size of the applied log entries after which a group takes a snapshot. Its log takes up to twice as much on disk. Default 64.
	// [raft.snapshot_log_mib]
	SnapshotLogMiB uint64

	// TargetVoters is the number of nodes that vote in the metadata group, odd and at most 7; the others are learners. More voters
	// tolerate more failures and make writes slower. Default: 3, or 5 if the cluster was formed by five nodes or more,
	// or restored or recovered from one with five voters. With
	// AutopilotOff only the operator changes the voters. [raft.target_voters]
	TargetVoters int

	// DeadVoterGrace is the time after which a learner replaces a voter that doesn't answer. A learner that doesn't answer is
	// removed after ten times this time. Default 1 min. [raft.dead_voter_grace_ms]
	DeadVoterGrace time.Duration
}

// AutopilotOff, as the value of Raft.TargetVoters, means that only the operator changes the voters.
const AutopilotOff = -1

// Remote contains the settings of the connections between nodes.
type Remote struct {
	// BulkRate limits the bandwidth for snapshots and other large state to each peer, in KiB per second, at least 64. It
	// protects other programs on the network; the node's own messages have priority anyway. Default: no limit.
	// [remote.bulk_kib_per_second]
	BulkRate int

	// TCP sends requests, replicated data and snapshots over TCP to the nodes that have it too, which takes less processor time. QUIC is
	// still needed, and takes over while TCP doesn't work. Default: off. [remote.tcp]
	TCP bool

	// TCPPort is where the node then listens, on the host of Bind. Default: the number of the UDP port of Bind. [remote.tcp]
	TCPPort int
}

// Gossip contains the settings of membership and failure detection.
type Gossip struct {
	// BindPort is the UDP port of probes and gossip, on the host of Bind; the port of Bind itself shares
	// its socket, AnyPort picks a free one. Default 7946. [gossip.bind_port]
	BindPort int

	// KnownPeers are gossip addresses of any members, as "host:port" or "id@host:port", through which the node
	// joins the membership. A name with several addresses stands for all of them. [gossip.known_peers]
	KnownPeers []string

	// Profile sets all times of the protocol that no other key does: "lan" suits one data centre with round
	// trips of a few ms, "wan" several regions with round trips up to 500 ms and more loss, "local" one
	// machine. All members should have the same. Default "lan". [gossip.profile]
	Profile string

	// ProtocolPeriod is the time between two probes, each of one member. The first member suspects a dead
	// one after about 1.6 periods, and each sends 2/ProtocolPeriod datagrams a second; a probe counts as
	// missed after a half of it (wan 0.6, local 0.4). A shorter period detects deaths
	// sooner, sends more packets, and suspects stalled nodes sooner. Default 1 s, wan 5 s, local 500 ms. [gossip.protocol_period_ms]
	ProtocolPeriod time.Duration

	// SuspectTimeout is the time that a suspect has to refute before it is declared dead, in a cluster of 100
	// and after three other members confirmed the suspicion. It is at least ProtocolPeriod. With N members and C
	// confirmations it is max(min, 6·min − 5·min·ln(C+1)/ln(4)), where min = SuspectTimeout·log10(max(N, 10))/2.
	// Raise it if healthy nodes stall for seconds. Default 5 s, wan 30 s,
	// local 3 s, and 5 periods where that is longer. [gossip.suspect_timeout_ms]
	SuspectTimeout time.Duration
}

// Partitioning contains the settings of partitions and of the hash ring.
type Partitioning struct {
	// VirtualNodes is the number of points that each member has on the hash ring, 1 to 4096. More points
	// distribute keys more evenly and take more memory. Default 128. [partitioning.virtual_nodes]
	VirtualNodes int

	// ReplicationFactor is the number of replicas of a partition if its topic does not set it, 1 to 16. A topic with more
	// replicas than there are members is refused. Default 3. [partitioning.replication_factor]
	ReplicationFactor int

	// FailoverGrace is how long after SWIM has declared a node dead the metadata marks it as dead. Its untracked topics
	// then get new leaders, ReplacementDelay starts, and a client node is forgotten. Unclean elections wait as long.
	// It doesn't delay the failover of logs or kinds.
	// Default 15 s. [partitioning.failover_grace_ms]
	FailoverGrace time.Duration

	// ReplacementDelay is the time until the replicas of kinds on a member that died or left are created on others. It should
	// be longer than a restart, because a new replica copies the whole state. Default 5 min. [partitioning.replacement_delay_ms]
	ReplacementDelay time.Duration
}

// TLS contains the paths of the PEM files for mutual TLS. The node reads them when it starts and when it reloads.
type TLS struct {
	CA   string // the cluster's CA certificate. Default <data_dir>/tls/ca.pem [tls.ca]
	Cert string // the node's certificate. Default <data_dir>/tls/node.pem [tls.cert]
	Key  string // its private key. Default <data_dir>/tls/node.key [tls.key]
}

// TLSFiles returns the settings for three files: the CA's certificate, the node's certificate and its key.
func TLSFiles(ca, cert, key string) TLS {
	return TLS{CA: ca, Cert: cert, Key: key}
}

// Admin contains the settings of the HTTP API.
type Admin struct {
	// Bind is the host:port of the admin API; AdminOff disables it. An address other than loopback
	// requires TokenFile and is served over TLS. Default "127.0.0.1:9094". [admin.bind_address]
	Bind string

	// HealthBind is a host:port that serves only /livez, /readyz and /metrics, without TLS, for
	// Kubernetes and Prometheus. Default: none. [admin.health_address]
	HealthBind string

	// TokenFile is a file with the bearer tokens that requests to the admin API must contain, one per line as "ROLE NAME TOKEN". It is
	// read again when it changes. Default: none. [admin.token_file]
	TokenFile string

	// OAuthAudiences has the names by which issuers know this cluster. An OAuth token must have one of them in its
	// claim "aud". The issuers themselves stand in TokenFile. Default: the cluster's name. [admin.oauth_audiences]
	OAuthAudiences []string

	// OAuthCA is a PEM file with CAs that the node trusts for the HTTPS of issuers, beside those of the system.
	// Default: none. [admin.oauth_ca]
	OAuthCA string

	// AuditFile is the file to which the admin API appends who changed what, one JSON object per line; "stderr" selects the
	// standard error. Default: none. [admin.audit_file]
	AuditFile string
}

// Log contains the log settings of the program rivven-node. An embedded node uses the logger that it is given.
type Log struct {
	Level  string // debug, info, warn or error. Default info [log.level]
	Format string // json or console. Default json [log.format]
}

// Clone returns a copy that shares no memory with c.
func (c Config) Clone() Config {
	c.Tags = maps.Clone(c.Tags)
	c.LogDefaults = maps.Clone(c.LogDefaults)
	c.Peers = slices.Clone(c.Peers)
	c.Gossip.KnownPeers = slices.Clone(c.Gossip.KnownPeers)
	c.Admin.OAuthAudiences = slices.Clone(c.Admin.OAuthAudiences)
	c.Backup.EncryptTo = slices.Clone(c.Backup.EncryptTo)
	return c
}
