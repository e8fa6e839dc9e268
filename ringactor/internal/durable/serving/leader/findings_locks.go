package leader

import (
	"fmt"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/status/finding"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/transactions"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/unique"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
)

// longLock is for how long a transaction may keep a key locked before that is reported.
const longLock = time.Minute

// longClosed is how long a unique index may refuse new values, because the nodes' programs differ, before that is reported.
const longClosed = 5 * time.Minute

// lockedKeys sums up the locks of a partition.
type lockedKeys struct {
	inDoubt, waiting int
	oldest           *transactions.Lock // the oldest lock that isn't in doubt
}

func findLocks(tx *store.Tx, share *keymap.Share) (found lockedKeys) {
	for lock := range transactions.LocksAfter(tx, "") {
		switch {
		case !share.Owns(lock.GetKey()):
		case lock.GetInDoubt():
			found.inDoubt++
		default:
			found.waiting++
			if found.oldest == nil || lock.GetSinceMs() < found.oldest.GetSinceMs() {
				found.oldest = lock
			}
		}
	}
	return found
}

func (l lockedKeys) doubtProblem(kind string) actors.Problem {
	p := actors.Problem{Cause: finding.TransactionInDoubt.Cause}
	if l.inDoubt > 0 {
		p.Message = fmt.Sprintf("keys (%d) stay locked, because a repair or the deletion of a kind has lost the decisions of their transactions", l.inDoubt)
		p.NextStep = fmt.Sprintf(`see them with "rivven-node kinds locks %s --in-doubt", and decide each with "rivven-node kinds commit" or "rivven-node kinds abort"`, kind)
	}
	return p
}

// lockProblem reports a key that has been locked for too long. It measures with this leader's own clock, because the
// lock has the time of whichever node led before.
func (f *findings) lockProblem(l lockedKeys) actors.Problem {
	p, now, h := actors.Problem{Cause: finding.KeysLocked.Cause}, f.env.Boot(), l.oldest.GetHop()
	if name := h.Name(); name != f.oldestLock {
		f.oldestLock, f.oldestLockSince = name, now
	}
	if l.oldest == nil || now-f.oldestLockSince < longLock {
		return p
	}
	next := h.Steps[h.GetAt()+1].GetKind()
	p.Message = fmt.Sprintf("the oldest of the locked keys (%d) has waited for over a minute for a key of kind %s", l.waiting, next)
	p.NextStep = fmt.Sprintf(`see what it waits for with "rivven-node kinds locks %s"; that key needs a leader that runs its kind, see "rivven-node kinds describe %s", and may be locked itself`,
		f.p.Group.Kind, next)
	return p
}

func (f *findings) duplicateProblem(tx *store.Tx) actors.Problem {
	p := actors.Problem{Cause: finding.UniqueDuplicates.Cause}
	for d := range unique.Declared(tx) {
		for key := range unique.Conflicts(tx, d.GetIndex(), "") {
			if !d.GetRetired() && f.head.Share.Owns(key) {
				p.Message = fmt.Sprintf("the unique index %q has failed, because keys have the value of another key, or none that it can take", d.GetIndex())
				p.NextStep = fmt.Sprintf(`see them with "rivven-node indexes duplicates %s %s", and change or delete them`, f.p.Group.Kind, d.GetIndex())
				return p
			}
		}
	}
	return p
}

func (f *findings) missingUniqueProblem(tx *store.Tx) actors.Problem {
	p := actors.Problem{Cause: finding.UniqueMissing.Cause}
	if f.p.Settings.StandIn {
		return p
	}
	for d := range unique.Declared(tx) {
		if !d.GetRetired() && f.p.Settings.Uniques.Named(d.GetIndex()) == nil {
			p.Message = fmt.Sprintf("the leader's program lacks the unique index %q, so it refuses all changes of states", d.GetIndex())
			p.NextStep = fmt.Sprintf(`deploy a program that has the index, or remove it with "rivven-node indexes drop %s %s"`, f.p.Group.Kind, d.GetIndex())
			break
		}
		if (d.GetStage() == unique.Closed || d.IsClosed() && turn.ProgressOf[turn.FillClaims](&f.p.Jobs).Blocked) && f.env.Now().UnixMilli()-d.GetSinceMs() > longClosed.Milliseconds() {
			p.Message = fmt.Sprintf("the unique index %q refuses new values, because other partitions or stored states have another version than the leader's program", d.GetIndex())
			p.NextStep = `give all nodes the same program, which must be able to read all states; after rolling back a Migrate, ` +
				`import or delete the keys that "kinds export" shows with the newer "$version"`
		}
	}
	return p
}
