package guard

import (
	"encoding/binary"
	"testing"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
)

func u(v uint64) *uint64 { return &v }

func TestGuardRefusesByReason(t *testing.T) {
	const self, peer = 7, 8
	follower := View{Self: self, Term: 5, Leader: peer, Role: raft.StateFollower, Commit: 10, Last: 20}
	leader := View{Self: self, Term: 5, Leader: self, Role: raft.StateLeader, Commit: 10, Last: 20, ReadsSent: 3}
	msg := func(typ raftpb.MessageType, change func(*raftpb.Message)) *raftpb.Message {
		m := &raftpb.Message{Type: typ.Enum(), From: u(peer), To: u(self), Term: u(5)}
		if change != nil {
			change(m)
		}
		return m
	}
	entry := func(index, term uint64) *raftpb.Entry { return &raftpb.Entry{Index: u(index), Term: u(term)} }
	position := func(v uint64) []byte { return binary.LittleEndian.AppendUint64(nil, v) }
	change := func(cc *raftpb.ConfChangeV2) []byte { data, _ := proto.Marshal(cc); return data }
	snapshot := func(cs *raftpb.ConfState) *raftpb.Snapshot {
		return wire.EncodeSnapshot(&logstore.SnapshotRef{Group: "g", Index: 30, Term: 5, ConfState: cs, Size: 1})
	}
	for _, c := range []struct {
		name string
		view *View
		m    *raftpb.Message
		want string
	}{
		{"heartbeat", &follower, msg(raftpb.MsgHeartbeat, func(m *raftpb.Message) { m.Commit = u(20) }), ""},
		{"nothing", &follower, nil, "shape"},
		{"no type", &follower, &raftpb.Message{From: u(peer), To: u(self), Term: u(5)}, "shape"},
		{"forged sender", &follower, msg(raftpb.MsgHeartbeat, func(m *raftpb.Message) { m.From = u(9) }), "forged_sender"},
		{"forged storage response", &follower, msg(raftpb.MsgStorageAppendResp, func(m *raftpb.Message) { m.From = u(raft.LocalAppendThread) }), "forged_sender"},
		{"storage response", &follower, msg(raftpb.MsgStorageAppendResp, nil), "type"},
		{"apply response", &follower, msg(raftpb.MsgStorageApplyResp, nil), "type"},
		{"for another", &follower, msg(raftpb.MsgHeartbeat, func(m *raftpb.Message) { m.To = u(raft.LocalApplyThread) }), "other_replica"},
		{"attached responses", &follower, msg(raftpb.MsgApp, func(m *raftpb.Message) { m.Responses = []*raftpb.Message{{}} }), "shape"},
		{"no term", &follower, msg(raftpb.MsgHeartbeat, func(m *raftpb.Message) { m.Term = nil }), "no_term"},
		{"term of no one", &follower, msg(raftpb.MsgHeartbeat, func(m *raftpb.Message) { m.Term = u(1 << 63) }), "range"},
		{"campaign", &follower, msg(raftpb.MsgHup, nil), "type"},
		{"beat", &leader, msg(raftpb.MsgBeat, nil), "type"},
		{"check quorum", &leader, msg(raftpb.MsgCheckQuorum, nil), "type"},
		{"unreachable", &leader, msg(raftpb.MsgUnreachable, nil), "type"},
		{"snapshot status", &leader, msg(raftpb.MsgSnapStatus, nil), "type"},
		{"forget leader", &follower, msg(raftpb.MsgForgetLeader, nil), "type"},
		{"empty proposal", &leader, msg(raftpb.MsgProp, nil), "type"},
		{"transfer", &leader, msg(raftpb.MsgTransferLeader, nil), "type"},
		{"commit beyond the log", &follower, msg(raftpb.MsgHeartbeat, func(m *raftpb.Message) { m.Commit = u(21) }), "beyond_log"},
		{"heartbeat context", &follower, msg(raftpb.MsgHeartbeat, func(m *raftpb.Message) { m.Context = []byte{1} }), "shape"},
		{"short response context", &leader, msg(raftpb.MsgHeartbeatResp, func(m *raftpb.Message) { m.Context = []byte{1, 2} }), "shape"},
		{"read position", &leader, msg(raftpb.MsgHeartbeatResp, func(m *raftpb.Message) { m.Context = position(4) }), "read_position"},
		{"sent read position", &leader, msg(raftpb.MsgHeartbeatResp, func(m *raftpb.Message) { m.Context = position(3) }), ""},
		{"append", &follower, msg(raftpb.MsgApp, func(m *raftpb.Message) {
			m.Index, m.LogTerm, m.Entries = u(20), u(4), []*raftpb.Entry{entry(21, 4), entry(22, 5)}
		}), ""},
		{"gap", &follower, msg(raftpb.MsgApp, func(m *raftpb.Message) { m.Index, m.Entries = u(20), []*raftpb.Entry{entry(22, 5)} }), "gap"},
		{"gap within", &follower, msg(raftpb.MsgApp, func(m *raftpb.Message) { m.Index, m.Entries = u(20), []*raftpb.Entry{entry(21, 5), entry(23, 5)} }), "gap"},
		{"terms go back", &follower, msg(raftpb.MsgApp, func(m *raftpb.Message) { m.Index, m.Entries = u(20), []*raftpb.Entry{entry(21, 5), entry(22, 4)} }), "entry_term"},
		{"entry of a later term", &follower, msg(raftpb.MsgApp, func(m *raftpb.Message) { m.Index, m.Entries = u(20), []*raftpb.Entry{entry(21, 6)} }), "entry_term"},
		{"garbage change", &follower, msg(raftpb.MsgApp, func(m *raftpb.Message) {
			m.Index, m.Entries = u(20), []*raftpb.Entry{{Index: u(21), Term: u(5), Type: raftpb.EntryConfChangeV2.Enum(), Data: []byte{255}}}
		}), "conf_change"},
		{"change of a reserved id", &follower, msg(raftpb.MsgApp, func(m *raftpb.Message) {
			m.Index, m.Entries = u(20), []*raftpb.Entry{{Index: u(21), Term: u(5), Type: raftpb.EntryConfChangeV2.Enum(),
				Data: change(&raftpb.ConfChangeV2{Changes: []*raftpb.ConfChangeSingle{{Type: raftpb.ConfChangeAddNode.Enum(), NodeId: u(raft.LocalAppendThread)}}})}}
		}), "conf_change"},
		{"old kind of change", &follower, msg(raftpb.MsgApp, func(m *raftpb.Message) {
			m.Index, m.Entries = u(20), []*raftpb.Entry{{Index: u(21), Term: u(5), Type: raftpb.EntryConfChange.Enum()}}
		}), "entry_type"},
		{"acknowledges what was never sent", &leader, msg(raftpb.MsgAppResp, func(m *raftpb.Message) { m.Index = u(21) }), "beyond_log"},
		{"hint beyond the rejected", &leader, msg(raftpb.MsgAppResp, func(m *raftpb.Message) { m.Index, m.Reject, m.RejectHint = u(5), new(true), u(6) }), "range"},
		{"vote context", &follower, msg(raftpb.MsgVote, func(m *raftpb.Message) { m.Context = []byte("x") }), "shape"},
		{"take over, from one who doesn't lead", &leader, msg(raftpb.MsgTimeoutNow, nil), "not_leader"},
		{"take over", &follower, msg(raftpb.MsgTimeoutNow, nil), ""},
		{"read without entry", &leader, msg(raftpb.MsgReadIndex, func(m *raftpb.Message) { m.Term = nil }), "shape"},
		{"read at a follower", &follower, msg(raftpb.MsgReadIndex, func(m *raftpb.Message) { m.Term, m.Entries = nil, []*raftpb.Entry{{Data: []byte("c")}} }), "not_leader"},
		{"snapshot without metadata", &follower, msg(raftpb.MsgSnap, func(m *raftpb.Message) { m.Snapshot = &raftpb.Snapshot{} }), "range"},
		{"no snapshot", &follower, msg(raftpb.MsgSnap, nil), "shape"},
		{"snapshot", &follower, msg(raftpb.MsgSnap, func(m *raftpb.Message) {
			m.Snapshot = snapshot(&raftpb.ConfState{Voters: []uint64{self, peer}})
		}), ""},
		{"snapshot that names others", &follower, msg(raftpb.MsgSnap, func(m *raftpb.Message) {
			m.Snapshot = snapshot(&raftpb.ConfState{Voters: []uint64{9, peer}})
		}), "no_member"},
		{"voter and learner at once", &follower, msg(raftpb.MsgSnap, func(m *raftpb.Message) {
			m.Snapshot = snapshot(&raftpb.ConfState{Voters: []uint64{self, peer}, Learners: []uint64{self}})
		}), "conf_state"},
		{"voter twice", &follower, msg(raftpb.MsgSnap, func(m *raftpb.Message) {
			m.Snapshot = snapshot(&raftpb.ConfState{Voters: []uint64{self, self}})
		}), "conf_state"},
		{"next learner out of nowhere", &follower, msg(raftpb.MsgSnap, func(m *raftpb.Message) {
			m.Snapshot = snapshot(&raftpb.ConfState{Voters: []uint64{self}, LearnersNext: []uint64{peer}})
		}), "conf_state"},
		{"garbage handle", &follower, msg(raftpb.MsgSnap, func(m *raftpb.Message) {
			m.Snapshot = snapshot(&raftpb.ConfState{Voters: []uint64{self}})
			m.Snapshot.Data = []byte{255}
		}), "snapshot_handle"},
	} {
		if got := c.view.Check(c.m, peer); got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}
