//go:build long

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/client"
)

// TestExampleMarketplaceKills kills the processes of the marketplace, whose users are in four partitions. After each
// purchase a transaction reads all users, and must find the exact total.
func TestExampleMarketplaceKills(t *testing.T) {
	t.Parallel()
	const welcome, users = 100_00, 12
	e := startExample(t, "marketplace")
	e.command(e.members[0], "kinds", "split", "user", "--to", "4")
	var readAll struct {
		Steps []client.Step `json:"steps"`
	}
	for i := range users {
		name := fmt.Sprint("u-", i)
		e.mustPost("user", name, "SignUp", "first", fmt.Sprintf(`"%s@example.com"`, name))
		e.mustPost("product", name, "Offer", "first", fmt.Sprintf(`{"Seller": %q, "Cents": %d, "Stock": 1000000}`, name, 1+i%3))
		readAll.Steps = append(readAll.Steps, client.Step{Kind: "user", Key: name, Message: "Get", Body: json.RawMessage("{}")})
	}
	e.wait(e.members[0], 3)
	if kind, err := e.api.Kind(t.Context(), "user"); err != nil || len(kind.PartitionList) != 4 {
		t.Fatalf("the kind is %+v, %v", kind, err)
	}
	reading, _ := json.Marshal(readAll)
	balances := func() (all [users]int64, _ error) {
		var answer struct{ Results [users]struct{ Cents int64 } }
		err := e.send(http.MethodPost, "/v1/transactions", "", string(reading), &answer)
		total := int64(0)
		for i, user := range answer.Results {
			all[i], total = user.Cents, total+user.Cents
		}
		return all, item{"the total", users * welcome}.is(total, err)
	}

	var moved, bought [users]atomic.Int64
	purchases := e.underKills(func(number int64, random *rand.Rand) error {
		customer := random.IntN(users)
		seller := (customer + 1 + random.IntN(users-1)) % users
		cents := int64(1 + seller%3)
		moved[customer].Add(-cents)
		moved[seller].Add(cents)
		bought[customer].Add(1)
		body := fmt.Sprintf(`{"Customer": "u-%d", "Product": "u-%d", "Seller": "u-%[2]d", "Cents": %d}`, customer, seller, cents)
		if err := e.send(http.MethodPut, fmt.Sprint("/orders/o-", number), "", body, &struct{}{}); err != nil {
			return err
		}
		_, err := balances()
		return err
	})

	got, err := balances()
	for i := range users {
		if want := welcome + moved[i].Load(); err != nil || got[i] != want {
			t.Errorf("user %d has %d cents, want %d: %v", i, got[i], want, err)
		}
		e.until("the index has the orders", patience, func(ctx context.Context) error {
			count, err := e.api.Durable("order").Count(ctx, "customer", client.IndexQuery{Equal: []string{fmt.Sprint("u-", i)}})
			return item{"the orders", bought[i].Load()}.is(int64(count), err)
		})
	}
	for _, kind := range []string{"order", "product", "user"} {
		e.until("no key is locked", patience, func(ctx context.Context) error {
			page, err := e.api.Durable(kind).Locks(ctx, client.KeyLockOptions{})
			if err == nil && len(page.Locks)+len(page.Unanswered) > 0 {
				return fmt.Errorf("%s has %+v", kind, page)
			}
			return err
		})
	}
	t.Logf("%d purchases, and as many reads of the total", purchases)
	e.noPanics()
}
