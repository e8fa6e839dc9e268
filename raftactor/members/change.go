package members

import (
	"errors"
	"slices"

	"go.etcd.io/raft/v3/confchange"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/raftactor/wire"
)

// Limits of configurations and their changes.
const (
	changesMax  = 64  // in one configuration change
	ReplicasMax = 128 // in the configuration of a snapshot, which names some voters twice while it is a joint one
)

// DecodeChange decodes a configuration change and its context, and checks both. It returns false if they are damaged.
func DecodeChange(data []byte) (*raftpb.ConfChangeV2, *wire.ChangeContext, bool) {
	cc, cx := &raftpb.ConfChangeV2{}, &wire.ChangeContext{}
	if proto.Unmarshal(data, cc) != nil || proto.Unmarshal(cc.GetContext(), cx) != nil || len(cc.GetChanges()) > changesMax {
		return nil, nil, false
	}
	if t := cc.GetTransition(); t < raftpb.ConfChangeTransitionAuto || t > raftpb.ConfChangeTransitionJointExplicit {
		return nil, nil, false
	}
	for _, c := range cc.GetChanges() {
		switch c.GetType() {
		case raftpb.ConfChangeAddNode, raftpb.ConfChangeAddLearnerNode, raftpb.ConfChangeRemoveNode:
		default:
			return nil, nil, false
		}
		if !wire.ValidReplica(c.GetNodeId()) {
			return nil, nil, false
		}
	}
	for _, p := range cx.GetPeers() {
		if !wire.ValidReplica(p.GetReplica()) {
			return nil, nil, false
		}
	}
	return cc, cx, true
}

// ValidConfState reports whether RawNode can restore a configuration. It would panic otherwise.
func ValidConfState(cs *raftpb.ConfState) bool {
	n := len(cs.GetVoters()) + len(cs.GetLearners()) + len(cs.GetVotersOutgoing()) + len(cs.GetLearnersNext())
	if len(cs.GetVoters()) == 0 || n > ReplicasMax {
		return false
	}
	for _, ids := range [][]uint64{cs.GetVoters(), cs.GetLearners(), cs.GetVotersOutgoing(), cs.GetLearnersNext()} {
		for _, id := range ids {
			if !wire.ValidReplica(id) {
				return false
			}
		}
	}
	tr, ok := trackerOf(cs)
	return ok && cs.Equivalent(tr.ConfState()) == nil
}

// InConfState reports whether a configuration contains a replica.
func InConfState(cs *raftpb.ConfState, id uint64) bool {
	return slices.Contains(cs.GetVoters(), id) || slices.Contains(cs.GetLearners(), id) || slices.Contains(cs.GetVotersOutgoing(), id)
}

func trackerOf(cs *raftpb.ConfState) (tracker.ProgressTracker, bool) {
	tr := tracker.MakeProgressTracker(1, 0)
	cfg, progress, err := confchange.Restore(confchange.Changer{Tracker: tr, LastIndex: 1}, cs)
	if err != nil {
		return tr, false
	}
	tr.Config, tr.Progress = cfg, progress
	return tr, true
}

// CheckChange returns the reason why a change can't be applied to a configuration.
func CheckChange(cs *raftpb.ConfState, cc *raftpb.ConfChangeV2) error {
	tr, ok := trackerOf(cs)
	if !ok {
		return errors.New("the configuration is not one that Raft can be in")
	}
	changer := confchange.Changer{Tracker: tr, LastIndex: 1}
	var err error
	if cc.LeaveJoint() {
		_, _, err = changer.LeaveJoint()
	} else if autoLeave, joint := cc.EnterJoint(); joint {
		_, _, err = changer.EnterJoint(autoLeave, cc.GetChanges()...)
	} else {
		_, _, err = changer.Simple(cc.GetChanges()...)
	}
	return err
}
