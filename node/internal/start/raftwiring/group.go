// Package raftwiring turns a node's configuration into that of the actors around its own Raft group. A full node
// uses it for the metadata, and package raftnode for the app's group.
package raftwiring

import (
	"net"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/messages/handover"
	"github.com/hupe1980/rivven-cluster/node/internal/start/joining"
	"github.com/hupe1980/rivven-cluster/node/internal/start/wiring"
	"github.com/hupe1980/rivven-cluster/raftactor"
	"github.com/hupe1980/rivven-cluster/raftactor/autopilot"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/members"
	"github.com/hupe1980/rivven-cluster/remote"
)

const (
	// formAloneAfter is longer than the time between two packets of a member that dials this node.
	formAloneAfter = 4 * time.Second
	// transferTimeout is longer than the two election timeouts that a transfer may take.
	transferTimeout = 3 * time.Second
	// DrainMax is how long a node that stops waits at most for open proposals.
	DrainMax = 2 * time.Second
)

// Settings mean the same as those of config.Raft.
type Settings struct {
	ElectionTimeoutMin, Heartbeat     time.Duration
	SnapshotThreshold, SnapshotLogMiB uint64
	SnapshotBySize                    bool // as in raftactor.Config
	TargetVoters                      int
	DeadVoterGrace                    time.Duration
}

// Group describes the group that a node forms or joins when it starts.
type Group struct {
	System       *actors.System
	Config       wiring.Settings
	Raft         Settings
	DataDir      string
	Name         string
	Store        logstore.Store
	KnownMembers joining.GenerationsFile // may be nil

	// Both are nil on a node without Raft, which accepts every peer with a certificate.
	Generations *joining.Generations
	Members     *actors.Members
}

// PID returns the actor of the node's replica.
func (g *Group) PID() *actor.PID { return g.System.NewLocalPID(actors.RaftName(g.Name)) }

// RemoteOptions tell the remote who this node is, and which peers it accepts.
func (g *Group) RemoteOptions(id logstore.Identity) []remote.ConfigOption {
	opts := []remote.ConfigOption{
		remote.WithIdentity(remote.Identity{
			NodeID: g.Config.ID, Name: g.Config.NodeName, ClusterID: id.ClusterID,
			DirectoryID: id.DirectoryID, Generation: id.Generation, PreviousGeneration: id.PreviousGeneration,
		}),
		remote.WithMembers(g.Members),
	}
	if g.Generations != nil {
		opts = append(opts, remote.WithOutdatedCheck(g.Generations.Check))
	}
	return opts
}

// Bootstrap configures the actor that forms or joins the group. The remote must have started.
func (g *Group) Bootstrap(report *actor.PID) joining.Config {
	cfg := joining.Config{
		ClusterName: g.Config.Name,
		Address:     g.System.Address(),
		Peers:       slices.Concat(g.Config.Peers, g.Config.KnownPeers),
		Store:       g.Store,
		Remote:      g.System.NewLocalPID(actors.NameRemote),
		Group:       g.PID(),
		Members:     g.Members,
		HasReplica:  g.Store.State(g.Name).LastIndex > 0,
		InitialState: func(voters []*consensus.Peer) []logstore.GroupWrite {
			return []logstore.GroupWrite{members.InitialWrite(g.Name, Peers(voters))}
		},
		Generations:  g.Generations,
		KnownMembers: g.KnownMembers,
		Report:       report,
	}
	// No member knows a port that the system has just chosen.
	if _, port, _ := net.SplitHostPort(g.Config.Bind); port != "0" && g.KnownMembers != nil {
		cfg.FormAloneAfter = formAloneAfter
	}
	return cfg
}

// Replica returns the settings that all replicas of the node have in common.
func (g *Group) Replica(storage raftactor.NodeStorage) raftactor.Config {
	cfg := g.Raft
	return raftactor.Config{
		NodeID: g.Config.ID, Replica: actors.ReplicaID(g.Store.Identity().DirectoryID),
		ElectionTimeoutMin: cfg.ElectionTimeoutMin, HeartbeatInterval: cfg.Heartbeat,
		SnapshotThreshold: cfg.SnapshotThreshold, SnapshotTrailing: max(cfg.SnapshotThreshold/10, 1), SnapshotLogBytes: cfg.SnapshotLogMiB << 20,
		SnapshotBySize: cfg.SnapshotBySize, Store: storage, Ticks: g.System.NewLocalPID(actors.NameTicks),
	}
}

// Autopilot configures the actor that keeps the number of voters. Its TargetVoters is negative if the node runs none.
func (g *Group) Autopilot() (autopilot.Config, error) {
	cfg := autopilot.Config{Name: g.Name, Group: g.PID(), Members: g.Members, TargetVoters: g.Raft.TargetVoters, DeadVoterGrace: g.Raft.DeadVoterGrace}
	if cfg.TargetVoters == 0 {
		initial, err := joining.ParseConfiguration(g.Store.Identity().InitialConfig)
		if err != nil {
			return cfg, err
		}
		cfg.TargetVoters = initial.DefaultVoters()
	}
	return cfg, nil
}

// Drain makes the replica refuse new proposals, and continues in the calling actor once the open ones are answered, or after a limit.
func (g *Group) Drain(ctx actor.Context, limit time.Duration, then func()) {
	actors.Ask(ctx, g.PID(), &handover.Drain{}, max(min(limit, DrainMax), time.Millisecond), func(any, error) { then() })
}

// TransferLeadership hands a group to the best other voter, if this node leads it, and then continues in the calling actor.
func TransferLeadership(ctx actor.Context, group string, then func(error)) {
	pid := ctx.ActorSystem().NewLocalPID(actors.RaftName(group))
	actors.Ask(ctx, pid, &consensus.GetStatus{}, transferTimeout, func(res any, err error) {
		status, err := consensus.Reply[*consensus.Status](res, err)
		if err != nil || status.GetRole() != consensus.RoleLeader || len(status.GetVoters()) < 2 {
			then(nil)
			return
		}
		to, request := handover.Route(ctx.ActorSystem(), group, pid)
		actors.Ask(ctx, to, request, transferTimeout, func(res any, err error) {
			_, err = consensus.Reply[*consensus.LeadershipTransferred](res, err)
			then(err)
		})
	})
}

// Peers converts the peers of a message to those of a configuration.
func Peers(peers []*consensus.Peer) []raftactor.Peer {
	out := make([]raftactor.Peer, 0, len(peers))
	for _, p := range peers {
		out = append(out, raftactor.Peer{NodeID: p.GetNodeId(), Replica: p.GetReplica(), Address: p.GetAddress()})
	}
	return out
}
