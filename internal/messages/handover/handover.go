// Package handover has the local messages with which a node gives up its part in a Raft group. It can ask the hosting
// to move a leadership, so that the ranking chooses the successor. It can also tell its replica that the node stops,
// or that the group has removed it.
package handover

import (
	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

// Request asks the hosting to give a group to the best voter other than its leader. It is answered like
// [consensus.TransferLeadership]. Local message.
type Request struct {
	Group   string
	Replica *actor.PID // on this node
}

// Route returns whom to ask for a handover, and the message to send. A node without a hosting leaves the choice to Raft.
func Route(system *actor.ActorSystem, group string, replica *actor.PID) (to *actor.PID, message any) {
	if _, runs := system.ProcessRegistry.GetLocal(actors.NameGroups); !runs {
		return replica, &consensus.TransferLeadership{}
	}
	return system.NewLocalPID(actors.NameGroups), &Request{Group: group, Replica: replica}
}
