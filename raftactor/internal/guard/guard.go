package guard

import (
	"bytes"
	"encoding/binary"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/hupe1980/rivven-cluster/raftactor/members"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
)

// View is the state of this replica's RawNode at its last Ready.
type View struct {
	Self   uint64 // replica id
	Term   uint64
	Leader uint64
	Role   raft.StateType
	Commit uint64
	Last   uint64 // the last index of the log
	// ReadsSent is the highest position that this leader has sent as the context of a heartbeat.
	ReadsSent uint64
	// Dirty is set when RawNode got an append or a snapshot after the last Ready. Last may then be too high.
	Dirty bool
}

const (
	indexMax       = 1 << 62 // higher indexes and terms are refused
	termJumpMax    = 1 << 20 // how far the term of a message may be ahead: no group elects so many leaders while a replica is away
	readContextMax = 64      // bytes
)

// TransferContext is the context of vote requests that follow a leadership transfer. etcd raft defines it.
var TransferContext = []byte("CampaignTransfer")

// Check returns the reason why a message must not be given to RawNode, "" if there is none. from is the replica that the connection has identified.
func (v *View) Check(m *raftpb.Message, from uint64) string {
	switch {
	case m == nil || m.Type == nil:
		return "shape"
	case m.GetFrom() != from || !wire.ValidReplica(from) || from == v.Self:
		return "forged_sender"
	case m.GetTo() != v.Self:
		return "other_replica"
	case len(m.GetResponses()) > 0 || m.GetVote() != 0:
		return "shape"
	case m.GetTerm() > indexMax || m.GetIndex() > indexMax || m.GetLogTerm() > indexMax || m.GetCommit() > indexMax || m.GetRejectHint() > indexMax:
		return "range"
	case v.Term > 0 && m.GetTerm() > v.Term+termJumpMax:
		return "term_jump"
	case m.GetSnapshot() != nil && m.GetType() != raftpb.MsgSnap && !raft.IsEmptySnap(m.GetSnapshot()):
		return "shape"
	case m.GetTerm() == 0 && m.GetType() != raftpb.MsgReadIndex:
		return "no_term"
	}
	switch m.GetType() {
	case raftpb.MsgApp:
		return checkAppend(m)
	case raftpb.MsgAppResp:
		return v.checkAppendResponse(m)
	case raftpb.MsgVote, raftpb.MsgPreVote:
		return checkVote(m)
	case raftpb.MsgVoteResp, raftpb.MsgPreVoteResp:
		return checkBare(m, 0)
	case raftpb.MsgHeartbeat:
		return v.checkHeartbeat(m)
	case raftpb.MsgHeartbeatResp:
		return v.checkHeartbeatResponse(m)
	case raftpb.MsgTimeoutNow:
		return v.checkTimeoutNow(m)
	case raftpb.MsgReadIndex, raftpb.MsgReadIndexResp:
		return v.checkRead(m)
	case raftpb.MsgSnap:
		return v.checkSnapshot(m)
	}
	// Proposals are forwarded as actor requests, and the other types are local.
	return "type"
}

func checkBare(m *raftpb.Message, entries int) string {
	if len(m.GetEntries()) != entries || len(m.GetContext()) != 0 {
		return "shape"
	}
	return ""
}

func checkVote(m *raftpb.Message) string {
	if len(m.GetEntries()) != 0 || len(m.GetContext()) != 0 && !bytes.Equal(m.GetContext(), TransferContext) {
		return "shape"
	}
	return ""
}

// checkAppend requires entries without gaps and in ascending terms.
func checkAppend(m *raftpb.Message) string {
	if len(m.GetContext()) != 0 || m.GetReject() {
		return "shape"
	}
	term := m.GetLogTerm()
	for i, e := range m.GetEntries() {
		if e == nil {
			return "shape"
		}
		if e.GetIndex() != m.GetIndex()+1+uint64(i) {
			return "gap"
		}
		if e.GetTerm() == 0 || e.GetTerm() < term || e.GetTerm() > m.GetTerm() {
			return "entry_term"
		}
		term = e.GetTerm()
		switch e.GetType() {
		case raftpb.EntryNormal:
		case raftpb.EntryConfChangeV2:
			if _, _, ok := members.DecodeChange(e.GetData()); !ok {
				return "conf_change"
			}
		default:
			return "entry_type"
		}
	}
	return ""
}

func (v *View) checkAppendResponse(m *raftpb.Message) string {
	if s := checkBare(m, 0); s != "" {
		return s
	}
	if m.GetReject() {
		if m.GetRejectHint() > m.GetIndex() {
			return "range"
		}
		return ""
	}
	if m.GetTerm() >= v.Term && m.GetIndex() > v.Last {
		return "beyond_log"
	}
	return ""
}

// checkHeartbeat refuses commit indexes beyond the log. A leader sends only what this replica has acknowledged, so either this replica has lost entries
// or the message is forged.
func (v *View) checkHeartbeat(m *raftpb.Message) string {
	if len(m.GetEntries()) != 0 || len(m.GetContext()) != 0 && len(m.GetContext()) != 8 {
		return "shape"
	}
	if m.GetTerm() >= v.Term && m.GetCommit() > v.Last {
		return "beyond_log"
	}
	return ""
}

func (v *View) checkHeartbeatResponse(m *raftpb.Message) string {
	if len(m.GetEntries()) != 0 {
		return "shape"
	}
	switch len(m.GetContext()) {
	case 0:
		return ""
	case 8:
		if m.GetTerm() >= v.Term && binary.LittleEndian.Uint64(m.GetContext()) > v.ReadsSent {
			return "read_position"
		}
		return ""
	}
	return "shape"
}

func (v *View) checkTimeoutNow(m *raftpb.Message) string {
	if m.GetTerm() != v.Term || m.GetFrom() != v.Leader {
		return "not_leader"
	}
	return checkBare(m, 0)
}

func (v *View) checkRead(m *raftpb.Message) string {
	if s := checkBare(m, 1); s != "" {
		return s
	}
	e := m.GetEntries()[0]
	if e == nil || len(e.GetData()) == 0 || len(e.GetData()) > readContextMax {
		return "shape"
	}
	if m.GetType() == raftpb.MsgReadIndex && (m.GetTerm() != 0 || v.Role != raft.StateLeader) {
		return "not_leader"
	}
	return ""
}

func (v *View) checkSnapshot(m *raftpb.Message) string {
	s := m.GetSnapshot()
	meta := s.GetMetadata()
	switch {
	case s == nil || len(m.GetEntries()) != 0 || len(m.GetContext()) != 0:
		return "shape"
	case meta.GetIndex() == 0 || meta.GetIndex() > indexMax || meta.GetTerm() == 0 || meta.GetTerm() > m.GetTerm():
		return "range"
	case !members.ValidConfState(meta.GetConfState()):
		return "conf_state"
	case !members.InConfState(meta.GetConfState(), v.Self):
		return "no_member"
	}
	ref, err := wire.DecodeSnapshot("", s)
	if err != nil {
		return "snapshot_handle"
	}
	if _, err := wire.DecodePeers(ref.Peers); err != nil {
		return "snapshot_handle"
	}
	return ""
}
