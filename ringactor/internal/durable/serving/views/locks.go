package views

import (
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/keystates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/transactions"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/unique"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

func (v *Partition) listLocks(m *protocol.ListLocks) *protocol.LockList {
	list, size := &protocol.LockList{}, 0
	if m.GetKey() != "" {
		if lock := transactions.LockOf(v.tx(), m.GetKey()); lock != nil && v.State.Share.Owns(lock.GetKey()) {
			list.Locks = append(list.Locks, v.showLock(lock))
		}
		return list
	}
	for lock := range transactions.LocksAfter(v.tx(), m.GetAfter()) {
		if !v.State.Share.Owns(lock.GetKey()) || m.GetInDoubt() && !lock.GetInDoubt() {
			continue
		}
		if len(list.Locks) == pageLimit(m.GetLimit()) || size > shownPageBytes {
			list.More = true
			break
		}
		view := v.showLock(lock)
		list.Locks = append(list.Locks, view)
		size += view.SizeVT()
	}
	return list
}

func (v *Partition) showLock(lock *transactions.Lock) *protocol.LockView {
	h := lock.GetHop()
	view := &protocol.LockView{Key: lock.GetKey(), Transaction: h.Name(), SinceMs: lock.GetSinceMs(), InDoubt: lock.GetInDoubt(), At: uint32(h.GetAt())} //nolint:gosec // an index
	for _, s := range h.GetSteps() {
		view.Members = append(view.Members, &protocol.LockView_Member{Kind: s.GetKind(), Key: s.GetKey()})
	}
	if state := lock.DecodeIntent().State; len(state) > 0 {
		view.State = v.showState(state)
	} else if state != nil {
		view.State = &protocol.Payload{}
	}
	return view
}

// listUniques describes the unique indexes, including any that the program declares and the partition
// hasn't stored yet.
func (v *Partition) listUniques() *protocol.UniqueList {
	list := &protocol.UniqueList{Keys: uint64(keystates.Table.Len(v.tx()))}
	for d := range unique.Declared(v.tx()) {
		u, valuesID := v.Settings.Uniques.Named(d.GetIndex()), v.Directory.Kind(unique.Kind).ID
		outdated := d.IsClosed() || u.IsActive() && !d.Fits(v.Settings.EditionOf(u, valuesID)) || valuesID == 0 && d.GetValuesId() != 0
		view := &protocol.UniqueView{
			Index: d.GetIndex(), Version: d.GetVersion(), Known: u.IsActive(),
			StateVersion: d.GetStateVersion(), ValuesId: d.GetValuesId(), Stage: int32(d.GetStage()),
			Retired: d.GetRetired(), Filled: !outdated && (d.GetFilled() || list.GetKeys() == 0 && !d.GetRetired()), Examined: v.Leader.ClaimsExamined(),
			Conflicts: uint32(v.countOwned(unique.Conflicts(v.tx(), d.GetIndex(), ""))), //nolint:gosec // bounded
		}
		list.Uniques = append(list.Uniques, view)
	}
	for _, u := range v.Settings.Uniques.List() {
		if u.IsActive() && unique.Declarations.Get(v.tx(), u.Name) == nil {
			list.Uniques = append(list.Uniques, &protocol.UniqueView{Index: u.Name, Version: u.Version, Known: true, Filled: list.GetKeys() == 0})
		}
	}
	return list
}

func (v *Partition) listConflicts(m *protocol.ListConflicts) *protocol.ConflictList {
	list, size := &protocol.ConflictList{}, 0
	for key := range unique.Conflicts(v.tx(), m.GetIndex(), m.GetAfter()) {
		if len(list.Conflicts) == pageLimit(m.GetLimit()) || size > shownPageBytes {
			list.More = true
			break
		}
		if x := unique.Get(v.tx(), key, m.GetIndex()); v.State.Share.Owns(key) {
			list.Conflicts = append(list.Conflicts, &protocol.ConflictView{Key: key, Value: x.GetValue(), Text: x.GetConflict()})
			size += x.SizeVT()
		}
	}
	return list
}
