//go:build long

package e2e

import (
	"context"
	"errors"
	"fmt"
)

// Ordinary actors store nothing. Their kinds must serve after every step, and tokens must not fall.
func init() {
	stateSorts = append(stateSorts,
		stateSort{name: "ordinary", level: 3, items: 4, write: addTo("clerk"), check: readFrom("clerk"), increment: incrementAt("clerk")},
		stateSort{name: "singleton", level: 3, items: 1, write: writeToken("notary"), check: checkToken("notary")},
		stateSort{name: "per-partition", level: 12, items: 2, write: writeToken("teller"), check: checkToken("teller")},
	)
}

// writeToken stores the present token of a kind's actor in a counter.
func writeToken(kind string) func(context.Context, *appCluster, item) error {
	return func(ctx context.Context, c *appCluster, i item) error {
		token, err := c.call(ctx, kind, i.key, 0, 0)
		if err == nil {
			_, err = c.call(ctx, "counter", i.key, 1, token)
		}
		return err
	}
}

func checkToken(kind string) func(context.Context, *appCluster, item) error {
	return func(ctx context.Context, c *appCluster, i item) error {
		earlier, errEarlier := c.call(ctx, "counter", i.key, 0, 0)
		token, err := c.call(ctx, kind, i.key, 0, 0)
		if err = errors.Join(errEarlier, err); err == nil && (earlier == 0 || token < earlier) {
			return fmt.Errorf("the token is %d after %d", token, earlier)
		}
		return err
	}
}
