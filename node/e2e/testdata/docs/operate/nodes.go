package page

import (
	"os"

	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

func _(carts *ringactor.Typed[string], renderers ringactor.Kind) {
	// insert: kinds := []ringactor.Kind{
}
