package page

import (
	"context"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

type (
	Order struct {
		Cents            int
		Problem, Receipt string
	}
	Place struct {
		Product string
		Cents   int
	}
	Charge   struct{ Cents int }
	Receipt  struct{ ID string }
	Payments struct{}
)

var reserve = ringactor.Declare[int, int](ringactor.Define[int]("stock"), "Reserve")

func handleCheck(t *ringactor.Turn, _ *Order, m struct{}) (struct{}, error) {
	t.After(time.Hour, check.Message(m))
	return m, nil
}

// insert: var orders
// insert: var check
// insert: func (p *Payments) Charge(

func init() {
	payments := &Payments{}
	// insert: orders.With(
	validate(kind)
}
