package outbox

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
)

// stepBytes is the size of a Step, unless a single message is larger. The remote drops what doesn't fit a frame, and a follower that is far behind is
// sent tens of megabytes at once.
const stepBytes = 1 << 20

// MaxMessages is the largest number of messages in a Step.
const MaxMessages = 4096

// Message is a message to an instance of a peer.
type Message struct {
	*raftpb.Message
	Instance uint64
}

// classOf sends all appends to a follower in one class, because it would reject one that overtakes another.
func classOf(t raftpb.MessageType) actors.Class {
	if t == raftpb.MsgApp || t == raftpb.MsgSnap {
		return actors.Append
	}
	return actors.Control
}

// Pack combines the messages of a replica to each instance and class into as few Steps as possible, and passes their content to send. The messages to a receiver in a class
// keep their order. Pack clears out.
func Pack(from uint64, out []Message, send func(to, instance uint64, class actors.Class, messages []*raftpb.Message)) {
	all := make([]*raftpb.Message, 0, len(out)) // one array for the messages of all Steps
	for i := range out {
		if out[i].Message == nil {
			continue
		}
		to, class, instance := out[i].GetTo(), classOf(out[i].GetType()), out[i].Instance
		first, size := len(all), 0
		for j := i; j < len(out); j++ {
			m := out[j].Message
			if m == nil || m.GetTo() != to || out[j].Instance != instance || classOf(m.GetType()) != class {
				continue
			}
			if size += wire.MessageSize(m); len(all) > first && size > stepBytes || len(all) == first+MaxMessages {
				break // later messages must not overtake this one
			}
			out[j].Message = nil
			if m.GetFrom() == from {
				all = append(all, m)
			}
		}
		send(to, instance, class, slices.Clip(all[first:]))
	}
}
