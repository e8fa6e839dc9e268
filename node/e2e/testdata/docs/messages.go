package page

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/node/e2e/testdata/docs/pb"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

type payments struct{}

var orders = ringactor.Durable("order", handleOrder)

// insert: func handleOrder(
// insert: func (p *payments) charge(

func init() {
	p := &payments{}
	// insert: orders.With(
	validate(kind)
}
