package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

const (
	snapshotsMax  = 16 // that are requested at the same time
	applyInterval = 10 * time.Millisecond
	// snapshotTimeout limits the time that a replica which answers may take to write a snapshot.
	snapshotTimeout = 10 * time.Minute
	// unreadMax is how many snapshots of a group may turn out to be unreadable.
	unreadMax = 8
)

// findSources gives each group a source, and returns the groups for which there is none.
func (c *cluster) findSources(ctx context.Context, groups []*group) (missing []*group) {
	for _, g := range groups {
		g.source = nil
	}
	c.countGroups()
	nodes := c.sortedNodes()
	return c.eachGroup(ctx, groups, snapshotsMax, func(g *group) error {
		isFirst := g.index == 0
		if err := c.findSource(ctx, g, holders(g, nodes)); err != nil {
			return err
		}
		c.ready.Add(1)
		if isFirst {
			c.noteProgress()
		}
		return nil
	})
}

// findSource asks one node after the other for a fresh snapshot of a group, and makes the first that has one its source.
func (c *cluster) findSource(ctx context.Context, g *group, nodes []*node) (err error) {
	g.source, err = c.tryReplicas(g, nodes, func(r replica) error { return r.takeFreshSnapshot(ctx) })
	return err
}

// tryReplicas is tryInOrder, but begins with this node, or with a later one after the group has had failures.
func (c *cluster) tryReplicas(g *group, nodes []*node, try func(replica) error) (*node, error) {
	if len(g.unread) >= unreadMax {
		return nil, g.unread[len(g.unread)-1]
	}
	first := (max(slices.Index(nodes, c.self), 0) + g.skip) % max(len(nodes), 1)
	return c.tryInOrder(g, slices.Concat(nodes[first:], nodes[:first]), try)
}

// tryInOrder returns the first node on whose replica try succeeds, or the errors of all.
func (c *cluster) tryInOrder(g *group, nodes []*node, try func(replica) error) (*node, error) {
	all := errors.New("no node that answers has a replica")
	for i, n := range nodes {
		switch err := try(replica{c, g, n}); {
		case err == nil:
			return n, nil
		case i == 0:
			all = fmt.Errorf("node %d: %w", n.id, err)
		default:
			all = fmt.Errorf("%w; node %d: %w", all, n.id, err)
		}
	}
	return nil, all
}

// replica is a group's replica on one node.
type replica struct {
	c     *cluster
	group *group
	node  *node
}

func (r replica) pid() *actor.PID { return r.node.replica(r.group) }

// status returns the status of the replica, or an error if that shows that the replica is of no use.
func (r replica) status(ctx context.Context) (*consensus.Status, error) {
	if err := r.node.failure(); err != nil {
		return nil, err
	}
	status, err := ask[*consensus.Status](ctx, r.c, r.pid(), &consensus.GetStatus{}, r.c.quickTimeout())
	switch {
	case errors.Is(err, errNoAnswer):
		r.node.setFailure(err)
		return nil, err
	case err != nil:
		return nil, fmt.Errorf("its replica: %w", err)
	case status.GetHalted() != "":
		return nil, errorOf(consensus.NewFailed(consensus.CodeHalted, status.GetHalted(), nil), r.c.isPublic)
	case status.GetRole() == consensus.RoleObserver:
		return nil, errors.New("it has no replica")
	}
	return status, nil
}

// statusWithLeader precedes a read. Without a leader that would wait for its timeout, and there may be thousands.
func (r replica) statusWithLeader(ctx context.Context) (*consensus.Status, error) {
	status, err := r.status(ctx)
	if err == nil && status.GetLeader() == nil {
		return nil, errors.New("its replica knows no leader")
	}
	return status, err
}

func (r replica) readIndex(ctx context.Context) (uint64, error) {
	read, err := ask[*consensus.ReadIndexed](ctx, r.c, r.pid(), &consensus.ReadIndex{}, r.c.timeout)
	return read.GetIndex(), err
}

// awaitApplied returns once the replica has applied an index, and so has its entry on disk.
func (r replica) awaitApplied(ctx context.Context, index uint64) error {
	for began := r.c.env.Boot(); ; {
		status, err := r.status(ctx)
		if err != nil || status.GetApplied() >= index {
			return err
		}
		if r.c.env.Boot()-began >= r.c.quickTimeout() {
			return fmt.Errorf("its replica has applied index %d, but %d is committed", status.GetApplied(), index)
		}
		if err := r.c.sleep(ctx, applyInterval); err != nil {
			return err
		}
	}
}

// takeFreshSnapshot makes the replica take a snapshot with all writes that were acknowledged before the call.
func (r replica) takeFreshSnapshot(ctx context.Context) error {
	if _, err := r.statusWithLeader(ctx); err != nil {
		return err
	}
	index, err := r.readIndex(ctx)
	if err != nil {
		return err
	}
	for began := r.c.env.Boot(); err == nil; {
		var status *consensus.Status
		if status, err = r.status(ctx); err != nil {
			break
		}
		switch waited := r.c.env.Boot() - began; {
		case status.GetSnapshotIndex() >= index:
			r.group.index = index
			r.group.size = status.GetSnapshotBytes()
			return nil
		case waited >= snapshotTimeout:
			return fmt.Errorf("its replica has not written a snapshot within %v", snapshotTimeout)
		case status.GetWriteMs() >= r.c.timeout.Milliseconds():
			return fmt.Errorf("its disk has not finished a write for %d ms", status.GetWriteMs())
		case status.GetApplied() >= index:
			err = r.requestSnapshot(ctx, index)
		case waited >= r.c.timeout:
			return fmt.Errorf("its replica has applied index %d, but %d is acknowledged", status.GetApplied(), index)
		default:
			err = r.c.sleep(ctx, applyInterval)
		}
	}
	return err
}

// requestSnapshot doesn't promise a snapshot at index: it may be large, or may have begun before the request.
func (r replica) requestSnapshot(ctx context.Context, index uint64) error {
	taken, err := ask[*consensus.SnapshotTaken](ctx, r.c, r.pid(), &consensus.TakeSnapshot{}, r.c.timeout)
	if err != nil && !errors.Is(err, errNoAnswer) {
		return err
	}
	if taken.GetIndex() >= index {
		return nil
	}
	return r.c.sleep(ctx, applyInterval)
}
