package testkit_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// test is all that the kiosk's author writes. It uses each feature, checks what users are promised, and knows no bug.
func (k kiosk) test(w *testkit.World) testkit.App {
	provider, orders, paidIn := newFakeProvider(), k.orders(1), 0
	users := []string{"ann", "bob", "cat"}
	return testkit.App{
		Kinds: k.kinds(1, provider), Next: k.kinds(2, provider),
		Client: func(ctx context.Context, c *testkit.Caller) error {
			id, who, cents := fmt.Sprint(c.Number), c.Rand.Perm(len(users)), 1+c.Rand.IntN(10)
			paidIn += cents
			if err := k.topUp(ctx, c, "top-up-"+id, users[who[0]], cents); err != nil {
				return err
			}
			left, err := k.give(ctx, c, "gift-"+id, users[who[0]], users[who[1]], 1+c.Rand.IntN(100))
			w.Require("no overdraft", left >= 0, "%s has %d", users[who[0]], left)
			if err == nil {
				_, err = orders.Start(ctx, c, "order-"+id, map[string]int{"tea": 1, "milk": 2})
			}
			return err
		},
		Check: func(ctx context.Context, c *testkit.Caller) error {
			for run, err := range orders.Runs(ctx, c) {
				want, ended := map[workflow.Phase]int{workflow.Completed: 1, workflow.Failed: 0}[run.Phase]
				if got := provider.charges[run.ID]; err != nil || !ended || got != want {
					return errors.Join(err, fmt.Errorf("%s is %s, and was charged %d times", run.ID, run.Phase, got))
				}
			}
			total := 0
			for wallet, err := range kioskWallets.Scan(ctx, c) {
				w.Require("wallets can be read", err == nil, "%v", err)
				total += wallet.State
			}
			w.Require("no money appears", total == paidIn, "the wallets have %d, but %d were paid in", total, paidIn)
			return nil
		},
	}
}

// TestAppBugs counts the seeds that find each bug of the kiosk. It takes minutes, so it runs fewer seeds unless -run names it.
func TestAppBugs(t *testing.T) {
	await.Long(t)
	seeds, correctSeeds := 6, 10
	if strings.Contains(flag.Lookup("test.run").Value.String(), t.Name()) {
		seeds, correctSeeds = 40, 200
	}
	for _, c := range []struct {
		bug     kiosk
		symptom string
	}{
		{notIdempotent, `is completed, and was charged [2-9]`},
		{noCompensation, "is failed, and was charged 1 times"},
		{retryWithoutID, "no money appears"},
		{checkThenAct, "no overdraft"},
		{rangesOverMap, "workflows are deterministic"},
		{breakingNewerCode, "no run stays parked"},
	} {
		t.Run(string(c.bug), func(t *testing.T) {
			failures := testkit.Failures(t, testkit.AppScenario(c.bug.test), seeds)
			t.Logf("found by %d of %d seeds", len(failures), seeds)
			if 2*len(failures) < seeds {
				t.Error("that is less than half")
			}
			for _, report := range failures {
				if first, _, _ := strings.Cut(report, "\n"); !regexp.MustCompile(c.symptom).MatchString(first) {
					t.Errorf("a seed fails for another reason: %s", report)
				}
			}
		})
	}
	t.Run(string(correctKiosk), func(t *testing.T) {
		failures := testkit.Failures(t, testkit.AppScenario(correctKiosk.test), correctSeeds)
		t.Logf("%d of %d seeds pass", correctSeeds-len(failures), correctSeeds)
		for _, report := range failures {
			t.Error(report)
		}
	})
}

func TestDoubleChargeTellsItsStory(t *testing.T) {
	await.Long(t)
	t.Chdir(t.TempDir())
	report := testkit.Explain(t, testkit.AppScenario(notIdempotent.test), 1)
	t.Log(report)
	order := regexp.MustCompile(`order-\d+`).FindString(report)
	attempt := fmt.Sprintf(`attempt of Charge\("%s"\)`, order)
	story := regexp.MustCompile(`(?s)sends Start.*starts Charge.*` + attempt + `.*FAULT: .*` + attempt + `.*cut down to 1,`)
	if lines := strings.Count(report, "\n") + 1; lines > 40 || !story.MatchString(report) || !strings.Contains(report, "the run completes") {
		t.Errorf("the report has %d lines, want at most 40 that match %s", lines, story)
	}
}
