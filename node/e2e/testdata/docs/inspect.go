package page

import (
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/node/e2e/testdata/docs/pb"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

func handleOrder(*ringactor.Turn, *pb.Order, proto.Message) (proto.Message, error) { return nil, nil }

// insert: var orders

func init() { validate(orders) }
