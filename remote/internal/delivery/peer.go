package delivery

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/remote/internal/wire"
	"github.com/hupe1980/rivven-cluster/remote/transport"
)

// Peer holds what belongs to one address, with or without a connection: queues, watches and open requests. Its session changes it;
// senders and inboxes use it from any goroutine.
type Peer struct {
	core     *Core
	Address  string
	Outboxes [actors.Classes]*Outbox
	in       [actors.Classes]inCounts
	Session  SessionStats
	watches  watches
	backlogs backlogs
	requests requests
	// BootstrapOnly is set while only the actors "bootstrap" may exchange messages.
	BootstrapOnly atomic.Bool
	// Blocked is set while messages are refused because the node is on the block list.
	Blocked atomic.Bool
	// Alias is the peer that answers at this address, if it has another main address. IsSelf is set if this node answers.
	Alias  atomic.Pointer[Peer]
	IsSelf atomic.Bool
	// Forgotten is set when the table no longer has the peer.
	Forgotten atomic.Bool
	// process is what PIDs of this address resolve to.
	process process
	// InUse is set by every message that is refused. The session ends if it stays unset.
	InUse atomic.Bool
}

func newPeer(c *Core, address string) *Peer {
	p := &Peer{core: c, Address: address}
	p.process.core, p.process.address = c, address
	for class := range p.Outboxes {
		p.Outboxes[class] = &Outbox{peer: p, class: actors.Class(class), limit: c.limits.QueuedBytes[class]}
	}
	return p
}

// Canonical follows aliases: it returns the peer that the address stands for.
func (p *Peer) Canonical() *Peer {
	for next := p.Alias.Load(); next != nil; next = p.Alias.Load() {
		p = next
	}
	return p
}

// Table holds the peers by address.
type Table struct {
	core           *Core
	mu             sync.RWMutex
	byAddress      map[string]*Peer
	refusing       bool
	full           LogLimit
	unknownSenders unknownSenders
}

// Find returns a peer, or nil if the address is unknown.
func (t *Table) Find(address string) *Peer {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.byAddress[address]
}

// Get returns a peer and creates it if necessary. It returns nil if there are Limits.Peers already.
func (t *Table) Get(address string) *Peer {
	if p := t.Find(address); p != nil {
		return p
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if p := t.byAddress[address]; p != nil {
		return p
	}
	if len(t.byAddress) >= t.core.limits.Peers {
		return nil
	}
	if t.byAddress == nil {
		t.byAddress = make(map[string]*Peer)
	}
	p := newPeer(t.core, address)
	if t.refusing {
		for _, o := range p.Outboxes {
			o.SetRefusing(true)
		}
	}
	t.byAddress[address] = p
	return p
}

// Remove forgets a peer. Aliases of it become addresses of their own.
func (t *Table) Remove(p *Peer) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byAddress[p.Address] == p {
		delete(t.byAddress, p.Address)
	}
	p.Forgotten.Store(true)
	t.endAliases(p)
}

// EndAliases ends the aliases of a peer. The process that had them has ended, and its successor may have other addresses.
func (t *Table) EndAliases(p *Peer) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	t.endAliases(p)
}

func (t *Table) endAliases(p *Peer) {
	for _, other := range t.byAddress {
		other.Alias.CompareAndSwap(p, nil)
	}
}

// All returns the peers in the order of their addresses.
func (t *Table) All() []*Peer {
	t.mu.RLock()
	defer t.mu.RUnlock()
	addresses := make([]string, 0, len(t.byAddress))
	for address := range t.byAddress {
		addresses = append(addresses, address)
	}
	slices.Sort(addresses)
	peers := make([]*Peer, len(addresses))
	for i, address := range addresses {
		peers[i] = t.byAddress[address]
	}
	return peers
}

// RefuseAll gives up all peers for good, including those that are created later.
func (t *Table) RefuseAll() {
	t.mu.Lock()
	t.refusing = true
	t.mu.Unlock()
	for _, p := range t.All() {
		p.RefuseClass(actors.Datagram, dropStopping)
		p.MarkUnreachable(dropStopping)
	}
}

// MarkUnreachable sends what waits for the peer to dead letters, refuses new messages, and ends the watches in both
// directions. Datagrams are not affected.
func (p *Peer) MarkUnreachable(why DropReason) {
	for class := actors.Class(0); class < actors.Classes; class++ {
		if class != actors.Datagram {
			p.RefuseClass(class, why)
		}
	}
	p.EndWatches()
	if why != dropStopping { // the peer learns of a stop from its connections
		p.EndIncomingWatches()
	}
}

// RefuseClass sends what waits in one class to dead letters and refuses new messages.
func (p *Peer) RefuseClass(class actors.Class, why DropReason) {
	for _, it := range p.Outboxes[class].SetRefusing(true) {
		p.deadLetter(class, &it, why)
	}
}

// EndWatches sends Terminated with reason AddressTerminated for every actor of the peer that is watched from here.
func (p *Peer) EndWatches() {
	for _, w := range p.watches.outgoing(false) {
		p.terminate(w.watcher, w.target, actor.TerminatedReason_AddressTerminated)
	}
}

// EndIncomingWatches removes the watches that the peer holds on actors of this node. When the peer repeats them, it is
// answered with AddressTerminated.
func (p *Peer) EndIncomingWatches() {
	ended := p.watches.takeIncoming()
	p.watches.noteEnded(ended, p.core.limits.Watches)
	for _, w := range ended {
		p.core.deliverSystem(w.target, &actor.Unwatch{Watcher: actor.NewPID(p.Address, w.watcher)})
	}
}

// DropIncomingWatches removes the watches of a process that has ended.
func (p *Peer) DropIncomingWatches() {
	p.EndIncomingWatches()
	p.watches.forgetEnded()
}

// needConnection asks the actor "remote" for a connection, from any goroutine.
func (p *Peer) needConnection(kind transport.Kind) { p.core.TellManager(&ConnectionNeeded{p, kind}) }

// BecomeAliasOf is called when the peer turns out to have another main address: what waits for this address moves there.
func (p *Peer) BecomeAliasOf(to *Peer) {
	p.Alias.Store(to)
	for class, o := range p.Outboxes {
		for _, it := range o.takeAll() {
			if wire.Frame_Kind(it.Kind) != wire.Frame_WATCH {
				to.Enqueue(actors.Class(class), it)
			}
		}
		o.Detach(true) // if the alias ends, the next message asks for a connection
	}
	for _, w := range p.watches.outgoing(true) {
		to.watch(w.who, p.core.system.NewLocalPID(w.watcher))
	}
	to.needConnection(transport.KindMain)
}

// DropQueued sends what waits in one queue to dead letters. The queue stays open.
func (p *Peer) DropQueued(class actors.Class, why DropReason) {
	for _, it := range p.Outboxes[class].takeAll() {
		p.deadLetter(class, &it, why)
	}
}

// Uses counts the messages that justify keeping a connection. Those of class Bulk justify the main connection, too.
func (p *Peer) Uses(kind transport.Kind) uint64 {
	var sum uint64
	for class := range p.Outboxes {
		if c := actors.Class(class); c == actors.Datagram || kind == transport.KindBulk && c != actors.Bulk {
			continue
		}
		in := &p.in[class]
		sum += p.Outboxes[class].count() + in.messages.Load() - in.heartbeats.Load()
	}
	return sum
}

// Stats counts what one class carried between this node and a peer.
type Stats struct {
	SentMessages, SentBytes         uint64 // given to a connection
	ReceivedMessages, ReceivedBytes uint64
	QueuedBytes, QueuedBytesMax     int
	Dropped                         [DropReasons]uint64 // messages that went to dead letters, by reason
}

// Stats returns the counters of a class.
func (p *Peer) Stats(class actors.Class) Stats {
	o, in := p.Outboxes[class], &p.in[class]
	o.mu.Lock()
	s := Stats{SentMessages: o.sentMessages, SentBytes: o.sentBytes, QueuedBytes: o.bytes, QueuedBytesMax: o.limit}
	o.mu.Unlock()
	for why := range o.drops {
		s.Dropped[why] = o.drops[why].Load()
	}
	s.ReceivedMessages, s.ReceivedBytes = in.messages.Load(), in.bytes.Load()
	return s
}

// ConnectionNeeded asks the actor "remote" for a connection to a peer. Local message.
type ConnectionNeeded struct {
	Peer *Peer
	Kind transport.Kind
}

// RepeatWatches sends every watch again, because the peer may have lost it, or its answer may have been lost.
func (p *Peer) RepeatWatches() {
	for _, w := range p.watches.outgoing(false) {
		watcher := p.core.system.NewLocalPID(w.watcher)
		p.Enqueue(actors.Default, wire.Item{Kind: uint8(wire.Frame_WATCH), Target: w.who, Sender: watcher, Reason: wire.WatchRepeated})
	}
}

// BecomeSelf is called when the address turns out to be this node's own: what waits is delivered here.
func (p *Peer) BecomeSelf() {
	p.IsSelf.Store(true)
	for _, o := range p.Outboxes {
		for _, it := range o.takeAll() {
			if wire.Frame_Kind(it.Kind) == wire.Frame_MESSAGE {
				p.core.deliverLocal(it)
			}
		}
	}
	p.EndWatches()
}

// HasWatches reports whether there are watches between this node and the peer, in either direction.
func (p *Peer) HasWatches() bool { return !p.watches.empty() }

// WatchCounts returns how many actors of the peer are watched from here, and the other way round.
func (p *Peer) WatchCounts() (out, in int) { return p.watches.counts() }

// OpenRequests returns how many requests of this node wait for an answer of the peer.
func (p *Peer) OpenRequests() int { return p.requests.count(p.core.system) }
