package page

import (
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

func _(e consensus.Entry) (proto.Message, error) {
	// insert: if consensus.HasUnknownFields(
	return nil, nil
}
