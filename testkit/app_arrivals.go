package testkit

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// clientsSpan is how long the clients of a drain take to arrive, and the last clients of an outage.
const clientsSpan = 2 * time.Second

// appArrivals decides when the clients of an [App] arrive. Most do so at times within Scenario.For that are drawn in advance.
//
// Outages and deployments wait for each other, and go on for longer. So a third of the clients is kept for each of
// the two. They meet every mix of the versions, the successors of a node that is away, and that node when it returns.
type appArrivals struct {
	app    *appRun
	random *rand.Rand
	// forDrains and forOutages count the clients that are kept, and outages the faults that will share the latter.
	forDrains, forOutages, outages int
	// scheduled counts the clients that have a time, and arrived those whose time has come.
	scheduled, arrived int
}

func (c *appArrivals) schedule(faults []Fault, deploys bool) {
	a, w := c.app, c.app.world
	if a.Client == nil {
		return
	}
	for _, f := range faults {
		if f.Kind == outageKind && !w.scenario.noDrains {
			c.outages++
			c.forOutages = a.Clients / 3
		}
	}
	if deploys && !w.scenario.noDrains {
		c.forDrains = a.Clients / 3
	}
	c.random = w.SeededRand("app/arrivals")
	times := make([]time.Duration, max(a.Clients-c.forDrains-c.forOutages, 0))
	for i := range times {
		times[i] = time.Duration(c.random.Float64() * float64(w.scenario.For))
		isCrowd := c.random.IntN(3) == 0
		if isCrowd && i > 0 {
			times[i] = times[i-1]
		}
	}
	slices.Sort(times)
	for _, at := range times {
		c.addAfter(at, nil)
	}
}

// addAfter lets a client arrive that prefers a node, or any node if that is nil.
func (c *appArrivals) addAfter(d time.Duration, home *Node) {
	c.scheduled++
	c.app.world.After(d, func() {
		c.arrived++
		name := fmt.Sprint("client ", c.arrived)
		who := Caller{Number: c.arrived, home: c.arrived}
		if home != nil {
			who.home = home.ID() - 1
		}
		c.app.spawn(name, who, c.app.Client, func(err error) { c.app.onClientEnded(name, err) })
	})
}

// addBetween lets some clients arrive between two times from now.
func (c *appArrivals) addBetween(count int, from, to time.Duration, home *Node) {
	for range count {
		c.addAfter(from+time.Duration(c.random.Float64()*float64(to-from)), home)
	}
}

// onDrain is called when a node of a deployment begins to drain. left includes that node.
func (c *appArrivals) onDrain(left int) {
	count := c.forDrains / left
	c.forDrains -= count
	c.addBetween(count, 0, clientsSpan, nil)
}

// onOutage is called when an outage begins. A missing fence shows only if a successor has had work, and the old actor gets some more.
func (c *appArrivals) onOutage(absent *Node, during time.Duration) {
	count := c.forOutages / max(c.outages, 1)
	c.forOutages -= count
	c.outages--
	c.addBetween(count/2, during/2, during, nil)
	c.addBetween(count-count/2, max(during-clientsSpan, 0), during, absent)
}

// await runs the world until all clients have arrived, also those of an outage that hasn't begun.
func (c *appArrivals) await() {
	c.addBetween(c.forOutages, 0, clientsSpan, nil)
	c.forOutages = 0
	if c.arrived < c.scheduled {
		c.app.world.RunUntil(func() bool { return c.arrived == c.scheduled }, 24*time.Hour)
	}
}
