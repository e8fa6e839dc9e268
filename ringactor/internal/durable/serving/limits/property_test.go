package limits

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

var wallAtBoot = time.Date(2000, time.January, 1, 0, 0, 0, 0, time.UTC)

// cluster is a ledger with the pools of some nodes. It checks the rule whenever an attempt starts.
type cluster struct {
	t      rapid.TB
	rule   Rule
	now    time.Duration
	ledger *Ledger
	stored *Note
	nodes  []*member

	running []*run
	starts  []time.Duration
	started map[string]int // by tenant
	// lostStarts is set once a node has failed together with a ledger. The rate is an estimate from then on.
	lostStarts bool
}

type member struct {
	id     uint64
	pool   *Pool
	queues [2]*Queue
	due    [2]map[string]int
	// The last exchange, until its answer arrives.
	report *Exchange
	grant  *Grant
	sentAt time.Duration
}

type run struct {
	*Permit
	on        *member
	cancelled bool
}

func newCluster(t rapid.TB, rule Rule, nodes int) *cluster {
	c := &cluster{t: t, rule: rule, stored: &Note{}, started: map[string]int{}}
	c.move()
	for id := range nodes {
		c.nodes = append(c.nodes, &member{id: uint64(id + 1)})
		c.restart(c.nodes[id], 1)
	}
	return c
}

func (c *cluster) restart(n *member, incarnation uint64) {
	c.running = slices.DeleteFunc(c.running, func(r *run) bool { return r.on == n })
	*n = member{id: n.id, pool: new(Pools).Of(Limit{Rule: c.rule})}
	n.pool.Attach(incarnation, nil)
	for i := range n.queues {
		n.queues[i], n.due[i] = n.pool.NewQueue(func() {}), map[string]int{}
	}
}

func (c *cluster) move() { c.ledger = NewLedger(c.stored, c.now, wallAtBoot.Add(c.now)) }

func (c *cluster) save() {
	note, saved := c.ledger.Note(c.now, wallAtBoot.Add(c.now))
	c.stored = note
	saved()
}

func (c *cluster) add(n *member, queue int, tenant string, count int) {
	n.due[queue][tenant] += count
	c.serve(n, queue, MaxRunning, tenant)
}

func (c *cluster) noteLostStarts() {
	for _, h := range c.ledger.holders {
		if h.awaited && (c.now >= h.heard+Lease || h.incarnation != c.nodes[h.node-1].pool.incarnation) {
			c.lostStarts = true
		}
	}
}

// send makes the node ignore the answer to its last report.
func (c *cluster) send(n *member, mayLeave bool) {
	c.noteLostStarts()
	n.report, n.sentAt = n.pool.Report(mayLeave), c.now
	n.report.Node = n.id
	n.grant = c.ledger.Exchange(n.report, c.now)
}

func (c *cluster) answer(n *member) {
	if n.grant != nil {
		n.pool.Accept(n.report, n.grant, n.sentAt, c.now)
		n.grant = nil
	}
}

// serve does what a lane does that has so much room.
func (c *cluster) serve(n *member, queue, room int, changed ...string) {
	q, due := n.queues[queue], n.due[queue]
	for _, p := range q.Collect(c.now) {
		if room > 0 && due[p.Tenant] > 0 {
			room, changed = room-1, append(changed, p.Tenant)
			due[p.Tenant]--
			c.start(&run{Permit: p, on: n})
		}
	}
	var demands []Demand
	for _, tenant := range changed {
		demands = append(demands, Demand{tenant, due[tenant]})
	}
	q.Settle(demands, room)
}

func (c *cluster) start(r *run) {
	r.Use()
	r.OnRevoke(func() { r.cancelled = true })
	c.running, c.starts = append(c.running, r), append(c.starts, c.now)
	c.started[r.Tenant]++
	ofTenant := len(slices.DeleteFunc(slices.Clone(c.running), func(o *run) bool { return o.Tenant != r.Tenant }))
	if c.rule.Running > 0 && len(c.running) > c.rule.Running || c.rule.PerTenant > 0 && ofTenant > c.rule.PerTenant {
		c.t.Fatalf("%d attempts run under %+v, %d of them for one tenant", len(c.running), c.rule, ofTenant)
	}
	if i := len(c.starts) - 1 - c.rule.Starts; c.rule.Starts > 0 && i >= 0 && c.now-c.starts[i] < c.rule.Per && !c.lostStarts {
		c.t.Fatalf("under %+v attempts have started at %v", c.rule, c.starts[i:])
	}
}

func (c *cluster) end(ends func(*run) bool) {
	c.running = slices.DeleteFunc(c.running, func(r *run) bool {
		ended := ends(r)
		if ended {
			r.Release()
		}
		return ended
	})
}

func (c *cluster) pass(d time.Duration) {
	for until := c.now + d; c.now < until; {
		c.now = min(until, c.now+time.Second)
		c.noteLostStarts()
		c.ledger.Advance(c.now)
		for _, n := range c.nodes {
			n.pool.Check(c.now)
		}
		c.end(func(r *run) bool { return r.cancelled })
	}
}

// round lets all nodes exchange without a fault.
func (c *cluster) round(mayLeave bool) {
	for _, n := range c.nodes {
		c.send(n, mayLeave)
		c.answer(n)
		c.serve(n, 0, MaxRunning)
		c.serve(n, 1, MaxRunning)
	}
	c.save()
}

func (c *cluster) waiting() (sum int) {
	for _, n := range c.nodes {
		sum += n.pool.waiting
	}
	return sum
}

func TestNoLimitIsExceededAndNothingLeaks(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		upTo := func(most int, what string) int { return rapid.IntRange(0, most).Draw(t, what) }
		rule := Rule{Running: upTo(6, "running"), PerTenant: upTo(3, "per tenant"), Starts: upTo(8, "starts")}
		if rule.Starts > 0 {
			rule.Per = rapid.SampledFrom([]time.Duration{time.Second, 20 * time.Second}).Draw(t, "per")
		}
		c := newCluster(t, rule, 3)
		node := func() *member { return c.nodes[upTo(2, "node")] }
		actions := []func(){
			func() { c.round(false) },
			func() { c.add(node(), upTo(1, "queue"), fmt.Sprint(upTo(3, "tenant")), 1+upTo(5, "count")) },
			func() { c.send(node(), upTo(1, "may leave") == 1) },
			func() { c.answer(node()) },
			func() { c.serve(node(), upTo(1, "queue"), upTo(4, "room")) },
			func() { c.end(func(*run) bool { return upTo(1, "ends") == 1 }) },
			func() { c.pass(time.Duration(upTo(1500, "ms")) * time.Millisecond) },
			func() { c.pass(time.Duration(upTo(16, "s")) * time.Second) },
			c.save,
			c.move,
			func() {
				n := node()
				c.restart(n, n.pool.incarnation+1)
			},
		}
		for range 150 {
			actions[upTo(len(actions)-1, "action")]()
		}
		for rounds := 30 * (c.waiting() + 2); c.waiting() > 0 || !c.ledger.IsIdle(); rounds-- {
			if rounds == 0 {
				t.Fatalf("%d activities never start: %v", c.waiting(), c.ledger.Usage(c.now))
			}
			c.round(true)
			c.end(func(*run) bool { return true })
			c.pass(time.Second)
		}
		for _, n := range c.nodes {
			if p := n.pool; len(c.ledger.tenants)+len(p.tenants)+p.permits.Len()+p.holding.Len()+p.wanting.Len()+len(p.woken) > 0 || p.unused != 0 {
				t.Fatalf("at rest the ledger has %v, and a pool %+v", c.ledger.tenants, p)
			}
		}
	})
}

// The tenants differ in their backlog, in the number of their nodes, and in how long their attempts take.
func TestTenantsGetEqualShares(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		tenants, each := rapid.IntRange(2, 5).Draw(t, "tenants"), rapid.IntRange(1, 3).Draw(t, "each")
		rule := Rule{Running: tenants * each}
		if rapid.Bool().Draw(t, "by rate") {
			rule = Rule{Starts: rapid.IntRange(1, 7).Draw(t, "starts"), Per: time.Second}
		}
		c := newCluster(t, rule, 3)
		for tenant := range tenants {
			for _, n := range c.nodes[:rapid.IntRange(1, 3).Draw(t, "nodes")] {
				c.add(n, tenant%2, fmt.Sprint(tenant), 1000*(1+tenant))
			}
		}
		c.round(false)
		for range 40 {
			c.end(func(r *run) bool { return r.Tenant != "0" })
			c.pass(600 * time.Millisecond)
			c.round(false)
			c.round(false)
		}
		for tenant := range tenants {
			name := fmt.Sprint(tenant)
			running := len(slices.DeleteFunc(slices.Clone(c.running), func(r *run) bool { return r.Tenant != name }))
			if apart := c.started[name] - c.started["0"]; rule.Starts > 0 && (max(apart, -apart) > 1 || c.started[name] == 0) || rule.Running > 0 && running != each {
				t.Fatalf("under %+v the tenants have started %v, and %s has %d running", rule, c.started, name, running)
			}
		}
	})
}

func TestTenantsAtTheirLimitDoNotHideThoseAfterThem(t *testing.T) {
	const tenants = 2*maxWanting + 10
	c := newCluster(t, Rule{PerTenant: 1}, 2)
	for tenant := range tenants {
		c.add(c.nodes[0], 0, fmt.Sprint(tenant), 1)
	}
	for range 4 {
		c.round(false)
	}
	for tenant := range tenants + 1 {
		c.add(c.nodes[1], 0, fmt.Sprint(tenant), 1)
	}
	for range 4 {
		c.round(false)
	}
	if len(c.running) != tenants+1 {
		t.Errorf("%d attempts run, want one for each of %d tenants", len(c.running), tenants+1)
	}
}

func TestABlockedServerKeepsNoPermits(t *testing.T) {
	c := newCluster(t, Rule{Running: 2}, 1)
	n := c.nodes[0]
	c.add(n, 0, "blocked", 5)
	c.send(n, false)
	c.save()
	c.send(n, false)
	c.answer(n)
	c.add(n, 1, "other", 5)
	c.pass(collectWithin)
	c.send(n, false)
	c.answer(n)
	c.serve(n, 1, MaxRunning)
	if c.started["other"] != 2 {
		t.Errorf("the tenants have started %v", c.started)
	}
}
