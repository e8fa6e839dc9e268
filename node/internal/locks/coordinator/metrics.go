package coordinator

import "github.com/hupe1980/rivven-cluster/actors"

type instruments struct {
	leases     actors.Gauge
	claims     actors.Gauge
	calls      actors.Gauge
	busy       actors.Counter
	keepAlives actors.Counter
	expired    actors.Counter
	logged     actors.Counter
	lost       actors.Counter
}

func newInstruments(m actors.Metrics) instruments {
	return instruments{
		leases:     m.Gauge("rivven_coord_leases", "Leases in the cluster."),
		claims:     m.Gauge("rivven_coord_lock_claims", "Holders and waiters of all locks, semaphores and elections in the cluster."),
		calls:      m.Gauge("rivven_coord_requests_waiting", "Requests for keys, leases and locks that this node has not answered yet."),
		busy:       m.Counter("rivven_coord_busy_total", "Requests for keys, leases and locks that this node refused because too many wait."),
		keepAlives: m.Counter("rivven_coord_keep_alives_total", "Keep-alives of leases that this node confirmed as the leader."),
		expired:    m.Counter("rivven_coord_leases_expired_total", "Leases that this node let expire as the leader."),
		logged:     m.Counter("rivven_coord_lease_times_logged_total", "Times this node logged the remaining time of a silent lease, or its renewal."),
		lost:       m.Counter("rivven_coord_watches_lost_total", "Watches that ended because this node no longer had the changes."),
	}
}
