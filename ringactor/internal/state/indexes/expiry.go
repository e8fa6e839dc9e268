package indexes

// A leader looks again at the keys that could not expire after a time between these two. It grows with
// their number, so that very many don't keep the leader busy.
const (
	putOffMs    = 1000
	maxPutOffMs = 60_000
)

// OverdueMs returns for how long a key's time has been up. That is negative while it isn't.
func (k *Keeper) OverdueMs(key string) int64 {
	if k.ExpireAfter == 0 {
		return -1
	}
	stamp := Stamps.Get(k.Tx, key)
	if stamp == nil {
		return -1
	}
	return k.ClockMs - k.endMs(stamp)
}

func (k *Keeper) endMs(stamp *Stamp) int64 { return stamp.GetTimeMs() + k.ExpireAfter.Milliseconds() }

// Expiring is how far a leader has got through the keys whose time is up. It passes those that can't
// expire yet, so they hold up no others and cost no write. The zero value is the beginning.
type Expiring struct {
	after   *Stamp // nil unless a key was put off
	sinceMs int64  // when the first one was
	count   int64  // of those keys
}

// AgainMs returns when the keys that were put off are to be looked at again, or Never.
func (at Expiring) AgainMs() int64 {
	if at.after == nil {
		return Never
	}
	return at.sinceMs + min(max(at.count/4, putOffMs), maxPutOffMs)
}

// ExpiryMs returns when the time of the next key is up, apart from those that were put off, or Never.
func (k *Keeper) ExpiryMs(at Expiring) int64 {
	for stamp := range Oldest(k.Tx, at.after) {
		return k.endMs(stamp)
	}
	return Never
}

// Expire calls expire for the next keys whose time is up, and returns where to go on. A key that keeps its
// stamp is put off. It asks goesOn before each key.
func (k *Keeper) Expire(at Expiring, goesOn func() bool, expire func(key string)) Expiring {
	for stamp := range Oldest(k.Tx, at.after) {
		if k.ClockMs < k.endMs(stamp) {
			break
		}
		if !goesOn() {
			return at
		}
		expire(stamp.GetKey())
		switch stays := Stamps.Get(k.Tx, stamp.GetKey()) != nil; {
		case stays && at.after == nil:
			at = Expiring{stamp, k.ClockMs, 1}
		case stays:
			at = Expiring{stamp, at.sinceMs, at.count + 1}
		}
	}
	if k.ClockMs >= at.AgainMs() {
		return Expiring{}
	}
	return at
}
