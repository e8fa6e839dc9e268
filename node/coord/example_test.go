//go:build long

package coord_test

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/coord"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// nextInvoice gives out a number under a lock. If the process is paused until another one holds
// the lock, the transaction fails.
func nextInvoice(ctx context.Context, c *coord.Client, lease *coord.Lease) (number int, err error) {
	lock, err := lease.Lock(ctx, "invoices")
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, lock.Unlock(ctx)) }()
	last, err := c.Get(lock.Context(), "invoices/last")
	if err != nil && !errors.Is(err, coord.ErrNotFound) {
		return 0, err
	}
	number, _ = strconv.Atoi(string(last.Value))
	_, err = c.Txn(lock.Context(), coord.Txn{
		If:   []coord.Condition{lock.Held()},
		Then: []coord.Op{coord.Put("invoices/last", []byte(strconv.Itoa(number+1)))},
	})
	return number + 1, err
}

// Three nodes of a simulated cluster take one number each.
func Example() {
	serve := func(ctx context.Context, n *node.Node) error {
		c := n.Coordination()
		lease, err := c.Lease(ctx, 10*time.Second, "billing")
		if err != nil {
			return err
		}
		number, err := nextInvoice(ctx, c, lease)
		fmt.Println("invoice", number)
		return errors.Join(err, lease.Close(ctx))
	}
	if err := testkit.Find(testkit.Scenario{Serve: serve, For: 10 * time.Second}, 1); err != nil {
		fmt.Println(err)
	}
	// Unordered output:
	// invoice 1
	// invoice 2
	// invoice 3
}
