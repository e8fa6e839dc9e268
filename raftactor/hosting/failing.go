package hosting

import (
	"maps"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/status/serving"
)

// A leader on whose node the application's code keeps failing gives the group to another node. Each
// node remembers its own last failure, and tells a leader that probes it. So a group that fails
// everywhere visits each replica once, and then stays where it is.

const (
	// retryFailedAfter is for how long a node that has failed gets no group that fails elsewhere.
	retryFailedAfter = 10 * time.Minute
	// balanceFailedAfter is for how long it gets none that works.
	balanceFailedAfter = time.Hour
	// leaveWithin is for how long a failure is a reason to leave.
	leaveWithin = 30 * time.Second
)

// failure is the last report that a group's code keeps failing on this node.
type failure struct {
	at time.Duration
	// asked has the replicas that were considered as the next leader. It is nil once the search has ended.
	asked map[uint64]bool
}

// agoMs returns ReplicaProbed.FailedAgoMs. f may be nil.
func (f *failure) agoMs(now time.Duration) int64 {
	if f == nil {
		return 0
	}
	return max((now - f.at).Milliseconds(), 1)
}

func (x *ReplicaProbed) failedWithin(d time.Duration) bool {
	return x.GetFailedAgoMs() > 0 && x.GetFailedAgoMs() < d.Milliseconds()
}

func (h *host) onFailing(ctx actor.Context, m *serving.Failing) {
	i, ok := h.find(m.Group)
	if !ok {
		return
	}
	r := h.replicas[i]
	if m.Ended {
		r.failure = nil
		return
	}
	if r.failure == nil || r.failure.asked == nil { // a search that is under way goes on, or a silent replica would stop each one
		r.failure = &failure{asked: map[uint64]bool{}}
	}
	r.failure.at = h.env.Boot()
	h.workNow(ctx, r)
}

// leaveAfterFailure asks the next replica whether it can take over, and reports whether there was one.
func (h *host) leaveAfterFailure(ctx actor.Context, r *replica, s situation) bool {
	f := r.failure
	if f == nil || f.asked == nil {
		return false
	}
	s.avoid = maps.Clone(s.avoid)
	maps.Copy(s.avoid, f.asked)
	to := s.successor(true)
	if to == nil || h.env.Boot()-f.at > leaveWithin {
		f.asked = nil
		return false
	}
	f.asked[to.GetReplica()] = true
	h.probe(ctx, r, to, func(answer *ReplicaProbed) {
		if r.pid == nil || r.failure != f || answer.failedWithin(retryFailedAfter) {
			h.workNow(ctx, r)
			return
		}
		f.asked = nil
		h.transfer(ctx, r, plan{transfer: to, reason: "the application's code keeps failing on this node"})
	})
	return true
}
