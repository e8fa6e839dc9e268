package turn

import (
	"cmp"
	"fmt"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/indexes"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// maxFaultsPerStep bounds the answer to a step of a verification.
const maxFaultsPerStep = 100

// declaredIndex returns the version of an index that the program has.
func (b *Batch) declaredIndex(name string) (*indexes.Index, *partition.Failed) {
	for _, def := range b.p.Settings.Indexes.List() {
		if def.Name != name {
			continue
		}
		if index := b.catalog().Find(name, def.Version, b.p.Settings.Indexes.StateVersion()); index != nil {
			return index, nil
		}
		return nil, protocol.NewFailed(partition.CodeUnavailable, protocol.ReasonIndexFilling, fmt.Sprintf("a partition has not begun to fill index %q: try again later", name))
	}
	return nil, protocol.NewFailed(partition.CodeNotFound, protocol.ReasonIndexUnknown,
		fmt.Sprintf("the program that leads a partition of kind %s has no index %.100q", b.p.Group.Kind, name))
}

// rebuildIndex lets an index answer meanwhile if it was filled, because no key is worse off than before.
func (b *Batch) rebuildIndex(m *protocol.RebuildIndex) error {
	index, failed := b.declaredIndex(m.GetName())
	if failed != nil {
		return failed.AsError()
	}
	index.Walk = &indexes.Walk{}
	b.catalog().Store(b.tx)
	return nil
}

// verifyIndex changes nothing. It is here and not among the views because it runs the app's code.
func (b *Batch) verifyIndex(r *Request, m *protocol.VerifyIndex) (*protocol.IndexVerified, *partition.Failed) {
	index, failed := b.declaredIndex(m.GetName())
	switch {
	case failed != nil || r.Refusal != nil:
		return nil, cmp.Or(failed, r.Refusal)
	case !index.GetFilled():
		return nil, protocol.NewFailed(partition.CodeUnavailable, protocol.ReasonIndexFilling, fmt.Sprintf("index %q is being filled: try again later", m.GetName()))
	}
	out, step, last := &protocol.IndexVerified{}, &upkeep{Batch: b, r: r}, ""
	for key, state := range keysAfter(b.tx, m.GetAfter(), nextIndexed) {
		if len(out.Faults) == maxFaultsPerStep || !step.goesOn() {
			out.Last = last
			break
		}
		if last = key; !b.base.Share.Owns(key) {
			continue
		}
		entries, ran := b.screenedEntriesOf(key, state)
		if !ran {
			return nil, protocol.Failedf(partition.CodeUnavailable, "the app's code can't run on the leader's node at the moment: try again later")
		}
		out.Keys++
		want := (&indexes.Indexed{Indexes: entries}).In(index.GetId())
		if problem := indexes.Compare(b.tx, key, index.GetId(), want); problem != "" {
			out.Faults = append(out.Faults, &protocol.IndexFault{Key: key, Problem: protocol.Encodable(problem, maxErrorText)})
		}
	}
	return out, nil
}
