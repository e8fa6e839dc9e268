package raftactor

import (
	"fmt"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/raftactor/internal/rawnode"
	"github.com/hupe1980/rivven-cluster/raftactor/members"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
)

const (
	confirmInterval      = 500 * time.Millisecond // between two questions to the members
	confirmTimeout       = 2 * time.Second
	rejoinAfter          = 10 * time.Second // for how long an unknown leader is refused before the status says that the replica has to rejoin
	nonMemberLogInterval = time.Minute      // between two log lines: a removed replica requests votes until it is stopped
)

// senders decides from which replicas Raft messages are accepted. RawNode itself accepts them from every sender, and follows the highest term.
//
// A replica that was away may know neither the current leader nor the candidates. It asks the members that it knows, and accepts the replicas in their
// configurations. If none is left, it still takes part in elections (senders_candidates.go).
type senders struct {
	*groupState
	roster members.Roster
	// removed is true if this replica began without a log, but not without a term: it was removed from the group. It doesn't vote until it is added again, because it no longer
	// has what it had acknowledged. Otherwise it could elect a replica that was away and still counts on it, beside the group's leader.
	removed bool
	// replayed is the commit index at the start. Until it is applied, the configuration is outdated.
	replayed uint64
	started  time.Duration
	// candidates are the unknown replicas that it has heard in an election, by node.
	candidates map[uint64]candidacy
	asked      time.Duration // when the members were last asked
	logged     backoff.LogLimit
	// unconfirmed is a leader that this replica can't follow, because no member confirms that it belongs to the group.
	unconfirmed struct {
		replica, node uint64
		since, last   time.Duration
	}
}

// reset reads the configuration changes from the log that may not be committed. Earlier ones are applied right after the start.
func (se *senders) reset(s *rawnode.Storage) error {
	*se = senders{groupState: se.groupState, started: se.env.Boot(), replayed: s.Hard.GetCommit(), removed: s.Ref == nil && s.Last == 0 && s.Hard != nil}
	return se.readRoster(s)
}

// readRoster finds the replicas that the configuration changes after replayed add.
func (se *senders) readRoster(s *rawnode.Storage) error {
	for next := max(se.replayed+1, s.First); next <= s.Last; {
		entries, err := s.Entries(next, s.Last+1, 1<<20)
		if err != nil {
			return err
		}
		se.roster.Append(entries)
		next += uint64(len(entries))
	}
	return nil
}

// accepts reports whether Raft messages of a peer are accepted. A replica without a configuration waits to be added: it accepts messages of the nodes
// that the membership announced, or of every node if there is no membership actor.
func (se *senders) accepts(peer *actors.PeerInfo) bool {
	replica := peer.Replica()
	if se.roster.Empty() {
		return se.cfg.Membership == nil || se.peers.Announced(replica, peer.NodeID)
	}
	return se.roster.Contains(replica, peer.NodeID)
}

// refuseNonMember drops the messages of a replica that this replica does not know as a member, and asks the members that it knows for their
// configuration.
func (se *senders) refuseNonMember(ctx actor.Context, peer *actors.PeerInfo, s *wire.Step) {
	now := se.env.Boot()
	if se.applied < se.replayed && se.phase == running {
		se.meter.Dropped.Add(uint64(len(s.GetMessages())))
		return
	}
	se.meter.Refusal("unknown_sender").Add(1)
	if !slices.ContainsFunc(s.GetMessages(), func(m *raftpb.Message) bool { return !raft.IsResponseMsg(m.GetType()) }) {
		return // late responses of a removed replica
	}
	if count := se.logged.Add(now, nonMemberLogInterval); count > 0 {
		se.log.Warn("messages refused of a replica that is not a member of the group", zap.Uint64("from", peer.Replica()), zap.Uint64("node", peer.NodeID))
	}
	if slices.ContainsFunc(s.GetMessages(), func(m *raftpb.Message) bool { return sentByLeader(m.GetType()) }) {
		se.noteUnconfirmed(peer, now)
	}
	if !se.roster.Empty() && (se.asked == 0 || now-se.asked >= confirmInterval) {
		se.asked = now
		se.askMembers(ctx, peer.Replica())
	}
}

// sentByLeader reports whether only leaders send such messages.
func sentByLeader(t raftpb.MessageType) bool {
	return t == raftpb.MsgApp || t == raftpb.MsgHeartbeat || t == raftpb.MsgSnap
}

func (se *senders) noteUnconfirmed(peer *actors.PeerInfo, now time.Duration) {
	l := &se.unconfirmed
	if l.replica != peer.Replica() || now-l.last > confirmTimeout {
		l.replica, l.node, l.since = peer.Replica(), peer.NodeID, now
	}
	logged := l.last-l.since >= rejoinAfter
	l.last = now
	if problem := se.mustRejoin(); problem != "" && !logged {
		se.log.Error("no member confirms the group's leader", zap.String("problem", problem))
	}
}

// mustRejoin tells an operator what to do if a leader has been refused for long and there is no other one.
func (se *senders) mustRejoin() string {
	l := &se.unconfirmed
	if l.last-l.since < rejoinAfter || se.env.Boot()-l.last > confirmTimeout || se.view.Leader != raft.None {
		return ""
	}
	return fmt.Sprintf("replica %d of node %d says that it leads, and no member that this replica knows confirms that it belongs to the group: "+
		"if it does and counts this replica as a voter, transfer the leadership, and this replica follows the winner of that election; "+
		"if this replica is no voter, its node has to rejoin with an empty data directory", l.replica, l.node)
}

// askMembers asks all known members except one replica for their configuration.
func (se *senders) askMembers(ctx actor.Context, except uint64) {
	instance := se.instance
	for _, id := range slices.Concat(se.config.Members(), se.roster.Confirmed()) {
		pid := se.pid(id, actors.RaftName(se.cfg.Group))
		if pid == nil || id == se.cfg.Replica || id == except {
			continue
		}
		actors.AskClass(actors.Default, ctx, pid, &consensus.GetStatus{}, confirmTimeout, func(res any, err error) {
			if s, ok := res.(*consensus.Status); ok && err == nil && se.instance == instance && s.GetSelf().GetReplica() == id {
				se.roster.Confirm(append(s.GetVoters(), s.GetLearners()...))
			}
		})
	}
}
