package hosting

import (
	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
)

// DeleteFenced deletes the data of the replicas whose groups a repair has replaced. It has no
// answer. Local message.
type DeleteFenced struct{}

// fence stops a replica for good, and keeps its data.
func (h *host) fence(r *replica) {
	if !r.fenced && r.stored {
		h.log.Info("a repair has replaced the group, its replica is set aside", zap.String("group", r.group))
	}
	if !r.fenced || r.pid != nil {
		r.due = h.env.Boot()
	}
	r.fenced, r.wanted = true, false
}

func (h *host) deleteFenced(ctx actor.Context) {
	for _, r := range h.replicas {
		if r.fenced {
			r.deleted = true
			h.workNow(ctx, r)
		}
	}
}
