package page

import (
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/node/e2e/testdata/docs/pb"
)

type table struct {
	consensus.Machine
	bytes uint64
}

// insert: StateBytes()

var (
	_ consensus.Sizer  = (*table)(nil)
	_ consensus.Grower = (*table)(nil)
)
