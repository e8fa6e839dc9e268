package leader

import (
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/indexes"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/turn"
)

const (
	// upkeepRest is the multiple of the time of a step for which the upkeep rests while there are requests.
	upkeepRest = 1
	// blockedPause follows a step that had to leave work undone.
	blockedPause = time.Second
	// expiryPause is the least time between two rounds of expiry, so that keys which expire one after the
	// other share their entries.
	expiryPause = 100 * time.Millisecond
)

// deriving fills, updates and removes the partition's indexes, and deletes the keys that have expired.
// Each of the two has one job at a time, so a long fill delays no expiry.
type deriving struct {
	*shared
	waiting *waiting
	clock   *clock
	splits  *splits

	derivingTerm
}

type derivingTerm struct {
	upkeep   turn.Upkeep
	expiring turn.Expiring

	upkeepJob, expiryJob recurring
}

// recurring is a job that is queued again and again.
type recurring struct {
	queued    bool          // it waits or is in flight
	notBefore time.Duration // on Env.Boot
}

func (x *deriving) endTerm() { x.derivingTerm = derivingTerm{} }

// isNeeded reports whether the partition or the program has indexes or expiry.
func (x *deriving) isNeeded() bool {
	return indexes.HasCatalog(x.head.Tx()) || len(x.p.Settings.Indexes.List()) > 0 || x.p.Settings.ExpireAfter > 0
}

func (x *deriving) tend(ctx actor.Context) {
	if !x.isNeeded() || !x.isOpen() || x.replica.Level.Load() < entry.LevelWork || !x.clock.settle(ctx) {
		return
	}
	now, settings, tx := x.clock.now(), &x.p.Settings, x.head.Tx()
	nowMs, began := now.elapsedMs+now.missedMs, x.env.Boot()
	if !x.upkeepJob.queued && x.isDue(ctx, &x.upkeepJob, turn.UpkeepMs(settings, tx, x.upkeep, x.replica.Level.Load(), nowMs), nowMs) {
		step := func(b *turn.Batch, r *turn.Request) turn.Upkeep { return b.TendIndexes(r, x.upkeep) }
		queueStep(x.waiting, &x.upkeepJob.queued, step, func(next turn.Upkeep) {
			x.upkeep, x.upkeepJob = next, recurring{notBefore: x.splits.afterRest(began, upkeepRest)}
			if next.Blocked {
				x.upkeepJob.notBefore += blockedPause
			}
		})
	}
	// Nothing expires while the app's code is paused, because no turn could keep a key alive.
	if !x.expiryJob.queued && !x.crashes.Paused() && x.isDue(ctx, &x.expiryJob, turn.ExpiryMs(settings, tx, x.expiring), nowMs) {
		step := func(b *turn.Batch, r *turn.Request) turn.Expiring { return b.ExpireKeys(r, x.expiring) }
		queueStep(x.waiting, &x.expiryJob.queued, step, func(next turn.Expiring) {
			x.expiring, x.expiryJob = next, recurring{}
			if turn.ExpiryMs(settings, x.head.Tx(), next) > nowMs {
				x.expiryJob.notBefore = began + expiryPause
			}
		})
	}
}

// isDue reports whether a job is to be queued now. Otherwise it wakes the server in time.
func (x *deriving) isDue(ctx actor.Context, job *recurring, dueMs, nowMs int64) bool {
	if dueMs > nowMs+renewInterval.Milliseconds() {
		return false
	}
	wait := max(time.Duration(max(dueMs-nowMs, 0))*time.Millisecond, job.notBefore-x.env.Boot())
	if wait > 0 {
		x.wakeIn(ctx, wait)
	}
	return wait <= 0
}

func (f *findings) indexProblem(tx *store.Tx) actors.Problem {
	p := actors.Problem{Cause: causeIndexFailing}
	for _, index := range indexes.CatalogOf(tx).GetIndexes() {
		if key := index.FirstMarked(tx, f.head.Share, indexes.Failed); key != "" && f.p.Settings.Indexes.Of(index) != nil {
			p.Message = fmt.Sprintf("the function of index %q fails on stored states, so the index answers no queries", index.GetName())
			p.Private = fmt.Sprintf("key %.100q: %s", key, indexes.Table.Get(tx, key).In(index.GetId()).GetError())
			p.NextStep = fmt.Sprintf(`see the keys with "rivven-node indexes verify %s %s"; deploy a function that takes their states, or change or delete them`, f.p.Group.Kind, index.GetName())
			break
		}
	}
	return p
}

// watch implements turn.Partition.Watch.
func (w *watcher) watch(call func()) {
	defer w.enter().exit()
	call()
}

func (m *instruments) countDerived(d turn.Derived) {
	if d != (turn.Derived{}) {
		m.indexQueries.Add(d.Queries)
		m.keysIndexed.Add(d.Refreshed)
		m.keysExpired.Add(d.Expired)
	}
}
