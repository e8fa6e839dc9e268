package raftactor

import (
	"maps"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/raftactor/members"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
)

// A replica may have become a voter while this one was away, and the two may belong to the group's last majority, with
// nobody left to confirm it. Raft answers such a candidate without asking who the members are (Ongaro's dissertation,
// section 4.1). This replica does so only while it has no leader, and only for the term of that election. If the candidate
// wins, its log makes it a known member.

// candidacy is the election in which an unknown replica has asked for this one's vote.
type candidacy struct{ replica, term uint64 }

// hearsCandidate reports whether the messages of an unknown replica are accepted, because it is a candidate with a newer
// log, or has won as one.
func (se *senders) hearsCandidate(peer *actors.PeerInfo, s *wire.Step) bool {
	messages, leader := s.GetMessages(), se.view.Leader
	if len(messages) == 0 || se.roster.Empty() || leader != raft.None && leader != peer.Replica() {
		return false
	}
	// A replica that has just started may only not have heard its leader yet.
	if i := slices.IndexFunc(messages, se.isNewerCandidate); i >= 0 && leader == raft.None && se.env.Boot()-se.started >= se.cfg.ElectionTimeoutMin {
		se.noteCandidate(peer, messages[i].GetTerm())
	}
	c, ok := se.candidates[peer.NodeID]
	return ok && c.replica == peer.Replica() && !slices.ContainsFunc(messages, func(m *raftpb.Message) bool { return m.GetTerm() != c.term })
}

// isNewerCandidate reports whether a message asks for this replica's vote on behalf of a newer log.
func (se *senders) isNewerCandidate(m *raftpb.Message) bool {
	if m.GetType() != raftpb.MsgPreVote && m.GetType() != raftpb.MsgVote || m.GetTo() != se.cfg.Replica {
		return false
	}
	term, err := se.storage.Term(se.storage.Last)
	return err == nil && (m.GetLogTerm() > term || m.GetLogTerm() == term && m.GetIndex() > se.storage.Last)
}

func (se *senders) noteCandidate(peer *actors.PeerInfo, term uint64) {
	if _, again := se.candidates[peer.NodeID]; !again {
		maps.DeleteFunc(se.candidates, func(_ uint64, c candidacy) bool { return c.term < se.view.Term })
		if len(se.candidates) >= members.ReplicasMax {
			return
		}
		se.log.Log(se.routine, "hearing a candidate that this replica doesn't know", zap.Uint64("from", peer.Replica()), zap.Uint64("node", peer.NodeID))
	}
	if se.candidates == nil {
		se.candidates = map[uint64]candidacy{}
	}
	se.candidates[peer.NodeID] = candidacy{replica: peer.Replica(), term: term}
}
