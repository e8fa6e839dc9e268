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

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// walletProgram is one version of an app with balances.
type walletProgram struct {
	kind ringactor.Kind
	add  func(ctx context.Context, n *node.Node, key string, cents int) (int, error)
}

func walletsOf[S any](balance func(*S) *int) walletProgram {
	wallets := ringactor.Define[S]("wallet", ringactor.Partitions(3))
	add := ringactor.Handle(wallets, "Add", func(_ *ringactor.Turn, s *S, cents int) (int, error) {
		*balance(s) += cents
		return *balance(s), nil
	})
	return walletProgram{wallets.Kind, func(ctx context.Context, n *node.Node, key string, cents int) (int, error) {
		return add.Request(ctx, n, key, cents)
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

func playWallets(t *testing.T, script func(*walletCluster)) {
	t.Parallel()
	testkit.Run(t, testkit.Scenario{Vary: func(_ *rand.Rand, s *testkit.Scenario) {
		c := &walletCluster{programs: map[int]walletProgram{1: inCents, 2: inCents, 3: inCents}}
		s.Nodes, s.For = 3, time.Millisecond
		s.KindsOf = func(id int) []ringactor.Kind { return []ringactor.Kind{c.programs[id].kind} }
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
		}
		c.deploy(renamed, 3)
		c.expect("no node serves the kind", 0, ringactor.ErrUnavailable)
		c.deploy(inCents, 2)
		c.expect("one node that is rolled back serves it", 0, nil)
		c.deploy(withTag, 1, 2, 3)
		c.expect("the corrected program serves it", 0, nil)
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
