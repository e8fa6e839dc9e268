package tree_test

import (
	"cmp"
	"fmt"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/tree"
)

type id int

func (i id) Compare(o id) int { return cmp.Compare(i, o) }

func ExampleTree() {
	var before tree.Tree[id, string]
	after := before.With(2, "two").With(1, "one")
	for k, v := range after.All() {
		fmt.Println(k, v)
	}
	fmt.Println(before.Len())
	// Output:
	// 1 one
	// 2 two
	// 0
}
