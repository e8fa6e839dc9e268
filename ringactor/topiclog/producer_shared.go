package topiclog

import (
	"maps"
	"slices"
	"sync"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/extensions"
)

// A node looks for obsolete shared producers when their number reaches a multiple of sharedProducersSweep.
const sharedProducersSweep = 64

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
// It returns at once. The node keeps a producer for each name, so don't pass topic names that you haven't checked.
// It may forget the idle producer of a deleted topic. If you create that topic again, call SharedProducer again too.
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
	if len(all)%sharedProducersSweep == 0 {
		for _, name := range slices.Sorted(maps.Keys(all)) {
			if all[name].isObsolete() {
				delete(all, name)
			}
		}
	}
	all[topic] = p
	return p
}

// isObsolete reports false while a successor could overtake the producer's events, or would hide its failure.
func (p *Producer) isObsolete() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.made > 0 && len(p.lanes) == 0 && p.keyMap().count == 0
}
