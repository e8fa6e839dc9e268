package ordinary

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/process/handover"
)

const (
	transferTimeout = 2500 * time.Millisecond
	// RetireTimeout is the time that [Retire] takes at most, unless an actor blocks.
	RetireTimeout = Grace + transferTimeout
)

// Retire asks a server to stop its actors in good order and to hand its partition over. No server of
// its kind starts actors again. The server sends it back when it is done. Local message.
type Retire struct{}

// retirement is the progress of a [Retire].
type retirement struct {
	sender      *actor.PID
	transferred bool // the transfer of the leadership has ended, or has failed
	transfer    bool // the transfer has begun
}

func (s *server) retire(ctx actor.Context) {
	s.host.retired.Store(true)
	s.retirement = &retirement{sender: ctx.Sender()}
	s.stepDown(ctx)
}

// continueRetirement hands a singleton over when it has stopped, so that two instances don't overlap. Actors by key are
// handed over at once, because one actor may wait for the answer of another.
func (s *server) continueRetirement(ctx actor.Context) {
	r := s.retirement
	if r == nil || s.host.singleton && len(s.keys) > 0 {
		return
	}
	if !r.transfer {
		r.transfer, r.transferred = true, !s.leads()
		if s.leads() {
			to, request := handover.Route(ctx.ActorSystem(), s.name, s.group)
			actors.Ask(ctx, to, request, transferTimeout, func(any, error) {
				r.transferred = true // after a failure the node tries again
				s.continueRetirement(ctx)
			})
		}
	}
	if r.transferred && len(s.keys) == 0 {
		ctx.Send(r.sender, &Retire{})
		s.retirement = nil
	}
}
