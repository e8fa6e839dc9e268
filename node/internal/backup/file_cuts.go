package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// This file has the cuts of a backup file. A replica of each partition keeps its state from before the cut, and later
// applies its log up to the cut's index (rebuild.go). The functions return the groups that have failed, and an error if
// the cut doesn't fit the metadata. In both cases there is no cut afterwards.

// lacksCopies reports whether the metadata name durable partitions of a stage that are in no cut yet.
func (f *file) lacksCopies(s stage) bool {
	return slices.ContainsFunc(f.durableGroupsIn(s), func(g *group) bool { return g.pinned == nil })
}

// cutCursors pins the copies of the cursors. All other groups must be read again afterwards, also the metadata.
func (f *file) cutCursors(ctx context.Context) (failed []*group, err error) {
	f.endCuts()
	// All durable partitions are probed, so that a failure names all that are down.
	if silent := f.probeAll(ctx, f.durableGroups()); len(silent) > 0 {
		return silent, nil
	}
	f.cursorCut, failed, err = f.pinCut(ctx, cursorStage)
	if f.cursorCut == nil {
		return failed, err
	}
	for _, g := range f.groups {
		if g.stage == effectStage { // its snapshot of an earlier round is older than the cursors
			g.source = nil
			g.probe = nil
		}
	}
	return nil, nil
}

// cutEffects pins the copies of the other durable partitions, if these exchange messages.
func (f *file) cutEffects(ctx context.Context) (failed []*group, err error) {
	if !f.lacksCopies(effectStage) {
		return nil, nil
	}
	f.effectCut.end()
	f.effectCut = nil
	groups := f.durableGroupsIn(effectStage)
	if silent := f.probeAll(ctx, groups); len(silent) > 0 {
		return silent, nil // messages don't wait for a partition that is down
	}
	if !slices.ContainsFunc(groups, func(g *group) bool { return g.probe.messages }) {
		return nil, nil
	}
	f.effectCut, failed, err = f.pinCut(ctx, effectStage)
	return failed, err
}

func (f *file) endCuts() {
	f.effectCut.end()
	f.cursorCut.end()
	f.effectCut = nil
	f.cursorCut = nil
}

// pinCut makes a cut, and gives its groups their sources.
func (f *file) pinCut(ctx context.Context, s stage) (_ *cut, failed []*group, err error) {
	k := f.beginCut(s)
	if failed = k.askSources(ctx, k.keepBase); len(failed) == 0 {
		failed, err = k.noteIndexes(ctx, f.own.source)
	}
	if len(failed) == 0 && err == nil {
		f.countGroups()
		failed = k.askSources(ctx, k.rebuild)
	}
	if len(failed) > 0 || err != nil {
		k.end()
		return nil, failed, err
	}
	return k, nil, nil
}

// askSources calls do for all groups of the cut. A group that fails asks another replica next time.
func (k *cut) askSources(ctx context.Context, do func(context.Context, replica) error) (failed []*group) {
	return k.c.eachGroup(ctx, k.groups, snapshotsMax, func(g *group) error {
		r := replica{k.c, g, g.probe.via}
		if err := do(ctx, r); err != nil {
			g.skip++
			return fmt.Errorf("node %d: %w", r.node.id, err)
		}
		return nil
	})
}

// keepBase has a replica keep its state, and its log from there on.
func (k *cut) keepBase(ctx context.Context, r replica) error {
	g := r.group
	g.pinned = &download{group: g, transfer: k.c.newID()}
	g.size = g.probe.status.GetSnapshotBytes()
	return k.prepareTransfer(ctx, r, &ReadChunk{Base: true})
}

// rebuild has the replica bring that state to the index of the cut.
func (k *cut) rebuild(ctx context.Context, r replica) error {
	g, d := r.group, r.group.pinned
	d.through = g.probe.index
	d.digest = g.probe.digest
	if err := r.awaitApplied(ctx, d.through); err != nil {
		return err
	}
	if err := k.prepareTransfer(ctx, r, &ReadChunk{Through: d.through, Digest: d.digest}); err != nil {
		return err
	}
	if g.index == 0 {
		k.c.noteProgress()
	}
	g.source = r.node
	g.index = d.through
	k.c.ready.Add(1)
	return nil
}

func (k *cut) prepareTransfer(ctx context.Context, r replica, request *ReadChunk) error {
	request.Transfer = r.group.pinned.transfer
	request.Group = r.group.name
	request.Cut = k.id
	chunk, err := ask[*Chunk](ctx, k.c, r.node.service(), request, k.c.readTimeout(r.group))
	if err == nil && chunk.GetError() != "" {
		return errors.New(chunk.GetError())
	}
	return err
}
