package querysuite

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/hupe1980/rivven-cluster/testkit/versus/deployed"
)

// createAccounts leaves room in each page, so that an update needn't touch the index.
const createAccounts = `CREATE TABLE accounts (key text COLLATE "C" PRIMARY KEY, balance bigint NOT NULL CHECK (balance >= 0)) WITH (fillfactor = 90)`

// postgresAccounts has a connection for each caller.
type postgresAccounts []*pgx.Conn

func openPostgresAccounts(ctx context.Context, j deployed.Job) (accountStore, error) {
	s, err := j.Connect(ctx, callers)
	if err == nil {
		_, err = s[0].Exec(ctx, createAccounts)
	}
	return postgresAccounts(s), err
}

func (s postgresAccounts) load(ctx context.Context, accounts int) error {
	rows := pgx.CopyFromSlice(accounts, func(i int) ([]any, error) { return []any{accountKey(i), openingBalance}, nil })
	_, err := s[0].CopyFrom(ctx, pgx.Identifier{"accounts"}, []string{"key", "balance"}, rows)
	if err == nil {
		_, err = s[0].Exec(ctx, "VACUUM ANALYZE accounts")
	}
	return err
}

// transfer takes one round trip, because a batch is a transaction. It locks in the order of the keys, and so never deadlocks.
func (s postgresAccounts) transfer(ctx context.Context, caller int, from, to string, amount int64) error {
	const add = "UPDATE accounts SET balance = balance + $2 WHERE key = $1 RETURNING balance"
	if to < from {
		from, to, amount = to, from, -amount
	}
	var b pgx.Batch
	b.Queue(add, from, -amount)
	b.Queue(add, to, amount)
	return s[caller].SendBatch(ctx, &b).Close()
}

func (s postgresAccounts) balances(ctx context.Context, visit func(string, int64)) error {
	rows, err := s[0].Query(ctx, "SELECT key, balance FROM accounts")
	if err != nil {
		return err
	}
	var key string
	var balance int64
	_, err = pgx.ForEachRow(rows, []any{&key, &balance}, func() error {
		visit(key, balance)
		return nil
	})
	return err
}
