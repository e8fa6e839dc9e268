package swim

import "time"

// source is the way by which an update arrived.
type source uint8

const (
	gossiped source = iota
	// synced: in a synchronisation. A dead member then counts as a suspect, so that it
	// can refute an outdated update.
	synced
	// inBulk: as synced, but one of so many that they are not gossiped further.
	inBulk
)

// applyAll applies a peer's updates.
func (c *Core) applyAll(now time.Duration, from Peer, updates []Update, how source) {
	for i := range updates {
		c.apply(now, from, &updates[i], how)
	}
}

// apply applies one update if it is valid and newer, and reports whether it changed
// anything.
func (c *Core) apply(now time.Duration, from Peer, u *Update, how source) bool {
	if !u.wellFormed() {
		c.stats.Refused.Malformed++
		return false
	}
	if u.ID == c.self.rec.ID {
		c.refute(now, from, u)
		return false
	}
	m, known := c.byID[u.ID]
	if !known {
		return c.addMember(now, from, u, how)
	}
	if u.Record != nil && u.Record.DirectoryID != m.rec.DirectoryID {
		return c.conflicts.resolve(now, from, m, u)
	}
	switch order := compareVersion(u.Generation, u.Incarnation, m.rec.Generation, m.rec.Incarnation); {
	case order < 0:
		return false
	case order > 0 && u.Record == nil:
		c.fetch(now, from, m)
		return false
	case order > 0:
		return c.takeRecord(now, from, m, u, how)
	}
	return c.takeState(now, from, m, u, how)
}

// addMember adds an unknown member. Updates that say that an unknown member is dead or
// has left are ignored.
func (c *Core) addMember(now time.Duration, from Peer, u *Update, how source) bool {
	if u.Record == nil || !u.State.live() {
		return false
	}
	if len(c.byID) >= c.cfg.MembersMax {
		c.stats.Refused.TableFull++
		return false
	}
	certificate, ok := c.verifier.verify(now, nil, u.Record)
	if !ok {
		return false
	}
	m := &member{rec: u.Record, certificate: certificate, state: Alive, since: now, replaces: u.Replaces}
	c.insert(m)
	c.list(m)
	c.rehash(m, true)
	c.prober.add(m)
	c.emit(Event{Kind: Joined, Member: m.view()})
	if how != inBulk {
		c.gossiper.spread(now, m)
	}
	if u.State == Suspect {
		c.suspicions.add(now, m, c.accusersOf(from, u))
	}
	return true
}

// takeRecord takes over a newer record and its state.
func (c *Core) takeRecord(now time.Duration, from Peer, m *member, u *Update, how source) bool {
	certificate, ok := c.verifier.verify(now, m, u.Record)
	if !ok {
		return false
	}
	old, was := m.rec, m.state
	c.suspicions.clear(m)
	m.rec, m.certificate, m.fetched, m.accusers = u.Record, certificate, false, nil
	if u.Replaces != "" {
		m.replaces = u.Replaces
	}
	fresh := m.rec.Generation > old.Generation || m.rec.DirectoryID != old.DirectoryID
	switch {
	case u.State == Left:
		c.setState(now, m, Left, Departed)
	case u.State == Dead && (how == gossiped || !was.live()):
		c.setState(now, m, Dead, Died)
		m.accusers = c.accusersOf(from, u)
	default:
		kind := Recovered
		if fresh || was == Left {
			kind = Joined
		}
		switch {
		case was != Alive:
			c.setState(now, m, Alive, kind)
			c.prober.add(m)
		case fresh:
			c.emit(Event{Kind: Joined, Member: m.view()})
		case !sameContent(old, m.rec):
			c.emit(Event{Kind: Updated, Member: m.view()})
		}
	}
	c.rehash(m, m.state.live())
	if how != inBulk || m.state != Alive {
		c.gossiper.spread(now, m)
	}
	if u.State == Suspect || u.State == Dead && m.state == Alive {
		c.suspicions.add(now, m, c.accusersOf(from, u))
	}
	return true
}

// takeState takes over a state that supersedes the known one at the same generation and
// incarnation.
func (c *Core) takeState(now time.Duration, from Peer, m *member, u *Update, how source) bool {
	switch {
	case u.State == Suspect && m.state.live(), u.State == Dead && how != gossiped && m.state.live():
		c.suspicions.add(now, m, c.accusersOf(from, u))
		return false
	case u.State <= m.state:
		return false
	case u.State == Dead:
		c.setState(now, m, Dead, Died)
		m.accusers = c.accusersOf(from, u)
	case u.State == Left:
		certificate, ok := c.verifier.verify(now, m, u.Record)
		if !ok {
			return false
		}
		m.rec, m.certificate = u.Record, certificate
		c.setState(now, m, Left, Departed)
	}
	c.gossiper.spread(now, m)
	return true
}

// accusersOf returns the accusers in an update that are members, or its sender if there
// are none.
func (c *Core) accusersOf(from Peer, u *Update) []uint64 {
	accusers := make([]uint64, 0, len(u.Accusers))
	for _, id := range u.Accusers {
		if m, known := c.byID[id]; known && id != u.ID && m.state != Left {
			accusers = append(accusers, id)
		}
	}
	if len(accusers) == 0 {
		accusers = append(accusers, from.ID)
	}
	return accusers
}

// refute answers updates about this node: it raises the incarnation to refute a
// suspicion, and reports other processes that use its id.
func (c *Core) refute(now time.Duration, from Peer, u *Update) {
	me := c.self.rec
	if u.Record != nil && u.Record.DirectoryID != me.DirectoryID {
		c.conflicts.reportDuplicateID(u.Record)
		return
	}
	switch {
	case u.Generation > me.Generation:
		c.conflicts.reportDuplicateID(u.Record)
		if u.State == Dead || u.State == Left {
			// The other process with this node's id is gone: announce this one.
			c.syncer.start(now, from, false)
		}
		return
	case u.Generation < me.Generation || u.Incarnation < me.Incarnation:
		return
	case u.Incarnation == me.Incarnation && u.State == Alive, c.leave != nil:
		return
	}
	if u.Incarnation > me.Incarnation && !c.verifier.signedBySelf(now, u.Record) {
		c.stats.Refused.DuplicateID++
		return
	}
	if u.State != Alive {
		c.awareness.add(1)
	}
	c.stats.Refutations++
	rec := me.clone()
	rec.Incarnation = u.Incarnation + 1
	_ = c.publish(now, rec) // counted
}

// signedBySelf reports whether r is a record that this node signed. An update with a higher incarnation than this node's current one must
// contain such a record, made before a restart. Without it, another member has invented the incarnation.
func (v *verifier) signedBySelf(now time.Duration, r *Record) bool {
	if r == nil {
		return false
	}
	_, ok := v.verify(now, v.core.self, r)
	return ok
}

// fetch asks the sender of an accusation for the record that it rests on.
func (c *Core) fetch(now time.Duration, from Peer, m *member) {
	if m.fetched && now-m.fetchedAt < c.cfg.ProtocolPeriod {
		return
	}
	m.fetched, m.fetchedAt = true, now
	c.send(from, Stream, &SyncRecords{Wants: []uint64{m.rec.ID}, Last: true}, 0)
}

// newUpdate returns an update with what this node knows about a member. full adds the record even
// if the state is Suspect or Dead.
func newUpdate(m *member, full bool) Update {
	u := Update{
		ID: m.rec.ID, Generation: m.rec.Generation, Incarnation: m.rec.Incarnation,
		State: m.state, Replaces: m.replaces,
	}
	if full || m.state == Alive || m.state == Left {
		u.Record = m.rec
	} else {
		u.Replaces = ""
	}
	switch {
	case m.suspicion != nil:
		u.Accusers = append([]uint64(nil), m.suspicion.accusers...)
	case m.state == Dead:
		u.Accusers = m.accusers
	}
	return u
}

// spread queues what this node now says about a member.
func (g *gossiper) spread(now time.Duration, m *member) {
	u := newUpdate(m, false)
	g.queue.drop(u.ID)
	g.largeQueue.drop(u.ID)
	if u.bytes() > g.core.budget() {
		g.largeQueue.put(u)
	} else {
		g.queue.put(u)
	}
	g.arm(now)
}
