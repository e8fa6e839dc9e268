// Command bank moves money between accounts, which may be on different nodes. No cent is lost or
// doubled, without a transaction. docs/examples.md shows how to use it.
//
//	go run ./node/examples/bank dev --ephemeral
package main

import (
	"fmt"
	"net/http"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// Credit isn't exposed, so only accounts can send it.
var accounts = ringactor.Durable("account", handle,
	ringactor.Expose[*Open, *Account](),
	ringactor.Expose[*Transfer, *Account](),
	ringactor.Expose[*Get, *Account](),
	ringactor.ExposeEvent[*Booked]())

func handle(t *ringactor.Turn, a *Account, message proto.Message) (proto.Message, error) {
	if _, opening := message.(*Open); !opening && !a.Open {
		return nil, ringactor.Refuse("no_account", "there is no account %q", t.Key())
	}
	_, sender := t.Sender()
	book := func(cents int64, other string) {
		a.Balance += cents
		t.Publish(&Booked{Cents: cents, Other: other, Balance: a.Balance})
	}
	switch m := message.(type) {
	case *Get:
	case *Open:
		if a.Open {
			return nil, ringactor.Refuse("exists", "the account %q exists", t.Key())
		}
		a.Open = true
		book(int64(m.Cents), "")
	case *Transfer:
		if a.Balance < int64(m.Cents) {
			return nil, ringactor.Refuse("overdraft", "the balance is %d", a.Balance)
		}
		book(-int64(m.Cents), m.To)
		a.Pending += int64(m.Cents)
		t.Call("account", m.To, &Credit{Cents: m.Cents}) // committed together with the balance
	case *Credit:
		book(int64(m.Cents), sender)
		return &Credited{Cents: m.Cents}, nil
	case *Credited:
		a.Pending -= int64(m.Cents)
	case *ringactor.Failure: // in place of Credited: the money comes back
		cents := int64(m.Message.(*Credit).Cents)
		a.Pending -= cents
		book(cents, sender)
	default:
		return nil, ringactor.Unhandled(message)
	}
	return a, nil
}

// routes lets everybody in. A real bank puts its own check before them.
func routes(n *cli.Node) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/v1/kinds/", ringactor.Handler(n, accounts))
	// A scan is no snapshot, so the total is exact only while no money moves.
	mux.HandleFunc("GET /total", func(w http.ResponseWriter, r *http.Request) {
		var count, balance, pending int64
		for account, err := range ringactor.Scan[*Account](r.Context(), n, accounts) {
			if err != nil {
				http.Error(w, err.Error(), http.StatusServiceUnavailable)
				return
			}
			count++
			balance += account.State.Balance
			pending += account.State.Pending
		}
		_, _ = fmt.Fprintf(w, "%d accounts have %d cents, and %d are pending\n", count, balance, pending)
	})
	return mux
}

func main() {
	cli.MainWith(cli.App{Kinds: []ringactor.Kind{accounts}, Listen: ":8080", Serve: cli.HTTP(routes)})
}
