package worlds_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
)

// The invariants of TestDeployments.
const (
	shopFields   = "deployments: no field is lost or misplaced"
	shopOnce     = "deployments: a change takes effect as its caller was told"
	shopServes   = "deployments: work is refused only for a reason, or for a while"
	shopIndexed  = "deployments: each index equals a scan"
	shopUnique   = "deployments: a unique value keeps its one owner"
	shopUnlocked = "deployments: no key stays locked"
	shopExpiry   = "deployments: keys expire, and not early"
	shopRuns     = "deployments: each run completes with the right values"
)

// TestDeployments deploys and rolls back the releases of a shop, under the faults of TestSplits. Its
// models know only what clients have sent and received.
func TestDeployments(t *testing.T) {
	testkit.Run(t, deploymentWorlds(0.5))
}

// deploymentWorlds extends a share of its worlds, in which a sideApp takes the place of the purchases.
func deploymentWorlds(extended float64) testkit.Scenario {
	return testkit.Scenario{Vary: func(r *rand.Rand, s *testkit.Scenario) { varyDeployments(r, s, extended) }, Parallel: true}
}

func varyDeployments(r *rand.Rand, s *testkit.Scenario, extended float64) {
	varySums(r, s)
	varyTiming(r, &s.Chaos)
	shorten(r, s)
	s.For += 2 * time.Second
	s.Workload, s.Chaos.Jump, s.Chaos.Skew = testkit.Workload{}, 0, 0 // expiry needs clocks that agree
	s.Chaos.Split = time.Duration(r.IntN(3)) * s.For / 2
	shop := &shopWorld{
		layout: shopLayout{
			partitions: 1 + r.Uint32N(2), voucherKind: []string{"coupon", "voucher"}[r.IntN(2)],
			hasBaskets: r.IntN(2) == 0, hasGuests: r.IntN(3) == 0, hasRuns: r.IntN(2) == 0,
		},
		programs: map[shopRelease]*shopProgram{},
	}
	shop.rollout = newShopRollout(shop, shopRelease(r.IntN(int(withCents))))
	if r.Float64() < extended {
		inside.OfScenario(s).Extend(func() { shop.layout.side, shop.layout.hasRuns = drawSideApp(r, s), false })
	} else if extended > 0 {
		inside.OfScenario(s).Extend(func() { shop.layout.hasTills = true })
	}
	shop.recovers = extended > 0 // the hunt for mutants needs many quick seeds
	s.KindsOf, s.Setup = shop.rollout.kindsOf, shop.start
}

// shopWorld runs the clients and the audits of TestDeployments.
type shopWorld struct {
	*testkit.World
	rand     *rand.Rand
	layout   shopLayout
	programs map[shopRelease]*shopProgram
	rollout  *shopRollout
	clients  []shopClient
	sideEra  *sideEra
	recovers bool // a bad release follows the audits
}

// shopNode is a node with the program that it runs.
type shopNode struct {
	*node.Node
	*shopProgram
}

// A shopClient does one thing and checks the answer. It returns the errors that its model doesn't explain.
type shopClient func(context.Context, shopNode) error

func (s *shopWorld) start(w *testkit.World) {
	s.World, s.rand = w, w.Rand("shop")
	inside.Of(w).LowerLimits(0)
	members := newMemberModel(s)
	emails, credits := emailModel{members}, creditModel{members}
	baskets, guests, runs := &basketModel{shopWorld: s}, &guestModel{shopWorld: s}, &purchaseModel{memberModel: members}
	s.clients = []shopClient{members.transfer, members.transfer, emails.move, emails.intrude, emails.lookUp, credits.query}
	if s.layout.hasBaskets {
		s.clients = append(s.clients, baskets.change, baskets.change)
	}
	if s.layout.hasGuests {
		s.clients = append(s.clients, guests.visit)
	}
	if s.layout.hasRuns {
		s.clients = append(s.clients, runs.start)
	}
	tills := &tillModel{shopWorld: s}
	if s.layout.hasTills {
		s.clients = append(s.clients, tills.pay, tills.pay, tills.pay)
	}
	w.After(time.Second, func() { s.repeat(members.signUp, s.open) })
	w.Eventually(shopServes, 5*time.Minute, s.rollout.ended)

	// The last release must work by itself, even if it is a rollback.
	s.expect(shopUnlocked, members.audit)
	s.expect(shopIndexed, credits.audit)
	s.expect(shopUnique, emails.audit)
	if s.layout.hasGuests {
		s.expect(shopExpiry, guests.audit)
	}

	// Only a program that knows all fields and kinds can show that they have survived.
	w.Eventually(shopServes, time.Minute, s.rollout.rollForward)
	if s.layout.hasBaskets {
		s.expect(shopFields, baskets.audit)
	}
	if s.layout.hasTills {
		s.expect(shopRenames, tills.audit)
	}
	s.expect(shopRuns, runs.audit)
	if s.layout.side != nil {
		s.sideEra = newSideEra(w, 8*time.Second, nil)
		w.Eventually(flowsSettle, 5*time.Minute, s.sideEra.settled)
	}
	s.expect(shopUnlocked, members.audit)
	if s.recovers {
		s.expectRecovery(members)
		s.expectNoRefusals()
	}
}

// open starts the traffic and the deployments once the residents have signed up.
func (s *shopWorld) open(signUp error) {
	if signUp == nil {
		s.traffic()
		if s.layout.side != nil {
			s.layout.side.play(s.sideEra)
		}
		s.After(s.upTo(2*time.Second), func() { s.rollout.deploy(2 + s.rand.IntN(3)) })
	}
}

func (s *shopWorld) program(r shopRelease) *shopProgram {
	if s.programs[r] == nil {
		s.programs[r] = newShopProgram(s.layout, r)
	}
	return s.programs[r]
}

func (s *shopWorld) upTo(d time.Duration) time.Duration {
	return time.Duration(s.rand.Int64N(int64(d)))
}

func (s *shopWorld) traffic() {
	if !s.rollout.isOver {
		s.burst()
		s.After(s.upTo(time.Second), s.traffic)
	}
}

// burst starts a few clients together, so that they meet, and share the cost of their entries.
func (s *shopWorld) burst() {
	for range 3 {
		client := s.clients[s.rand.IntN(len(s.clients))]
		s.onAnyNode(func(ctx context.Context, n shopNode) {
			err := client(ctx, n)
			s.Require(shopServes, err == nil || ctx.Err() != nil || mayPassLater(err), "a client of release %v: %v", n.release, err)
		})
	}
}

// mayPassLater includes ErrNotFound, because the cluster may not have created a new kind yet.
func mayPassLater(err error) bool {
	return slices.ContainsFunc([]error{
		ringactor.ErrUnavailable, ringactor.ErrNoLeader, ringactor.ErrBusy, ringactor.ErrUnknownOutcome, ringactor.ErrIndexNotReady, ringactor.ErrNotFound,
	}, func(temporary error) bool { return errors.Is(err, temporary) })
}

// onAnyNode does nothing if it draws a node that is down.
func (s *shopWorld) onAnyNode(task func(context.Context, shopNode)) {
	host := s.Nodes()[s.rand.IntN(len(s.Nodes()))]
	host.Go("client", func(ctx context.Context, n *node.Node) error {
		task(ctx, shopNode{n, s.program(s.rollout.running[host.ID()])})
		return nil
	})
}

// repeat runs one attempt at a time until one succeeds, and reports each result.
func (s *shopWorld) repeat(attempt shopClient, report func(error)) {
	var busy, done bool
	var again func()
	again = func() {
		if done {
			return
		}
		s.After(time.Second/2, again)
		s.onAnyNode(func(ctx context.Context, n shopNode) {
			if busy || done {
				return
			}
			busy = true
			err := attempt(ctx, n)
			busy, done = false, err == nil
			report(err)
		})
	}
	again()
}

// expect adds an audit that begins after the earlier ones, and must succeed in the end.
func (s *shopWorld) expect(invariant string, audit shopClient) {
	result, begun := errors.New("the audit has not ended"), false
	s.Eventually(invariant, 3*time.Minute, func(testkit.View) error {
		if !begun {
			begun = true
			s.repeat(audit, func(err error) { result = err })
		}
		return result
	})
}
