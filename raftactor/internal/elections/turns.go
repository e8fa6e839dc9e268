package elections

import (
	"hash/fnv"
	"slices"
)

// turnsPerHeartbeat is how many voters may begin to campaign within a heartbeat interval.
const turnsPerHeartbeat = 3

// Turns schedules the campaigns of a voter when there is no leader. Two candidates in one term would split the votes. So if a leader's process has exited,
// each voter campaigns as soon as it knows, and of those that do so at the same time all but one withdraw. The initial voters of a new group, and the voters after an
// election that failed, campaign one after the other. The zero value schedules none. Times are in ticks.
type Turns struct {
	order     []uint64 // the voters, without the leader that has exited
	self      int      // this voter's place in it
	length    uint64   // of a turn; 0: no campaign is planned
	next, end uint64
	term      uint64
	until     uint64 // another campaign counts as simultaneous with this voter's last one until then
	withdrawn bool   // from the last one
}

// Voters are the voters of a group, as one of them sees them.
type Voters struct {
	Group  string
	IDs    []uint64 // in the same order on each voter
	Self   uint64
	Exited uint64 // the leader whose process has exited, 0 if there was none
	First  uint64 // the voter that has the first turn, or 0
}

// order returns the voters without the exited leader, beginning with one that depends on the group, so that one node doesn't lead all groups.
func (v Voters) order() []uint64 {
	ids := slices.DeleteFunc(slices.Clone(v.IDs), func(id uint64) bool { return id == v.Exited })
	if len(ids) == 0 {
		return nil
	}
	h := fnv.New64a()
	_, _ = h.Write([]byte(v.Group))
	first := len(ids) - int(h.Sum64()%uint64(len(ids))) //nolint:gosec // a group has at most 96 members
	if at := slices.Index(ids, v.First); at >= 0 {
		first = at
	}
	return slices.Concat(ids[first%len(ids):], ids[:first%len(ids)])
}

// Plan schedules campaigns from now on until an election timeout has passed. It returns false if this replica is no voter.
func (t *Turns) Plan(v Voters, now uint64, heartbeat, election int, term uint64) bool {
	order := v.order()
	self := slices.Index(order, v.Self)
	if self < 0 {
		return false
	}
	length := uint64(max(heartbeat/turnsPerHeartbeat, 1))
	*t = Turns{order: order, self: self, length: length, next: now, end: now + uint64(election), term: term}
	if v.Exited == 0 {
		t.next += t.offset()
	}
	return true
}

// offset is the time from the first voter's turn to this one's.
func (t *Turns) offset() uint64 { return uint64(t.self) * t.length } //nolint:gosec // a group has at most 96 members

// Planned reports whether there may be further turns.
func (t *Turns) Planned() bool { return t.length > 0 }

// Due reports whether this voter campaigns now. The turns end when there is a leader, or after an election timeout.
func (t *Turns) Due(now, term uint64, hasLeader bool) bool {
	if t.length == 0 {
		return false
	}
	if hasLeader || now >= t.end {
		*t = Turns{}
		return false
	}
	period := uint64(len(t.order)) * t.length
	if term != t.term { // there is a candidate, which all voters learn at about the same time; its election may take two periods
		t.term, t.next = term, now+2*period+t.offset()
		return false
	}
	if now < t.next {
		return false
	}
	t.next = now + period + t.offset()
	t.until, t.withdrawn = now+t.length, false
	return true
}

// Meet handles the campaign of another voter. log is negative if that voter's log is shorter than this one's, and positive if it is longer: the voter with the shorter log
// can't win. Meet returns false if this voter has just begun to campaign, too, and comes first: then it must not grant the pre-vote. Otherwise it lets a voter that can win
// finish.
func (t *Turns) Meet(now, other uint64, log int) bool {
	if t.length == 0 {
		return true
	}
	if now < t.until && !t.withdrawn {
		switch place := slices.Index(t.order, other); {
		case place > t.self && log <= 0:
			return false
		case place >= 0 && place < t.self && log >= 0:
			t.withdrawn = true
		}
	}
	if log >= 0 {
		t.next = max(t.next, now+t.length)
	}
	return true
}

// Withdrawn reports whether this voter has withdrawn from the campaign that it has just begun, and must ignore the pre-votes that it gets.
func (t *Turns) Withdrawn(now uint64) bool { return t.withdrawn && now < t.until }
