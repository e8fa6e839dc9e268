//go:build long

package main

import (
	"context"
	"fmt"
	"maps"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

const (
	faultTime = 20 * time.Second
	opening   = 1_000_000 // more than an account can spend in small transfers
	transfers = 60        // of each node
)

var names = []string{"ann", "bob", "cat", "dan", "eve", "fay"}

type request struct {
	key, id string
	message proto.Message
	refusal string // that it must get
}

// TestTransfersUnderFaults moves money while nodes crash and links fail. Clients repeat each
// request until it has an answer, so the final balances are known from the start.
func TestTransfersUnderFaults(t *testing.T) {
	var todo map[uint64][]request // by node
	testkit.Run(t, testkit.Scenario{
		Kinds: []ringactor.Kind{accounts.With(ringactor.Partitions(3))}, For: faultTime, Chaos: testkit.Mixed,
		Serve: func(ctx context.Context, n *node.Node) error {
			for me := n.Config().ID; len(todo[me]) > 0 && testkit.Sleep(ctx, 200*time.Millisecond) == nil; {
				r := todo[me][0]
				_, err := ringactor.Request[*Account](ctx, n, accounts, r.key, r.message, ringactor.WithRequestID(r.id))
				if refusal := ringactor.RefusalReason(err); err == nil || refusal != "" {
					if refusal != r.refusal {
						return fmt.Errorf("%+v was refused with %q", r, refusal)
					}
					todo[me] = todo[me][1:]
				}
			}
			return nil
		},
		Setup: func(w *testkit.World) {
			var want map[string]int64
			todo, want = plan(w)
			w.RunFor(faultTime)
			w.Heal()
			w.Await("all requests are answered", time.Minute, func(testkit.View) error {
				if left := len(todo[1]) + len(todo[2]) + len(todo[3]); left > 0 {
					return fmt.Errorf("%d are left", left)
				}
				return nil
			})
			w.RunFor(15 * time.Second)
			got := map[string]int64{}
			for account, err := range ringactor.Scan[*Account](t.Context(), w.Node(1), accounts) {
				w.Require("nothing is pending", err == nil && account.State.GetPending() == 0, "%v, %v", account, err)
				got[account.Key] = account.State.GetBalance()
			}
			w.Require("the balances are exact", maps.Equal(got, want), "got %v, want %v", got, want)
		},
	})
}

// plan draws the requests of each node, and returns them with the balances that they lead to.
func plan(w *testkit.World) (map[uint64][]request, map[string]int64) {
	random := w.Rand("transfers")
	todo, balances := map[uint64][]request{}, map[string]int64{}
	for _, n := range w.Nodes() {
		var requests []request
		for _, name := range names { // all nodes use the same id for this
			requests = append(requests, request{key: name, id: "open", message: &Open{Cents: opening}})
		}
		for i := range transfers {
			transfer := &Transfer{To: names[random.IntN(len(names))], Cents: 1 + random.Uint32N(1000)}
			r := request{key: names[random.IntN(len(names))], id: fmt.Sprint(n.ID(), "/", i), message: transfer}
			switch random.IntN(10) {
			case 0:
				transfer.To = "nobody" // the money comes back
			case 1:
				transfer.Cents, r.refusal = 100*opening, "overdraft"
			default:
				balances[r.key] -= int64(transfer.Cents)
				balances[transfer.To] += int64(transfer.Cents)
			}
			requests = append(requests, r)
		}
		todo[n.NodeID()] = requests
	}
	for _, name := range names {
		balances[name] += opening
	}
	return todo, balances
}
