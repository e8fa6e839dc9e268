package slowness

import (
	"cmp"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/leaderrank"
)

const (
	// leastDelay is the smallest delay that is worth an election.
	leastDelay = 5 * time.Millisecond
	// mostOwnCalls bounds the share of a node's own callers, because topics and the key-value store have callers that nobody counts.
	mostOwnCalls = 0.95
	// A successor whose processors would be used to more than fullUse delays its callers by overloadDelay.
	fullUse       = 0.9
	overloadDelay = 500 * time.Millisecond
	// troubledRounds is how many of the newest rounds lie after the start of any trouble that has led to a verdict.
	troubledRounds = often + convictAfter - 1
)

func scale(d time.Duration, by float64) time.Duration { return time.Duration(float64(d) * by) }

// estimate returns what some causes cost the callers of the groups that this node leads, and what another leader would cost them.
//
// A write travels from the caller to the leader and back, and the leader waits for a majority. Trouble with the processor or
// the links delays both trips. But callers on this node make one slow trip wherever the leader is, so they gain nothing from a move.
func (j *Judge) estimate(causes []Cause, peers Peers) leaderrank.Slowness {
	distance := j.distanceToOtherZones(peers)
	own, inZone := j.callShares(peers)
	trips := 2 * (1 - own)
	var delay time.Duration
	for _, c := range causes {
		switch c {
		case Processor: // the node's own work is drawn out, too
			delay = max(delay, scale(j.lateness.frequent(), trips+(1-own)*min(j.used.mean().Seconds(), 1)))
		case Disk:
			delay = max(delay, j.raft.delay(distance+j.quickestSync(c)))
		case LogDisk:
			delay = max(delay, j.logs.delay(distance+j.quickestSync(c)))
		case Delay:
			delay = max(delay, scale(j.linkDelay(), trips))
		case Loss: // a lost packet holds up its stream until it is sent again, and shrinks the congestion window
			delay = max(delay, scale(distance+delayFloor, trips))
		}
	}
	detour, least := scale(distance, inZone), leastDelay
	switch {
	case j.verdict.Yields(): // as with the other limits, so that a node near them doesn't come and go
		detour, least = detour-detour/3, least-least/3
	case !slices.Contains(causes, Processor) || own > 0.5: // a starved node has even less room than its peers, but its own callers wait for it anyway
		delay -= j.crowding()
	}
	if delay < least {
		return leaderrank.Slowness{}
	}
	return leaderrank.Slowness{Delay: delay.Round(time.Millisecond), Detour: detour.Round(time.Millisecond)}
}

// distanceToOtherZones returns the usual round trip to the nearest witness in another zone, or if there is none, in this one.
func (j *Judge) distanceToOtherZones(peers Peers) time.Duration {
	var near, far time.Duration
	for _, t := range j.heard {
		nearest := &far
		if slices.Contains(peers.SameZone, t.Witness) {
			nearest = &near
		}
		if d := j.link(t.Witness).distance; d > 0 && (*nearest == 0 || d < *nearest) {
			*nearest = d
		}
	}
	return cmp.Or(far, near)
}

// callShares returns the shares of all calls that begin on this node, and in its zone. Where there are no counts, all nodes have the same.
func (j *Judge) callShares(peers Peers) (own, inZone float64) {
	const least = 0.01
	own = max(float64(j.calls.mean()), least)
	inZone = own
	all := own
	for _, t := range j.heard {
		calls := max(float64(t.Calls), least)
		if all += calls; slices.Contains(peers.SameZone, t.Witness) {
			inZone += calls
		}
	}
	return min(own/all, mostOwnCalls), inZone / all
}

// quickestSync returns the best time of any witness for the syncs of Raft, or of the logs.
func (j *Judge) quickestSync(c Cause) (quickest time.Duration) {
	for _, t := range j.heard {
		took, isKnown := t.SyncTime, t.Written > 0
		if c == LogDisk {
			took, isKnown = t.Logs.SyncTime, t.Logs.Syncs > 0
		}
		if isKnown && (quickest == 0 || took < quickest) {
			quickest = took
		}
	}
	return quickest
}

// delay returns the mean time for which a write still waits for this disk when a follower has stored it. The write waits
// for the rest of any sync that is under way, and then for its own.
func (d *diskHistory) delay(followerTakes time.Duration) time.Duration {
	var busy time.Duration
	for _, inRound := range d.busy[:troubledRounds] {
		busy += inRound / troubledRounds
	}
	long, chance := d.syncTime.frequent(), min(busy.Seconds(), 1)
	late := d.usualSync.frequent() - followerTakes
	if late >= 0 {
		return late + scale(long/2, chance)
	}
	worst := max(long+late, 0) // only the writes that arrive early in a long sync are late
	return scale(worst/2, chance*float64(worst)/float64(max(long, 1)))
}

// linkDelay returns by how much the best of the bad links is slower than it used to be.
func (j *Judge) linkDelay() (least time.Duration) {
	for _, l := range j.links {
		if d := l.roundTrip.frequent() - l.distance; j.isBad(Delay, l) && (least == 0 || d < least) {
			least = d
		}
	}
	return least
}

// crowding returns how much longer requests would queue if the busiest witness did this node's work as well as its own.
func (j *Judge) crowding() time.Duration {
	use := func(used time.Duration) float64 { return used.Seconds() / float64(j.processors) }
	own, other := use(j.used.mean()), 0.0
	all, calls := own, j.calls.mean()
	for _, t := range j.heard {
		other, all = max(other, use(t.Used)), all+use(t.Used)
		calls += t.Calls
	}
	if own+other > fullUse && other > 1-fullUse {
		return overloadDelay
	}
	queue := func(use float64) float64 { return min(use, fullUse) / (1 - min(use, fullUse)) } // its length, for random arrivals
	turn := scale(time.Second, all/float64(max(calls, j.messages.mean(), j.logs.syncs.mean(), 1)))
	return min(scale(turn, queue(own+other)-queue(own)), overloadDelay)
}

// outweighs reports whether an estimate is so much worse than another that the other nodes should hear of it.
func outweighs(a, b leaderrank.Slowness) bool {
	if a.Yields() != b.Yields() {
		return a.Yields()
	}
	return a.Delay > b.Delay+b.Delay/2
}
