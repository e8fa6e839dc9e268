package page

import (
	"fmt"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

type Order struct {
	Customer string
	Placed   time.Time
	Closed   bool
	Tags     []string
}

type Cart struct{ Items []string }

// insert: var orders
// insert: var byTag
// insert: var carts

func init() { validate(orders.Kind, carts.Kind) }

func _(march, april time.Time, cursor string) error {
	// insert: range byCustomer.Find(
	// insert: AtLeast(march)
	// insert: byCustomer.Page(
	use(page.Found, page.Next)
	return err
}
