//go:build long

package e2e

import (
	"context"
	"fmt"

	"github.com/hupe1980/rivven-cluster/node/client"
)

// checkAppended is the check of the row of stateSorts for the items of keys. The handler reads them
// all, and then an operator does. internal/app/items.go says what the counters do for it.
func checkAppended(ctx context.Context, c *appCluster, i item) error {
	if err := readFrom("append")(ctx, c, i); err != nil {
		return err
	}
	page, err := c.api.Durable("counter").Items(ctx, i.key, "steps", client.ItemOptions{Limit: 1})
	if err != nil {
		return err
	}
	if len(page.Items) != 1 || page.Items[0].Name != "1" || string(page.Items[0].Value) != `"1"` {
		return fmt.Errorf("the items of %s begin with %s", i.key, page.Items)
	}
	return i.is(int64(page.Collection.Count), nil)
}
