package raftnode

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/node/internal/start/raftwiring"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
	"github.com/hupe1980/rivven-cluster/remote/certs"
)

// Config describes a node and its group.
type Config struct {
	// Address is the host:port at which other nodes reach this one, over UDP. Required.
	Address string
	// Bind is the host:port to listen on. Default: Address, but all interfaces if its host is a name other than localhost.
	Bind string
	// TCP sends log entries, snapshots and the app's messages over TCP to the nodes that have it too, which takes less processor time.
	// QUIC is still needed, and takes over while TCP doesn't work. Default: off.
	TCP bool
	// TCPPort is where the node then listens, on the host of Bind. Default: the number of its UDP port.
	TCPPort int
	// TLS supplies the CA and the node's certificate, which contains the node's id and the cluster's name. Required.
	TLS certs.Source
	// Peers are the addresses of the nodes that form the group at their first start, and may include Address. Further
	// nodes join through any of them, and members find each other through them after their addresses have changed.
	// A node without peers forms a group on its own.
	Peers []string
	// DataDir is the directory for the log and the snapshots. Each node needs its own. Required.
	DataDir string
	// Group is the group's name, of letters, digits, '-', '_' and '.'. Required.
	Group string
	// Machine returns an empty state machine. Required.
	Machine func() consensus.Machine
	// Membership makes the node also run the SWIM membership on its port, and keep a hash ring of the live members. See
	// [Node.SwimMembers] and [Node.KeyOwner]. Default: neither.
	Membership *Membership
	// OnFault, if set, is called with each new [Node.Fault]. It runs on a goroutine of its own, and may call [Node.Shutdown].
	OnFault func(error)

	// ElectionTimeout is how long a follower waits at least for a silent leader, from 10 ms to a minute. A leader sends
	// ten heartbeats in that time. Default 1 s.
	ElectionTimeout time.Duration
	// SnapshotThreshold is the number of commands after which the node takes a snapshot, unless they reach 64 MiB
	// sooner. By default it takes one after 10,000 commands or 64 MiB at the earliest, and waits further until the commands
	// are as large as the last snapshot, or have taken five seconds to apply.
	SnapshotThreshold uint64
	// TargetVoters is how many nodes vote: 1, 3, 5 or 7. The others are learners, which replace voters that have been dead
	// for a minute. Those become learners. With -1, only the app changes the voters.
	// Default 3, or 5 if five or more nodes formed the group.
	TargetVoters int
	// StateBytes is the budget for the state machine. Default: a quarter of the memory, at most an eighth of the disk.
	StateBytes uint64
}

// settings adds the defaults. The error contains all faults that would otherwise show only once the group has formed.
func (c Config) settings() (raftwiring.Settings, error) {
	var faults []error
	if !wire.ValidGroup(c.Group) || c.Group == actors.GroupMeta {
		faults = append(faults, fmt.Errorf("group %.140q: want 1 to %d letters, digits, '-', '_' or '.', other than %q", c.Group, logstore.MaxGroupName, actors.GroupMeta))
	}
	if c.Machine == nil || c.DataDir == "" {
		faults = append(faults, errors.New("a group needs Machine and DataDir"))
	}
	if c.TCPPort < 0 || c.TCPPort > 65535 || c.TCPPort != 0 && !c.TCP {
		faults = append(faults, fmt.Errorf("TCP port %d: want 0, or a port up to 65535 together with TCP", c.TCPPort))
	}
	election := cmp.Or(c.ElectionTimeout, time.Second)
	if election < 10*time.Millisecond || election > time.Minute {
		faults = append(faults, fmt.Errorf("election timeout %v: want 10ms to 1m", election))
	}
	if !slices.Contains([]int{-1, 0, 1, 3, 5, 7}, c.TargetVoters) {
		faults = append(faults, fmt.Errorf("target of %d voters: want 1, 3, 5, 7 or -1", c.TargetVoters))
	}
	return raftwiring.Settings{
		ElectionTimeoutMin: election, Heartbeat: election / 10,
		SnapshotThreshold: cmp.Or(c.SnapshotThreshold, 10_000), SnapshotLogMiB: 64, SnapshotBySize: c.SnapshotThreshold == 0,
		TargetVoters: c.TargetVoters,
	}, errors.Join(faults...)
}
