package hosting

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/messages/vitals"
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
type failure struct{ at time.Duration }

// isRecent reports whether the failure makes this replica unable to lead. f may be nil.
func (f *failure) isRecent(now time.Duration) bool { return f != nil && now-f.at <= leaveWithin }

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

func (h *host) onFailing(ctx actor.Context, m *vitals.Failing) {
	i, ok := h.find(m.Group)
	if !ok {
		return
	}
	r := h.replicas[i]
	if m.Ended {
		r.failure = nil
		return
	}
	r.failure = &failure{at: h.env.Boot()}
	h.workNow(ctx, r)
}
