package manager

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/topicview"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

const (
	// A node compares its clock with those of up to clockPeers others, at every clockInterval while all is well.
	clockPeers, clockInterval = 4, 20 * time.Second
	// clockTimeout keeps the error of a reading below the tolerance.
	clockTimeout = 1500 * time.Millisecond
)

// clockPoll finds the time on which a majority of the nodes agrees, so that one wrong clock expires no events. It
// runs only on nodes that store topics.
type clockPoll struct {
	m *manager
	// These describe the last poll: when it began, what this node's clock said, and how many nodes it was for.
	began  time.Duration
	own    int64
	polled int
	// open counts the answers that it still waits for.
	open int
}

// advance begins a poll if one is due.
func (c *clockPoll) advance(ctx actor.Context) {
	m := c.m
	if len(m.cfg.Topics) == 0 || c.open > 0 || m.cache.state.Node(m.cfg.NodeID) == nil {
		return
	}
	running, polled := c.peers()
	before, own, pause := m.view.Time(), topicview.OwnOffset(m.env), clockInterval
	if !before.IsAgreed() {
		pause = tickInterval
	}
	if polled == c.polled && topicview.Agree(own, c.own) && m.env.Boot()-c.began < pause {
		return
	}
	if polled > 1 && c.polled == 1 { // it has only agreed with itself
		before = topicview.Time{}
	}
	c.began, c.own, c.polled, c.open = m.env.Boot(), own, polled, len(running)
	offsets := []int64{own}
	m.view.SetTime(before.After(polled, offsets))
	for _, peer := range running {
		actors.AskClass(actors.Control, ctx, peer, &Clock{}, clockTimeout, func(res any, _ error) {
			c.open--
			now := m.env.Boot()
			if answer, ok := res.(*Clock); ok && now-c.began <= clockTimeout {
				offsets = append(offsets, answer.UnixMs-((c.began+now)/2).Milliseconds())
				m.view.SetTime(before.After(polled, offsets))
			}
		})
	}
}

// peers returns the managers to ask, and the number of clocks of which a majority must agree. That number includes
// this node, and those that are down.
func (c *clockPoll) peers() (running []*actor.PID, polled int) {
	for n := range c.m.cache.state.Nodes() {
		if n.NodeId == c.m.cfg.NodeID {
			continue
		}
		polled++
		if n.State == metadata.NodeAlive {
			running = append(running, actor.NewPID(n.Address, actors.NameRing))
		}
		if len(running) == clockPeers {
			break
		}
	}
	return running, 1 + min(polled, clockPeers)
}
