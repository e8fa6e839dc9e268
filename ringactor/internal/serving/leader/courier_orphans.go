package leader

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/awaited"
)

// A step of the search for orphans looks at so many records, and is followed by a pause.
const (
	orphanStep  = 512
	orphanPause = 10 * time.Millisecond
)

// orphanSearch looks for calls that a kind had accepted when it was deleted, and for those that need an
// inquiry after a repair. Both are rare, so calls pay for no index. The search goes through all records instead:
// once for each routing, because an earlier leader may not have finished, and again after each deletion or repair.
//
// It skips the calls in the outbox, which [courier.settleKinds] ends. It uses the directory with which
// the routing was checked, so none of those can leave the outbox as confirmed afterwards.
type orphanSearch struct {
	deletions uint64 // of the directory when the search began
	regrouped uint64 // the same
	inquires  bool   // all nodes know inquiries
	from      string // the position of the next step
	stepAt    time.Duration
	// behind says that a call names a kind that this node's metadata haven't reached.
	behind   bool
	done     bool
	found    []string // positions that wait for an entry
	doubtful []string // the same, for those that need an inquiry
}

// findOrphans does the next step of the search, if one is due.
func (c *courier) findOrphans(ctx actor.Context) {
	o, directory, now := &c.orphans, c.checked, c.env.Boot()
	inquires := c.replica.Level.Load() >= featurelevel.Runs
	if directory.Deletions() != o.deletions || directory.Regrouped() != o.regrouped || inquires != o.inquires {
		*o = orphanSearch{deletions: directory.Deletions(), regrouped: directory.Regrouped(), inquires: inquires}
	}
	if !o.done && len(o.found)+len(o.doubtful) == 0 && now >= o.stepAt {
		seen := 0
		o.done, o.stepAt = true, now+orphanPause
		for a := range awaited.Table.Range(c.head.Tx(), "", o.from) {
			if seen == orphanStep {
				o.from, o.done = a.Position(), false
				break
			}
			seen++
			o.behind = o.behind || a.GetKindId() > directory.Index()
			if a.IsOrphan(c.head.Tx(), directory) {
				o.found = append(o.found, a.Position())
			} else if inquires && c.head.Share.Owns(a.GetKey()) && c.p.NeedsInquiry(a, directory) {
				o.doubtful = append(o.doubtful, a.Position())
			}
		}
		if o.done && o.behind {
			o.from, o.done, o.behind, o.stepAt = "", false, false, now+renewInterval
		}
	}
	if len(o.found)+len(o.doubtful) > 0 {
		c.entryNeeded = true
	} else if !o.done {
		c.wakeIn(ctx, o.stepAt-now)
	}
}

// failOrphans gives as many of those that were found their Failure or their inquiry as fit into an entry.
func (c *courier) failOrphans(b *turn.Batch) {
	for o := &c.orphans; len(o.found) > 0 && !b.Full(); o.found = o.found[1:] {
		b.UnknownKinds.FailOrphan(o.found[0])
	}
	for o := &c.orphans; len(o.doubtful) > 0 && !b.Full(); o.doubtful = o.doubtful[1:] {
		b.Work.Inquire(o.doubtful[0])
	}
}
