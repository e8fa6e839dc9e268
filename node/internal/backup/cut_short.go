package backup

import (
	"errors"
	"fmt"
	"slices"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/pacing/fanout"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// Nothing is copied under a hold. The holds end as soon as all have begun, and
// the copy of a partition is its state at the last log index under its hold. A backup rebuilds that
// state on a replica (rebuild.go), and a restore point has the log up to it (attempt.go).

var errKindsChanged = errors.New("the kinds changed while messages were held")

// noteIndexes holds the groups of the cut, and sets the index and the digest of their probes. The cut
// counts only if no group has failed and there is no error.
func (c *collector) noteIndexes(ctx actor.Context, then func(failed []*group, err error)) {
	c.holdAll(ctx, c.cut.groups, durable.HoldBegin, func(failed []*group) {
		if len(failed) > 0 {
			then(failed, nil)
			return
		}
		// A kind that was created in the meantime may have had messages from those that are held.
		c.readKinds(ctx, nil, func(kinds []*metadata.KindView, _ uint64, err error) {
			if err == nil && !c.hasDurableGroupsOf(kinds) {
				err = errKindsChanged
			}
			if err != nil {
				then(nil, err)
				return
			}
			c.endHolds(ctx, func(failed []*group) { then(failed, nil) })
		})
	})
}

// endHolds fixes the copies of the cut, and that of the ledger after all others. A hold stops only messages, so transactions go on
// committing meanwhile, and their readers store cursors.
func (c *collector) endHolds(ctx actor.Context, then func(failed []*group)) {
	var first, last []*group
	for _, g := range c.cut.groups {
		if g.isLedger {
			last = append(last, g)
		} else {
			first = append(first, g)
		}
	}
	c.holdAll(ctx, first, durable.HoldEnd, func(failed []*group) {
		if len(failed) > 0 || len(last) == 0 {
			then(failed)
			return
		}
		c.holdAll(ctx, last, durable.HoldEnd, then)
	})
}

// readKinds appends the kinds after those in before, and returns the index of the metadata that has them.
func (c *collector) readKinds(ctx actor.Context, before []*metadata.KindView, then func([]*metadata.KindView, uint64, error)) {
	request := &metadata.ListKinds{}
	if len(before) > 0 {
		request.After = before[len(before)-1].GetKind().GetName()
	}
	ask(ctx, c, c.own.source, actors.RaftName(c.own.name), consensus.NewQuery(request), min(c.timeout, answerTimeout), func(answer *consensus.Answer, err error) {
		list, err := consensus.Reply[*metadata.KindList](answer, err)
		switch kinds := append(before, list.GetKinds()...); {
		case err != nil:
			then(nil, 0, fmt.Errorf("read the kinds: %w", err))
		case list.GetMore():
			c.readKinds(ctx, kinds, then)
		default:
			then(kinds, answer.GetIndex(), nil)
		}
	})
}

// hasDurableGroupsOf reports whether the backup has just the durable partitions of these kinds, with
// the same keys. It looks only at the stage of the cut.
func (c *collector) hasDurableGroupsOf(kinds []*metadata.KindView) bool {
	left := slices.DeleteFunc(slices.Clone(c.groups), func(g *group) bool { return !g.durable || g.stage != c.cut.stage })
	for _, k := range c.kindsIn(c.cut.stage, kinds) {
		if k.GetKind().GetType() != metadata.KindDurable {
			continue
		}
		for _, p := range k.GetPartitions() {
			if len(left) == 0 || left[0].name != k.GetKind().Group(p).Name() || left[0].share != shareOf(p) {
				return false
			}
			left = left[1:]
		}
	}
	return len(left) == 0
}

// cutShortly gives the groups of the cut their sources, and continues. If it fails, it ends the round instead.
func (c *collector) cutShortly(ctx actor.Context, then func()) {
	giveUp := func(failed []*group) {
		c.endCut(ctx)
		c.prepareGroups(ctx, failed)
	}
	c.askSources(ctx, c.keepBase, giveUp, func() {
		c.noteIndexes(ctx, func(failed []*group, err error) {
			switch {
			case len(failed) > 0:
				giveUp(failed)
			case err != nil:
				c.cutAgain(ctx, err)
			default:
				c.askSources(ctx, c.rebuild, giveUp, then)
			}
		})
	})
}

// askSources calls do for all groups of the cut. A group that fails asks another replica next time.
func (c *collector) askSources(ctx actor.Context, do func(actor.Context, *group, func(error)), otherwise func(failed []*group), then func()) {
	var failed []*group
	fanout.Each(c.cut.groups, snapshotsMax, func(g *group, done func()) {
		do(ctx, g, func(err error) {
			if err != nil {
				g.err, failed = fmt.Errorf("node %d: %w", g.probe.via.id, err), append(failed, g)
				g.skip++
			}
			done()
		})
	}, func() {
		if len(failed) > 0 {
			otherwise(failed)
			return
		}
		then()
	})
}

// keepBase has the replica that answered the probe keep its state, and its log from there on.
func (c *collector) keepBase(ctx actor.Context, g *group, then func(error)) {
	g.pinned, g.size = &download{group: g, transfer: c.rand.Uint64()}, g.probe.status.GetSnapshotBytes()
	c.prepareTransfer(ctx, g, &ReadChunk{Base: true}, then)
}

// rebuild has it bring that state to the index of the cut.
func (c *collector) rebuild(ctx actor.Context, g *group, then func(error)) {
	d, first := g.pinned, g.index == 0
	d.through, d.digest = g.probe.index, g.probe.digest
	s := &freshSnapshot{c: c, group: g, node: g.probe.via, then: then}
	s.whenApplied(ctx, d.through, c.env.Boot(), func() {
		c.prepareTransfer(ctx, g, &ReadChunk{Through: d.through, Digest: d.digest}, func(err error) {
			if err == nil {
				g.source, g.index = s.node, d.through
			}
			if err == nil && first {
				c.progressAt = c.env.Boot()
			}
			then(err)
		})
	})
}

func (c *collector) prepareTransfer(ctx actor.Context, g *group, request *ReadChunk, then func(error)) {
	request.Transfer, request.Group, request.Cut = g.pinned.transfer, g.name, c.cut.id
	ask(ctx, c, g.probe.via, Name, request, c.readTimeout(g), func(chunk *Chunk, err error) {
		if err == nil && chunk.GetError() != "" {
			err = errors.New(chunk.GetError())
		}
		then(err)
	})
}
