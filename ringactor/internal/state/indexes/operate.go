package indexes

import (
	"fmt"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/wire/protocol"
)

// maxFaultsPerStep bounds the answer to a step of a verification.
const maxFaultsPerStep = 100

// declaredIndex returns the version of an index that the program has.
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

// Rebuild begins to compute all entries of an index again. The index answers meanwhile if it was filled, because no key is worse off than before.
func (k *Keeper) Rebuild(m *protocol.RebuildIndex) error {
	index, failed := k.declaredIndex(m.GetName())
	if failed != nil {
		return failed.AsError()
	}
	index.Walk = &Walk{}
	k.catalog().Store(k.Tx)
	return nil
}

// Verify compares the entries of the next keys with their states, and changes nothing. It asks goesOn before each key.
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
