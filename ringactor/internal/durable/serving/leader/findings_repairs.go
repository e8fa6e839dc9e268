package leader

import (
	"fmt"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/status/finding"
	"github.com/hupe1980/rivven-cluster/internal/status/repairnotes"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/views"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/transactions"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/unique"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
)

// tornProblem reports a repair of a kind with which this partition may have shared transactions. The partition can't
// tell which transactions took effect only in part, because the repaired partition has forgotten them.
func (f *findings) tornProblem(tx *store.Tx) actors.Problem {
	p, directory := actors.Problem{Cause: finding.TransactionsTorn.Cause}, f.p.Directory()
	if f.p.Group.Kind == unique.Kind || transactions.Outcomes.Len(tx) == 0 {
		return p
	}
	notes := repairnotes.Notes(directory.Config)
	seen := map[string]bool{unique.Kind: true} // rebuilding an index restores lost unique values
	for stream := range messages.Streams.From(tx, "") {
		other := stream.GetKind()
		if seen[other] {
			continue
		}
		seen[other] = true
		repair := notes.Last(other, directory.Kind(other).ID)
		if notes.NeedsAccepting(repair) && transactions.MayPredate(tx, repair.At.Add(views.RepairMargin).UnixMilli()) {
			p.Message = fmt.Sprintf("kind %s was repaired or recovered at %s, so transactions may have taken effect at only some of their keys", other, repair.At.Format(time.RFC3339))
			p.NextStep = `check the totals that your app relies on and correct them, then run "rivven-node repair accept"`
			break
		}
	}
	return p
}

func (f *findings) staleUniqueProblem(tx *store.Tx) actors.Problem {
	p, kind := actors.Problem{Cause: finding.UniqueStale.Cause}, f.p.Group.Kind
	if index, why := views.StaleUnique(tx, f.p.Directory(), kind); index != "" {
		p.Message = fmt.Sprintf("%s, so the unique index %q may allow duplicates and refuse values that are free", why, index)
		p.NextStep = fmt.Sprintf(`decide any transactions that are in doubt, then run "rivven-node indexes rebuild %s %s"`, kind, index)
	}
	return p
}
