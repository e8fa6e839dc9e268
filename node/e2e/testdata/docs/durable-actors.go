package page

import (
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/node/e2e/testdata/docs/pb"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// insert: var accounts

func init() { validate(accounts) }

func _() {
	// insert: &pb.Withdraw{
	use(account, err)
}

func _(withdraw *pb.Withdraw, id string) {
	// insert: WithRequestID(
	use(account, err)
}

func _(t *ringactor.Turn) {
	// insert: t.Remind(
}
