//go:build long

package scenarios_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// registry is a world with one kind of users, whose program a test replaces. A user's state is a name.
type registry struct {
	*testkit.World
	kind   ringactor.Kind
	byName *ringactor.UniqueIndex
}

func usersWith(options ...ringactor.KindOption) ringactor.Kind {
	return ringactor.Durable("user", func(_ *ringactor.Turn, name *wrapperspb.StringValue, m proto.Message) (proto.Message, error) {
		if set, ok := m.(*wrapperspb.StringValue); ok {
			name.Value = set.GetValue()
		}
		return name, nil
	}, ringactor.Partitions(3)).With(options...)
}

// withUniqueNames returns a program in which what comes before a space is unique.
func (g *registry) withUniqueNames() ringactor.Kind {
	kind := usersWith()
	g.byName = ringactor.Unique(kind, "name", func(name *wrapperspb.StringValue) string {
		first, _, _ := strings.Cut(name.GetValue(), " ")
		return first
	})
	return kind
}

func playRegistry(t *testing.T, unique bool, script func(*registry)) {
	t.Helper()
	t.Parallel()
	testkit.Run(t, testkit.Scenario{Bubble: true, Vary: func(_ *rand.Rand, s *testkit.Scenario) {
		g := &registry{kind: usersWith()}
		if unique {
			g.kind = g.withUniqueNames()
		}
		s.Nodes, s.For, s.KindsOf = 3, time.Millisecond, func(int) []ringactor.Kind { return []ringactor.Kind{g.kind} }
		s.Setup = func(w *testkit.World) {
			g.World = w
			formed(w)
			until(w, "the kind serves", time.Minute, func() error { return g.rename("first", "first") })
			script(g)
		}
	}})
}

func (g *registry) deploy(kind ringactor.Kind) {
	g.kind = kind
	for _, n := range g.Nodes() {
		n.Restart()
		g.RunFor(10 * time.Second)
	}
}

func (g *registry) rename(key, name string) error {
	return begin(g.World, g.Node(1), func(ctx context.Context, n *node.Node) error {
		_, err := ringactor.Request[*wrapperspb.StringValue](ctx, n, g.kind, key, wrapperspb.String(name))
		return err
	})()
}

func (g *registry) lookup(name string) (owner string, err error) {
	err = begin(g.World, g.Node(2), func(ctx context.Context, n *node.Node) (err error) {
		owner, err = g.byName.Lookup(ctx, n, name)
		return err
	})()
	return owner, err
}

func (g *registry) wantOwner(name, want string) {
	owner, err := g.lookup(name)
	g.Require("unique: a value has its owner", owner == want && err == nil, "%s belongs to %q, %v; want %q", name, owner, err, want)
}

// operate runs what an operator does. If a kind can't be opened, the first call says so.
func (g *registry) operate(run clientTask) error { return begin(g.World, g.Node(3), run)() }

// await waits until the unique indexes are in these states.
func (g *registry) await(states ...string) {
	until(g.World, "unique: the index reaches its state", 2*time.Minute, func() error {
		return g.operate(func(ctx context.Context, n *node.Node) error {
			k, _ := ringactor.Inspect(ctx, n, "user")
			all, err := k.Uniques(ctx)
			if err != nil || len(all) != len(states) || len(all) > 0 && string(all[0].State) != states[0] {
				return fmt.Errorf("got %+v, want %v: %w", all, states, err)
			}
			return nil
		})
	})
}

// awaitFinding waits until the status has just these causes.
func (g *registry) awaitFinding(want ...client.Cause) {
	until(g.World, "unique: the status reports the index", time.Minute, func() error {
		answer, err := g.Node(1).Ask(actors.NameNode, &node.GetDiagnosis{}, time.Minute)
		if err != nil {
			return err
		}
		var got []client.Cause
		for _, f := range answer.(*client.Diagnosis).Findings {
			got = append(got, f.Cause)
		}
		if !slices.Equal(slices.Compact(got), want) {
			return fmt.Errorf("got %v, want %v", answer, want)
		}
		return nil
	})
}

func (g *registry) awaitValues(want int) {
	until(g.World, "unique: the values are released", time.Minute, func() error {
		return g.operate(func(ctx context.Context, n *node.Node) error {
			k, _ := ringactor.Inspect(ctx, n, "rivven-unique")
			page, err := k.Keys(ctx, "", "", 1000)
			if err == nil && len(page.Keys) != want {
				return fmt.Errorf("%d values are left, want %d", len(page.Keys), want)
			}
			return err
		})
	})
}

func (g *registry) importNames(names map[string]string) error {
	var lines []byte
	for _, key := range slices.Sorted(maps.Keys(names)) {
		lines = fmt.Appendf(lines, `{"key":%q,"state":{"value":%q}}`+"\n", key, names[key])
	}
	return g.operate(func(ctx context.Context, n *node.Node) error {
		k, _ := ringactor.Inspect(ctx, n, "user")
		_, err := k.Import(ctx, lines, 1, "overwrite", false)
		return err
	})
}

func TestScenarioAUniqueIndexIsAddedRolledBackAndRemoved(t *testing.T) {
	playRegistry(t, false, func(g *registry) {
		names := map[string]string{"twin-1": "twin", "twin-2": "twin"}
		for i := range 900 {
			names[fmt.Sprint("u", i)] = fmt.Sprint("n", i)
		}
		g.Require("the import succeeds", g.importNames(names) == nil, "")
		g.deploy(g.withUniqueNames())
		g.await("failed")
		g.awaitFinding(client.CauseUniqueDuplicates)
		g.wantOwner("n7", "u7")
		_, err := g.lookup("nobody")
		g.Require("unique: a failed index says so", errors.Is(err, ringactor.ErrIndexNotReady), "%v", err)
		var owner, duplicate string
		err = g.operate(func(ctx context.Context, n *node.Node) error {
			k, _ := ringactor.Inspect(ctx, n, "user")
			page, err := k.Duplicates(ctx, "name", "", 0)
			if err != nil || len(page.Duplicates) != 1 || page.Duplicates[0].Value != "twin" {
				return fmt.Errorf("the duplicates are %+v: %w", page, err)
			}
			owner, duplicate = page.Duplicates[0].Owner, page.Duplicates[0].Key
			return nil
		})
		err = cmp.Or(err, g.rename(duplicate, "twin with another state"))
		g.Require("unique: a duplicate is listed, and still takes turns", err == nil, "%v", err)
		g.Require("unique: new duplicates are refused", g.byName.Violated(g.rename("third", "twin")), "")
		g.Require("the owner gives the value up", g.rename(owner, "other") == nil, "")
		g.await("ready")
		g.awaitFinding()
		g.wantOwner("twin", duplicate)

		g.deploy(usersWith())
		g.await("missing")
		g.awaitFinding(client.CauseKindUnserved, client.CauseUniqueMissing)
		err = g.rename("u1", "n2")
		g.Require("unique: a program without the index changes nothing", errors.Is(err, ringactor.ErrUnavailable), "%v", err)
		g.deploy(usersWith(ringactor.RemovedUnique("name")))
		g.await()
		g.awaitValues(0)
		g.Require("unique: a removed index refuses nothing", g.rename("u1", "n2") == nil, "")
	})
}

func TestScenarioOperatorsKeepUniqueValuesRight(t *testing.T) {
	playRegistry(t, true, func(g *registry) {
		names := map[string]string{}
		for i := range 300 {
			names[fmt.Sprint("u", i)] = fmt.Sprint("n", i)
		}
		err := g.importNames(names)
		g.Require("the import succeeds", err == nil, "%v", err)
		g.awaitValues(301)
		err = g.importNames(map[string]string{"u1": "renamed", "x": "n2"})
		g.Require("unique: an import is refused", g.byName.Violated(err) && strings.Contains(err.Error(), `line 2: key "x"`), "%v", err)
		g.importSwappedNames()
		err = g.operate(func(ctx context.Context, n *node.Node) error {
			k, _ := ringactor.Inspect(ctx, n, "user")
			return k.Delete(ctx, "u2")
		})
		g.Require("the delete succeeds", err == nil, "%v", err)
		g.wantOwner("n2", "")

		// This is what a repair of the hidden kind leaves: one value too many, and one too few.
		prefix := fmt.Sprintf("user/%d/name/", g.View().Table().Kind("user").GetId())
		err = g.operate(func(ctx context.Context, n *node.Node) error {
			k, _ := ringactor.Inspect(ctx, n, "rivven-unique")
			_, err := k.Import(ctx, fmt.Appendf(nil, `{"key":"%sstale","state":{"value":{"key":"u3"}}}`, prefix), 1, "", false)
			return cmp.Or(err, k.Delete(ctx, prefix+"n4"))
		})
		g.Require("the damage is done", err == nil, "%v", err)
		for _, pass := range []struct {
			repair bool
			want   []string
		}{{false, []string{"u3", "u4"}}, {true, []string{"u3", "u4"}}, {false, nil}} {
			got := g.check(pass.repair)
			g.Require("unique: a check finds the differences", slices.Equal(got, pass.want), "got %v, want %+v", got, pass)
		}
		g.wantOwner("stale", "")
		g.wantOwner("n4", "u4")

		deleteKind(g.World, g.kind)
		g.awaitValues(0)
	})
}

// importSwappedNames follows the manual: the keys are emptied first.
func (g *registry) importSwappedNames() {
	swapped := map[string]string{"u5": "n6", "u6": "n5"}
	g.Require("unique: an import takes no value from its owner", g.byName.Violated(g.importNames(swapped)), "")
	err := cmp.Or(g.importNames(map[string]string{"u5": "", "u6": ""}), g.importNames(swapped))
	g.Require("unique: emptied keys can swap their values", err == nil, "%v", err)
	g.wantOwner("n5", "u6")
	g.wantOwner("n6", "u5")
}

func (g *registry) check(repair bool) (keys []string) {
	err := g.operate(func(ctx context.Context, n *node.Node) error {
		k, _ := ringactor.Inspect(ctx, n, "user")
		for cursor := ""; ; {
			step, err := k.CheckUnique(ctx, "name", repair, cursor)
			if err != nil {
				return err
			}
			for _, d := range step.Differences {
				keys = append(keys, d.Key)
			}
			if cursor = step.Next; cursor == "" {
				return nil
			}
		}
	})
	g.Require("the check succeeds", err == nil, "%v", err)
	return keys
}
