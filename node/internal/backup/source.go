package backup

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

const (
	applyInterval = 10 * time.Millisecond
	// snapshotTimeout limits the time that a replica which answers may take to write a snapshot.
	snapshotTimeout = 10 * time.Minute
	// unreadMax is how many snapshots of a group may turn out to be unreadable.
	unreadMax = 8
)

// findSource asks one node after the other for a fresh snapshot of a group, this node first. It
// sets g.source or g.err.
func (c *collector) findSource(ctx actor.Context, g *group, nodes []*node, done func()) {
	c.tryNodes(g, nodes, func(s *freshSnapshot) { s.begin(ctx) }, done)
}

// tryNodes is findSource with another attempt for each node.
func (c *collector) tryNodes(g *group, nodes []*node, attempt func(*freshSnapshot), done func()) {
	g.source, g.err = nil, nil
	switch {
	case len(g.unread) >= unreadMax:
		g.err = g.unread[len(g.unread)-1]
		done()
	case len(nodes) == 0:
		g.err = errors.New("no node that answers has a replica")
		done()
	default:
		first := (max(slices.Index(nodes, c.nodes[c.cfg.NodeID]), 0) + g.skip) % len(nodes)
		c.trySources(g, slices.Concat(nodes[first:], nodes[:first]), attempt, done)
	}
}

func (c *collector) trySources(g *group, nodes []*node, attempt func(*freshSnapshot), done func()) {
	if len(nodes) == 0 {
		done()
		return
	}
	n := nodes[0]
	s := &freshSnapshot{c: c, group: g, node: n, then: func(err error) {
		switch {
		case err == nil:
			g.source, g.err = n, nil
			done()
			return
		case g.err == nil:
			g.err = fmt.Errorf("node %d: %w", n.id, err)
		default:
			g.err = fmt.Errorf("%w; node %d: %w", g.err, n.id, err)
		}
		c.trySources(g, nodes[1:], attempt, done)
	}}
	attempt(s)
}

// freshSnapshot makes one replica take a snapshot with all writes that were acknowledged before.
type freshSnapshot struct {
	c     *collector
	group *group
	node  *node
	then  func(error)

	index uint64        // the read index
	since time.Duration // when that was known
}

// withLeader continues if the replica knows a leader.
func (s *freshSnapshot) withLeader(ctx actor.Context, then func(*consensus.Status)) {
	s.status(ctx, func(st *consensus.Status) {
		if st.GetLeader() == nil { // a read would wait for its timeout, and there may be thousands
			s.then(errors.New("its replica knows no leader"))
			return
		}
		then(st)
	})
}

// whenApplied continues once the replica has applied an index, and so has its entry on disk.
func (s *freshSnapshot) whenApplied(ctx actor.Context, index uint64, since time.Duration, then func()) {
	s.status(ctx, func(st *consensus.Status) {
		switch {
		case st.GetApplied() >= index:
			then()
		case s.c.env.Boot()-since >= min(s.c.timeout, answerTimeout):
			s.then(fmt.Errorf("its replica has applied index %d, but %d is committed", st.GetApplied(), index))
		default:
			s.c.after(ctx, applyInterval, func() { s.whenApplied(ctx, index, since, then) })
		}
	})
}

func (s *freshSnapshot) begin(ctx actor.Context) {
	s.withLeader(ctx, func(*consensus.Status) {
		ask(ctx, s.c, s.node, s.replica(), &consensus.ReadIndex{}, s.c.timeout, func(read *consensus.ReadIndexed, err error) {
			if err != nil {
				s.then(err)
				return
			}
			s.index, s.since = read.GetIndex(), s.c.env.Boot()
			s.await(ctx)
		})
	})
}

func (s *freshSnapshot) await(ctx actor.Context) {
	s.status(ctx, func(st *consensus.Status) {
		waited := s.c.env.Boot() - s.since
		switch {
		case st.GetSnapshotIndex() >= s.index:
			s.group.index, s.group.size = s.index, st.GetSnapshotBytes()
			s.then(nil)
		case waited >= snapshotTimeout:
			s.then(fmt.Errorf("its replica has not written a snapshot within %v", snapshotTimeout))
		case st.GetWriteMs() >= s.c.timeout.Milliseconds():
			s.then(fmt.Errorf("its disk has not finished a write for %d ms", st.GetWriteMs()))
		case st.GetApplied() >= s.index:
			s.take(ctx)
		case waited >= s.c.timeout:
			s.then(fmt.Errorf("its replica has applied index %d, but %d is acknowledged", st.GetApplied(), s.index))
		default:
			s.c.after(ctx, applyInterval, func() { s.await(ctx) })
		}
	})
}

func (s *freshSnapshot) take(ctx actor.Context) {
	ask(ctx, s.c, s.node, s.replica(), &consensus.TakeSnapshot{}, s.c.timeout, func(taken *consensus.SnapshotTaken, err error) {
		switch {
		case err != nil && !errors.Is(err, errNoAnswer):
			s.then(err)
		case taken.GetIndex() >= s.index:
			s.await(ctx)
		default: // the snapshot is large, or it had begun before the request
			s.c.after(ctx, applyInterval, func() { s.await(ctx) })
		}
	})
}

// status continues with the status of the replica, unless that shows that it is of no use.
func (s *freshSnapshot) status(ctx actor.Context, then func(*consensus.Status)) {
	if s.node.err != nil {
		s.then(s.node.err)
		return
	}
	ask(ctx, s.c, s.node, s.replica(), &consensus.GetStatus{}, min(s.c.timeout, answerTimeout), func(st *consensus.Status, err error) {
		switch {
		case errors.Is(err, errNoAnswer):
			s.node.err = err
			s.then(err)
		case err != nil:
			s.then(fmt.Errorf("its replica: %w", err))
		case st.GetHalted() != "":
			s.then(s.c.errorOf(consensus.NewFailed(consensus.CodeHalted, st.GetHalted(), nil)))
		case st.GetRole() == consensus.RoleObserver:
			s.then(errors.New("it has no replica"))
		default:
			then(st)
		}
	})
}

func (s *freshSnapshot) replica() string { return actors.RaftName(s.group.name) }
