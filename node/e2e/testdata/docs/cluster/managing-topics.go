package page

import (
	"context"
	"errors"
	"fmt"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

func followLeaders(ctx context.Context, n *node.Node) error {
	// insert: topics := n.Topics()
	return nil
}

func followChanges(ctx context.Context, n *node.Node) error {
	// insert: for deltas, err := range
	return nil
}
