package topichost

import (
	"fmt"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// progressInterval is the least time between two reports of a follower's progress, and before the first.
const progressInterval = 5 * time.Second

// term is what a leader knows about its followers during one leader epoch.
//
// Its invariant is that required contains every replica that is in the in-sync set, or that a report in flight
// could still put there. So a follower is required from the moment at which it is proposed, and is released only
// by a view with a higher partition epoch, at which that report can no longer be applied.
//
// The exception is a member that is unconfirmed. The app sees it as a follower outside the set, and so has to say again
// that it has caught up. Nothing may be acknowledged until then, or until the member has left the set.
type term struct {
	view     view
	required []topic.Peer
	// proposed lists the followers that the leader has proposed for the in-sync set and that aren't confirmed members
	// yet. It holds their records from the time when they caught up.
	proposed []*metadata.Copy
	// lagging lists the required followers that the leader wants to remove from the in-sync set.
	lagging   []topic.Peer
	progress  []progress
	resigning bool
}

// progress is how far a follower outside the in-sync set has come.
type progress struct {
	topic.Peer
	shown  *metadata.CopyProgress // nil before the first report
	nextAt time.Duration
}

func stale(format string, args ...any) error {
	return fmt.Errorf("%w: %s", topic.ErrStale, fmt.Sprintf(format, args...))
}

func (t *term) update(v view) {
	p, raised := v.partition, v.partition.PartitionEpoch > t.view.partition.GetPartitionEpoch()
	t.view = v
	if raised {
		// If an unrelated change raised the epoch, a follower stays proposed: writes have waited for it all along, so
		// it is still caught up.
		t.proposed = slices.DeleteFunc(t.proposed, func(then *metadata.Copy) bool {
			now := p.CopyOn(then.NodeId)
			same := now.GetGeneration() == then.Generation && now.GetSequence() == then.Sequence && now.GetLeftAt() == then.LeftAt
			return !same || !t.isOpen(now) || isConfirmed(p, then.NodeId) || slices.Contains(t.lagging, peerOf(then))
		})
	}
	t.required = nil
	for _, node := range p.Isr {
		if isConfirmed(p, node) {
			t.required = append(t.required, peerOf(p.CopyOn(node)))
		}
	}
	for _, c := range t.proposed {
		t.required = append(t.required, peerOf(c))
	}
	t.lagging = slices.DeleteFunc(t.lagging, func(f topic.Peer) bool { return !slices.Contains(t.required, f) })
	t.progress = slices.DeleteFunc(t.progress, func(f progress) bool { return peerOf(p.CopyOn(f.Node)) != f.Peer || slices.Contains(p.Isr, f.Node) })
}

func isConfirmed(p *metadata.Partition, node uint64) bool {
	return slices.Contains(p.Isr, node) && !slices.Contains(p.Unconfirmed, node)
}

// mayAcknowledge reports whether the in-sync set has the minimum, and all its members are required.
func (t *term) mayAcknowledge() bool {
	p := t.view.partition
	return len(p.Isr) >= int(t.view.topic.MinIsr) &&
		!slices.ContainsFunc(p.Unconfirmed, func(node uint64) bool { return !slices.Contains(t.required, peerOf(p.CopyOn(node))) })
}

func (t *term) isOpen(c *metadata.Copy) bool { return c.IsOpenOn(t.view.nodes.find(c.NodeId)) }

func (t *term) caughtUp(follower topic.Peer) error {
	if !slices.Contains(t.required, follower) {
		c := t.view.partition.CopyOn(follower.Node)
		if !t.isOpen(c) {
			return stale("the replica on node %d is not open", follower.Node)
		}
		t.proposed, t.required = append(t.proposed, c), append(t.required, follower)
	}
	t.lagging = slices.DeleteFunc(t.lagging, func(f topic.Peer) bool { return f == follower })
	return nil
}

func (t *term) lags(follower topic.Peer) error {
	if slices.Contains(t.required, follower) && !slices.Contains(t.lagging, follower) {
		t.lagging = append(t.lagging, follower)
	}
	return nil
}

// proposal returns the in-sync set to report, or nil if no report is needed. While a follower is proposed, even an
// unchanged set is reported: writes must wait for that follower until the partition epoch rises. It also returns the
// nodes that lag, but have to stay for the sake of the minimum.
func (t *term) proposal() (inSync []topic.Peer, stuck []uint64) {
	if len(t.proposed)+len(t.lagging) == 0 {
		return nil, nil
	}
	committed := len(t.required) - len(t.proposed)
	floor := min(committed, int(t.view.topic.MinIsr))
	wanted := slices.Clone(t.required)
	for i := len(wanted) - 1; i >= 0; i-- { // remove proposed followers before committed ones
		switch {
		case !slices.Contains(t.lagging, wanted[i]):
		case len(wanted) > floor:
			wanted = slices.Delete(wanted, i, i+1)
		default:
			stuck = append(stuck, wanted[i].Node)
		}
	}
	if len(t.proposed) == 0 && len(wanted) == committed {
		return nil, stuck
	}
	return wanted, stuck
}

// advance notes how far a follower has caught up, and reports whether that should now be recorded in the metadata.
func (t *term) advance(env actors.Env, follower topic.Peer, offset, goal uint64) bool {
	now := env.Boot()
	i := slices.IndexFunc(t.progress, func(f progress) bool { return f.Peer == follower })
	if i < 0 {
		t.progress = append(t.progress, progress{Peer: follower, nextAt: now + progressInterval})
		return false
	}
	f := &t.progress[i]
	// A new replica may take long for its first offset, but one that has just been in sync shouldn't stay silent.
	c := t.view.partition.CopyOn(follower.Node)
	isSilent := f.shown == nil && c.GetLeftAt() != 0 && t.isOpen(c)
	if now < f.nextAt || offset == f.shown.GetOffset() && !isSilent {
		return false
	}
	f.shown, f.nextAt = &metadata.CopyProgress{Offset: offset, Goal: goal, AtMs: env.Now().UnixMilli()}, now+progressInterval
	return true
}
