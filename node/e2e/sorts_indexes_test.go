//go:build long

package e2e

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
)

// These are the rows of stateSorts for indexes and expiry. internal/app/work.go gives the counters both.

// indexedValue is one that no other counter has.
func indexedValue(i item) int64 { return 1<<40 + int64(crc32.ChecksumIEEE([]byte(i.key)))<<4 }

// writeIndexed moves the entry of a counter, so a check also shows that the old one is gone.
func writeIndexed(ctx context.Context, c *appCluster, i item) error {
	_, first := c.call(ctx, "counter", i.key, 1, indexedValue(i))
	_, second := c.call(ctx, "counter", i.key, 2, 1)
	return errors.Join(first, second, eventually(ctx, func() error { return checkIndexed(ctx, c, i) }))
}

func checkIndexed(ctx context.Context, c *appCluster, i item) error {
	var page *client.IndexEntries
	query := client.IndexQuery{AtLeast: []string{fmt.Sprint(indexedValue(i))}, Below: []string{fmt.Sprint(indexedValue(i) + 16)}}
	err := eventually(ctx, func() (err error) { // it needs all partitions
		page, err = c.api.Durable("counter").Query(ctx, "value", query)
		return err
	})
	if err == nil && (len(page.Entries) != 1 || page.Entries[0].Key != i.key || page.Entries[0].Values[0] != fmt.Sprint(indexedValue(i)+1)) {
		return fmt.Errorf("the index has %+v", page.Entries)
	}
	return err
}

func writeExpiring(ctx context.Context, c *appCluster, i item) error {
	return errors.Join(addTo("counter")(ctx, c, i), eventually(ctx, func() error { return checkExpiring(ctx, c, i) }))
}

func checkExpiring(ctx context.Context, c *appCluster, i item) error {
	var expires *time.Time
	err := eventually(ctx, func() error { // on a busy machine, the client's timeout can pass
		key, err := c.api.Durable("counter").Key(ctx, i.key)
		if err == nil {
			expires = key.Expires
		}
		return err
	})
	if err == nil && (expires == nil || expires.Before(time.Now().AddDate(50, 0, 0))) {
		return fmt.Errorf("it expires at %v, want a century after its write", expires)
	}
	return err
}
