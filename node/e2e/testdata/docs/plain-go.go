package page

import (
	"context"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

type (
	Charge   struct{ Cents int }
	Receipt  struct{ ID string }
	Payments struct{}
)

// insert: type Cart
// insert: var charge

func init() { validate(kinds(&Payments{})...) }

func _() {
	// insert: add.Request(
	use(count, err)
}
