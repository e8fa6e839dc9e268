package turn

import (
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/replication/split"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/wire/protocol"
)

// A stand-in leads a partition whose kind the program doesn't have. Deciding a transaction needs no handler: a new
// prepare is refused in the log, and a commit applies the stored intent. All other work waits for the kind to return.

// isForStandIn reports whether a stand-in takes a request of the runtime. It has to finish splits, because a sealed
// partition takes no hops.
func isForStandIn(request proto.Message) bool {
	switch m := request.(type) {
	case *messages.Deliver:
		return len(m.GetMessages()) > 0 && m.GetMessages()[0].GetIsHop() // hops have deliveries of their own
	case *protocol.ListLocks, *protocol.Decide, *split.Fill:
		return true
	}
	return false
}
