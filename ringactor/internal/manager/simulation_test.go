package manager

import (
	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
)

// wire sends messages to another node. It encodes and decodes them and wraps them in an Inbound.
type wire struct {
	from *node
	life int
}

// SendUserMessage delivers a message after the latency, unless the target is down.
func (x *wire) SendUserMessage(pid *actor.PID, message any) {
	_, msg, sender := actor.UnwrapEnvelope(message)
	encoded, err := proto.Marshal(msg.(proto.Message))
	if err != nil {
		x.from.w.t.Error(err)
		return
	}
	payload := msg.(proto.Message).ProtoReflect().New().Interface()
	if err := proto.Unmarshal(encoded, payload); err != nil {
		x.from.w.t.Error(err)
		return
	}
	to := x.from.w.at(pid.Address)
	x.from.w.After(latency, func() {
		if to == nil || !to.Up() || to.unreachable || x.from.Life() != x.life {
			return
		}
		var delivered any = payload
		if actors.Reserved(pid.Id) {
			delivered = &actors.Inbound{Peer: &actors.PeerInfo{NodeID: x.from.id, ClusterID: "test"}, Message: payload}
		}
		process, _ := to.system.ProcessRegistry.GetLocal(pid.Id)
		process.SendUserMessage(pid, &actor.MessageEnvelope{Message: delivered, Sender: sender})
	})
}

// SendSystemMessage drops the message. The tests need none between nodes.
func (x *wire) SendSystemMessage(*actor.PID, any) {}

// Stop does nothing.
func (x *wire) Stop(*actor.PID) {}
