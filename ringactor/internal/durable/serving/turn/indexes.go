package turn

import (
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/indexes"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
)

// Derived counts what a batch has done with indexes and expiry, for metrics.
type Derived struct {
	// Refreshed is the number of keys that were indexed in the background.
	Refreshed, Expired, Queries uint64
}

// Derived returns how many keys the batch has indexed in the background or expired, and how many index queries it has answered.
func (b *Batch) Derived() Derived {
	return Derived{Refreshed: b.indexes.Refreshed, Expired: b.expirer.expired, Queries: b.queries}
}

func (s *Survey) indexes() indexes.Keeper {
	p := s.Partition
	return indexes.Keeper{
		Kind: p.Group.Kind, Declared: p.Settings.Indexes, ExpireAfter: p.Settings.ExpireAfter, Tx: s.Tx, Share: s.Share, ClockMs: s.clockMs(),
	}
}

// Derives reports whether the kind uses indexes or expiry, according to this program or to the stored state. Their
// background jobs need the partition's clock.
func (p *Partition) Derives(tx *store.Tx) bool {
	return indexes.HasCatalog(tx) || len(p.Settings.Indexes.List()) > 0 || p.Settings.ExpireAfter > 0
}

// tendIndexes is the job that builds, updates and removes index entries, and the timestamps from which keys expire.
type tendIndexes struct{ indexes.Upkeep }

func (at tendIndexes) Due(s *Survey) time.Duration {
	if !s.Partition.Derives(s.Tx) {
		return Never
	}
	k := s.indexes()
	return dueAt(k.UpkeepMs(at.Upkeep), k.ClockMs)
}

func (at tendIndexes) Step(b *Batch, r *Request) (Progress, Rest) {
	at.Upkeep = b.indexes.Tend(at.Upkeep, b.newIndexStep(r).goesOn)
	if at.Blocked {
		return at, Rest{Pause: blockedPause}
	}
	return at, Rest{Yield: 1}
}
