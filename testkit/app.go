package testkit

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// App describes one run of an app in an [AppScenario]. Only Kinds is required. Its functions are tasks, so they wait
// in requests and in [Sleep]. Unless you set Scenario.Bubble they take turns, and need no locks for what they share.
type App struct {
	// Kinds run on all nodes. Give their activities fakes.
	Kinds []ringactor.Kind
	// Next lists all kinds of the app's next version. While the clients run, it is deployed, rolled back, and deployed
	// again. One node at a time is drained and started again, and the next one waits until it is ready.
	Next []ringactor.Kind
	// Prepare runs before the clients and the faults begin. An error fails the seed.
	Prepare func(ctx context.Context, c *Caller) error
	// Client is what one user of the app does, such as placing an order. The clients arrive at random times during
	// the faults, often several at once. They run outside the nodes, so no crash interrupts them.
	//
	// A client may give up by returning an error that faults cause: ringactor.ErrUnknownOutcome, ErrUnavailable,
	// ErrNoLeader or ErrBusy. Any other error fails the seed, and the test fails if no client succeeds.
	Client func(ctx context.Context, c *Caller) error
	// Clients is how many clients arrive; default 100.
	Clients int
	// Check runs when the faults have ended, the clients have returned and the open work is done. An error fails
	// the seed. Name the keys concerned in it, and the report shows what happened to them.
	Check func(ctx context.Context, c *Caller) error
	// Patience is the virtual time for which the kit waits, after the last fault, for clients, messages, activities,
	// consumers, transactions, and the timers that are due by then. A fault may hold up an activity for just as long, so make it
	// longer than the timeouts that you want to test. The default is five minutes.
	Patience time.Duration
	// Allow lists what may be left after that time. Any other leftover fails the seed.
	Allow Leftovers
}

const (
	defaultClients  = 100
	defaultPatience = 5 * time.Minute
)

// AppScenario returns a scenario that runs an app under the faults of [Thorough], heals them, waits for the app's open
// work, and then checks the result. Give it to [Run]. Before that you can change its fields, such as Nodes, For,
// Chaos, Bubble or Parallel.
//
// newApp is called for each run, before the nodes start, so create the fakes in it. They can take random numbers
// from [World.Rand], and fail the seed at any time with [World.Require].
func AppScenario(newApp func(w *World) App) Scenario {
	return Scenario{Chaos: Thorough, newApp: newApp}
}

// Caller connects a function of an [App] to the cluster. It is a [ringactor.Node], so pass it to requests, workflows
// and scans. Like a load balancer, it moves on to another node when its own is down or drains.
type Caller struct {
	// Number counts the clients from 1, in the order in which they arrive. It is 0 in Prepare and Check.
	Number int
	// Rand is the caller's own source of random numbers.
	Rand *rand.Rand

	app *appRun
	// home selects the node that it tries first.
	home int
}

// Node returns the node that the caller uses at the moment. Don't keep it, because calls fail once it has crashed.
func (c *Caller) Node() *node.Node {
	nodes := c.app.world.nodes
	for i := range nodes {
		n := nodes[(c.home+i)%len(nodes)]
		if n.hasJoined() && (!n.leaving || c.app.world.scenario.noDrains) {
			return n.running
		}
	}
	return c.app.firstProcess
}

// System implements [ringactor.Node].
func (c *Caller) System() *actor.ActorSystem { return c.Node().System() }

func (n *Node) hasJoined() bool {
	return n.Up() && n.running != nil && !n.stopped() && n.running.ClusterID() != ""
}
