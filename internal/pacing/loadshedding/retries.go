package loadshedding

import "sync/atomic"

const (
	retriesAtOnce     = 10
	successesPerRetry = 10
)

// Retries is a client's budget for repeating requests that were refused as overloaded. It starts with ten,
// and earns one back with every ten successes. So retries add at most a tenth to what the cluster serves.
// Its zero value is ready, and it is safe for concurrent use.
type Retries struct{ owed atomic.Int32 }

// Succeeded notes a request that was answered.
func (r *Retries) Succeeded() { r.add(-1) }

// Take reports whether a request may be repeated, and counts that.
func (r *Retries) Take() bool { return r.add(successesPerRetry) }

func (r *Retries) add(n int32) bool {
	for {
		owed := r.owed.Load()
		if owed+n < 0 || owed+n > retriesAtOnce*successesPerRetry {
			return false
		}
		if r.owed.CompareAndSwap(owed, owed+n) {
			return true
		}
	}
}
