package page

import (
	"context"
	"errors"
	"fmt"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
)

func followLeaders(ctx context.Context, n *node.Node) error {
	// insert: topics := n.Topics()
	return nil
}

func followChanges(ctx context.Context, n *node.Node) error {
	// insert: for deltas, err := range
	return nil
}

func _(err error) {
	// insert: if errors.Is(err, client.CodeNotFound)
}
