package swim

import "time"

// suspectsToProbeMax bounds the queue of suspects to probe ahead of the regular order.
const suspectsToProbeMax = 8

// probe is the current probe of the failure detector: first a direct ping and, if that
// is not answered in time, pings by helpers and over the main connection.
type probe struct {
	m          *member
	sentAt     time.Duration
	timeoutAt  time.Duration
	endAt      time.Duration
	direct     uint64 // question
	stream     uint64
	indirect   uint64
	helpers    int
	nacks      int
	suspicions []*suspicion // that the ping carried
}

// prober probes one member per period.
type prober struct {
	core     *Core
	current  *probe // in flight, or nil
	timer    *timer // starts the next probe
	order    []*member
	next     int      // position in order
	suspects []uint64 // suspects to probe ahead of the regular order

	signaled    []uint64      // members to probe because of a signal
	afterSignal bool          // the last probe was for one of them
	nextEarly   time.Duration // no probe starts ahead of schedule before this time
}

// add inserts a member at a random place in the rest of the probe order.
func (r *prober) add(m *member) {
	if len(r.order)-r.next > 2*len(r.core.live) {
		return // members that join and leave repeatedly wait for the next shuffle
	}
	r.order = append(r.order, m)
	last := len(r.order) - 1
	at := r.next + r.core.rng.IntN(last-r.next+1)
	r.order[last], r.order[at] = r.order[at], r.order[last]
}

// target returns the member to probe: one whose connection gave a signal, or a suspect
// to probe ahead of the regular order, or the next one of the shuffled order.
func (r *prober) target() *member {
	if m := r.signaledTarget(); m != nil {
		return m
	}
	for len(r.suspects) > 0 {
		id := r.suspects[0]
		r.suspects = r.suspects[1:]
		if m, ok := r.core.byID[id]; ok && m.state == Suspect {
			return m
		}
	}
	for range 2 {
		for r.next < len(r.order) {
			m := r.order[r.next]
			r.order[r.next] = nil
			r.next++
			if m.liveIndex >= 0 {
				return m
			}
		}
		r.order = append(r.order[:0], r.core.live...)
		r.core.rng.Shuffle(len(r.order), func(i, j int) { r.order[i], r.order[j] = r.order[j], r.order[i] })
		r.next = 0
	}
	return nil
}

func (r *prober) schedule(at time.Duration) {
	r.timer = r.core.timers.add(at, true, r.start)
}

// start starts the next probe.
func (r *prober) start(now time.Duration) {
	m := r.target()
	if m == nil {
		r.schedule(now + r.core.cfg.ProtocolPeriod)
		return
	}
	p := &probe{
		m:         m,
		sentAt:    now,
		timeoutAt: now + r.core.awareness.scale(r.core.cfg.ProbeTimeout),
		endAt:     now + r.core.awareness.scale(r.core.cfg.ProtocolPeriod),
	}
	r.current = p
	r.core.stats.Probes++
	// The request lasts longer than ProbeTimeout, so that a late ack still counts.
	p.direct = r.core.requests.start(p.endAt, []uint64{m.rec.ID}, func(at time.Duration, from Peer, a response) { r.onResponse(at, p, from, a, p.direct) })
	doubts, of := r.core.suspicions.forPing(m.rec.ID)
	p.suspicions = of
	updates, bytes := r.core.gossiper.piggyback(m.rec.ID, doubts)
	r.core.send(m.rec.Peer(), Datagram, &Ping{Seq: p.direct, Target: m.rec.ID, Generation: m.rec.Generation, Updates: updates}, bytes)
	r.core.timers.add(p.timeoutAt, true, func(at time.Duration) { r.askHelpers(at, p) })
}

// askHelpers pings the target over the main connection and through helpers after
// the direct ping was not answered in time.
func (r *prober) askHelpers(now time.Duration, p *probe) {
	if r.current != p {
		return
	}
	r.core.stats.ProbesMissed++
	target := p.m.rec
	p.stream = r.core.requests.start(p.endAt, []uint64{target.ID}, func(at time.Duration, from Peer, a response) { r.onResponse(at, p, from, a, p.stream) })
	r.core.send(target.Peer(), Stream, &Ping{Seq: p.stream, Target: target.ID, Generation: target.Generation, Stream: true}, 0)

	helpers := r.core.randomLive(r.core.cfg.IndirectProbes, func(m *member) bool { return m != p.m && m.state == Alive })
	if len(helpers) == 0 {
		return
	}
	ids := make([]uint64, len(helpers))
	for i, h := range helpers {
		ids[i] = h.rec.ID
	}
	p.helpers = len(helpers)
	p.indirect = r.core.requests.start(p.endAt, ids, func(at time.Duration, from Peer, a response) { r.onResponse(at, p, from, a, p.indirect) })
	for _, h := range helpers {
		updates, bytes := r.core.gossiper.piggyback(h.rec.ID, nil)
		r.core.send(h.rec.Peer(), Datagram, &PingReq{Seq: p.indirect, Target: target.ID, Generation: target.Generation, Updates: updates}, bytes)
	}
}

// onResponse handles a response to any of a probe's three requests.
func (r *prober) onResponse(now time.Duration, p *probe, from Peer, a response, seq uint64) {
	if r.current != p {
		return
	}
	switch a.kind {
	case acked:
		switch seq {
		case p.direct:
			r.measure(p.m, now-p.sentAt)
			for _, s := range p.suspicions {
				s.checked = true
			}
		case p.stream:
			r.core.stats.ProbesByStream++
		default:
			r.core.stats.ProbesByHelpers++
		}
		r.end(p)
		r.core.awareness.add(-1)
	case nacked:
		r.core.stats.Nacks++
		p.nacks++
	case mismatched:
		if r.core.conflicts.adoptSuccessor(now, from, p.m, a.record) {
			r.end(p)
		}
	case timedOut:
		if seq == p.direct {
			r.fail(now, p)
		}
	}
}

// fail ends a probe that was not answered. If no helper has answered either, this
// node itself is probably unhealthy, and its awareness score rises. One nack shows that
// it sends and receives in time. Lifeguard counts each missing nack, but the other helpers
// may have died with the target, and slower probes would then only delay the verdicts.
func (r *prober) fail(now time.Duration, p *probe) {
	r.end(p)
	r.core.stats.ProbesFailed++
	if p.nacks == 0 {
		r.core.isolation.failedProbes++
		r.core.awareness.add(max(p.helpers, 1))
	}
	r.core.isolation.check(now)
	if p.m.state.live() && p.m.liveIndex >= 0 {
		r.core.suspicions.add(now, p.m, []uint64{r.core.self.rec.ID})
	}
}

// end cancels the remaining requests and schedules the next probe one period after
// the start of this one.
func (r *prober) end(p *probe) {
	r.current = nil
	r.core.requests.cancel(p.direct)
	r.core.requests.cancel(p.stream)
	r.core.requests.cancel(p.indirect)
	r.schedule(p.endAt)
}

// measure updates the smoothed round trip time with weight 1/8, as TCP does.
func (r *prober) measure(m *member, rtt time.Duration) {
	r.core.stats.ProbesAcked++
	r.core.stats.LastRTT = rtt
	if m.rtt == 0 {
		m.rtt = rtt
	} else {
		m.rtt += (rtt - m.rtt) / 8
	}
}

// onPing answers pings for this process, and sends its record in reply to pings for an
// earlier one.
func (c *Core) onPing(now time.Duration, from Peer, msg *Ping) {
	c.applyAll(now, from, msg.Updates, gossiped)
	path := Datagram
	if msg.Stream {
		path = Stream
	}
	switch me := c.self.rec; {
	case msg.Target != me.ID:
		c.stats.Refused.Unsolicited++
	case msg.Generation != me.Generation:
		bytes := me.bytes()
		if bytes > c.budget() {
			path = Stream
		}
		c.send(from, path, &Mismatch{Seq: msg.Seq, Record: me}, bytes)
	default:
		updates, bytes := c.gossiper.piggyback(from.ID, c.gossiper.refutations(msg.Updates))
		c.send(from, path, &Ack{Seq: msg.Seq, Digest: c.digest, Updates: updates}, bytes)
	}
}

// onAck passes the ack to its request and compares the sender's digest.
func (c *Core) onAck(now time.Duration, from Peer, msg *Ack) {
	c.applyAll(now, from, msg.Updates, gossiped)
	c.requests.respond(now, from, msg.Seq, response{kind: acked})
	if msg.Digest != 0 {
		c.syncer.compareDigest(now, from, msg)
	}
}
