package storesuite

import (
	"context"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit/versus/deployed"
)

var (
	carts   = ringactor.Define[cart]("cart")
	putCart = ringactor.Handle(carts, "Put", func(_ *ringactor.Turn, c *cart, whole cart) (struct{}, error) {
		*c = whole
		return struct{}{}, nil
	})
	updateCart = ringactor.Handle(carts, "Update", func(_ *ringactor.Turn, c *cart, change setCount) (int, error) {
		c.Lines[change.Line].Count = change.Count
		c.Version++
		return c.Version, nil
	})
	getCart = ringactor.Handle(carts, "Get", func(_ *ringactor.Turn, c *cart, _ struct{}) (cart, error) { return *c, nil })
)

type rivvenCarts struct{ node *node.Node }

func openRivvenCarts(ctx context.Context, j deployed.Job) (cartStore, error) {
	n, _, err := j.Join(ctx, carts.Name)
	return rivvenCarts{n}, err
}

func (s rivvenCarts) put(ctx context.Context, _ int, key string, c cart) error {
	_, err := putCart.Request(ctx, s.node, key, c)
	return err
}

func (s rivvenCarts) update(ctx context.Context, _ int, key string, change setCount) (int, error) {
	return updateCart.Request(ctx, s.node, key, change)
}

func (s rivvenCarts) get(ctx context.Context, _ int, key string) (cart, error) {
	return getCart.Request(ctx, s.node, key, struct{}{})
}
