package coordwire

// MaxKeepAlives is the number of leases in one [KeepAlives].
const MaxKeepAlives = 1000

// Grant is the body of POST /v1/leases.
type Grant struct {
	TTLMillis uint32 `json:"ttl_ms" jsonschema:"minimum=1000,maximum=86400000"`
	Name      string `json:"name,omitempty"` // tells operators who holds the lease
}

// Alive answers a Grant, and the keep-alive of one lease.
type Alive struct {
	ID        uint64 `json:"id"` // below 2^53
	TTLMillis int64  `json:"ttl_ms"`
}

// KeepAlives is the body of POST /v1/keepalive.
type KeepAlives struct {
	Leases []uint64 `json:"leases" jsonschema:"minItems=1,maxItems=1000"`
}

// KeptAlive answers KeepAlives, in its order. A lease that has ended has 0.
type KeptAlive struct {
	TTLMillis []int64 `json:"ttl_ms"` // for each lease of the request, in its order; 0 if it has ended
}

// Acquire is the body of POST /v1/locks/{name}.
type Acquire struct {
	Lease uint64 `json:"lease"`
	// Tells the claims of a lease apart. After its release, a number above 0 and all lower ones are refused with
	// claim_released, so that a delayed request takes no lock.
	Number uint64 `json:"number,omitempty"`
	// The holders of a semaphore, up to 1,000. All claims must have the same. Default 1.
	Limit int `json:"limit,omitempty"`
	Value
	Try bool `json:"try,omitempty"` // fail with locked in place of joining the queue
}

// Acquired answers Acquire. The token is 0 while the claim waits.
type Acquired struct {
	Token uint64 `json:"token"` // below 2^53, and higher than that of every earlier grant
}

// IsPending reports whether the claim still waits.
func (a Acquired) IsPending() bool { return a.Token == 0 }

// Floor is the body and the answer of POST /v1/fencing/raise.
type Floor struct {
	Floor uint64 `json:"floor"`
}

// Claim is a holder of a lock, or a waiter.
type Claim struct {
	Lock   string `json:"lock"`
	Lease  uint64 `json:"lease"`
	Number uint64 `json:"number,omitempty"`
	Value
	Token uint64 `json:"token,omitempty"` // absent while the claim waits
}
