package storesuite

import (
	"context"
	"strconv"

	"github.com/jackc/pgx/v5"

	"github.com/hupe1980/rivven-cluster/testkit/versus/deployed"
)

// createCarts uses the faster of the two methods of compression.
const createCarts = "CREATE TABLE carts (key text PRIMARY KEY, version bigint NOT NULL, lines jsonb COMPRESSION lz4 NOT NULL) WITH (fillfactor = 70)"

// postgresCarts has a connection for each caller.
type postgresCarts []*pgx.Conn

func openPostgresCarts(ctx context.Context, j deployed.Job) (cartStore, error) {
	s, err := j.Connect(ctx, callers)
	if err == nil {
		_, err = s[0].Exec(ctx, createCarts)
	}
	return postgresCarts(s), err
}

func (s postgresCarts) put(ctx context.Context, caller int, key string, c cart) error {
	_, err := s[caller].Exec(ctx, "INSERT INTO carts VALUES ($1, $2, $3)", key, c.Version, c.Lines)
	return err
}

func (s postgresCarts) update(ctx context.Context, caller int, key string, change setCount) (version int, err error) {
	const statement = "UPDATE carts SET lines = jsonb_set(lines, $2, to_jsonb($3::bigint)), version = version + 1 WHERE key = $1 RETURNING version"
	err = s[caller].QueryRow(ctx, statement, key, []string{strconv.Itoa(change.Line), "Count"}, change.Count).Scan(&version)
	return version, err
}

func (s postgresCarts) get(ctx context.Context, caller int, key string) (c cart, err error) {
	err = s[caller].QueryRow(ctx, "SELECT version, lines FROM carts WHERE key = $1", key).Scan(&c.Version, &c.Lines)
	return c, err
}
