package querysuite

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync/atomic"

	"github.com/hupe1980/rivven-cluster/testkit/versus/deployed"
	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

const (
	accountsName = "accounts"
	transferCase = "transfer"
	spreadCase   = "transfer/4"
	hotCase      = "transfer/hot"

	hotAccounts    = 100
	openingBalance = 1_000_000_000 // no transfer is refused
	accountPrefix  = "account"
)

// accountStore is a system as the client sees it. Both refuse a transfer that would overdraw an account.
type accountStore interface {
	load(ctx context.Context, accounts int) error
	transfer(ctx context.Context, caller int, from, to string, amount int64) error
	balances(ctx context.Context, visit func(key string, balance int64)) error
}

// accountClient knows all balances whenever no transfer is under way.
type accountClient struct {
	store     accountStore
	processes []int
	received  []atomic.Int64
}

func openAccounts(ctx context.Context, j deployed.Job) (measure, error) {
	open := openRivvenAccounts
	if j.System == postgres {
		open = openPostgresAccounts
	}
	store, err := open(ctx, j)
	c := &accountClient{store: store, processes: j.Processes(), received: make([]atomic.Int64, j.Data.Keys)}
	return c.measure, err
}

func accountKey(i int) string { return accountPrefix + strconv.Itoa(keyBase+i) }

func (c *accountClient) measure(ctx context.Context, r deployed.Round) (sample runner.Sample, err error) {
	w := runner.Window{Length: r.For, Processes: c.processes}
	switch r.Case {
	case transferCase, spreadCase:
		sample, err = w.Run(callers, func(caller int) error { return c.transfer(ctx, caller, len(c.received)) })
	case hotCase:
		sample, err = w.Run(callers, func(caller int) error { return c.transfer(ctx, caller, hotAccounts) })
	case deployed.Load:
		err = c.store.load(ctx, len(c.received))
	default:
		err = errors.New("there is no such case")
	}
	if err != nil {
		return sample, err
	}
	return sample, c.checkBalances(ctx)
}

//nolint:gosec // the random numbers only spread the load
func (c *accountClient) transfer(ctx context.Context, caller, among int) error {
	from, amount := rand.IntN(among), 1+rand.Int64N(100)
	to := (from + 1 + rand.IntN(among-1)) % among
	c.received[from].Add(-amount)
	c.received[to].Add(amount)
	return c.store.transfer(ctx, caller, accountKey(from), accountKey(to), amount)
}

func (c *accountClient) checkBalances(ctx context.Context) error {
	right := 0
	err := c.store.balances(ctx, func(key string, balance int64) {
		number, _ := strconv.Atoi(key[len(accountPrefix):]) // any other key is not counted
		if i := number - keyBase; i >= 0 && i < len(c.received) && balance == openingBalance+c.received[i].Load() {
			right++
		}
	})
	if err == nil && right != len(c.received) {
		err = fmt.Errorf("%d of %d accounts have the right balance", right, len(c.received))
	}
	return err
}
