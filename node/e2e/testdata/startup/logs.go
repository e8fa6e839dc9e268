package main

import (
	"context"
	"fmt"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

func appendToLog(ctx context.Context, n *node.Node) error {
	// insert: n.Topics().
	_ = cursor
	return err
}

// The page's reader never ends, so it isn't run.
func _(ctx context.Context, logs *topiclog.Client, cursor topiclog.Cursor) error {
	// insert: logs.Read(
	return nil
}

func use(...any) {}
