package pubsub

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/cespare/xxhash/v2"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
)

const (
	// maxChanges is how many changes to this node's set of subjects are kept. A peer that lacks more gets the whole set.
	maxChanges = 16_384
	// batchBytes limits the size of the publications that are sent in one message. A larger publication is still sent.
	batchBytes = 1 << 20
	askTimeout = 5 * time.Second
)

// ownInterest is this node's interest: the set of subjects that have subscribers here. It is versioned, so that peers
// need to get only its changes.
type ownInterest struct {
	counts  map[uint64]int // how many subscribed subjects have each hash
	version uint64
	changed []uint64 // for each recent version, the hash of the subject that it added or removed
}

func (o *ownInterest) change(hash uint64, by int) {
	if o.counts[hash] += by; o.counts[hash] == 0 {
		delete(o.counts, hash)
	}
	if len(o.changed) == maxChanges {
		o.changed = slices.Clone(o.changed[maxChanges/2:])
	}
	o.version++
	o.changed = append(o.changed, hash)
}

// since returns the subjects that were added and removed after a version, or all subjects if those changes are no
// longer kept.
func (o *ownInterest) since(version uint64) *Interest {
	if version == 0 || o.version-version > uint64(len(o.changed)) {
		return &Interest{Version: o.version, Added: slices.Sorted(maps.Keys(o.counts))}
	}
	m := &Interest{Base: version, Version: o.version}
	for _, hash := range o.changed[uint64(len(o.changed))-(o.version-version):] {
		if o.counts[hash] > 0 {
			m.Added = append(m.Added, hash)
		} else {
			m.Removed = append(m.Removed, hash)
		}
	}
	return m
}

// peer is what the broker keeps about another node: the subjects that it wants, and the messages queued for it. A node
// that restarts gets a new peer.
type peer struct {
	node, generation uint64
	router           *actor.PID
	// reachable is false while the membership says that the peer is dead, has left, or runs a version without
	// publish/subscribe.
	reachable bool

	knows   uint64 // the version of this node's set of subjects that the peer has confirmed
	syncing bool   // an update of that set is on its way to the peer, or waits for a retry

	version uint64 // the version of wants, the hashes of the subjects that have subscribers on the peer
	wants   map[uint64]bool

	queue []*Publication
	bytes int
	// unconfirmed is the last batch of publications, until the peer has answered it.
	unconfirmed []*Publication
}

// retryDue is the timer message for sending this node's subjects to a peer again, after an attempt has failed.
type retryDue struct{ peer *peer }

// peerOf finds or creates the peer for one generation of a node, and forgets the peer of an earlier generation. It
// returns nil if a later generation is known.
func (b *broker) peerOf(node, generation uint64, address string) *peer {
	p := b.peers[node]
	switch {
	case p == nil || p.generation < generation:
		b.forget(p)
		p = &peer{node: node, generation: generation, reachable: true}
		b.peers[node] = p
		b.sorted = append(b.sorted, p)
		slices.SortFunc(b.sorted, func(x, y *peer) int { return cmp.Compare(x.node, y.node) })
	case p.generation > generation:
		return nil
	}
	if p.router.GetAddress() != address {
		p.router = actor.NewPID(address, actors.NameRouter)
	}
	return p
}

func (b *broker) forget(p *peer) {
	if p != nil {
		b.setUnreachable(p)
		delete(b.peers, p.node)
		b.sorted = slices.DeleteFunc(b.sorted, func(other *peer) bool { return other == p })
	}
}

func (b *broker) setUnreachable(p *peer) {
	p.reachable = false
	b.dropQueued(p, "it has failed or left")
}

func (b *broker) onMembers(ctx actor.Context, now *nodeview.Members) {
	if b.members = now.View; now.Changed != nil {
		b.onMember(ctx, now.Changed)
	} else {
		for _, m := range b.members.Sorted() {
			b.onMember(ctx, m)
		}
		for _, p := range slices.Clone(b.sorted) {
			if b.members[p.node] == nil && !p.reachable {
				b.forget(p)
				b.hasForgotten = true
			}
		}
	}
	b.confirm(ctx)
}

func (b *broker) onMember(ctx actor.Context, m *membership.Member) {
	if m.GetNodeId() == b.node {
		return
	}
	isNew := b.peers[m.GetNodeId()] == nil
	p := b.peerOf(m.GetNodeId(), m.GetGeneration(), m.GetAddress())
	if p == nil {
		return
	}
	if !m.Up() {
		b.setUnreachable(p)
		return
	}
	if isNew && b.hasForgotten {
		// The peer may have counted as dead for so long that we forgot its subjects. Make it send them again.
		actors.Send(actors.Default, ctx, p.router, &Known{Generation: p.generation})
	}
	p.reachable = true
	b.sync(ctx, p)
}

// sync sends a peer the changes to this node's set of subjects that it hasn't confirmed yet.
func (b *broker) sync(ctx actor.Context, p *peer) {
	if !p.reachable || p.syncing || p.knows == b.interest.version {
		return
	}
	p.syncing = true
	m := b.interest.since(p.knows)
	m.Generation = b.generation
	actors.Ask(ctx, p.router, m, askTimeout, func(res any, _ error) {
		known, ok := res.(*Known)
		if !ok || known.GetGeneration() != b.generation || known.GetVersion() != m.GetVersion() && m.GetBase() == 0 {
			b.env.After(retryDelay, ctx.Self(), &retryDue{p})
			return
		}
		p.syncing = false
		b.onKnown(ctx, p, known)
	})
}

func (b *broker) onKnown(ctx actor.Context, p *peer, m *Known) {
	if m.GetGeneration() == b.generation && m.GetVersion() <= b.interest.version {
		p.knows = m.GetVersion()
	}
	b.sync(ctx, p)
	b.confirm(ctx)
}

// knownByAll returns the latest version of this node's set of subjects that all reachable peers have confirmed.
func (b *broker) knownByAll() uint64 {
	if b.members == nil {
		return 0
	}
	known := b.interest.version
	for _, p := range b.sorted {
		if p.reachable {
			known = min(known, p.knows)
		}
	}
	return known
}

// onInterest applies changes to a peer's set of subjects, unless they are outdated or earlier changes are missing. It
// returns the version of that set which this node has now.
func (b *broker) onInterest(from *actors.PeerInfo, m *Interest) *Known {
	p := b.peerOf(from.NodeID, from.Generation, from.Address)
	if p == nil || p.generation != m.GetGeneration() {
		return &Known{}
	}
	if m.GetBase() <= p.version && p.version < m.GetVersion() {
		if m.GetBase() == 0 {
			p.wants = map[uint64]bool{}
		}
		for _, hash := range m.GetRemoved() {
			delete(p.wants, hash)
		}
		for _, hash := range m.GetAdded() {
			if len(p.wants) < maxSubscriptions {
				p.wants[hash] = true
			}
		}
		p.version = m.GetVersion()
	}
	return &Known{Generation: p.generation, Version: p.version}
}

// forward queues a message for each node that wants it.
func (b *broker) forward(ctx actor.Context, m *Publication) {
	hash := xxhash.Sum64String(m.GetSubject())
	for _, p := range b.sorted {
		switch {
		case !p.wants[hash] || !p.reachable:
		case p.bytes+m.bytes() > maxQueuedBytes:
			b.metrics.slowNode.Add(1)
			drop(b.system, failed(partition.CodeBusy, "%d MiB of messages wait for node %d", maxQueuedBytes>>20, p.node), m)
		default:
			p.queue = append(p.queue, m)
			p.bytes += m.bytes()
			b.sendQueued(ctx, p)
		}
	}
}

// sendQueued sends a peer the next batch of publications, unless the last batch still waits for its answer. So
// publications fill neither the transport's send queue, which requests also need, nor the mailbox of the peer's broker.
func (b *broker) sendQueued(ctx actor.Context, p *peer) {
	if p.unconfirmed != nil || len(p.queue) == 0 {
		return
	}
	n, size := 0, 0
	for ; n < len(p.queue) && size < batchBytes; n++ {
		size += p.queue[n].bytes()
	}
	batch := slices.Clone(p.queue[:n])
	clear(p.queue[:n])
	p.queue = p.queue[n:]
	p.bytes -= size
	p.unconfirmed = batch
	b.metrics.sent.Add(uint64(n))
	actors.Ask(ctx, p.router, &Publications{Publications: batch}, askTimeout, func(_ any, err error) {
		if err != nil {
			b.dropUnconfirmed(p)
		}
		p.unconfirmed = nil
		b.sendQueued(ctx, p)
	})
}
