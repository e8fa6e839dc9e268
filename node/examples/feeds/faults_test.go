//go:build long

package main

import (
	"fmt"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// TestFeedsUnderFaults requires that no board goes back to the prices of a feed that has been replaced, and that in the
// end every board shows fresh prices of all symbols, and all members.
func TestFeedsUnderFaults(t *testing.T) {
	type shown struct {
		token uint64
		at    time.Duration
	}
	boards := map[int]map[string]shown{}
	testkit.Run(t, testkit.Scenario{
		Kinds: []ringactor.Kind{feeds}, Chaos: testkit.Thorough, Bubble: true,
		OnStart: func(w *testkit.World, n *testkit.Node) {
			latest := map[string]shown{}
			boards[n.ID()] = latest
			_, err := n.Spawn(boardProps(func(q *Quote, members membership.View) {
				w.Require("a board never goes back to an old feed", q.Token >= latest[q.Symbol].token, "node %d shows %v after token %d", n.ID(), q, latest[q.Symbol].token)
				latest[q.Symbol] = shown{token: q.Token}
				if members[1].Up() && members[2].Up() && members[3].Up() {
					latest[q.Symbol] = shown{q.Token, w.Now()}
				}
			}), "board")
			w.Require("the board starts", err == nil, "%v", err)
		},
		Setup: func(w *testkit.World) {
			w.Eventually("all boards are fresh", time.Minute, func(testkit.View) error {
				for _, n := range w.Nodes() {
					for _, symbol := range symbols {
						if age := w.Now() - boards[n.ID()][symbol].at; age > 2*time.Second {
							return fmt.Errorf("node %d has shown %s beside all members %v ago", n.ID(), symbol, age)
						}
					}
				}
				return nil
			})
		},
	})
}
