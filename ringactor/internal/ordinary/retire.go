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

func (s *server) retire(ctx actor.Context) {
	s.host.retired.Store(true)
	s.retirement = &retirement{sender: ctx.Sender()}
}

// retireAgain is the timer after which a node that stops gives away a leadership that it has got since its [Retire], for
// example of a group that a resize has just created. It starts no actors, and a predecessor may be waiting for one that
// does. The pause keeps the leadership from racing around when all nodes stop.
type retireAgain struct{}

func (s *server) onRetireAgain() {
	if s.retirement == nil && s.leads() {
		s.retirement = &retirement{}
	}
}

// continueRetirement asks for a transfer of the leadership, which comes back as a [handover.Yield].
func (s *server) continueRetirement(ctx actor.Context) {
	r := s.retirement
	if r == nil || r.transferring || s.inheritance != nil {
		return
	}
	s.stepDown(ctx, StopMoving)
	if !s.leads() || r.triedAt != 0 && !s.isDeparting() {
		if !s.isDeparting() {
			s.endRetirement(ctx)
		}
		return
	}
	if len(s.yields) > 0 {
		return
	}
	if r.triedAt != 0 && s.env.Boot() < r.triedAt+transferPause {
		s.departureAlarm.Set(ctx, r.triedAt+transferPause, &departureDue{})
		return
	}
	r.transferring = true
	to, request := handover.Route(ctx.ActorSystem(), s.name, s.group)
	actors.Ask(ctx, to, request, transferTimeout, func(any, error) {
		r.transferring = false
		r.triedAt = s.env.Boot()
		s.advance(ctx)
	})
}

func (s *server) endRetirement(ctx actor.Context) {
	if sender := s.retirement.sender; sender != nil {
		ctx.Send(sender, &Retire{})
	}
	s.retirement = nil
	if s.leads() { // the transfer has failed
		s.env.After(transferPause, ctx.Self(), &retireAgain{})
	}
}

func (s *server) onRelease(ctx actor.Context, m *Release) {
	s.release = &release{sender: ctx.Sender()}
	if m.Resized {
		s.resized = true
		s.release.until = s.env.Boot() + successorPatience
		s.leavePartition(ctx)
	}
}

func (s *server) continueRelease(ctx actor.Context) {
	switch r := s.release; {
	case r == nil:
	case s.env.Boot() < r.until:
		s.departureAlarm.Set(ctx, r.until, &departureDue{})
	case !s.isDeparting():
		ctx.Send(r.sender, &Release{})
		s.release = nil
	}
}
