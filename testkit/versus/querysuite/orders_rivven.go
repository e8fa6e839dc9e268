package querysuite

import (
	"bytes"
	"context"
	"fmt"
	"iter"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/node"
	admin "github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit/versus/deployed"
)

var (
	orders = ringactor.Durable("order", func(_ *ringactor.Turn, o *Order, request proto.Message) (proto.Message, error) {
		to, ok := request.(*Move)
		if !ok {
			return nil, ringactor.Unhandled(request)
		}
		o.Placed, o.Status, o.Version = to.GetPlaced(), to.GetStatus(), o.GetVersion()+1
		return wrapperspb.Int64(o.GetVersion()), nil
	})
	byCustomer = ringactor.Index(orders, "customer", func(o *Order) ringactor.Tuple { return ringactor.Values(o.GetCustomer(), o.GetPlaced()) })
	byStatus   = ringactor.Index(orders, "status", func(o *Order) ringactor.Tuple { return ringactor.Values(o.GetStatus(), o.GetPlaced()) })
)

type rivvenOrders struct {
	node  *node.Node
	admin admin.Durable
}

func openRivvenOrders(ctx context.Context, j deployed.Job) (orderStore, error) {
	n, kind, err := j.Join(ctx, orders.Name)
	return rivvenOrders{n, kind}, err
}

func (s rivvenOrders) load(ctx context.Context, all iter.Seq2[string, *Order]) error {
	var file []byte
	for key, o := range all {
		file = fmt.Appendf(file, `{"key":%q,"state":{"value":{"customer":%q,"placed":%d,"status":%d,"note":%q}}}`+"\n", key, o.GetCustomer(), o.GetPlaced(), o.GetStatus(), o.GetNote())
	}
	_, err := s.admin.Import(ctx, bytes.NewReader(file), admin.ImportOptions{})
	return err
}

func (s rivvenOrders) move(ctx context.Context, _ int, key string, to *Move) (int64, error) {
	version, err := ringactor.Request[*wrapperspb.Int64Value](ctx, s.node, orders, key, to)
	return version.GetValue(), err
}

func (s rivvenOrders) newest(ctx context.Context, _ int, customer string, visit func(string, *Order)) error {
	page, err := byCustomer.Page(ctx, s.node, pageSize, ringactor.Equal(customer), ringactor.Descending())
	for _, found := range page.Found {
		visit(found.Key, found.State)
	}
	return err
}

func (s rivvenOrders) count(ctx context.Context, status int32) (int, error) {
	return byStatus.Count(ctx, s.node, ringactor.Equal(status))
}
