package page

import (
	"context"
	"fmt"

	"github.com/hupe1980/rivven-cluster/node"
)

func followLeaders(ctx context.Context, n *node.Node) error {
	// insert: topics := n.Topics()
	return nil
}

func followChanges(ctx context.Context, n *node.Node) error {
	// insert: for deltas, err := range
	return nil
}
