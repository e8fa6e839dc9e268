package ordinary

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/messages/handover"
)

const (
	transferTimeout = 2500 * time.Millisecond
	// transferPause is the time between two attempts to find a successor for waiting messages.
	transferPause = 500 * time.Millisecond
)

// Retire asks a server to stop its actors in good order and to hand its partition over. No server of
// its kind starts actors again. The server sends it back when it is done. Local message.
type Retire struct{}

// Release asks a server to finish its handover, because it is about to be stopped. The server sends it back when it is
// done. Local message.
type Release struct {
	// Resized says that the server's group is gone, and that the servers of other groups will ask for its messages.
	Resized bool
}

// HandoverTimeout returns the time that [Retire] or [Release] takes at most. A server may have to wait for the actors of
// its predecessor, then for its own, and then for its successor.
func (h *Host) HandoverTimeout() time.Duration { return 2*h.stopTime() + 2*successorPatience }

// retirement is the progress of a [Retire].
type retirement struct {
	sender       *actor.PID // nil after a retireAgain
	transferring bool
	triedAt      time.Duration // when the last transfer has ended; 0 before that
}

// release is the progress of a [Release].
type release struct {
	sender *actor.PID
	// until keeps the server after a resize. Its successors may ask it although it has nothing, and would wait for it.
	until time.Duration
}

func (h *handovers) retire(ctx actor.Context) {
	h.host.retired.Store(true)
	h.retirement = &retirement{sender: ctx.Sender()}
}

// retireAgain is the timer after which a node that stops gives away a leadership that it has got since its [Retire], for
// example of a group that a resize has just created. It starts no actors, and a predecessor may be waiting for one that
// does. The pause keeps the leadership from racing around when all nodes stop.
type retireAgain struct{}

func (h *handovers) onRetireAgain() {
	if h.retirement == nil && h.tenure.leads() {
		h.retirement = &retirement{}
	}
}

// continueRetirement asks for a transfer of the leadership, which comes back as a [handover.Yield].
func (h *handovers) continueRetirement(ctx actor.Context) {
	r := h.retirement
	if r == nil || r.transferring || h.inheritance != nil {
		return
	}
	h.stepDown(ctx, StopMoving)
	if !h.tenure.leads() || r.triedAt != 0 && !h.isDeparting() {
		if !h.isDeparting() {
			h.endRetirement(ctx)
		}
		return
	}
	if len(h.yields) > 0 {
		return
	}
	if r.triedAt != 0 && h.env.Boot() < r.triedAt+transferPause {
		h.departureAlarm.Set(ctx, r.triedAt+transferPause, &departureDue{})
		return
	}
	r.transferring = true
	to, request := handover.Route(ctx.ActorSystem(), h.name, h.group)
	actors.Ask(ctx, to, request, transferTimeout, func(any, error) {
		r.transferring = false
		r.triedAt = h.env.Boot()
		h.advance(ctx)
	})
}

func (h *handovers) endRetirement(ctx actor.Context) {
	if sender := h.retirement.sender; sender != nil {
		ctx.Send(sender, &Retire{})
	}
	h.retirement = nil
	if h.tenure.leads() { // the transfer has failed
		h.env.After(transferPause, ctx.Self(), &retireAgain{})
	}
}

func (h *handovers) onRelease(ctx actor.Context, m *Release) {
	h.release = &release{sender: ctx.Sender()}
	if m.Resized {
		h.tenure.resized = true
		h.release.until = h.env.Boot() + successorPatience
		h.leavePartition(ctx)
	}
}

func (h *handovers) continueRelease(ctx actor.Context) {
	switch r := h.release; {
	case r == nil:
	case h.env.Boot() < r.until:
		h.departureAlarm.Set(ctx, r.until, &departureDue{})
	case !h.isDeparting():
		ctx.Send(r.sender, &Release{})
		h.release = nil
	}
}
