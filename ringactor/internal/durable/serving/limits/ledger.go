package limits

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/pacing/priority"
)

const (
	// PoolLease is how long a node may use its permits, counted from when it sent the last Exchange that was answered.
	PoolLease = 10 * time.Second
	// Lease is how long the ledger counts a node's permits as taken after the node's last Exchange. It exceeds
	// PoolLease, so that the node's attempts have time to end.
	Lease = PoolLease + 2*time.Second
	// Authority is how long a limiter may grant permits after it has last confirmed that the limit's note in the
	// metadata is still its own.
	Authority = 3 * time.Second
	// silence is the time without an Exchange after which permits are no longer set aside for a node.
	silence = 2500 * time.Millisecond
)

// Ledger allocates the permits of one limit to the nodes of the cluster. It never offers a permit that
// would exceed the limit's slots or rate. A free permit is first set aside for a node as an offer, and
// the node's next Exchange collects it.
//
// A permit takes a slot until its node stops reporting it. It takes a start of the rate until the node reports that it
// has used it or given it back. Only then does a start enter the window, so that delays on the way can't bring starts
// closer together than the rate allows.
type Ledger struct {
	declared, override Rule
	holders            []*holder // sorted by node id
	tenants            map[uint64]*tenant
	window             Window
	// unsure says that the rate's window may lack some starts of attempts, because a node has failed together with a limiter.
	unsure bool
	turns  uint64
	saving saving
}

// holder is the ledger's record of a node that has a lease, and so may hold permits.
type holder struct {
	node, incarnation uint64
	declared          Rule
	heard             time.Duration
	// awaited is set while the ledger knows the node only from the stored note. Until the node reports, it may hold any
	// number of permits.
	awaited bool
	// listed is set once the stored note names this node. Until then the node gets no permit, because the next limiter
	// wouldn't wait for it.
	listed bool

	shares    []*share
	held      int // the node's permits, including those offered but not collected
	offered   int
	unsettled int // permits that may have been used since its last report
	started   uint64
	waiting   uint64
}

// share counts the permits that one node holds and wants for one tenant. wanted includes offered.
type share struct {
	holder                *holder
	tenant                *tenant
	held, offered, wanted int
	turn                  uint64
	stale                 bool // the report that is being read hasn't mentioned this share
}

type tenant struct {
	priority.Slot
	id     uint64
	held   int // the tenant's permits, including those offered but not collected
	shares []*share
	rank   int
	turn   uint64
}

func (t *tenant) Before(o *tenant) bool {
	return cmp.Or(cmp.Compare(t.rank, o.rank), cmp.Compare(t.turn, o.turn)) < 0
}

// Rule returns the limit's values that are in force: the declared ones, with an operator's overrides.
func (l *Ledger) Rule() Rule { return l.declared.With(l.override) }

// Override changes the values that an operator has set. Attempts that are running go on.
func (l *Ledger) Override(m *Override) {
	if m.GetReplace() {
		l.override = Rule{}
	}
	l.override = l.override.With(m.GetValues().Rule())
	l.saving.changes++
}

// Exchange takes a node's report, and returns its new permits.
func (l *Ledger) Exchange(m *Exchange, now time.Duration) *Grant {
	h := l.holder(m.GetNode())
	if h != nil && h.incarnation != m.GetIncarnation() { // its process has ended, and its attempts with it
		l.remove(h, now)
		h = nil
	}
	if h == nil && m.GetLeaving() {
		l.declare(m.GetDeclared().Rule())
		return &Grant{}
	}
	if h == nil {
		h = &holder{node: m.GetNode(), incarnation: m.GetIncarnation(), started: m.GetStarted()}
		l.holders = append(l.holders, h)
		slices.SortFunc(l.holders, func(a, b *holder) int { return cmp.Compare(a.node, b.node) })
		l.saving.changes++
	}
	h.declared, h.heard, h.awaited, h.waiting = m.GetDeclared().Rule(), now, false, m.GetWaiting()
	l.declare(h.declared)
	l.record(m.GetStarted()-h.started, now)
	h.started, h.unsettled = m.GetStarted(), int(m.GetUnused())
	l.setShares(h, m.GetShares())
	if m.GetLeaving() {
		l.remove(h, now)
	}
	l.Advance(now)
	return l.collect(h, m.GetMore())
}

func (l *Ledger) holder(node uint64) *holder {
	if i, found := slices.BinarySearchFunc(l.holders, node, func(h *holder, node uint64) int { return cmp.Compare(h.node, node) }); found {
		return l.holders[i]
	}
	return nil
}

// declare sets the limit to the strictest values that the nodes' programs declare. They may differ during a deployment.
func (l *Ledger) declare(r Rule) {
	var strictest Rule
	for _, h := range l.holders {
		strictest = strictest.stricter(h.declared)
	}
	if r = cmp.Or(strictest, r); r != l.declared {
		l.declared = r
		l.saving.changes++
	}
}

// record counts starts of attempts against the limit's rate.
func (l *Ledger) record(starts uint64, now time.Duration) {
	if r := l.Rule(); r.Starts > 0 && starts > 0 {
		l.window.Add(stampFor(now, r.Per), int(min(starts, uint64(r.Starts))))
		l.saving.starts = true
	}
}

// remove forgets a node whose attempts have ended. All permits that the node hasn't accounted for count as used.
func (l *Ledger) remove(h *holder, now time.Duration) {
	l.record(uint64(h.unsettled), now)
	l.setShares(h, nil)
	l.holders = slices.DeleteFunc(l.holders, func(o *holder) bool { return o == h })
	l.unsure = l.unsure || h.awaited
	l.saving.changes++
}

// setShares replaces the numbers of permits that a node holds and wants for each tenant. A tenant that is still listed
// keeps its place in line.
func (l *Ledger) setShares(h *holder, reported []*Share) {
	for _, s := range h.shares {
		s.stale = true
	}
	for _, m := range reported {
		s := l.share(h, m.GetTenant())
		s.stale, s.wanted = false, int(m.GetWanted())
		s.set(int(m.GetHeld()), min(s.offered, s.wanted))
	}
	h.shares = slices.DeleteFunc(h.shares, func(s *share) bool {
		if t := s.tenant; s.stale {
			s.set(0, 0)
			t.shares = slices.DeleteFunc(t.shares, func(o *share) bool { return o == s })
			if len(t.shares) == 0 {
				delete(l.tenants, t.id)
			}
		}
		return s.stale
	})
}

func (l *Ledger) share(h *holder, id uint64) *share {
	t := l.tenants[id]
	if t == nil {
		t = &tenant{id: id, turn: l.nextTurn()}
		l.tenants[id] = t
	}
	if i := slices.IndexFunc(t.shares, func(s *share) bool { return s.holder == h }); i >= 0 {
		return t.shares[i]
	}
	s := &share{holder: h, tenant: t, turn: l.nextTurn()}
	t.shares, h.shares = append(t.shares, s), append(h.shares, s)
	return s
}

func (l *Ledger) nextTurn() uint64 {
	l.turns++
	return l.turns
}

// set changes the counts of a share, and updates the totals of its node and its tenant.
func (s *share) set(held, offered int) {
	change := held + offered - s.held - s.offered
	s.tenant.held += change
	s.holder.held += change
	s.holder.offered += offered - s.offered
	s.held, s.offered = held, offered
}

// collect grants a node the permits that were set aside for it.
func (l *Ledger) collect(h *holder, withFull bool) *Grant {
	g, perTenant := &Grant{}, l.perTenant()
	for _, s := range h.shares {
		if s.offered > 0 {
			g.Permits = append(g.Permits, &Permits{Tenant: s.tenant.id, Count: uint32(s.offered)})
			h.unsettled += s.offered
			s.wanted -= s.offered
			s.set(s.held+s.offered, 0)
		}
		if withFull && s.tenant.held >= perTenant {
			g.Full = append(g.Full, s.tenant.id)
		}
	}
	return g
}

func (l *Ledger) perTenant() int { return cmp.Or(l.Rule().PerTenant, MaxRunning) }

// Advance ends the leases that have lapsed, and offers the permits that are free.
func (l *Ledger) Advance(now time.Duration) {
	for _, h := range slices.Clone(l.holders) {
		switch {
		case now >= h.heard+Lease:
			l.remove(h, now)
		case now >= h.heard+silence:
			for _, s := range h.shares {
				s.wanted = 0
				s.set(s.held, 0)
			}
		}
	}
	if slices.ContainsFunc(l.holders, func(h *holder) bool { return h.awaited }) {
		return
	}
	r := l.Rule()
	if l.unsure {
		l.window.fill(now, r)
		l.unsure = false
		l.saving.changes++
	}
	slots, starts := cmp.Or(r.Running, MaxRunning), cmp.Or(r.Starts, math.MaxInt32)-l.window.Count(now, r.Per)
	for _, h := range l.holders {
		slots, starts = slots-h.held, starts-h.unsettled-h.offered
	}
	if room := min(slots, starts); room > 0 {
		l.offer(room, slots <= starts)
	}
}

// offer distributes free permits among the waiting tenants. If concurrency is the tighter bound, each permit goes to
// the tenant that holds the fewest. If the rate is, tenants simply take turns: a tenant with slow attempts would
// otherwise leave the whole rate to a tenant with quick attempts.
func (l *Ledger) offer(room int, bySlots bool) {
	var waiting priority.Queue[*tenant]
	perTenant := l.perTenant()
	enqueue := func(t *tenant) {
		if t.held >= perTenant || waiting.Contains(t) || t.nextShare() == nil {
			return
		}
		t.rank = 0
		if bySlots {
			t.rank = t.held
		}
		waiting.Push(t)
	}
	for _, h := range l.holders {
		for _, s := range h.shares {
			enqueue(s.tenant)
		}
	}
	for ; room > 0 && waiting.Len() > 0; room-- {
		t := waiting.First()
		waiting.Remove(t)
		s := t.nextShare()
		s.set(s.held, s.offered+1)
		t.turn = l.nextTurn()
		s.turn = t.turn
		enqueue(t)
	}
}

// nextShare returns the share of the node that gets the tenant's next permit, or nil if no node is waiting for one.
func (t *tenant) nextShare() (next *share) {
	for _, s := range t.shares {
		if s.wanted > s.offered && s.holder.listed && (next == nil || s.turn < next.turn) {
			next = s
		}
	}
	return next
}

// HasOffers reports whether an Exchange of a node would get permits.
func (l *Ledger) HasOffers(node uint64) bool {
	h := l.holder(node)
	return h != nil && h.offered > 0
}

// IsIdle reports whether no node has a lease.
func (l *Ledger) IsIdle() bool { return len(l.holders) == 0 }

// NextStarts returns when the oldest start leaves the rate's window. It reports false if the window is empty.
func (l *Ledger) NextStarts(now time.Duration) (at time.Duration, ok bool) {
	per := l.Rule().Per
	if l.window.Count(now, per) == 0 {
		return 0, false
	}
	return l.window.ShrinksAt(per), true
}

// Usage describes the limit for operators.
func (l *Ledger) Usage(now time.Duration) *Usage {
	u := &Usage{Declared: l.declared.Values(), Override: l.override.Values(), Tenants: uint32(len(l.tenants)), Starts: uint32(l.window.Count(now, l.Rule().Per))}
	for _, h := range l.holders {
		u.Running += uint32(h.held - h.offered)
		u.Waiting += h.waiting
		if h.awaited {
			u.Awaited = append(u.Awaited, h.node)
		}
	}
	return u
}
