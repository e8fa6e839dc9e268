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

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// playPrograms starts three nodes with kinds. The script's deploy restarts all of them at once with other kinds.
func playPrograms(t *testing.T, first []ringactor.Kind, script func(w *testkit.World, deploy func(...ringactor.Kind))) {
	t.Helper()
	t.Parallel()
	testkit.Run(t, testkit.Scenario{Vary: func(_ *rand.Rand, s *testkit.Scenario) {
		kinds := first
		s.Nodes, s.For, s.KindsOf = 3, time.Millisecond, func(int) []ringactor.Kind { return kinds }
		s.Setup = func(w *testkit.World) {
			formed(w)
			w.RunFor(10 * time.Second)
			script(w, func(next ...ringactor.Kind) {
				kinds = next
				for _, n := range w.Nodes() {
					n.Crash(testkit.KeepPageCache)
				}
				for _, n := range w.Nodes() {
					n.Restart()
				}
				w.RunFor(time.Minute)
			})
		}
	}})
}

func TestScenarioRollingAKindBackLeavesNoLock(t *testing.T) {
	t.Parallel()
	early, late := ringactor.Durable("early", keepWords, ringactor.Partitions(2)), ringactor.Durable("late", keepWords, ringactor.Partitions(2))
	for _, kinds := range [][]ringactor.Kind{{early, late}, {late, early}} {
		stays, goes := kinds[0], kinds[1]
		t.Run(goes.Name, func(t *testing.T) {
			playPrograms(t, kinds, func(w *testkit.World, deploy func(...ringactor.Kind)) {
				x := &tellers{World: w, early: early, late: late, via: w.Node(1)}
				seen := make([]string, 60)
				var took time.Duration
				for i := range 8 { // the routers find the leaders
					began := w.Now()
					x.must(x.transact("", fmt.Sprint("warm", i), ""))
					took = w.Now() - began
				}
				x.must(func(ctx context.Context, n *node.Node) error {
					_, err := ringactor.Request[*wrapperspb.StringValue](ctx, n, goes, "timer", wrapperspb.String("remind"))
					return err
				})
				for i := range 2 * len(seen) { // so the crash finds transactions at every step, and some waiting for others
					begin(w, x.via, x.transact("", fmt.Sprint(i/2), "both"))
					w.RunFor(took / 10)
				}
				deploy(stays)
				err := x.do(x.transact("", "0", "never"))
				w.Require("a transaction with a kind that nobody runs has no effect", errors.Is(err, ringactor.ErrUnavailable), "%v", err)
				for i := range seen {
					seen[i] = x.words(stays, fmt.Sprint(i))
				}
				w.Require("the crash came in between", seen[0] != "" && seen[len(seen)-1] != "both both", "%q", seen)
				deploy(kinds...)
				for i, want := range seen {
					a, b := x.words(stays, fmt.Sprint(i)), x.words(goes, fmt.Sprint(i))
					w.Require("a transaction is whole", a == want && b == want, "key %d has %q and %q, want %q", i, a, b, want)
				}
				got := x.words(goes, "timer")
				w.Require("other work waits for the kind", got == "first-reminder second-reminder", "%q", got)
			})
		})
	}
}

func TestScenarioAProgramWithoutUniqueIndexesReleasesValues(t *testing.T) {
	playRegistry(t, true, func(g *registry) {
		g.deploy(usersWith())
		err := g.operate(func(ctx context.Context, n *node.Node) error {
			k, _ := ringactor.Inspect(ctx, n, "user")
			return k.Delete(ctx, "first")
		})
		g.Require("the delete succeeds", err == nil, "%v", err)
		g.awaitValues(0)
	})
}

func TestScenarioAProgramThatDoesNotFitUsesNoAttempts(t *testing.T) {
	jobs, work := ringactor.Define[[]string]("job"), ringactor.DefineActivity[string, int]("FitWork")
	start := ringactor.Handle(jobs, "Start", func(t *ringactor.Turn, log *[]string, input string) (string, error) {
		if input != "" {
			work.Run(t, input)
		}
		return strings.Join(*log, ", "), nil
	})
	ringactor.OnResult(jobs, work, func(_ *ringactor.Turn, log *[]string, attempt int, failed *ringactor.Failure) error {
		*log = append(*log, fmt.Sprint(attempt, failed != nil))
		return nil
	})
	fits := work.Implement(func(ctx context.Context, _, _ string) (int, error) {
		if number := ringactor.ActivityOf(ctx).Number; number > 1 {
			return number, nil
		}
		return 0, errors.New("the first attempt fails")
	}, ringactor.MaxAttempts(2))
	misreads := ringactor.DefineActivity[int, int]("FitWork").Implement(func(context.Context, string, int) (int, error) { return 0, nil }, ringactor.MaxAttempts(2))
	playPrograms(t, []ringactor.Kind{jobs.Kind}, func(w *testkit.World, deploy func(...ringactor.Kind)) {
		_, err := start.Request(context.Background(), w.Node(1), "a", "text")
		w.Require("the activity starts", err == nil, "%v", err)
		w.RunFor(10 * time.Second)
		deploy(jobs.With(misreads))
		deploy(jobs.With(fits))
		acceptTypes(w, jobs.With(fits)) // they conflict with those of the program before
		w.RunFor(15 * time.Second)
		got, err := start.Request(context.Background(), w.Node(1), "a", "")
		w.Require("the second attempt succeeds", got == "2 false", "%q, %v", got, err)
	})
}

func TestScenarioTheKindsOfTheRuntimeGetMoreReplicas(t *testing.T) {
	idle := func(context.Context, string, int) (int, error) { return 0, nil }
	limited := ringactor.DefineActivity[int, int]("LimitedWork").Implement(idle, ringactor.Under(ringactor.Limit("few", ringactor.Running(1))))
	users := new(registry).withUniqueNames().With(ringactor.Replicas(1), limited)
	playPrograms(t, []ringactor.Kind{users, neverAnswers}, func(w *testkit.World, _ func(...ringactor.Kind)) {
		proposeThrough(w, w.Node(1), &metadata.UpdateKind{Name: "user", Id: w.View().Table().Kind("user").GetId(), ReplicationFactor: 2})
		w.RunFor(30 * time.Second)
		for _, kind := range []string{"rivven-unique", limitersKind} {
			got := len(w.View().Table().KindPartition(kind, 0).GetReplicas())
			w.Require("a kind of the runtime has the replicas of those that need it", got == 2, "%s has %d", kind, got)
		}
	})
}
