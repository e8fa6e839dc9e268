package querysuite

import (
	"bytes"
	"context"
	"fmt"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/node"
	admin "github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit/versus/deployed"
)

var accounts = ringactor.Durable("account", func(_ *ringactor.Turn, balance *wrapperspb.Int64Value, request proto.Message) (proto.Message, error) {
	amount, ok := request.(*wrapperspb.Int64Value)
	if !ok {
		return nil, ringactor.Unhandled(request)
	}
	if balance.Value += amount.GetValue(); balance.GetValue() < 0 {
		return nil, ringactor.Refuse("overdraft", "the account lacks %d", -balance.GetValue())
	}
	return balance, nil
})

type rivvenAccounts struct {
	node  *node.Node
	admin admin.Durable
}

func openRivvenAccounts(ctx context.Context, j deployed.Job) (accountStore, error) {
	n, kind, err := j.Join(ctx, accounts.Name)
	return rivvenAccounts{n, kind}, err
}

func (s rivvenAccounts) load(ctx context.Context, count int) error {
	var file []byte
	for i := range count {
		file = fmt.Appendf(file, `{"key":%q,"state":{"value":%d}}`+"\n", accountKey(i), openingBalance)
	}
	_, err := s.admin.Import(ctx, bytes.NewReader(file), admin.ImportOptions{})
	return err
}

func (s rivvenAccounts) transfer(ctx context.Context, _ int, from, to string, amount int64) error {
	add := func(key string, amount int64) ringactor.Step {
		return ringactor.On[*wrapperspb.Int64Value](accounts, key, wrapperspb.Int64(amount))
	}
	return ringactor.Transact(ctx, s.node, add(from, -amount), add(to, amount))
}

func (s rivvenAccounts) balances(ctx context.Context, visit func(string, int64)) error {
	for next, err := range ringactor.Scan[*wrapperspb.Int64Value](ctx, s.node, accounts) {
		if err != nil {
			return err
		}
		visit(next.Key, next.State.GetValue())
	}
	return nil
}
