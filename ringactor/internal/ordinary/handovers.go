package ordinary

import (
	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/messages/handover"
)

// handovers moves a partition's messages from one server to the next. A service may begin with an [inheritance], and it
// ends with a [departure]. Transfers of the leadership, a [Retire] and a [Release] wait for those.
type handovers struct {
	*site
	tenure   *tenure
	sessions *sessions
	keys     *keyTable

	inheritance    *inheritance // nil unless predecessors have actors or messages
	departure      *departure   // nil while it serves, and once its successors have all that was left
	departureAlarm actors.Alarm
	askedWith      map[uint32]uint64 // the highest token of a successor, by its partition
	retirement     *retirement       // nil unless a [Retire] has no answer yet
	release        *release          // the same for a [Release]
	yields         []*handover.Yield // transfers that wait for the actors
	transfers      int               // those that the replica has not answered yet
}

// advance takes the steps that have become possible. It runs after each message, and after the answers to asks.
func (h *handovers) advance(ctx actor.Context) {
	h.continueYields(ctx)
	h.continueDeparture(ctx)
	h.continueRetirement(ctx)
	h.continueRelease(ctx)
	h.sessions.sendReplies(ctx)
}

// onLeaderChanged ends the service of the last term.
func (h *handovers) onLeaderChanged(ctx actor.Context) {
	h.stepDown(ctx, StopReplaced)
	if d := h.departure; d != nil && d.announcement != announced { // a planned move has turned into a failover
		h.setStopReason(StopReplaced)
	}
}

// stop gives up all that is under way, because the server stops.
func (h *handovers) stop() {
	h.dropUnconfirmed()
	h.inheritance, h.departure = nil, nil
	h.retirement, h.release, h.yields = nil, nil, nil
}

func (h *handovers) isInheriting() bool { return h.inheritance != nil }

func (h *handovers) isBusy(key string) bool { return h.inheritance.isBusy(key) }

func (h *handovers) stopReason() StopReason {
	if h.departure == nil {
		return StopNone
	}
	return h.departure.reason
}

// mayStartLate reports whether a key may get another actor during a departure, for messages that no successor would
// take. A singleton may not, because each of its runs has a token of its own.
func (h *handovers) mayStartLate() bool {
	d := h.departure
	return d != nil && !h.host.singleton && !d.graceOver && d.announcement == unannounced && len(h.yields) == 0
}
