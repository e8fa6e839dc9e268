package turn

import (
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/split"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// A stand-in leads a partition whose kind this node's program doesn't have. It still decides transactions, which needs
// no handler: a new step is aborted, and a commit applies the changes stored with the lock. All other work waits for a
// program with the kind.

// isForStandIn reports whether a request of the runtime is served even though the program lacks the kind. That includes
// the copying for a split, because a partition in the middle of a split accepts no messages of transactions.
func isForStandIn(request proto.Message) bool {
	switch m := request.(type) {
	case *messages.Deliver:
		return len(m.GetMessages()) > 0 && m.GetMessages()[0].GetIsHop() // transactions never share a delivery with other messages
	case *protocol.Erase: // the answers of transactions must not hold up the erasure of a key in another kind
		return m.GetOtherKind() != ""
	case *protocol.ListLocks, *protocol.Decide, *split.Fill:
		return true
	}
	return false
}
