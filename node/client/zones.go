package client

// Zones describes how the cluster uses its zones. Nothing in it affects the verdict or the readiness.
type Zones struct {
	// Preferred lists the zones that an operator prefers for leaders.
	Preferred []LeaderZone `json:"preferred,omitempty"`
	// Notes lists the zones that the cluster can't do without, and the preferences that it can't follow.
	Notes []ZoneNote `json:"notes,omitempty"`
}

// LeaderZone is the zone that is preferred for some leaders.
type LeaderZone struct {
	Scope string `json:"scope"`          // "cluster", "kind" or "topic"
	Name  string `json:"name,omitempty"` // of the kind or the topic
	Zone  string `json:"zone"`
}

// ZoneNote is advice about a zone. Unlike a [Finding], it also appears in a healthy cluster.
type ZoneNote struct {
	// Reason is "depends_on_zone", "zone_missing", "shares_rack" or "preference_unmet".
	Reason   string   `json:"reason"`
	Zone     string   `json:"zone,omitempty"`
	Kinds    []string `json:"kinds,omitempty"`  // names of the affected kinds
	Topics   []string `json:"topics,omitempty"` // names of the affected topics
	Message  string   `json:"message"`
	NextStep string   `json:"next_step"` // what the operator can do
}
