package page

import "github.com/hupe1980/rivven-cluster/ringactor"

type Cart struct{ Items []string }

func _(add *ringactor.Method[Cart, string, []string]) {
	// insert: add.Request(
	use(items, err)
}
