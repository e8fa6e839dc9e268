//go:build long

package e2e

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"strings"
)

// These are the rows of stateSorts for transactions and unique values. internal/app/work.go has their routes.
//
// Locks have no row, because one that lasted through a step would be a finding. TestTransactions in the test kit takes
// them through splits and backups.

func writeTransaction(ctx context.Context, c *appCluster, i item) error {
	return eventually(ctx, func() error { return addTo("transact")(ctx, c, i) })
}

// checkTransaction reads the keys in a transaction, and then repeats the request, whose answers are stored with its id.
func checkTransaction(ctx context.Context, c *appCluster, i item) error {
	return errors.Join(readFrom("transact")(ctx, c, i), c.repeatWrite(ctx, "transact", i))
}

// uniqueValue is one that no other counter has, and is in the range of the unique index.
func uniqueValue(i item) int64 { return 1<<50 + int64(crc32.ChecksumIEEE([]byte(i.key)))<<4 }

// writeUnique changes the value once, so a check also shows that the old one is free.
func writeUnique(ctx context.Context, c *appCluster, i item) error {
	return eventually(ctx, func() error {
		if _, err := c.call(ctx, "counter", i.key, 1, uniqueValue(i)); err != nil {
			return err
		}
		_, err := c.call(ctx, "counter", i.key, 2, 1)
		return err
	})
}

func checkUnique(ctx context.Context, c *appCluster, i item) error {
	for value, want := range map[int64]string{uniqueValue(i): "", uniqueValue(i) + 1: i.key} {
		var owner string
		err := eventually(ctx, func() (err error) { // it needs all partitions
			owner, err = c.api.Durable("counter").Lookup(ctx, "large", fmt.Sprint(value))
			return err
		})
		if err != nil || owner != want {
			return errors.Join(err, fmt.Errorf("%d belongs to %q, want %q", value, owner, want))
		}
	}
	if _, err := c.call(ctx, "counter", i.key+".rival", 1, uniqueValue(i)+1); err == nil || !strings.Contains(err.Error(), "the same value") {
		return errors.Join(err, errors.New("another key's claim of the value is not refused as a duplicate"))
	}
	return nil
}
