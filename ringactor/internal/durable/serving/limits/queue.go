package limits

import (
	"maps"
	"slices"
	"time"
)

// Queue represents, in a pool, the waiting activities of one type in one partition. Its server calls Collect, starts
// what it can, and calls Settle.
type Queue struct {
	pool    *Pool
	wake    func()
	wokenAt time.Duration

	room      int // how many attempts the partition could start
	claims    map[string]*claim
	granted   []*Permit
	collected []*Permit
}

// claim counts the activities of one tenant that wait in one queue.
type claim struct {
	queue   *Queue
	account *account
	tenant  string
	due     int
	granted int // permits assigned to these activities and not yet accounted for by Settle
}

// wanted returns how many more permits the tenant can use in this queue. Every tenant may ask for all the free
// capacity of the partition. If that were divided in advance, a tenant at its own limit would keep its part from the
// others.
func (c *claim) wanted() int { return max(min(c.due, c.queue.room)-c.granted, 0) }

// Demand is the number of a tenant's activities that are due.
type Demand struct {
	Tenant string
	Due    int
}

// NewQueue returns an empty queue. wake is called when it has permits, and must neither block nor call the pool.
func (p *Pool) NewQueue(wake func()) *Queue {
	return &Queue{pool: p, wake: wake, claims: map[string]*claim{}}
}

// Limit returns the name of the limit.
func (q *Queue) Limit() string { return q.pool.Name }

// Waits reports whether the queue has activities that are due.
func (q *Queue) Waits() bool {
	q.pool.mu.Lock()
	defer q.pool.mu.Unlock()
	return len(q.claims) > 0
}

// Collect returns the permits that were assigned to the queue. The next Settle takes back those that weren't used.
func (q *Queue) Collect(now time.Duration) []*Permit {
	p := q.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	if now >= p.leaseEnd {
		q.takeBack()
	}
	q.collected = q.take()
	return q.collected
}

func (q *Queue) take() []*Permit {
	granted := q.granted
	if len(granted) > 0 {
		q.granted, q.pool.woken = nil, slices.DeleteFunc(q.pool.woken, func(o *Queue) bool { return o == q })
	}
	return granted
}

func (q *Queue) takeBack() { q.settle(q.take()) }

func (q *Queue) settle(permits []*Permit) {
	for _, permit := range permits {
		permit.claim.granted--
		if !permit.used {
			permit.release()
		}
		q.pool.touch()
	}
}

// Settle gives back the collected permits that were not used. It takes the tenants whose demand has
// changed, and the number of further attempts that the partition could start.
func (q *Queue) Settle(changed []Demand, room int) {
	q.pool.mu.Lock()
	defer q.pool.mu.Unlock()
	q.settle(q.collected)
	for _, d := range changed {
		q.setDemand(d)
	}
	if room != q.room && len(q.claims) > 0 {
		q.pool.touch()
	}
	q.collected, q.room = nil, room
}

// Clear withdraws all demand, and gives back the permits that were not used.
func (q *Queue) Clear() {
	q.pool.mu.Lock()
	defer q.pool.mu.Unlock()
	q.settle(append(q.collected, q.take()...))
	q.collected = nil
	for _, tenant := range slices.Sorted(maps.Keys(q.claims)) {
		q.setDemand(Demand{Tenant: tenant})
	}
}

func (q *Queue) setDemand(d Demand) {
	p, c := q.pool, q.claims[d.Tenant]
	switch {
	case c == nil && d.Due == 0:
		return
	case c == nil:
		c = q.addClaim(d.Tenant)
	}
	p.waiting += d.Due - c.due
	c.due = d.Due
	p.touch()
	if d.Due > 0 {
		return
	}
	a := c.account
	delete(q.claims, d.Tenant)
	a.claims = slices.DeleteFunc(a.claims, func(o *claim) bool { return o == c })
	if len(a.claims) == 0 {
		p.wanting.Remove(a.inWanting)
		a.inWanting = nil
		p.forgetIfEmpty(a)
	}
}

func (q *Queue) addClaim(tenant string) *claim {
	p, id := q.pool, tenantID(tenant)
	a := p.tenants[id]
	if a == nil {
		a = &account{id: id}
		p.tenants[id] = a
	}
	if a.inWanting == nil {
		a.inWanting = p.wanting.PushBack(a)
	}
	c := &claim{queue: q, account: a, tenant: tenant}
	q.claims[tenant], a.claims = c, append(a.claims, c)
	return c
}
