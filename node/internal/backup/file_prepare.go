package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/raftactor/applier"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

const metadataBytesMax = 1 << 30

// sequel says what follows a round of [file.prepare] that has no error.
type sequel uint8

const (
	sendNext   sequel = iota // each group has a source, or is omitted
	roundNow                 // the round has done something that must come before the metadata are read
	roundLater               // something has failed, and the backup hasn't stalled yet
)

// prepare gives a source to each group that is still to be sent. Each round begins with the metadata, so it
// follows kinds that are created, moved, repaired or deleted in the meantime.
func (f *file) prepare(ctx context.Context) error {
	for ctx.Err() == nil {
		next, err := f.round(ctx)
		if err != nil || next == sendNext {
			return err
		}
		if next == roundLater {
			_ = f.sleep(ctx, retryInterval) // the loop notices the end of ctx
		}
	}
	return ctx.Err()
}

func (f *file) round(ctx context.Context) (sequel, error) {
	if f.sent > 0 { // the metadata and the cuts are final
		f.survey(ctx)
		return f.prepareGroups(ctx, nil)
	}
	if err := f.readMetadata(ctx); err != nil {
		if f.isStalled() || errors.Is(err, consensus.ErrHalted) {
			return 0, fmt.Errorf("group %s, which every backup needs, can't be read: %w", f.own.name, err)
		}
		f.own.skip++
		return roundLater, nil
	}
	if f.lacksStarts() {
		f.keepStarts(ctx)
		return roundNow, nil
	}
	f.survey(ctx)
	f.listGroups(kindsOf(f.metadata))

	cutsCursors, makeCut := f.lacksCopies(cursorStage), f.cutEffects
	if cutsCursors {
		makeCut = f.cutCursors
	}
	switch failed, err := makeCut(ctx); {
	case err != nil && f.isStalled():
		return 0, fmt.Errorf("%w: take the backup again", err)
	case err != nil:
		return roundLater, nil //nolint:nilerr // the next round reads the metadata that the cut doesn't fit
	case cutsCursors && len(failed) == 0:
		return roundNow, nil
	default:
		return f.prepareGroups(ctx, failed)
	}
}

// readMetadata finds the members of the node's own group, and reads the metadata from one of them.
func (f *file) readMetadata(ctx context.Context) error {
	status, err := ask[*consensus.Status](ctx, f.cluster, f.self.replica(f.own), &consensus.GetStatus{}, f.timeout)
	var members []*node
	for _, p := range slices.Concat(status.GetVoters(), status.GetLearners()) {
		n := f.addNode(p.GetNodeId(), p.GetAddress())
		n.setFailure(nil)
		members = append(members, n)
	}
	if err != nil || !f.cfg.HoldsMetadata {
		return err
	}
	if err := f.findSource(ctx, f.own, members); err != nil {
		return err
	}
	if f.metadataRef != nil && f.metadataRef.Index >= f.own.index {
		return nil
	}
	return f.loadMetadata(ctx)
}

func (f *file) loadMetadata(ctx context.Context) error {
	var data []byte
	d := f.newDownload(f.own)
	for !d.isComplete() {
		chunk, err := f.fetch(ctx, d)
		if err != nil {
			return err
		}
		if d.ref.Size > metadataBytesMax {
			return fmt.Errorf("it has %d bytes, at most %d are allowed", d.ref.Size, metadataBytesMax)
		}
		data = append(data, chunk...)
	}
	machine := &metadata.Machine{}
	if err := applier.Replay(machine, d.ref, bytes.NewReader(data), nil); err != nil {
		return err
	}
	if f.metadataRef == nil {
		f.noteProgress()
	}
	f.metadata = machine.State()
	f.metadataRef = d.ref
	f.metadataData = data
	for n := range f.metadata.Nodes() {
		f.addNode(n.GetNodeId(), n.GetAddress())
	}
	return nil
}

func kindsOf(s metadata.State) (kinds []*metadata.KindView) {
	for k := range s.Kinds() {
		kinds = append(kinds, &metadata.KindView{Kind: k, Partitions: slices.Collect(s.KindPartitionsOf(k.GetName()))})
	}
	return kinds
}

// prepareGroups finds sources for the groups that have none, or whose source has lost them. If
// some durable partitions have failed in this round, the others wait for the next one.
func (f *file) prepareGroups(ctx context.Context, failed []*group) (sequel, error) {
	open := groupsWhere(f.groups[f.sent:], func(g *group) bool {
		inMemory := g == f.own && f.metadataRef != nil
		ofCut := g.pinned != nil || g.durable && len(failed) > 0
		hasSource := g.source != nil && g.source.failure() == nil && g.source.stores(g.name)
		return !g.omitted && !inMemory && !ofCut && !hasSource
	})
	missing := append(f.findSources(ctx, open), failed...)
	switch {
	case len(missing) > 0 && !f.isStalled():
		return roundLater, nil
	case len(missing) > 0 && (!f.partial || missing[0] == f.own):
		return 0, missingError(missing, len(f.groups))
	}
	for _, g := range missing {
		g.omitted = true
	}
	if slices.ContainsFunc(f.durableGroups(), func(g *group) bool { return g.source == nil }) { // they waited for those
		f.noteProgress()
		return roundNow, nil
	}
	return sendNext, nil
}
