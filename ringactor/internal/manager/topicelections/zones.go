package topicelections

import (
	"github.com/hupe1980/rivven-cluster/internal/leaderrank"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// LeaderZone returns the zone that an operator prefers for some leaders, or "".
func LeaderZone(s metadata.State, target leaderrank.Target) string {
	return target.Zone(func(key string) string { return string(s.Config(key).GetValue()) })
}

// zoneFor returns the zone from which a partition should get its leader now. While nodes come and go, a working
// leader stays. Otherwise a node that keeps crashing would get all leaderships after each start.
func (r *round) zoneFor(p *partitionView) string {
	if p.vacant || r.calm {
		return p.leaderZone
	}
	return ""
}

func topicZone(s metadata.State, t *metadata.Topic) string {
	return LeaderZone(s, leaderrank.Topic(t.Name))
}

func (r *round) leaderZoneOf(t *metadata.Topic) string {
	zone, known := r.zones[t]
	if !known {
		zone = topicZone(r.State, t)
		r.zones[t] = zone
	}
	return zone
}
