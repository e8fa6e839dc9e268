package hosting

import (
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
)

// meters are the metrics of the actor.
type meters struct {
	running, leading, moving, waiting, halted actors.Gauge
	changes, refused, balanced                actors.Counter
}

func newMeters(m actors.Metrics) meters {
	return meters{
		running:  m.Gauge("rivven_raft_hosted_groups", "Replicas of kinds that run on this node."),
		leading:  m.Gauge("rivven_raft_hosted_groups_leading", "Groups of kinds that this node led at the last check."),
		moving:   m.Gauge("rivven_raft_hosted_groups_moving", "Groups led by this node whose members are not the wanted replicas."),
		waiting:  m.Gauge("rivven_raft_hosted_groups_stuck", "Replicas and groups that wait for something for more than a minute: GetGroups says for what."),
		halted:   m.Gauge("rivven_raft_hosted_groups_halted", "Replicas of kinds that halted, as of the last check."),
		changes:  m.Counter("rivven_raft_hosted_changes_total", "Membership changes of hosted groups."),
		balanced: m.Counter("rivven_raft_hosted_balance_transfers_total", "Transfers of leadership that this node began to balance the leaders of a kind."),
		refused:  m.Counter("rivven_raft_hosted_changes_refused_total", "Membership changes of hosted groups that were refused."),
	}
}

// stuckAfter is for how long a replica waits before it is counted as stuck.
const stuckAfter = time.Minute

func (m *meters) report(replicas []*replica, now time.Duration) {
	var running, leading, moving, stuck, halted int
	for _, r := range replicas {
		if r.pid != nil {
			running++
		}
		if r.leader.term != 0 {
			leading++
			if r.wants.SettledVersion < r.wants.Version {
				moving++
			}
		}
		if r.status.GetHalted() != "" {
			halted++
		}
		switch {
		case r.waits == "":
			r.waitsSince = now
		case now-r.waitsSince >= stuckAfter:
			stuck++
		}
	}
	m.running.Set(float64(running))
	m.leading.Set(float64(leading))
	m.moving.Set(float64(moving))
	m.waiting.Set(float64(stuck))
	m.halted.Set(float64(halted))
}
