package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// group is what a backup knows of one Raft group.
type group struct {
	name    string
	wanted  []*metadata.KindReplica // nil unless the group is a partition of a kind
	source  *node                   // has a fresh snapshot; nil until there is one
	index   uint64                  // a snapshot at this index has all acknowledged writes
	size    uint64                  // of the snapshot
	err     error                   // why there is no source
	unread  []error                 // why snapshots that were taken could not be read
	skip    int                     // the number of nodes to pass over, so that a retry asks another
	omitted bool

	durable  bool      // it is a partition of a durable kind
	stage    stage     // in which it is marked
	isLedger bool      // it is the partition of the ledger of transactions
	share    share     // of a durable partition
	answered bool      // a probe has succeeded before
	probe    *probe    // nil until it has answered one
	heldVia  *node     // takes the requests about its hold
	direct   bool      // its server has not answered a hold, so the next ones go to the group
	pinned   *download // its snapshot in the cut, or nil
}

// share says which keys a partition has in the metadata.
type share struct {
	modulus uint32
	filling bool
}

func shareOf(p *metadata.KindPartition) share { return share{p.GetModulus(), p.GetFilling()} }

func groupsWhere(groups []*group, matches func(*group) bool) []*group {
	return slices.DeleteFunc(slices.Clone(groups), func(g *group) bool { return !matches(g) })
}

func (c *cluster) durableGroups() []*group {
	return groupsWhere(c.groups, func(g *group) bool { return g.durable && !g.omitted })
}

// readKinds returns the kinds, and the index of the metadata that has them.
func (c *cluster) readKinds(ctx context.Context, from *node) (kinds []*metadata.KindView, index uint64, _ error) {
	for after := ""; ; after = kinds[len(kinds)-1].GetKind().GetName() {
		request := &metadata.ListKinds{After: after}
		page, index, err := query[*metadata.KindList](ctx, c, from.replica(c.own), request, c.quickTimeout())
		if err != nil {
			return nil, 0, fmt.Errorf("read the kinds: %w", err)
		}
		kinds = append(kinds, page.GetKinds()...)
		if !page.GetMore() {
			return kinds, index, nil
		}
	}
}

// listGroups decides which groups belong in the backup: the partitions that the metadata name, and
// the groups of apps. Nodes may also store partitions that were deleted, or replaced by a repair.
func (c *cluster) listGroups(kinds []*metadata.KindView) {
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
	for _, k := range slices.Concat(kindsIn(cursorStage, kinds), kindsIn(effectStage, kinds)) {
		for _, p := range k.GetPartitions() {
			g := add(k.GetKind().Group(p).Name(), p)
			g.durable = k.GetKind().GetType() == metadata.KindDurable
			g.stage = stageOf(k.GetKind())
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
	c.countGroups()
}

// holders returns the nodes that store a group, and those that should and have not answered.
func holders(g *group, nodes []*node) []*node {
	var out []*node
	for _, n := range nodes {
		wanted := slices.ContainsFunc(g.wanted, func(r *metadata.KindReplica) bool { return r.GetNodeId() == n.id })
		if n.stores(g.name) || wanted && n.failure() != nil {
			out = append(out, n)
		}
	}
	return out
}

// probe is what a replica has said.
type probe struct {
	via      *node
	status   *consensus.Status
	messages bool
	// The state at index has all writes that were acknowledged before the probe. The end of a hold
	// replaces it with the last one under the hold. digest is 0 if the machine has none.
	index, digest uint64
}

// probeAll finds a replica through which each group answers, unless one is known. It returns the groups without one.
func (c *cluster) probeAll(ctx context.Context, groups []*group) (silent []*group) {
	nodes := c.sortedNodes()
	unknown := groupsWhere(groups, func(g *group) bool { return g.probe == nil })
	return c.eachGroup(ctx, unknown, holdsMax, func(g *group) error {
		g.source = nil
		if _, err := c.tryReplicas(g, holders(g, nodes), func(r replica) error { return r.probe(ctx) }); err != nil {
			return err
		}
		if !g.answered {
			g.answered = true
			c.noteProgress()
		}
		return nil
	})
}

// probe gives the group a probe, with a linearizable read.
func (r replica) probe(ctx context.Context) error {
	status, err := r.statusWithLeader(ctx)
	if err != nil {
		return err
	}
	p := &probe{via: r.node, status: status}
	if r.group.durable {
		var info *durable.Info
		info, p.index, err = r.info(ctx, consensus.NewQuery(&durable.GetInfo{}))
		p.digest = info.GetDigest()
		p.messages = info.GetMessages()
	} else {
		p.index, err = r.readIndex(ctx)
	}
	if err == nil {
		r.group.probe = p
	}
	return err
}

// info sends a durable.GetInfo, and returns the index of the state that has answered. A kind with a state machine
// of its own has neither.
func (r replica) info(ctx context.Context, request *consensus.Query) (_ *durable.Info, index uint64, _ error) {
	answer, err := ask[*consensus.Answer](ctx, r.c, r.pid(), request, r.c.timeout)
	if errors.Is(err, consensus.ErrRefused) {
		return nil, 0, nil
	}
	if err != nil {
		return nil, 0, err
	}
	info, _ := consensus.Reply[*durable.Info](answer, nil)
	return info, answer.GetIndex(), nil
}
