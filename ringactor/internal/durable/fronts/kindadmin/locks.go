package kindadmin

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/hupe1980/rivven-cluster/actors/inspection"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/pacing/fanout"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/fronts/kindclient"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/unique"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

func lockOf(v *protocol.LockView) inspection.KeyLock {
	lock := inspection.KeyLock{Key: v.GetKey(), Transaction: v.GetTransaction(), Since: timeOf(v.GetSinceMs()), InDoubt: v.GetInDoubt(), State: payloadOf(v.GetState())}
	lock.Deletes = v.GetState() != nil && lock.State == nil
	for i, m := range v.GetMembers() {
		lock.Members = append(lock.Members, inspection.LockMember{Kind: m.GetKind(), Key: m.GetKey()})
		if i == int(v.GetAt())+1 {
			lock.WaitsFor = lock.Members[i]
		}
	}
	return lock
}

// Locks returns in order the next locked keys, or only those whose transaction is in doubt. It goes on without the
// partitions that don't answer, because those are the usual reason why keys of the others stay locked.
func (k Kind) Locks(ctx context.Context, inDoubt bool, after string, limit uint32) (*inspection.KeyLocks, error) {
	if err := checkText("after", after); err != nil {
		return nil, err
	}
	limit = pageLimit(limit)
	lists, unanswered, err := gather[*protocol.LockList](ctx, &k, &protocol.ListLocks{After: after, Limit: limit, InDoubt: inDoubt})
	if err != nil {
		return nil, err
	}
	views, more := merge(lists, (*protocol.LockList).GetLocks, limit)
	return &inspection.KeyLocks{Locks: listOf(views, lockOf), More: more, Unanswered: unanswered}, nil
}

// LockOf returns the lock of a key, nil if it has none.
func (k Kind) LockOf(ctx context.Context, key string) (*inspection.KeyLock, error) {
	list, err := readAt[*protocol.LockList](ctx, &k, key, &protocol.ListLocks{Key: key})
	if err != nil || len(list.GetLocks()) == 0 {
		return nil, err
	}
	return new(lockOf(list.GetLocks()[0])), nil
}

// Decide commits or aborts the transaction that has locked a key, after a repair has lost its decision. The decision
// then travels to the keys that the transaction locked earlier.
func (k Kind) Decide(ctx context.Context, key, transaction string, commit bool) error {
	if err := cmp.Or(checkText("key", key), checkText("transaction", transaction)); err != nil {
		return err
	}
	if key == "" || transaction == "" {
		return invalid("give a key and the id of the transaction that has locked it")
	}
	return k.change(ctx, func() uint32 { return k.reach.Of(key) }, &protocol.Decide{Key: key, Transaction: transaction, Commit: commit})
}

// needsKey reports whether a partition has refused an operator's change because the key is locked or a unique value is
// affected. The change must then be sent to the key itself, as a protocol.ForKey.
func needsKey(err error) bool {
	reason := kindclient.ReasonOf(err)
	return reason == protocol.ReasonLocked || reason == protocol.ReasonClaims
}

// importedByKey is how many lines importByKey sends at the same time.
const importedByKey = 64

// importByKey stores the next records of s by sending each to its own key, where it can wait for a lock or claim a
// unique value.
func (k Kind) importByKey(ctx context.Context, s *share, rule protocol.ImportKeys_Existing) {
	rest := s.records[s.done:]
	answers := make([]*protocol.ImportedKeys, min(len(rest), importedByKey))
	faults := fanout.Wait(len(answers), importedByKey, func(i int) (err error) {
		change := &protocol.ForKey_Import{Import: &protocol.ImportKeys{Records: rest[i : i+1], Existing: rule}}
		answers[i], err = kindclient.AskKey[*protocol.ImportedKeys](ctx, k.reach, rest[i].GetKey(), &protocol.ForKey{Change: change})
		return err
	})
	s.failure = nil
	for i, answer := range answers {
		switch {
		case faults[i] != nil || answer.GetDone() == 0:
			failure := failureOf(answer)
			if faults[i] != nil {
				failure = errorOf(faults[i])
			}
			if strings.HasPrefix(failure.Reason, unique.Reason("")) {
				failure.Message = fmt.Sprintf("key %.100q: %s: change or delete that other key first, even if the file replaces it too", rest[i].GetKey(), failure.Message)
			}
			if s.failure = cmp.Or(s.failure, failure); failure.Code == partition.CodeUnknownOutcome {
				s.failure.Code = failure.Code
			}
		case s.failure != nil:
			s.beyond += 1 - len(answer.GetSkipped())
		default:
			if len(answer.GetSkipped()) > 0 {
				s.skipped = append(s.skipped, s.lines[s.done])
			}
			s.done++
		}
	}
}
