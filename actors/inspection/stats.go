package inspection

import "time"

// KindStats has what a kind holds, and what its leaders have done in the last 30 to 65 seconds.
type KindStats struct {
	Keys      uint64           `json:"keys"`    // that have a state
	Bytes     uint64           `json:"bytes"`   // as one replica of each partition counts in budgets
	Items     uint64           `json:"items"`   // with cleared ones that are still being removed
	Pending   map[Place]uint64 `json:"pending"` // the number in each Place
	PerSecond KindRates        `json:"per_second"`
	// Percentiles of the time from a request's arrival at the leader to its answer.
	Latency    KindLatency `json:"latency"`
	Unanswered []uint32    `json:"unanswered" openapi:"Unanswered"` // partitions that the figures lack
	Paused     KindPaused  `json:"paused"`
}

// KindRates are numbers per second.
type KindRates struct {
	Requests       float64 `json:"requests"`
	FailedRequests float64 `json:"failed_requests"` // among them; refusals count
	Messages       float64 `json:"messages"`        // turns for messages and results of activities
	Reminders      float64 `json:"reminders"`
	Activities     float64 `json:"activities"` // attempts
}

// KindLatency has percentiles of the time from a request's arrival at the leader to its answer, in
// microseconds. They are up to a quarter too high, and 0 without requests.
type KindLatency struct {
	P50 int64 `json:"p50_us"`
	P90 int64 `json:"p90_us"`
	P99 int64 `json:"p99_us"`
}

// KindPaused says what is paused in a kind.
type KindPaused struct {
	// Partitions counts those that are paused with all their keys. After client.Durable.Pause that is all of them.
	Partitions int        `json:"partitions"`
	Since      *time.Time `json:"since,omitempty"` // the first of those was paused
	Keys       uint64     `json:"keys"`            // that are paused one by one
}

// HotKeys has up to ten keys with the most turns, the hottest first.
type HotKeys struct {
	Keys       []HotKey `json:"keys"`
	Unanswered []uint32 `json:"unanswered" openapi:"Unanswered"` // partitions whose keys are missing
}

// HotKey is a key with an estimate of its turns.
type HotKey struct {
	Key       string  `json:"key"`
	Partition uint32  `json:"partition"`
	PerSecond float64 `json:"per_second"`
}
