package leader

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/awaited"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/turn"
)

// A step of the search for orphans looks at so many records, and is followed by a pause.
const (
	orphanStep  = 512
	orphanPause = 10 * time.Millisecond
)

// orphanSearch looks for calls that a kind had accepted when it was deleted. Deletions are rare, so
// calls pay for no index. The search goes through all records instead: once for each routing, because
// an earlier leader may not have finished, and again after each deletion.
//
// It skips the calls in the outbox, which [courier.settleKinds] ends. It uses the directory with which
// the routing was checked, so none of those can leave the outbox as confirmed afterwards.
type orphanSearch struct {
	deletions uint64 // of the directory when the search began
	from      string // the position of the next step
	stepAt    time.Duration
	// behind says that a call names a kind that this node's metadata haven't reached.
	behind bool
	done   bool
	found  []string // positions that wait for an entry
}

// findOrphans does the next step of the search, if one is due.
func (c *courier) findOrphans(ctx actor.Context) {
	o, directory, now := &c.orphans, c.checked, c.env.Boot()
	if deletions := directory.Deletions(); deletions != o.deletions {
		*o = orphanSearch{deletions: deletions}
	}
	if !o.done && len(o.found) == 0 && now >= o.stepAt {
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
			}
		}
		if o.done && o.behind {
			o.from, o.done, o.behind, o.stepAt = "", false, false, now+renewInterval
		}
	}
	if len(o.found) > 0 {
		c.entryNeeded = true
	} else if !o.done {
		c.wakeIn(ctx, o.stepAt-now)
	}
}

// failOrphans gives as many of those that were found their Failure as fit into an entry.
func (c *courier) failOrphans(b *turn.Batch) {
	for o := &c.orphans; len(o.found) > 0 && !b.Full(); o.found = o.found[1:] {
		b.FailOrphan(o.found[0])
	}
}
