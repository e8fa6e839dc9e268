package limits

import (
	"container/list"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"sync"
	"time"
)

const (
	// maxWanting bounds the tenants for which one Exchange asks. The others wait for their turn in the pool.
	maxWanting = 512
	// collectWithin is how long a partition's server, which may be busy or blocked, has to collect its permits before
	// the pool takes them back.
	collectWithin = time.Second
)

// Pools holds a node's [Pool] for each limit. The zero value is empty. Safe for concurrent use.
type Pools struct {
	mu  sync.Mutex
	all []*Pool
}

// Of returns the pool of a limit.
func (ps *Pools) Of(limit Limit) *Pool {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if i := slices.IndexFunc(ps.all, func(p *Pool) bool { return p.Name == limit.Name }); i >= 0 {
		return ps.all[i]
	}
	p := &Pool{Limit: limit, tenants: map[uint64]*account{}}
	ps.all = append(ps.all, p)
	return p
}

// Drain stops the pools from asking for permits, and reports whether any pool still has a lease.
func (ps *Pools) Drain() (leased bool) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for _, p := range ps.all {
		leased = p.drain() || leased
	}
	return leased
}

// Pool holds one node's permits for one limit, and hands them to the partitions whose activities wait. Permits are
// valid only until the node's lease ends, and their attempts are cancelled then. They belong to the node, so a move of
// a partition doesn't affect them. Safe for concurrent use.
type Pool struct {
	Limit

	mu       sync.Mutex
	notify   func() // nil without an agent
	changed  bool   // there is news for the limiter since the last report
	draining bool

	incarnation uint64
	leased      bool // the limiter may count this node among its holders
	leaseEnd    time.Duration
	started     uint64

	tenants map[uint64]*account
	wanting list.List // the accounts of tenants that wait for permits, next in line first
	holding list.List // the accounts that have permits
	permits list.List // all permits that the node holds
	unused  int
	waiting int
	woken   []*Queue // the queues that have permits to collect
}

// account is a pool's record of one tenant: how many permits it holds, and in which queues it waits.
type account struct {
	id                   uint64
	held                 int
	claims               []*claim // the tenant's demand in each queue, next in line first
	inWanting, inHolding *list.Element
}

func tenantID(name string) uint64 {
	sum := sha256.Sum256([]byte(name)) // tenants may choose their names, so a collision must be hard to find
	return binary.BigEndian.Uint64(sum[:])
}

// Attach connects the pool to the actor that talks to the limiter. notify is called when there is something to report,
// and must neither block nor call the pool. incarnation identifies this process, and only the first call sets it.
func (p *Pool) Attach(incarnation uint64, notify func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.notify = notify
	if p.incarnation == 0 {
		p.incarnation = incarnation
	}
}

func (p *Pool) touch() {
	if !p.changed && p.notify != nil {
		p.notify()
	}
	p.changed = true
}

func (p *Pool) drain() (leased bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.draining {
		p.draining = true
		p.touch()
	}
	return p.leased
}

// PoolState is a snapshot of a pool, from which its agent decides when to contact the limiter.
type PoolState struct {
	Held, Waiting             int
	Changed, Leased, Draining bool
	LeaseEnd                  time.Duration
	// CutOff is the number of attempts that this call of Check has cancelled, because the lease had lapsed.
	CutOff int
}

// Check cancels the running attempts if the node's lease has lapsed, takes back uncollected permits, and returns the
// pool's state.
func (p *Pool) Check(now time.Duration) PoolState {
	p.mu.Lock()
	defer p.mu.Unlock()
	lapsed, cutOff := now >= p.leaseEnd, 0
	for _, q := range slices.Clone(p.woken) {
		if lapsed || p.draining || now >= q.wokenAt+collectWithin {
			q.takeBack()
			q.room = 0 // the queue gets no more permits until its server calls Settle
		}
	}
	for e := p.permits.Front(); lapsed && e != nil; e = e.Next() {
		if valueOf[*Permit](e).revoke() {
			cutOff++
		}
	}
	return PoolState{
		Held: p.permits.Len(), Waiting: p.waiting, Changed: p.changed, Leased: p.leased, Draining: p.draining, LeaseEnd: p.leaseEnd, CutOff: cutOff,
	}
}

func valueOf[T any](e *list.Element) T {
	v, _ := e.Value.(T)
	return v
}

// Report returns the next Exchange, without node and epoch. With mayLeave, a pool that holds and wants
// nothing gives up its lease.
func (p *Pool) Report(mayLeave bool) *Exchange {
	p.mu.Lock()
	defer p.mu.Unlock()
	m := &Exchange{Incarnation: p.incarnation, Declared: p.Rule.Values(), Started: p.started, Unused: uint32(p.unused), Waiting: uint64(p.waiting)}
	shares := map[*account]*Share{}
	share := func(a *account) *Share {
		if shares[a] == nil {
			shares[a] = &Share{Tenant: a.id, Held: uint32(a.held)}
			m.Shares = append(m.Shares, shares[a])
		}
		return shares[a]
	}
	for e := p.wanting.Front(); e != nil && !p.draining && !m.More; e = e.Next() {
		a, wanted := valueOf[*account](e), 0
		for _, c := range a.claims {
			wanted += c.wanted()
		}
		if wanted > 0 {
			share(a).Wanted = uint32(min(wanted, MaxRunning))
			m.More = len(shares) == maxWanting
		}
	}
	for e := p.holding.Front(); e != nil; e = e.Next() {
		share(valueOf[*account](e))
	}
	m.Leaving = mayLeave && len(m.Shares) == 0
	p.changed, p.leased = false, p.leased || !m.Leaving
	return m
}

// Accept renews the lease from sentAt, when the report was sent, and hands the granted permits to the queues. Call
// Check first, so that the answer doesn't renew a lease that has lapsed.
func (p *Pool) Accept(report *Exchange, g *Grant, sentAt, now time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.leased, p.leaseEnd = !report.GetLeaving(), sentAt+PoolLease
	for _, granted := range g.GetPermits() {
		a, left := p.tenants[granted.GetTenant()], granted.GetCount()
		for a != nil && left > 0 && p.assign(a, now) {
			left--
		}
		if left > 0 { // the next report returns the surplus permits
			p.touch()
		}
		p.endTurn(a)
	}
	for _, id := range g.GetFull() {
		p.endTurn(p.tenants[id])
	}
}

func (p *Pool) endTurn(a *account) {
	if a != nil && a.inWanting != nil {
		p.wanting.MoveToBack(a.inWanting)
	}
}

// assign gives a permit to the queue whose turn it is, and reports whether any queue wanted it.
func (p *Pool) assign(a *account, now time.Duration) bool {
	i := slices.IndexFunc(a.claims, func(c *claim) bool { return c.wanted() > 0 })
	if i < 0 || p.draining {
		return false
	}
	c := a.claims[i]
	a.claims = append(slices.Delete(a.claims, i, i+1), c)
	permit := &Permit{Tenant: c.tenant, pool: p, account: a, claim: c}
	permit.place = p.permits.PushBack(permit)
	if a.held == 0 {
		a.inHolding = p.holding.PushBack(a)
	}
	a.held++
	p.unused++
	c.granted++
	q := c.queue
	q.granted = append(q.granted, permit)
	if len(q.granted) == 1 {
		q.wokenAt, p.woken = now, append(p.woken, q)
		q.wake()
	}
	return true
}

func (p *Pool) forgetIfEmpty(a *account) {
	if a.held+len(a.claims) == 0 {
		delete(p.tenants, a.id)
	}
}
