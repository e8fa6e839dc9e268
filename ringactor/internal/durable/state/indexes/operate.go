package indexes

import (
	"fmt"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// maxFaultsPerStep limits how many keys with wrong entries one call of [Keeper.Verify] reports.
const maxFaultsPerStep = 100

// declaredIndex returns the catalog's record of the named index, in the version that this program declares.
func (k *Keeper) declaredIndex(name string) (*Index, *partition.Failed) {
	for _, def := range k.Declared.List() {
		if def.Name != name {
			continue
		}
		if index := k.catalog().Find(name, def.Version, k.Declared.StateVersion()); index != nil {
			return index, nil
		}
		return nil, protocol.NewFailed(partition.CodeUnavailable, protocol.ReasonIndexFilling, fmt.Sprintf("a partition has not begun to fill index %q: try again later", name))
	}
	return nil, protocol.NewFailed(partition.CodeNotFound, protocol.ReasonIndexUnknown,
		fmt.Sprintf("the program that leads a partition of kind %s has no index %.100q", k.Kind, name))
}

// Rebuild begins to compute all entries of an index again. An index that was complete keeps answering queries
// meanwhile, because each key keeps its entries until they are replaced.
func (k *Keeper) Rebuild(m *protocol.RebuildIndex) error {
	index, failed := k.declaredIndex(m.GetName())
	if failed != nil {
		return failed.AsError()
	}
	index.Walk = &Walk{}
	k.catalog().Store(k.Tx)
	return nil
}

// Verify compares the stored index entries of the keys after m.After with the entries that their states give. It
// changes nothing. It calls goesOn before each key, and stops if that returns false.
func (k *Keeper) Verify(m *protocol.VerifyIndex, goesOn func() bool) (*protocol.IndexVerified, *partition.Failed) {
	index, failed := k.declaredIndex(m.GetName())
	switch {
	case failed != nil:
		return nil, failed
	case !index.GetFilled():
		return nil, protocol.NewFailed(partition.CodeUnavailable, protocol.ReasonIndexFilling, fmt.Sprintf("index %q is being filled: try again later", m.GetName()))
	}
	out, last := &protocol.IndexVerified{}, ""
	for key, state := range keysAfter(k.Tx, m.GetAfter(), nextIndexed) {
		if len(out.Faults) == maxFaultsPerStep || !goesOn() {
			out.Last = last
			break
		}
		if last = key; !k.Share.Owns(key) {
			continue
		}
		entries, ran := k.screenedEntriesOf(key, state)
		if !ran {
			return nil, protocol.Failedf(partition.CodeUnavailable, "the app's code can't run on the leader's node at the moment: try again later")
		}
		out.Keys++
		want := (&Indexed{Indexes: entries}).In(index.GetId())
		if problem := Compare(k.Tx, key, index.GetId(), want); problem != "" {
			out.Faults = append(out.Faults, &protocol.IndexFault{Key: key, Problem: protocol.Encodable(problem, 4*maxErrorText)})
		}
	}
	return out, nil
}
