package topiclog

import (
	"sync"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/extensions"
)

// sharedProducers maps topics to producers. It belongs to an actor system, so nodes in one process don't mix theirs up.
type sharedProducers map[string]*Producer

var (
	sharedProducersID = extensions.NextExtensionID()
	// sharedProducersMu guards the maps of all systems, and their registration.
	sharedProducersMu sync.Mutex
)

// ExtensionID implements protoactor's extensions.Extension.
func (sharedProducers) ExtensionID() extensions.ExtensionID { return sharedProducersID }

// SharedProducer returns a node's one shared producer for a topic. Pass ctx.ActorSystem() in an actor, and n.System() elsewhere.
// It returns at once. The producer stays as long as the system, so don't pass topic names that you haven't checked.
//
// Each caller learns the outcomes of its own events from [Producer.Produce], or from the function that it gives to [Producer.Send].
func SharedProducer(system *actor.ActorSystem, topic string) *Producer {
	sharedProducersMu.Lock()
	defer sharedProducersMu.Unlock()
	all, _ := system.Extensions.Get(sharedProducersID).(sharedProducers)
	if p := all[topic]; p != nil {
		return p
	}
	p := newClient(system).Producer(topic)
	if p.client.err != nil { // a node may still be started in this system
		return p
	}
	if all == nil {
		all = sharedProducers{}
		system.Extensions.Register(all)
	}
	all[topic] = p
	return p
}
