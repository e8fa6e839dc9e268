package page

import (
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

type Order struct{ Cents int }

// insert: var orders

func init() { validate(orders.Kind) }
