package raftactor

import (
	"time"

	"go.etcd.io/raft/v3"

	"github.com/hupe1980/rivven-cluster/raftactor/internal/elections"
)

// raftClock calls RawNode's Tick.
type raftClock struct {
	*groupState
	elections.Clock
	turns *elections.Turns
}

// advance turns the time since the last call into ticks.
func (c *raftClock) advance(now time.Duration) {
	// Elections in turn get less time than an election timeout, so that one of them failed says nothing about the next timeout.
	passed, forNode := c.Advance(now, c.cfg.tick(), c.cfg.heartbeatTicks(), c.view.Term, c.view.Leader != raft.None || c.turns.Planned())
	for range forNode {
		c.tickNode()
	}
	c.ticks += uint64(passed)
}

// expireElectionTimeout makes a follower campaign for which the leader has been silent for an election timeout.
func (c *raftClock) expireElectionTimeout() {
	for range c.cfg.electionTicks() {
		c.tickNode()
	}
	c.ticks += uint64(c.cfg.electionTicks())
}

// tickNode advances RawNode's clock by one tick. A replica that can't campaign now still stops following a silent leader and votes for others.
func (c *raftClock) tickNode() {
	if c.view.Role != raft.StateLeader && !c.canCampaign() {
		c.node.TickQuiesced()
		return
	}
	c.node.Tick()
}
