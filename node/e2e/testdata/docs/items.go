package page

import (
	"github.com/hupe1980/rivven-cluster/node/e2e/testdata/docs/pb"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

type Said = pb.Said

// insert: var lines

func _(t *ringactor.Turn, room *pb.Room, m *Said) {
	// insert: lines.Put(
}
