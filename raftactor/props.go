package raftactor

import (
	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
)

// Props returns the Props of a replica's actor, which is known as raft/<group>. The error names all faults of the configuration. The Props are for one actor:
// subscribers stay subscribed when it is restarted.
func Props(cfg Config) (*actor.Props, error) {
	cfg.Peers = append([]Peer(nil), cfg.Peers...)
	cfg.EnsureDefaults()
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	events := &subscribers{}
	return actor.PropsFromProducer(func() actor.Actor { return newGroup(cfg, events) },
		actors.Named(actors.RaftName(cfg.Group)), actor.WithSupervisor(escalate{})), nil
}

// escalate restarts the group when the state machine's actor fails. Restarted alone, that actor would have lost its state.
type escalate struct{}

func (escalate) HandleFailure(_ *actor.ActorSystem, s actor.Supervisor, _ *actor.PID, _ *actor.RestartStatistics, reason, message any) {
	s.EscalateFailure(reason, message)
}

// ConfirmMembers tells a replica that others belong to its group. A replica that was away while all members changed would otherwise refuse the leader, because none of the members
// that it knows is left to ask. Local message.
type ConfirmMembers struct{ Peers []*consensus.Peer }

// ReportConflict tells a replica that its group has lost entries which the replica has committed.
// It halts, also for later starts, and keeps its data. Local message.
type ReportConflict struct{}

// Step carries Raft messages between the replicas of a group. Test kits inspect it.
type Step = wire.Step

// WireTypes returns the messages that raft/<group> accepts from other nodes.
func WireTypes() []proto.Message {
	return []proto.Message{
		&wire.Step{},
		&consensus.Propose{}, &consensus.Query{}, &consensus.ReadIndex{}, &consensus.OpenSession{}, &consensus.GetStatus{},
		&consensus.TransferLeadership{}, &consensus.ChangeMembership{}, &consensus.TakeSnapshot{},
	}
}
