package main

import (
	"context"
	"crypto/rand"
	"os"
	"sync/atomic"
	"syscall"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// With APP_PAGES, the route "page" stores Amount bytes under a key. The route "deny" makes the node's renames fail,
// or with an Amount of 0 work again.
func init() {
	if os.Getenv("APP_PAGES") == "" {
		return
	}
	pages := ringactor.Durable("page", func(_ *ringactor.Turn, page *wrapperspb.BytesValue, message proto.Message) (proto.Message, error) {
		content, _ := message.(*wrapperspb.BytesValue)
		page.Value = content.GetValue()
		return wrapperspb.Int64(int64(len(page.GetValue()))), nil
	}, ringactor.Partitions(1))
	kinds = append(kinds, pages)
	routes["page"] = func(ctx context.Context, n *node.Node, r request) (number, error) {
		content := make([]byte, r.Amount)
		_, _ = rand.Read(content)
		return ringactor.Request[number](ctx, n, pages, r.Key, wrapperspb.Bytes(content))
	}

	var denied atomic.Bool
	filesystem.Intercept(func(op, _ string) error {
		if op == "rename" && denied.Load() {
			return syscall.EACCES
		}
		return nil
	})
	routes["deny"] = func(_ context.Context, _ *node.Node, r request) (number, error) {
		denied.Store(r.Amount != 0)
		return wrapperspb.Int64(r.Amount), nil
	}
}
