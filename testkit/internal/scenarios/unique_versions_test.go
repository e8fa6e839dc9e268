//go:build long

package scenarios_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit"
)

type handleState struct {
	Name   string
	Writes int
}

// handleApp is one version of a program whose users have unique names.
type handleApp struct {
	kind   ringactor.Kind
	set    *ringactor.Method[handleState, string, int]
	byName *ringactor.UniqueIndex
	value  func(name string) string // under which a name is found
}

func newHandleApp(version uint32, indexed, migrated func(string) string) handleApp {
	users, stored := ringactor.Define[handleState]("user", ringactor.Partitions(3)), strings.Clone
	if migrated != nil {
		stored = migrated
		ringactor.Migrate(users, 1, func(old handleState) handleState { return handleState{migrated(old.Name), old.Writes} })
	}
	app := handleApp{value: func(name string) string { return indexed(stored(name)) }}
	app.set = ringactor.Handle(users, "Set", func(_ *ringactor.Turn, s *handleState, name string) (int, error) {
		s.Name, s.Writes = stored(name), s.Writes+1
		return s.Writes, nil
	})
	if indexed != nil {
		app.byName = ringactor.Unique(users, "name", func(s *handleState) string { return indexed(s.Name) }, ringactor.IndexVersion(version))
	}
	app.kind = users.Kind
	return app
}

const handleOwners = 12

// handles is a world in which user u3 has the name Name-d, and so on, while newcomers keep trying to take these names.
type handles struct {
	registry
	first handleApp
	tries int
}

func handleOf(i int) string { return fmt.Sprintf("Name-%c", 'a'+i%handleOwners) }

func playHandles(t *testing.T, script func(*handles)) {
	t.Helper()
	t.Parallel()
	testkit.Run(t, testkit.Scenario{Bubble: true, Vary: func(_ *rand.Rand, s *testkit.Scenario) {
		h := &handles{first: newHandleApp(1, strings.Clone, nil)}
		h.kind = h.first.kind
		s.Nodes, s.For, s.KindsOf = 3, time.Millisecond, func(int) []ringactor.Kind { return []ringactor.Kind{h.kind} }
		s.Setup = func(w *testkit.World) {
			h.World = w
			formed(w)
			h.writeOwners()
			script(h)
		}
	}})
}

func (h *handles) set(key, name string) error {
	return h.operate(func(ctx context.Context, n *node.Node) error {
		_, err := h.first.set.Request(ctx, n, key, name)
		return err
	})
}

// writeOwners changes the owners' states, but not their names.
func (h *handles) writeOwners() {
	for i := range handleOwners {
		until(h.World, "unique: an owner can write", time.Minute, func() error { return h.set(fmt.Sprint("u", i), handleOf(i)) })
	}
}

func (h *handles) intrude(d time.Duration) {
	const pause = 200 * time.Millisecond
	for range d / pause {
		h.RunFor(pause)
		h.tries++
		h.Require("unique: no duplicate is accepted", h.set(fmt.Sprint("new", h.tries), handleOf(h.tries)) != nil, "%s was taken twice", handleOf(h.tries))
	}
}

func (h *handles) roll(app handleApp, nodes ...int) {
	h.kind = app.kind
	for _, id := range nodes {
		h.Node(id).Restart()
		h.RunFor(2 * time.Second)
		h.intrude(15 * time.Second)
	}
}

func (h *handles) requireOwners(app handleApp) {
	h.await("ready")
	h.byName = app.byName
	for i := range handleOwners {
		h.wantOwner(app.value(handleOf(i)), fmt.Sprint("u", i))
		err := h.set("late", handleOf(i))
		h.Require("unique: a duplicate is refused for good", app.byName.Violated(err), "%v", err)
	}
	h.awaitValues(handleOwners)
	err := cmp.Or(h.set("late", "Free"), h.set("late", ""))
	h.Require("unique: a free value can be taken", err == nil, "%v", err)
}

func TestScenarioUniqueValuesKeepTheirOwners(t *testing.T) {
	t.Parallel()
	lower, upper := newHandleApp(2, strings.ToLower, nil), newHandleApp(3, strings.ToUpper, nil)
	migrated := newHandleApp(1, strings.Clone, strings.ToLower)
	shifted := newHandleApp(2, func(name string) string {
		if letter, ok := strings.CutPrefix(name, "Name-"); ok {
			return handleOf(int(letter[0]-'a') + 1)
		}
		return name
	}, nil)
	for name, script := range map[string]func(*handles){
		"a new version and back": func(h *handles) {
			h.roll(lower, 1)
			h.writeOwners()
			h.roll(lower, 2, 3)
			h.requireOwners(lower)
			h.byName = h.first.byName
			_, err := h.lookup(handleOf(0))
			h.Require("unique: another version doesn't find a taken value free", errors.Is(err, ringactor.ErrIndexNotReady), "%v", err)
			h.roll(h.first, 1, 2, 3)
			h.requireOwners(h.first)
		},
		"three versions and a split": func(h *handles) {
			h.roll(lower, 1)
			h.roll(upper, 2)
			proposeThrough(h.World, h.Node(1), &metadata.SetKindSplits{Name: "user", Id: h.View().Table().Kind("user").GetId(), MinPartitions: new(uint32(6))})
			h.roll(upper, 3, 1)
			h.requireOwners(upper)
		},
		"a rebuild and an import in between": func(h *handles) {
			h.roll(lower, 1, 2)
			err := h.operate(func(ctx context.Context, n *node.Node) error {
				k, _ := ringactor.Inspect(ctx, n, "user")
				_, _ = k.CheckUnique(ctx, "name", true, "")
				for i := range handleOwners {
					_, err := k.Import(ctx, fmt.Appendf(nil, `{"key":"i%d","state":{"value":{"Name":%q}}}`, i, handleOf(i)), 1, "", false)
					if !lower.byName.Violated(err) && !errors.Is(err, ringactor.ErrUnavailable) {
						return fmt.Errorf("importing %s: %w", handleOf(i), err)
					}
				}
				return nil
			})
			h.Require("unique: an import is refused", err == nil, "%v", err)
			h.roll(h.first, 1, 2)
			h.requireOwners(h.first)
		},
		"each key gets the old value of another": func(h *handles) {
			h.roll(shifted, 1, 2, 3)
			h.requireOwners(shifted)
		},
		"a migration and back": func(h *handles) {
			h.roll(migrated, 1, 2, 3)
			h.requireOwners(migrated)
			h.writeOwners()
			h.roll(h.first, 1, 2, 3)
			h.roll(migrated, 1, 2, 3)
			h.requireOwners(migrated)
		},
		"the values are deleted after a rollback": func(h *handles) {
			h.roll(newHandleApp(0, nil, nil), 1, 2, 3)
			deleteKind(h.World, ringactor.Kind{Name: "rivven-unique"})
			h.roll(h.first, 1, 2, 3)
			h.requireOwners(h.first)
		},
		"the values are deleted while in use": func(h *handles) {
			deleteKind(h.World, ringactor.Kind{Name: "rivven-unique"})
			h.intrude(20 * time.Second)
			h.requireOwners(h.first)
		},
	} {
		t.Run(name, func(t *testing.T) { playHandles(t, script) })
	}
}
