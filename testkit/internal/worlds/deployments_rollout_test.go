package worlds_test

import (
	"errors"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// shopRollout is the operator who deploys the shop.
type shopRollout struct {
	*shopWorld
	target shopRelease
	ever   shopRelease // the changes that any node has run
	// installed is what each node runs after its next start.
	installed, running map[int]shopRelease
	isOver             bool
}

func newShopRollout(s *shopWorld, first shopRelease) *shopRollout {
	return &shopRollout{shopWorld: s, target: first, installed: map[int]shopRelease{}, running: map[int]shopRelease{}}
}

func (o *shopRollout) kindsOf(id int) []ringactor.Kind {
	if _, known := o.installed[id]; !known {
		o.installed[id] = o.target
	}
	o.running[id] = o.installed[id]
	o.ever |= o.running[id]
	return o.program(o.running[id]).kinds
}

// deploy rolls out a number of releases, one after the other. Each adds or takes back some changes, but a
// migration stays. Any rollout but the last may be abandoned halfway.
func (o *shopRollout) deploy(count int) {
	if count == 0 {
		o.isOver = true
		return
	}
	changes := shopRelease(1<<o.rand.IntN(4) | 1<<o.rand.IntN(4))
	o.target = (o.target ^ changes) | o.target&withCents
	order := o.rand.Perm(len(o.Nodes()))
	if count > 1 && o.rand.IntN(4) == 0 {
		order = order[:1+o.rand.IntN(len(order))]
	}
	pace := time.Duration(o.rand.IntN(4)) * 400 * time.Millisecond
	at := o.upTo(20 * time.Millisecond) // the first restart interrupts this burst
	o.burst()
	for _, i := range order {
		o.After(at, func() { o.install(o.Node(i + 1)) })
		at += pace
	}
	o.After(at+time.Second+o.upTo(2*time.Second), func() { o.deploy(count - 1) })
}

func (o *shopRollout) install(n *testkit.Node) {
	if o.installed[n.ID()] == o.target {
		return
	}
	o.installed[n.ID()] = o.target
	o.Record(testkit.Event{Kind: "deploy", Node: n.ID(), Detail: o.target.String()})
	if n.Up() {
		n.Restart()
	}
}

var errStillDeploying = errors.New("the residents can't sign up, so nothing was deployed")

func (o *shopRollout) ended(testkit.View) error {
	if !o.isOver {
		return errStillDeploying
	}
	return nil
}

// rollForward brings back the fields and the kind that were rolled back.
func (o *shopRollout) rollForward(testkit.View) error {
	o.target |= o.ever & withVouchers
	if o.layout.hasBaskets || o.layout.hasRuns {
		o.target |= o.ever & withColours
	}
	if o.layout.hasTills {
		o.target |= withBothNames
	}
	for _, n := range o.Nodes() {
		o.install(n)
	}
	return nil
}
