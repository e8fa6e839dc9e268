package swim

import "time"

// gossiper spreads updates.
type gossiper struct {
	core       *Core
	queue      *broadcasts // updates that fit into a datagram
	largeQueue *broadcasts // updates that need a stream
	timer      *timer
	next       time.Duration // no round starts before this time
}

// arm schedules a gossip round, immediately if the last one was at least
// GossipInterval ago: then an update crosses a quiet cluster in a few network
// latencies instead of a few intervals. The number of rounds stays the same.
func (g *gossiper) arm(now time.Duration) {
	if g.timer == nil {
		g.timer = g.core.timers.add(max(now, g.next), false, g.round)
	}
}

// round sends one round: to each of GossipFanout random members a datagram
// full of the least sent updates, and those too large for that on a stream.
// A quiet node arms no timer.
func (g *gossiper) round(now time.Duration) {
	g.timer = nil
	g.next = now + g.core.cfg.GossipInterval
	if g.queue.len()+g.largeQueue.len() == 0 {
		return
	}
	limit := g.core.cfg.retransmitLimit(g.core.liveCount())
	for _, m := range g.core.randomLive(g.core.cfg.GossipFanout, nil) {
		updates, left := g.queue.pick(nil, g.core.budget(), limit)
		if len(updates) > 0 {
			g.core.send(m.rec.Peer(), Datagram, &Gossip{Updates: updates}, g.core.budget()-left)
		}
		if large, _ := g.largeQueue.pick(nil, syncPartBytes, limit); len(large) > 0 {
			g.core.stats.LargeUpdates += uint64(len(large))
			g.core.send(m.rec.Peer(), Stream, &Gossip{Updates: large}, 0)
		}
	}
	g.arm(now)
}

// piggyback picks the updates to attach to a probe message to a node: first a
// suspicion of that node itself, so that it can refute it (Lifeguard's buddy
// system), then the given ones, then those sent least often.
func (g *gossiper) piggyback(to uint64, first []Update) ([]Update, int) {
	budget := g.core.budget()
	var updates []Update
	if m, ok := g.core.byID[to]; ok && (m.state == Suspect || m.state == Dead) && !g.core.isolation.isolated {
		first = append([]Update{newUpdate(m, false)}, first...)
	}
	for i := range first {
		if n := first[i].bytes(); n <= budget {
			budget -= n
			updates = append(updates, first[i])
		}
	}
	if g.queue.len() > 0 {
		updates, budget = g.queue.pick(updates, budget, g.core.cfg.retransmitLimit(g.core.liveCount()))
	}
	return updates, g.core.budget() - budget
}

// refutations returns newer records for the suspicions in a ping that this node
// knows to be out of date.
func (g *gossiper) refutations(told []Update) []Update {
	var better []Update
	for i := range told {
		u := &told[i]
		m, known := g.core.byID[u.ID]
		if known && (u.State == Suspect || u.State == Dead) && m.state == Alive && len(better) < suspicionsPerPingMax &&
			compareVersion(u.Generation, u.Incarnation, m.rec.Generation, m.rec.Incarnation) < 0 {
			better = append(better, newUpdate(m, true))
		}
	}
	return better
}
