package pubsub

import (
	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/ordinary/deadletters"
)

// drop makes dead letters of publications that the subscribers of a whole node miss.
func drop(system *actor.ActorSystem, why *partition.Failed, publications ...*Publication) {
	for _, p := range publications {
		deadletters.PublishOfSubject(system, p.GetSubject(), nil, p.GetMessage(), why)
	}
}

// dropQueued ends the publications that wait for a peer.
func (b *broker) dropQueued(p *peer, why string) {
	queue := p.queue
	p.queue = nil
	p.bytes = 0
	b.metrics.slowNode.Add(uint64(len(queue)))
	drop(b.system, failed(partition.CodeUnavailable, "the message was not sent to node %d: %s", p.node, why), queue...)
}

// dropUnconfirmed reports the publications that a peer was sent, and hasn't confirmed.
func (b *broker) dropUnconfirmed(p *peer) {
	batch := p.unconfirmed
	p.unconfirmed = nil
	b.metrics.unconfirmed.Add(uint64(len(batch)))
	drop(b.system, failed(partition.CodeUnknownOutcome, "node %d has not confirmed the message", p.node), batch...)
}

// Undelivered is called if the router or the broker has stopped before it got the command.
func (c *Command) Undelivered(system *actor.ActorSystem) {
	if c.publication != nil {
		drop(system, failed(partition.CodeUnavailable, "the message was not published: this node stops"), c.publication)
	}
}
