//go:build long

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

const linesPerUser = 40

// user talks and reads through one node, and goes on when that has restarted.
type user struct {
	name    string
	said    int
	read    []string
	cursor  ringactor.Cursor
	history []string // the last page, once all is read
}

func (u *user) talk(ctx context.Context, n *node.Node) error {
	for u.said < linesPerUser && testkit.Sleep(ctx, 400*time.Millisecond) == nil {
		text := fmt.Sprint(u.name, u.said)
		if _, err := ringactor.Request[*Said](ctx, n, rooms, "lobby", &Say{Name: u.name, Text: text}, ringactor.WithRequestID(text)); err == nil {
			u.said++
		}
	}
	return nil
}

// listen resumes when the node ends the watch, as a browser does.
func (u *user) listen(ctx context.Context, n *node.Node) error {
	for {
		if err := u.watch(ctx, n); !errors.Is(err, ringactor.ErrUnavailable) || testkit.Sleep(ctx, time.Second) != nil {
			return err
		}
	}
}

func (u *user) watch(ctx context.Context, n *node.Node) error {
	for e, err := range ringactor.Watch(ctx, n, rooms, "lobby", ringactor.Since(u.cursor)) {
		if err != nil {
			return err
		}
		said := e.Message.(*Said)
		if said.Line != uint64(len(u.read)+1) {
			return fmt.Errorf("%s reads line %d after %d", u.name, said.Line, len(u.read))
		}
		u.read, u.cursor = append(u.read, said.Text), e.Cursor()
	}
	return nil
}

func (u *user) lookBack(ctx context.Context, n *node.Node) error {
	for u.history == nil && testkit.Sleep(ctx, time.Second) == nil {
		page, _ := ringactor.Request[*History](ctx, n, rooms, "lobby", &GetHistory{})
		if lines := page.GetLines(); len(lines) > 0 && lines[0].Line == 3*linesPerUser {
			for _, said := range slices.Backward(lines) {
				u.history = append(u.history, said.Text)
			}
		}
	}
	return nil
}

// TestChatUnderFaults lets three users talk while nodes crash and links fail. All read the same
// lines in the same order, and each line once. The history has the same.
func TestChatUnderFaults(t *testing.T) {
	var users []*user
	testkit.Run(t, testkit.Scenario{
		Kinds: []ringactor.Kind{rooms.With(ringactor.Partitions(2))}, For: 20 * time.Second, Chaos: testkit.Mixed,
		OnReady: func(_ *testkit.World, n *testkit.Node) {
			n.Go("talk", users[n.ID()-1].talk)
			n.Go("listen", users[n.ID()-1].listen)
			n.Go("look back", users[n.ID()-1].lookBack)
		},
		Setup: func(w *testkit.World) {
			users = []*user{{name: "ann"}, {name: "bob"}, {name: "cat"}}
			w.Eventually("all have read everything once", time.Minute, func(testkit.View) error {
				for _, u := range users {
					if len(u.read) != len(users)*linesPerUser || !slices.Equal(u.read, users[0].read) {
						return fmt.Errorf("%s has read %q, and %s %q", u.name, u.read, users[0].name, users[0].read)
					}
					if !slices.Equal(u.history, u.read[len(u.read)-pageLines:]) {
						return fmt.Errorf("%s has read %q, and the history ends with %q", u.name, u.read, u.history)
					}
					last := -1
					for i := range linesPerUser {
						at := slices.Index(u.read, fmt.Sprint(u.name, i))
						if at <= last {
							return fmt.Errorf("line %d of %s is missing or too early in %q", i, u.name, u.read)
						}
						last = at
					}
				}
				return nil
			})
		},
	})
}
