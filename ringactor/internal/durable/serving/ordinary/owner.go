package ordinary

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/process/handover"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// The server of a kind with one actor for each partition has two further duties. It records in the metadata that it runs
// the actor, and it stops the actor before its replica hands the leadership over.

const (
	recordTimeout = 5 * time.Second
	recordPause   = time.Second
	// yieldTimeout is longer than the two election timeouts after which a replica gives a transfer up.
	yieldTimeout = 30 * time.Second
)

// recordDue is the timer after which the owner is recorded again.
type recordDue struct{ token uint64 }

// IgnoreDeadLetterLogging keeps protoactor quiet about a server that has just stopped.
func (*recordDue) IgnoreDeadLetterLogging() {}

// recordOwner repeats its command until that is applied, or until the token is out of use. The metadata keeps the owner with the
// highest token. So it doesn't matter if the command of a deposed leader with token 7 arrives after that of its successor with 8.
func (s *server) recordOwner(ctx actor.Context, token uint64) {
	if !s.serving || token != s.token {
		return
	}
	command := &metadata.RecordOwner{Group: s.name, NodeId: s.node, Token: token}
	actors.Ask(ctx, s.metadata(ctx), consensus.NewPropose(command), recordTimeout, func(res any, err error) {
		if _, err := consensus.Reply[*consensus.Proposed](res, err); err != nil {
			s.env.After(recordPause, ctx.Self(), &recordDue{token})
		}
	})
}

// continueYields lets the transfers that wait go on, once the actor has stopped or its [Grace] is over. If a transfer
// fails, this node still leads, and starts the actor again with a new token.
func (s *server) continueYields(ctx actor.Context) {
	if len(s.yields) == 0 {
		return
	}
	s.stepDown(ctx)
	if len(s.keys) > 0 && s.grace != nil {
		return
	}
	for _, y := range s.yields {
		s.transfers++
		actors.Ask(ctx, s.group, &handover.Yielded{ToReplica: y.ToReplica}, yieldTimeout, func(answer any, _ error) {
			if answer != nil && y.Caller != nil {
				actors.Send(actors.Default, ctx, y.Caller, answer)
			}
			// The replica publishes its new leader only after it has answered.
			_, hasMoved := answer.(*consensus.LeadershipTransferred)
			if s.transfers--; !hasMoved && s.transfers == 0 && s.leads() && !s.serving && s.attempt == nil {
				s.getToken(ctx, 0)
			}
		})
	}
	s.yields = nil
}
