package swim

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"time"
)

// Core is one node's side of the protocol. Create it with New and call Start
// once. All inputs take readings of the same monotonic clock.
type Core struct {
	cfg Config
	rng *rand.Rand
	out Output

	table
	self      *member
	timers    timers
	awareness awareness
	stats     Stats
	relays    int // pings on behalf of other nodes in flight

	// The parts of the protocol, each in a file of its own.
	requests   requests
	verifier   verifier
	prober     prober
	suspicions suspicions
	isolation  isolation
	gossiper   gossiper
	syncer     syncer
	conflicts  conflicts
	joiner     joiner

	leave *leave
	left  bool
}

// New returns a Core for the node that self describes. The node's incarnation
// continues from the given one. rng is the only source of randomness.
func New(cfg Config, self Record, rng *rand.Rand) (*Core, error) {
	errs := []error{cfg.Validate()}
	if err := self.Validate(); err != nil {
		errs = append(errs, fmt.Errorf("swim: this node's record: %w", err))
	}
	if self.Left {
		errs = append(errs, errors.New("swim: this node's record says that it left: start it with a new generation"))
	}
	if rng == nil {
		errs = append(errs, errors.New("swim: no random source: pass a seeded one"))
	}
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	c := &Core{cfg: cfg, rng: rng, table: newTable(), awareness: awareness{max: cfg.AwarenessMax}}
	c.requests = requests{core: c, pending: make(map[uint64]*pendingRequest), seq: uint64(rng.Uint32())}
	c.verifier = verifier{core: c}
	c.prober = prober{core: c}
	c.suspicions = suspicions{core: c}
	c.isolation = isolation{core: c}
	c.gossiper = gossiper{core: c, queue: newBroadcasts(), largeQueue: newBroadcasts()}
	c.syncer = syncer{
		core: c, pause: cfg.SyncInterval, digestPause: 2 * cfg.ProtocolPeriod,
		skipped: syncsSkippedMax, // the first one is never skipped
	}
	c.conflicts = conflicts{core: c, probes: make(map[uint64]*conflictProbe)}
	c.joiner = joiner{core: c}

	rec := self.clone()
	c.self = &member{rec: rec, state: Alive}
	if err := c.verifier.sign(rec); err != nil {
		return nil, err
	}
	c.insert(c.self)
	c.rehash(c.self, true)
	return c, nil
}

// Start begins to probe and to synchronise, each at a random point of its first
// interval, so that nodes that start together spread their load.
func (c *Core) Start(now time.Duration) Output {
	c.self.since, c.isolation.lastHeard, c.syncer.last = now, now, now
	c.prober.schedule(now + c.randomUpTo(c.cfg.ProtocolPeriod))
	c.timers.add(now+c.randomUpTo(c.cfg.HealInterval), false, c.heal)
	c.syncer.timer = c.timers.add(now+c.jitter(c.syncer.pause), false, c.syncer.next)
	return c.takeOutput()
}

// Tick runs the timers that are due. Call it at Output.Wake or as soon after as
// possible. If a call is late by ProbeTimeout or more, this node was stalled: the
// awareness score rises, and all timers that could declare another member dead are
// postponed by the length of the stall, because the answers may still be queued.
func (c *Core) Tick(now time.Duration) Output {
	if due := c.timers.due(); due >= 0 && now-due >= c.cfg.ProbeTimeout {
		late := now - due + c.cfg.ProbeTimeout
		c.stats.Stalls++
		c.awareness.add(1)
		c.isolation.lastHeard += late
		c.timers.postpone(late)
		for _, m := range c.suspicions.members {
			m.suspicion.start += late // a confirmation computes the deadline from start
		}
	}
	for t := c.timers.pop(now); t != nil; t = c.timers.pop(now) {
		t.fire(now)
	}
	return c.takeOutput()
}

// Receive handles a message whose sender the transport has authenticated. Invalid
// content is refused and counted in Stats.Refused.
func (c *Core) Receive(now time.Duration, from Peer, msg Message) Output {
	if c.left || msg == nil {
		return c.takeOutput()
	}
	c.stats.Received++
	if from.ID == 0 || from.ID == c.self.rec.ID {
		c.conflicts.receiveFromOwnID(from, msg)
		return c.takeOutput()
	}
	c.isolation.noteReceived(now)
	switch m := msg.(type) {
	case *Ping:
		c.onPing(now, from, m)
	case *Ack:
		c.onAck(now, from, m)
	case *Mismatch:
		c.requests.respond(now, from, m.Seq, response{kind: mismatched, record: m.Record})
	case *PingReq:
		c.onPingReq(now, from, m)
	case *Nack:
		c.requests.respond(now, from, m.Seq, response{kind: nacked})
	case *Gossip:
		c.applyAll(now, from, m.Updates, gossiped)
	case *SyncRequest:
		c.syncer.onSyncRequest(now, from, m)
	case *SyncEqual:
		c.syncer.onSyncEqual()
	case *SyncBuckets:
		c.syncer.onSyncBuckets(from, m)
	case *SyncSummary:
		c.syncer.onSyncSummary(from, m)
	case *SyncRecords:
		c.syncer.onSyncRecords(now, from, m)
	case *LeaveNotice:
		c.onLeaveNotice(now, from, m)
	case *LeaveAck:
		c.requests.respond(now, from, m.Seq, response{kind: acked})
	case *ConflictNotice:
		c.conflicts.onConflictNotice(m)
	}
	c.verifier.finishMessage(from)
	return c.takeOutput()
}

// UpdateTags replaces this node's tags and spreads the new record.
func (c *Core) UpdateTags(now time.Duration, tags map[string]string) (Output, error) {
	if err := ValidateTags(tags); err != nil {
		return c.takeOutput(), fmt.Errorf("swim: tags refused: %w", err)
	}
	if c.leave != nil || c.left {
		return c.takeOutput(), errors.New("swim: tags refused: this node is leaving")
	}
	rec := c.self.rec.clone()
	rec.Tags = maps.Clone(tags)
	rec.Incarnation++
	if err := c.publish(now, rec); err != nil {
		return c.takeOutput(), err
	}
	c.emit(Event{Kind: Updated, Member: c.self.view()})
	return c.takeOutput(), nil
}

// publish signs rec, makes it this node's own record, and spreads it.
func (c *Core) publish(now time.Duration, rec *Record) error {
	if err := c.verifier.sign(rec); err != nil {
		c.stats.SignFailures++
		return err
	}
	c.self.rec = rec
	if rec.Left {
		c.self.state, c.self.since = Left, now
	}
	c.rehash(c.self, !rec.Left)
	c.gossiper.spread(now, c.self)
	return nil
}

// takeOutput returns the collected effects.
func (c *Core) takeOutput() Output {
	out := c.out
	c.out = Output{}
	out.Wake = c.timers.due()
	return out
}

func (c *Core) emit(e Event) { c.out.Events = append(c.out.Events, e) }

// send adds a message to the output; bytes is the size of its updates.
func (c *Core) send(to Peer, path Path, msg Message, bytes int) {
	if path == Datagram {
		c.stats.SentDatagrams++
		c.stats.SentBytes += uint64(headBytes + bytes)
	} else {
		c.stats.SentStreams++
	}
	c.out.Sends = append(c.out.Sends, Send{To: to, Path: path, Message: msg})
}

// budget is the number of bytes that updates may take in a datagram.
func (c *Core) budget() int { return c.cfg.PacketBytes - c.cfg.EnvelopeBytes - headBytes }

// randomUpTo returns a random duration in (0, d].
func (c *Core) randomUpTo(d time.Duration) time.Duration {
	return 1 + time.Duration(c.rng.Int64N(int64(d)))
}

// jitter returns a random duration in [0.75 d, 1.25 d).
func (c *Core) jitter(d time.Duration) time.Duration {
	return d*3/4 + time.Duration(c.rng.Int64N(int64(d/2)))
}
