package backup

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/ledger"
	"github.com/hupe1980/rivven-cluster/internal/pacing/fanout"
	"github.com/hupe1980/rivven-cluster/raftactor/applier"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

const (
	snapshotsMax     = 16 // that are requested at the same time
	metadataBytesMax = 1 << 30
)

// prepare is one round of the first phase.
func (c *collector) prepare(ctx actor.Context) {
	if c.sent > 0 {
		c.survey(ctx, func() { c.prepareGroups(ctx, nil) })
		return
	}
	c.readMetadata(ctx, func(err error) {
		switch {
		case err == nil && c.lacksStarts():
			c.keepStarts(ctx)
		case err == nil:
			c.survey(ctx, func() {
				c.listGroups(kindsOf(c.metadata))
				if c.lacksCursors() {
					c.cutCursors(ctx)
					return
				}
				c.makeCut(ctx)
			})
		case c.stalled() || errors.Is(err, consensus.ErrHalted):
			c.fail(ctx, fmt.Errorf("group %s, which every backup needs, can't be read: %w", c.own.name, err))
		default:
			c.own.skip++
			c.after(ctx, retryInterval, func() { c.prepare(ctx) })
		}
	})
}

// readMetadata finds the members of the node's own group, and reads the metadata from one of them.
func (c *collector) readMetadata(ctx actor.Context, then func(error)) {
	self := c.nodes[c.cfg.NodeID]
	ask(ctx, c, self, actors.RaftName(c.own.name), &consensus.GetStatus{}, c.timeout, func(st *consensus.Status, err error) {
		var members []*node
		for _, p := range slices.Concat(st.GetVoters(), st.GetLearners()) {
			n := c.addNode(p.GetNodeId(), p.GetAddress())
			n.err = nil
			members = append(members, n)
		}
		if err != nil || !c.cfg.HoldsMetadata {
			then(err)
			return
		}
		c.findSource(ctx, c.own, members, func() {
			if c.own.source == nil {
				then(c.own.err)
			} else if c.metadataRef != nil && c.metadataRef.Index >= c.own.index {
				then(nil)
			} else {
				c.loadMetadata(ctx, c.newDownload(c.own), nil, then)
			}
		})
	})
}

func (c *collector) loadMetadata(ctx actor.Context, d *download, data []byte, then func(error)) {
	c.fetch(ctx, d, func(chunk []byte, err error) {
		data = append(data, chunk...)
		switch {
		case err != nil:
			then(err)
		case d.ref.Size > metadataBytesMax:
			then(fmt.Errorf("it has %d bytes, at most %d are allowed", d.ref.Size, metadataBytesMax))
		case !d.complete():
			c.loadMetadata(ctx, d, data, then)
		default:
			machine := &metadata.Machine{}
			if err := applier.Replay(machine, d.ref, bytes.NewReader(data), nil); err != nil {
				then(err)
				return
			}
			if c.metadataRef == nil {
				c.progressAt = c.env.Boot()
			}
			c.metadata, c.metadataRef, c.metadataData = machine.State(), d.ref, data
			for n := range c.metadata.Nodes() {
				c.addNode(n.GetNodeId(), n.GetAddress())
			}
			then(nil)
		}
	})
}

func kindsOf(s metadata.State) (kinds []*metadata.KindView) {
	for k := range s.Kinds() {
		kinds = append(kinds, &metadata.KindView{Kind: k, Partitions: slices.Collect(s.KindPartitionsOf(k.GetName()))})
	}
	return kinds
}

// listGroups decides which groups belong in the backup: the partitions that the metadata name, and
// the groups of apps. Nodes may also store partitions that were deleted, or replaced by a repair.
func (c *collector) listGroups(kinds []*metadata.KindView) {
	before := make(map[string]*group, len(c.groups))
	for _, g := range c.groups {
		before[g.name] = g
	}
	c.groups = []*group{c.own}
	add := func(name string, p *metadata.KindPartition) *group {
		g, keys := before[name], shareOf(p)
		if g == nil || g.share != keys { // a copy from before a split doesn't fit the metadata after it
			g = &group{name: name, share: keys}
		}
		g.wanted = p.GetReplicas()
		c.groups = append(c.groups, g)
		return g
	}
	// Cursors are sent first, because no other replica can take over if their source fails.
	for _, k := range slices.Concat(c.kindsIn(cursorStage, kinds), c.kindsIn(effectStage, kinds)) {
		for _, p := range k.GetPartitions() {
			g := add(k.GetKind().Group(p).Name(), p)
			g.durable = k.GetKind().GetType() == metadata.KindDurable
			g.stage = c.stageOf(k.GetKind())
			g.isLedger = k.GetKind().GetName() == ledger.KindName
		}
	}
	var ofApps []string
	for _, n := range c.sortedNodes() {
		for _, name := range n.groups {
			if _, ofKind := partition.ParseGroup(name); name != c.own.name && (!ofKind || !c.cfg.HoldsMetadata) {
				ofApps = append(ofApps, name)
			}
		}
	}
	slices.Sort(ofApps)
	for _, name := range slices.Compact(ofApps) {
		add(name, nil)
	}
}

// prepareGroups finds sources for the groups that have none, or whose source has lost them. If
// some durable partitions have failed in this round, the others wait for the next one.
func (c *collector) prepareGroups(ctx actor.Context, failed []*group) {
	var open []*group
	for _, g := range c.groups[c.sent:] {
		inMemory := g == c.own && c.metadataRef != nil
		ofCut := g.pinned != nil || g.durable && len(failed) > 0
		if !g.omitted && !inMemory && !ofCut && (g.source == nil || g.source.err != nil || !g.source.stores(g.name)) {
			open = append(open, g)
		}
	}
	nodes := c.sortedNodes()
	fanout.Each(open, snapshotsMax, func(g *group, done func()) {
		first := g.index == 0
		c.findSource(ctx, g, holders(g, nodes), func() {
			if first && g.source != nil {
				c.progressAt = c.env.Boot()
			}
			done()
		})
	}, func() {
		c.endRound(ctx, append(slices.DeleteFunc(open, func(g *group) bool { return g.source != nil }), failed...))
	})
}

// holders returns the nodes that store a group, and those that should and have not answered.
func holders(g *group, nodes []*node) []*node {
	var out []*node
	for _, n := range nodes {
		wanted := slices.ContainsFunc(g.wanted, func(r *metadata.KindReplica) bool { return r.GetNodeId() == n.id })
		if n.stores(g.name) || wanted && n.err != nil {
			out = append(out, n)
		}
	}
	return out
}

func (c *collector) endRound(ctx actor.Context, missing []*group) {
	switch {
	case len(missing) > 0 && !c.stalled():
		c.after(ctx, retryInterval, func() { c.prepare(ctx) })
	case len(missing) > 0 && (!c.partial || missing[0] == c.own):
		c.fail(ctx, missingError(missing, len(c.groups)))
	default:
		for _, g := range missing {
			g.omitted = true
		}
		if slices.ContainsFunc(c.durableGroups(), func(g *group) bool { return g.source == nil }) { // they have waited for those
			c.progressAt = c.env.Boot()
			c.prepare(ctx)
			return
		}
		c.emit(ctx, c.progress(), func() { c.sendGroups(ctx) })
	}
}
