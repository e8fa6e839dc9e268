package delivery

import (
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/remote/internal/wire"
	"github.com/hupe1980/rivven-cluster/remote/transport"
)

// Outbox is the queue of one delivery class to one peer. It outlives connections: what one connection didn't send, the next one does. Any
// goroutine may append; only the attached connection reads.
type Outbox struct {
	peer  *Peer
	class actors.Class
	limit int
	full  LogLimit

	mu              sync.Mutex
	queue           itemQueue
	bytes           int // in queue and batch
	refusing        bool
	connectionAsked bool   // the session was asked for a connection
	accepted        uint64 // messages since the process started, without heartbeats
	wake            func()
	// Counters since the process started.
	sentMessages, sentBytes uint64
	drops                   [DropReasons]atomic.Uint64

	// readMu is held while a connection reads. Lock it before mu.
	readMu  sync.Mutex
	current *outboxReader
	batch   itemQueue
}

// itemQueue is a linked list of blocks, so a burst neither copies earlier items nor keeps its memory afterwards.
type itemQueue struct{ head, tail *itemBlock }

const chunkItems = 128

type itemBlock struct {
	items       [chunkItems]wire.Item
	first, last int // items[first:last] are in the queue
	next        *itemBlock
}

var blockPool = sync.Pool{New: func() any { return new(itemBlock) }}

func (c *itemQueue) empty() bool { return c.head == nil }

func (c *itemQueue) push(it wire.Item) {
	if c.tail == nil || c.tail.last == chunkItems {
		added := blockPool.Get().(*itemBlock)
		if c.tail == nil {
			c.head = added
		} else {
			c.tail.next = added
		}
		c.tail = added
	}
	c.tail.items[c.tail.last] = it
	c.tail.last++
}

// pop removes the first item. The queue must not be empty.
func (c *itemQueue) pop() wire.Item {
	h := c.head
	it := h.items[h.first]
	h.items[h.first] = wire.Item{}
	if h.first++; h.first == h.last {
		if c.head = h.next; c.head == nil {
			c.tail = nil
		}
		h.first, h.last, h.next = 0, 0, nil
		blockPool.Put(h)
	}
	return it
}

type enqueueResult uint8

const (
	queued enqueueResult = iota
	refused
	overflowed
)

// enqueue appends an item. A queue that refuses messages still accepts TERMINATED: a peer that was given up and is back repeats its
// watches over its own connection, and the answers may come before the connection of this node.
func (o *Outbox) enqueue(it wire.Item) enqueueResult {
	cost := it.Cost()
	o.mu.Lock()
	if o.refusing && wire.Frame_Kind(it.Kind) != wire.Frame_TERMINATED {
		o.mu.Unlock()
		return refused
	}
	if o.bytes+cost > o.limit {
		o.mu.Unlock()
		return overflowed
	}
	wake, first := o.wake, o.queue.empty()
	o.queue.push(it)
	o.bytes += cost
	if wire.Frame_Kind(it.Kind) != wire.Frame_HEARTBEAT {
		o.accepted++
	}
	ask := wake == nil && !o.connectionAsked
	if ask {
		o.connectionAsked = true
	}
	o.mu.Unlock()
	if first && wake != nil {
		wake()
	}
	if ask {
		o.peer.needConnection(transport.KindOf(o.class))
	}
	return queued
}

// Attach lets a connection read the queue. An earlier connection gets no further message.
func (o *Outbox) Attach(encoder *wire.Encoder) transport.Outbox {
	o.readMu.Lock()
	defer o.readMu.Unlock()
	d := &outboxReader{outbox: o, encoder: encoder}
	o.current = d
	o.mu.Lock()
	o.wake, o.connectionAsked = nil, true
	o.mu.Unlock()
	return d
}

// Detach ends the reading by a connection. If again is set, the next message asks for a new connection.
func (o *Outbox) Detach(again bool) {
	o.readMu.Lock()
	defer o.readMu.Unlock()
	o.current = nil
	o.mu.Lock()
	defer o.mu.Unlock()
	o.wake, o.connectionAsked = nil, !again
}

// SetRefusing sets whether the queue refuses messages. When it starts to refuse, the result is what waited. A later message asks for a
// connection again, because the request of the removed ones is void.
func (o *Outbox) SetRefusing(on bool) []wire.Item {
	o.readMu.Lock()
	defer o.readMu.Unlock()
	o.mu.Lock()
	defer o.mu.Unlock()
	o.refusing = on
	if !on {
		return nil
	}
	o.connectionAsked = o.current != nil
	return o.takeLocked()
}

// Stop refuses new messages and keeps the waiting ones.
func (o *Outbox) Stop() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.refusing = true
}

func (o *Outbox) takeLocked() []wire.Item {
	var waiting []wire.Item
	for _, q := range []*itemQueue{&o.batch, &o.queue} {
		for !q.empty() {
			waiting = append(waiting, q.pop())
		}
	}
	o.bytes = 0
	return waiting
}

// takeAll removes and returns all items. The queue stays open.
func (o *Outbox) takeAll() []wire.Item {
	o.readMu.Lock()
	defer o.readMu.Unlock()
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.takeLocked()
}

// Empty reports whether no message waits.
func (o *Outbox) Empty() bool {
	o.readMu.Lock()
	defer o.readMu.Unlock()
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.queue.empty() && o.batch.empty()
}

// outboxReader reads an outbox for one connection and encodes the items.
type outboxReader struct {
	outbox  *Outbox
	encoder *wire.Encoder
}

const fillBytes = 32 << 10

// Bind sets the function that tells the connection about new items.
func (d *outboxReader) Bind(wake func()) {
	o := d.outbox
	o.readMu.Lock()
	current := o.current == d
	waiting := false
	if current {
		o.mu.Lock()
		o.wake = wake
		waiting = !o.queue.empty() || !o.batch.empty()
		o.mu.Unlock()
	}
	o.readMu.Unlock()
	if waiting {
		wake()
	}
}

// Fill appends whole frames to dst until it has about 32 KiB or the queue is empty. A datagram is always a single frame.
//
// A reader that is detached still gets the rest of a message that it has begun to send in chunks. That
// message has left the queue, so the next connection can't send it.
func (d *outboxReader) Fill(dst []byte) []byte {
	o := d.outbox
	o.readMu.Lock()
	defer o.readMu.Unlock()
	start, freed, sent := len(dst), 0, 0
	datagram := o.class == actors.Datagram
	for len(dst)-start < fillBytes {
		if len(d.encoder.ChunkRest) > 0 {
			dst = d.encoder.AppendChunk(dst)
			continue
		}
		if o.current != d || o.batch.empty() && !o.swap() {
			break
		}
		it := o.batch.pop()
		freed += it.Cost()
		before := len(dst)
		dst = d.encode(dst, &it)
		if len(dst) > before {
			sent++
			if datagram {
				break
			}
		}
	}
	if freed > 0 || len(dst) > start {
		o.mu.Lock()
		o.bytes -= freed
		o.sentMessages += uint64(sent)
		o.sentBytes += uint64(len(dst) - start)
		o.mu.Unlock()
		m := &o.peer.core.metrics
		m.sent[o.class].Add(uint64(sent))
		m.sentBytes[o.class].Add(uint64(len(dst) - start))
	}
	return dst
}

// swap moves the queue to the empty batch, so that encoding doesn't block senders. It reports whether there are items.
func (o *Outbox) swap() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.batch, o.queue = o.queue, itemQueue{}
	return !o.batch.empty()
}

func (d *outboxReader) encode(dst []byte, it *wire.Item) []byte {
	p := d.outbox.peer
	if p.BootstrapOnly.Load() && !allowedOutsideCluster(it) {
		p.deadLetter(d.outbox.class, it, dropNoCluster)
		return dst
	}
	if wire.Frame_Kind(it.Kind) == wire.Frame_MESSAGE && p.core.ReleaseError(p.Session.Info.Load()) != nil {
		p.deadLetter(d.outbox.class, it, DropUnreachable)
		return dst
	}
	var err error
	before := len(dst)
	wire := *it
	if isRequest(it, p.core) {
		if wire.Sender = p.requests.add(p, it.Sender, it.Target); wire.Sender == nil {
			p.core.metrics.requestOverflows.Add(1)
			p.deadLetter(d.outbox.class, it, dropRequests)
			return dst
		}
	}
	if d.encoder.Splits(it) {
		dst, err = d.encoder.AppendFirst(dst, &wire)
	} else if d.encoder.Intern {
		dst, err = d.encoder.Append(dst, &wire)
	} else {
		dst, err = d.encoder.AppendBody(dst, &wire)
	}
	if err != nil {
		if wire.Sender != it.Sender {
			p.requests.close(p.core.system, wire.Sender.Id)
		}
		p.core.WarnLimited(&p.core.notSent, "message not sent", zap.String("peer", p.Address), zap.String("type", typeName(it.Message())), zap.Error(err))
		p.deadLetter(d.outbox.class, it, dropUnencodable)
		return dst[:before]
	}
	return dst
}

// isRequest reports whether an item is a request of this node and a future waits for the answer.
func isRequest(it *wire.Item, c *Core) bool {
	return wire.Frame_Kind(it.Kind) == wire.Frame_MESSAGE && it.Sender != nil && wire.Transient(it.Sender.Id) &&
		(it.Sender.Address == wire.LocalAddress || it.Sender.Address == c.Self.Load().Address)
}

// allowedOutsideCluster reports whether an item may be sent while one of the two nodes belongs to no cluster: messages to the actor
// "bootstrap" and answers.
func allowedOutsideCluster(it *wire.Item) bool {
	kind := wire.Frame_Kind(it.Kind)
	return kind == wire.Frame_HEARTBEAT || kind == wire.Frame_MESSAGE && targetAllowedOutsideCluster(it.Target.Id)
}

func targetAllowedOutsideCluster(target string) bool {
	return target == actors.NameBootstrap || wire.Transient(target)
}

// deadLetter ends an item that is not sent. The sender of a request is answered, and a watcher gets Terminated.
func (p *Peer) deadLetter(class actors.Class, it *wire.Item, why DropReason) {
	p.countDropped(class, why)
	switch wire.Frame_Kind(it.Kind) {
	case wire.Frame_MESSAGE:
		p.core.deadLetter(it)
	case wire.Frame_WATCH:
		p.terminate(it.Sender.Id, it.Target.Id, actor.TerminatedReason_AddressTerminated)
	case wire.Frame_STOP:
		p.core.Log.Debug("stop not sent", zap.String("peer", p.Address), zap.String("target", it.Target.Id), zap.Stringer("reason", why))
	}
}

// deadLetter publishes a message that is not sent, and answers a request. A message to a reserved actor is not published: while a node is down there are many, and protoactor
// would log them with the application's data in them.
func (c *Core) deadLetter(it *wire.Item) {
	switch {
	case !actors.Reserved(it.Target.Id):
		c.system.DeadLetter.SendUserMessage(it.Target, &actor.MessageEnvelope{Header: it.Headers, Message: it.Message(), Sender: it.Sender})
	case it.Sender != nil:
		c.local.Send(it.Sender, &actor.DeadLetterResponse{})
	}
}

// terminate sends Terminated to a local watcher, unless the watch has ended before.
func (p *Peer) terminate(watcher, target string, why actor.TerminatedReason) {
	who := p.watches.takeOut(watcher, target)
	if who == nil {
		return
	}
	p.core.deliverSystem(watcher, &actor.Terminated{Who: who, Why: why})
}

// deliverSystem sends a system message to a local actor.
func (c *Core) deliverSystem(id string, message any) {
	defer c.recovered(id)
	process, ok := c.system.ProcessRegistry.GetLocal(id)
	if ok {
		process.SendSystemMessage(c.system.NewLocalPID(id), message)
	}
}

func (c *Core) recovered(target string) {
	if reason := recover(); reason != nil {
		c.panicked(target, reason)
	}
}

func (c *Core) panicked(target string, reason any) {
	c.metrics.deliveryPanics.Add(1)
	c.Log.Error("delivery panicked", zap.String("target", target), zap.String("reason", fmt.Sprint(reason)))
}

// count returns the number of messages since the process started, without heartbeats.
func (o *Outbox) count() uint64 {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.accepted
}
