package page

import (
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/node/e2e/testdata/docs/pb"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

func _(stock *pb.Stock, message proto.Message) (proto.Message, error) {
	switch m := message.(type) {
	// insert: case *pb.Reserve:
	}
	return nil, nil
}
