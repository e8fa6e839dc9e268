package coordwire

// MaxKeepAlives is the number of leases in one [KeepAlives].
const MaxKeepAlives = 1000

// Grant is the body of POST /v1/leases.
type Grant struct {
	TTLMillis uint32 `json:"ttl_ms"`
	Name      string `json:"name,omitempty"`
}

// Alive answers a Grant, and the keep-alive of one lease.
type Alive struct {
	ID        uint64 `json:"id"`
	TTLMillis int64  `json:"ttl_ms"`
}

// KeepAlives is the body of POST /v1/keepalive.
type KeepAlives struct {
	Leases []uint64 `json:"leases"`
}

// KeptAlive answers KeepAlives, in its order. A lease that has ended has 0.
type KeptAlive struct {
	TTLMillis []int64 `json:"ttl_ms"`
}

// Acquire is the body of POST /v1/locks/{name}.
type Acquire struct {
	Lease  uint64 `json:"lease"`
	Number uint64 `json:"number,omitempty"`
	Limit  int    `json:"limit,omitempty"`
	Value
	Try bool `json:"try,omitempty"`
}

// Acquired answers Acquire. The token is 0 while the claim waits.
type Acquired struct {
	Token uint64 `json:"token"`
}

// Floor is the body and the answer of POST /v1/fencing/raise.
type Floor struct {
	Floor uint64 `json:"floor"`
}
