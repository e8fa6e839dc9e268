package ledgerkind

import (
	"fmt"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
)

func TestTheLargestUserCannotBeginButOthersCan(t *testing.T) {
	for _, greedy := range []string{"flink", ""} {
		d := newDesk(t) // its limit is 20
		open := func(user string, from, to int) {
			for i := from; i < to; i++ {
				id := fmt.Sprint(user, "-", i)
				d.begin(id, d.initAs(user, id))
			}
			d.refuses(joining(user+"-more", d.initAs(user, user+"-more"), "orders"), ledger.TooManyOpen)
		}
		open(greedy, 0, 20)
		open("shop", 0, 4)

		// Each way in which a transaction ends gives its place back, also to an id that changes its user.
		answerTo[*ledger.Producer](d, &ledger.Abort{Id: "shop-0"})
		d.initAs(greedy, "shop-1")
		open("shop", 4, 6)
		d.h.Advance(ledger.MaxTimeout)
		open("shop", 0, 20)
		open(greedy, 0, 4)
	}
}
