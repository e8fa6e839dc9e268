//go:build long

package scenarios_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/status/schema"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// walletProgram is one version of an app with balances.
type walletProgram struct {
	kind ringactor.Kind
	add  func(ctx context.Context, n *node.Node, key string, cents int) (int, error)
	// scan returns the first balance.
	scan func(ctx context.Context, n *node.Node) (int, error)
}

func walletsOf[S any](balance func(*S) *int) walletProgram {
	wallets := ringactor.Define[S]("wallet", ringactor.Partitions(3))
	add := ringactor.Handle(wallets, "Add", func(_ *ringactor.Turn, s *S, cents int) (int, error) {
		*balance(s) += cents
		return *balance(s), nil
	})
	return walletProgram{wallets.Kind, func(ctx context.Context, n *node.Node, key string, cents int) (int, error) {
		return add.Request(ctx, n, key, cents)
	}, func(ctx context.Context, n *node.Node) (int, error) {
		for found, err := range wallets.Scan(ctx, n) {
			return *balance(&found.State), err
		}
		return 0, nil
	}}
}

type (
	walletInCents  struct{ Cents int }
	walletRenamed  struct{ Amount int }
	walletWithBoth struct{ Cents, Amount int }
	walletWithTag  struct {
		Amount int `json:"Cents"`
		Limit  int
	}
)

var (
	inCents  = walletsOf(func(w *walletInCents) *int { return &w.Cents })
	renamed  = walletsOf(func(w *walletRenamed) *int { return &w.Amount })
	withBoth = walletsOf(func(w *walletWithBoth) *int { return &w.Cents })
	withTag  = walletsOf(func(w *walletWithTag) *int { return &w.Amount })
)

// walletCluster has three nodes, and a balance of 500 in each of its keys.
type walletCluster struct {
	*testkit.World
	programs map[int]walletProgram
}

const walletKeys = 9

func playWallets(t *testing.T, script func(*walletCluster), others ...ringactor.Kind) {
	t.Parallel()
	testkit.Run(t, testkit.Scenario{Vary: func(_ *rand.Rand, s *testkit.Scenario) {
		c := &walletCluster{programs: map[int]walletProgram{1: inCents, 2: inCents, 3: inCents}}
		s.Nodes, s.For = 3, time.Millisecond
		s.KindsOf = func(id int) []ringactor.Kind { return append([]ringactor.Kind{c.programs[id].kind}, others...) }
		s.Setup = func(w *testkit.World) {
			c.World = w
			formed(w)
			w.RunFor(10 * time.Second)
			c.expect("the deposits succeed", 500, nil)
			script(c)
		}
	}})
}

func (c *walletCluster) deploy(program walletProgram, ids ...int) {
	for _, id := range ids {
		c.programs[id] = program
		c.Node(id).Crash(testkit.KeepPageCache)
		c.Node(id).Restart()
		c.RunFor(20 * time.Second)
	}
}

// expect adds cents to each key, and wants a balance of 500, or else the failure.
func (c *walletCluster) expect(what string, cents int, failure error) {
	for key := range walletKeys {
		var balance int
		err := begin(c.World, c.Node(1), func(ctx context.Context, n *node.Node) (err error) {
			balance, err = c.programs[1].add(ctx, n, fmt.Sprint(key), cents)
			return err
		})()
		isRight := balance == 500
		if failure != nil {
			isRight = strings.Contains(fmt.Sprint(err), "--accept-types")
		}
		c.Require(what, errors.Is(err, failure) && isRight, "key %d has the balance %d and the error %v", key, balance, err)
	}
}

func TestScenarioARenamedFieldNeverReadsAsZero(t *testing.T) {
	playWallets(t, func(c *walletCluster) {
		for id := 1; id <= 2; id++ {
			c.deploy(renamed, id)
			c.expect("the old nodes serve all partitions", 0, nil)
			err := begin(c.World, c.Node(id), func(ctx context.Context, n *node.Node) error {
				_, err := renamed.scan(ctx, n)
				return err
			})()
			c.Require("a new node scans nothing", errors.Is(err, ringactor.ErrUnavailable), "its scan ends with %v", err)
		}
		c.deploy(renamed, 3)
		c.expect("no node serves the kind", 0, ringactor.ErrUnavailable)
		c.deploy(inCents, 2)
		c.expect("one node that is rolled back serves it", 0, nil)
		c.deploy(withTag, 1, 2, 3)
		c.expect("the corrected program serves it", 0, nil)
	})
}

func TestScenarioTypesAreComparedWithTheVersionOfARollback(t *testing.T) {
	type walletWithLimit struct{ Limit int }
	type walletWithAmount struct{ Limit, Amount int }
	withLimit := walletsOf(func(w *walletWithLimit) *int { return &w.Limit })
	withBalanceAndLimit := walletsOf(func(w *struct{ Cents, Limit int }) *int { return &w.Cents })
	playWallets(t, func(c *walletCluster) {
		c.deploy(withBalanceAndLimit, 1, 2, 3)
		c.deploy(withLimit, 3)
		c.deploy(withBalanceAndLimit, 3)
		c.deploy(walletsOf(func(w *walletWithAmount) *int { return &w.Amount }), 1, 2, 3)
		c.expect("no node serves the kind", 0, ringactor.ErrUnavailable)
	})
}

func TestScenarioAnEmptyDirectoryLearnsTheAcceptedTypes(t *testing.T) {
	playWallets(t, func(c *walletCluster) {
		c.programs[3] = renamed
		c.Node(3).Crash(testkit.KeepPageCache)
		c.Node(3).Wipe()
		c.Node(3).Restart()
		c.RunFor(2 * time.Minute)
		c.expect("the old nodes serve all partitions", 0, nil)
		c.Require("the new node has joined", c.View().Table().Node(3).GetReplica() == c.Node(3).Replica(), "it is %v", c.View().Table().Node(3))
		c.deploy(renamed, 1, 2)
		c.expect("no node serves the kind", 0, ringactor.ErrUnavailable)
	})
}

func TestScenarioTypesThatWereAcceptedStayAllowed(t *testing.T) {
	playWallets(t, func(c *walletCluster) {
		c.deploy(withBoth, 1, 2, 3)
		c.deploy(renamed, 1, 2, 3) // which now only removes a field
		c.deploy(inCents, 1, 2, 3)
		c.expect("the first program serves the kind again", 0, nil)
	})
}

// acceptTypes does what "kinds update --accept-types" does.
func acceptTypes(w *testkit.World, kind ringactor.Kind) {
	k := w.View().Table().Kind(kind.Name)
	accepted, err := schema.DecodeAccepted(k.GetAcceptedTypes())
	w.Require("the accepted types can be read", err == nil, "%v", err)
	accepted = accepted.With(schema.Find(ringactor.InspectProgram([]ringactor.Kind{kind}), kind.Name))
	proposeThrough(w, w.Node(1), &metadata.AcceptTypes{Name: k.Name, Id: k.Id, Revision: k.TypesRevision, Types: accepted.Encode()})
	w.RunFor(10 * time.Second)
}

// The tags of such a node have no room for its kinds, so it withdraws one in its report to the controller.
func TestScenarioANodeWithManyKindsWithdrawsAConflictingOne(t *testing.T) {
	var others []ringactor.Kind
	for i := range metadata.MaxNodeKinds + 1 {
		others = append(others, ringactor.Define[int](fmt.Sprint("other-", i), ringactor.Partitions(1)).Kind)
	}
	playWallets(t, func(c *walletCluster) {
		runs := func() int { return len(c.View().Table().Node(1).GetKinds()) - len(others) }
		c.deploy(renamed, 1)
		c.expect("the old nodes serve all partitions", 0, nil)
		c.Require("the node has withdrawn one kind", runs() == 0, "it runs %d further kinds", runs())
		acceptTypes(c.World, renamed.kind)
		c.Require("the node announces the kind again", runs() == 1, "it runs %d further kinds", runs())
	}, others...)
}
