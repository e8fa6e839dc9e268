package raftactor

import (
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/raftactor/internal/outbox"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/members"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
)

// Peer is a replica of a group.
type Peer = members.Peer

// Config is the configuration of one replica of one group.
type Config struct {
	// Group is the name of the group: 1 to 128 letters, digits, '-', '_' or '.'. Its actor is raft/<group> on every node.
	Group string
	// NodeID and Replica are those of this node. If both are zero, they are taken from the log store's identity.
	NodeID  uint64
	Replica uint64
	// Peers are the first voters of a new group, this replica included, in the same way on each of them. They are ignored if the log store or another initial voter
	// knows the group. Without Peers, a replica with an empty log waits until a leader adds it.
	Peers []Peer
	// FirstLeader is the replica among Peers that should win the first election of a new group, or 0 for any. The others
	// leave it an election timeout for that.
	FirstLeader uint64

	// ElectionTimeoutMin is the shortest time that a follower waits for its leader before it requests votes. Each wait is random, up to twice as long. Default
	// 1 s. A leader whose process exits is replaced sooner.
	ElectionTimeoutMin time.Duration
	// HeartbeatInterval is the time between two heartbeats of a leader, at most half of ElectionTimeoutMin. Default 100 ms.
	HeartbeatInterval time.Duration

	// QuiesceAfter is how long a group must have had no work before it quiesces: it stops its ticks and heartbeats until there is a request, a message or a
	// silent peer. At least two heartbeat intervals; negative: never. Default 1 s, or two election timeouts if they are longer.
	QuiesceAfter time.Duration

	// SnapshotThreshold is the number of applied entries after which a snapshot is taken. SnapshotTrailing is the number of entries before it that stay in the
	// log, so that followers which are a little behind need no snapshot. Default 10,000 and 1,000.
	SnapshotThreshold, SnapshotTrailing uint64
	// SnapshotLogBytes is the size of applied entries after which a snapshot is taken, even if they are few. The log has about twice this size. While the disk
	// is full, it only has the entries since the last snapshot. Default 64 MiB.
	SnapshotLogBytes uint64
	// SnapshotBySize delays a snapshot that those limits ask for, until the log since the last snapshot is as large as that
	// snapshot, or has taken five seconds to apply. A large state is then written far less often.
	SnapshotBySize bool

	// Machine returns a new state machine. It is called at each start of the group, for each snapshot that the group installs, and once for a state machine that
	// only checks commands ([consensus.Checker]).
	Machine func() consensus.Machine
	// Store is the storage of this node.
	Store NodeStorage
	// Membership is the membership actor, which announces the addresses of the peers. It may be nil.
	Membership *actor.PID
	// Ticks is the timer of all groups. Default the local [actors.NameTicks].
	Ticks *actor.PID

	// MaxCommandBytes is the largest size of an encoded command. A larger one fails with CODE_TOO_LARGE. Default 1 MiB, at most 3 MiB.
	MaxCommandBytes int
	// MaxPending is the largest number of proposals that wait for a result, of requests that were forwarded to the leader, and of reads that wait, each on its
	// own. Further requests fail with CODE_BUSY. Default 16,384.
	MaxPending int
	// MaxSizePerMsg, MaxInflightMsgs and MaxInflightBytes limit what is sent to one follower before it answers. MaxUncommittedSize limits the entries that wait
	// for a quorum. Default 1 MiB, 256, 16 MiB and 64 MiB. What is in flight to a node must fit into the remote's queue of 64 MiB for appends.
	// A follower drops appends while twice MaxInflightBytes wait for the disk in the groups that
	// share its [Budget].
	MaxSizePerMsg, MaxInflightBytes, MaxUncommittedSize uint64
	MaxInflightMsgs                                     int
	// RequestTimeout is the timeout of forwarded requests and of reads. Default 10 s.
	RequestTimeout time.Duration
}

const maxCommandBytes = 3 << 20 // a frame of the remote has at most 4 MiB

// EnsureDefaults sets the defaults of fields that are zero.
func (c *Config) EnsureDefaults() {
	setDefault(&c.ElectionTimeoutMin, time.Second)
	setDefault(&c.HeartbeatInterval, min(100*time.Millisecond, c.ElectionTimeoutMin/3))
	setDefault(&c.QuiesceAfter, max(defaultQuiesceAfter, 2*c.ElectionTimeoutMin))
	setDefault(&c.SnapshotThreshold, 10_000)
	setDefault(&c.SnapshotTrailing, 1_000)
	setDefault(&c.SnapshotLogBytes, 64<<20)
	setDefault(&c.MaxCommandBytes, 1<<20)
	setDefault(&c.MaxPending, 16_384)
	setDefault(&c.MaxSizePerMsg, 1<<20)
	setDefault(&c.MaxInflightMsgs, 256)
	setDefault(&c.MaxInflightBytes, 16<<20)
	setDefault(&c.MaxUncommittedSize, 64<<20)
	setDefault(&c.RequestTimeout, 10*time.Second)
	if c.NodeID == 0 && c.Replica == 0 {
		if s, ok := c.Store.Reader.(interface{ Identity() logstore.Identity }); ok {
			id := s.Identity()
			c.NodeID, c.Replica = id.NodeID, actors.ReplicaID(id.DirectoryID)
		}
	}
}

func setDefault[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}

// Validate returns an error that names all faults.
func (c *Config) Validate() error {
	var faults []error
	fault := func(bad bool, format string, args ...any) {
		if bad {
			faults = append(faults, fmt.Errorf(format, args...))
		}
	}
	fault(!wire.ValidGroup(c.Group), "group %.140q: want 1 to %d letters, digits, '-', '_' or '.'", c.Group, logstore.MaxGroupName)
	fault(c.NodeID == 0, "node id is zero: set NodeID, or a store that has an identity")
	fault(!wire.ValidReplica(c.Replica), "replica id %d is reserved: use actors.ReplicaID of the node's directory", c.Replica)
	fault(c.Machine == nil, "machine is missing: set a factory")
	fault(c.Store.Writer == nil, "store has no writer: take the handle of the node's log store")
	fault(c.Store.Reader == nil, "store has no reader: take the handle of the node's log store")
	fault(c.Store.Snapshots == nil, "store has no snapshot actor: take the handle of the node's log store")
	fault(c.Store.Files == nil, "store has no snapshot files: take the handle of the node's log store")
	fault(c.HeartbeatInterval < time.Millisecond, "heartbeat interval %v: want at least 1ms", c.HeartbeatInterval)
	fault(c.ElectionTimeoutMin < 2*c.HeartbeatInterval, "minimum election timeout %v: want at least twice the heartbeat interval %v",
		c.ElectionTimeoutMin, c.HeartbeatInterval)
	fault(c.ElectionTimeoutMin > time.Minute, "minimum election timeout %v: want at most 1m", c.ElectionTimeoutMin)
	fault(c.QuiesceAfter >= 0 && c.QuiesceAfter < 2*c.HeartbeatInterval, "quiesce after %v: want at least twice the heartbeat interval %v, or less than zero for never",
		c.QuiesceAfter, c.HeartbeatInterval)
	fault(c.MaxCommandBytes < 0 || c.MaxCommandBytes > maxCommandBytes, "max command bytes %d: want at most %d", c.MaxCommandBytes, maxCommandBytes)
	fault(c.MaxPending < 0, "max pending %d: want more than 0", c.MaxPending)
	fault(c.MaxSizePerMsg > maxCommandBytes, "max size per message %d: want at most %d", c.MaxSizePerMsg, maxCommandBytes)
	fault(c.MaxInflightMsgs < 0, "max inflight messages %d: want more than 0", c.MaxInflightMsgs)
	fault(c.MaxInflightBytes < c.MaxSizePerMsg, "max inflight bytes %d: want at least max size per message %d", c.MaxInflightBytes, c.MaxSizePerMsg)
	fault(c.RequestTimeout < 0, "request timeout %v: want more than 0", c.RequestTimeout)
	faults = append(faults, members.CheckPeers(c.Peers, c.NodeID, c.Replica)...)
	if len(faults) == 0 {
		return nil
	}
	return fmt.Errorf("raft group %.140q: %w", c.Group, errors.Join(faults...))
}

// tick returns a tenth of the heartbeat interval. With longer ticks, random election timeouts would often be equal, which splits the votes.
func (c *Config) tick() time.Duration { return max(c.HeartbeatInterval/10, time.Millisecond) }

func (c *Config) heartbeatTicks() int { return int(c.HeartbeatInterval / c.tick()) }

func (c *Config) electionTicks() int { return int(c.ElectionTimeoutMin / c.tick()) }

// maxReceivedBytes limits the appends that wait for the disk in all groups of the node. One group
// alone doesn't reach it.
func (c *Config) maxReceivedBytes() uint64 { return 2 * c.MaxInflightBytes }

// appendLimits keeps what a follower gets at once small beside the thresholds of snapshots, by which it limits its log.
func (c *Config) appendLimits() outbox.Limits {
	return outbox.Limits{
		Appends: int(min(32, c.SnapshotThreshold/4)), Bytes: int(min(64<<10, c.SnapshotLogBytes/4, c.MaxSizePerMsg/2)),
		Delay: min(c.HeartbeatInterval, 100*time.Millisecond), SkipHeartbeats: c.ElectionTimeoutMin >= 5*c.HeartbeatInterval,
	}
}

func (c *Config) raftConfig(storage raft.Storage, applied uint64, logger raft.Logger) *raft.Config {
	return &raft.Config{
		ID:                        c.Replica,
		ElectionTick:              c.electionTicks(),
		HeartbeatTick:             c.heartbeatTicks(),
		Storage:                   storage,
		Applied:                   applied,
		AsyncStorageWrites:        true,
		MaxSizePerMsg:             c.MaxSizePerMsg,
		MaxCommittedSizePerReady:  4 * c.MaxSizePerMsg,
		MaxUncommittedEntriesSize: c.MaxUncommittedSize,
		MaxInflightMsgs:           c.MaxInflightMsgs,
		MaxInflightBytes:          c.MaxInflightBytes,
		CheckQuorum:               true,
		PreVote:                   true,
		ReadOnlyOption:            raft.ReadOnlySafe,
		Logger:                    logger,
		DisableProposalForwarding: true,
		StepDownOnRemoval:         true,
	}
}

// NodeStorage is the storage of a node as its groups use it: the actors that write, and the readers of what they wrote.
type NodeStorage = logstore.Handle
