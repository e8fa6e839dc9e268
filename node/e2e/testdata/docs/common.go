// Package page surrounds the Go fragments of one page of the manual. Each other Go file here is the
// frame of a page, and is compiled with only this file: see runGoBlocks in docs_go_test.go.
package page

import (
	"context"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// The manual uses these names without declaring them.
var (
	ctx context.Context
	n   *node.Node
)

// use keeps the compiler from rejecting the variables that a fragment only declares.
func use(...any) {}

// validate panics if a node would refuse the kinds. Most declarations only record their faults.
func validate(kinds ...ringactor.Kind) {
	cfg := ringactor.Config{NodeID: 1, Kinds: kinds}
	cfg.EnsureDefaults()
	if err := cfg.Validate(); err != nil {
		panic(err)
	}
}
