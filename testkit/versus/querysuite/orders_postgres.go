package querysuite

import (
	"context"
	"fmt"
	"iter"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/hupe1980/rivven-cluster/testkit/versus/deployed"
)

// createOrders compares texts by their bytes, as we do, which is also the fastest way.
var createOrders = []string{
	`CREATE TABLE orders (key text COLLATE "C" PRIMARY KEY, customer text COLLATE "C" NOT NULL, placed bigint NOT NULL, status integer NOT NULL, version bigint NOT NULL, note text NOT NULL)`,
	"CREATE INDEX ON orders (customer, placed)",
	"CREATE INDEX ON orders (status, placed)",
}

// postgresOrders has a connection for each caller.
type postgresOrders []*pgx.Conn

func openPostgresOrders(ctx context.Context, j deployed.Job) (orderStore, error) {
	s, err := j.Connect(ctx, callers)
	if err == nil {
		_, err = s[0].Exec(ctx, strings.Join(createOrders, "; "))
	}
	return postgresOrders(s), err
}

func (s postgresOrders) load(ctx context.Context, all iter.Seq2[string, *Order]) error {
	var rows [][]any
	for key, o := range all {
		rows = append(rows, []any{key, o.GetCustomer(), o.GetPlaced(), o.GetStatus(), o.GetVersion(), o.GetNote()})
	}
	_, err := s[0].CopyFrom(ctx, pgx.Identifier{"orders"}, []string{"key", "customer", "placed", "status", "version", "note"}, pgx.CopyFromRows(rows))
	if err == nil {
		_, err = s[0].Exec(ctx, "VACUUM ANALYZE orders")
	}
	return err
}

func (s postgresOrders) move(ctx context.Context, caller int, key string, to *Move) (version int64, err error) {
	const statement = "UPDATE orders SET placed = $2, status = $3, version = version + 1 WHERE key = $1 RETURNING version"
	err = s[caller].QueryRow(ctx, statement, key, to.GetPlaced(), to.GetStatus()).Scan(&version)
	return version, err
}

var selectNewest = fmt.Sprint("SELECT key, customer, placed, status, version, note FROM orders WHERE customer = $1 ORDER BY placed DESC LIMIT ", pageSize)

func (s postgresOrders) newest(ctx context.Context, caller int, customer string, visit func(string, *Order)) error {
	rows, err := s[caller].Query(ctx, selectNewest, customer)
	if err != nil {
		return err
	}
	var key string
	var o Order
	_, err = pgx.ForEachRow(rows, []any{&key, &o.Customer, &o.Placed, &o.Status, &o.Version, &o.Note}, func() error {
		visit(key, &o)
		return nil
	})
	return err
}

func (s postgresOrders) count(ctx context.Context, status int32) (count int, err error) {
	err = s[0].QueryRow(ctx, "SELECT count(*) FROM orders WHERE status = $1", status).Scan(&count)
	return count, err
}
