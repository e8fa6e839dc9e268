package topicelections

import (
	"maps"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/placement"
)

const (
	// RoomLifetime is how long the controller uses a node's report of its room.
	RoomLifetime = 25 * time.Second
	// reportPatience is how long moves wait for the first report of a node, where other nodes report.
	reportPatience = 3 * time.Second
	// roomPatience is how long a move may lack room before it is cancelled.
	roomPatience = time.Minute
)

// shortage is what a planner remembers about the room on the disks. The moveFilter runs in the jobs, so the planner has
// to begin another job whenever the filter might now decide otherwise. With ample room, reports cause none.
type shortage struct {
	// waiting and starved are from the last verdict.
	waiting []WaitingMove
	starved map[partitionKey]uint64
	// unreported says since when each node has been running without a report. No job begins before reportsDue.
	unreported map[uint64]time.Duration
	reportsDue time.Duration
	// ended has the moves that ended so recently that a report may not contain their copies, the oldest first.
	ended []endedMove
}

// endedMove says when a partition's move has ended.
type endedMove struct {
	partitionKey
	at time.Duration
}

// Waiting returns the moves that lack room. Don't change the result.
func (pl *Planner) Waiting() []WaitingMove { return pl.shortage.waiting }

// onRooms asks for a job if the input differs from an earlier one in a way that matters to the moveFilter.
func (pl *Planner) onRooms(last *Cluster) {
	s := &pl.shortage
	expired := false
	for len(s.ended) > 0 && s.ended[0].at+RoomLifetime < pl.waits.now {
		s.ended, expired = s.ended[1:], true
	}
	isTight := len(s.waiting) > 0 || slices.ContainsFunc(pl.Nodes, func(n placement.Node) bool {
		return pl.Rooms[n.ID] != nil && slices.ContainsFunc(pl.Rooms[n.ID].Disks, (*Disk).isHot)
	})
	reported := !maps.Equal(pl.Rooms, last.Rooms)
	changed := reported || expired || !pl.State.SameTopics(last.State) || !maps.Equal(pl.Presence, last.Presence)
	if isTight && changed || reported && len(pl.tally.moving) > 0 {
		pl.balance.replicasAt = earliest(pl.balance.replicasAt, pl.dueAt(afterBacklog, true))
	}
	if len(pl.agenda.topics) == 0 { // no job would withdraw them
		s.waiting, s.starved = nil, nil
	}
}

// awaitReports keeps a new controller, or the arrival of a node, from starting moves a moment before the room is known.
func (pl *Planner) awaitReports() {
	s := &pl.shortage
	before := s.unreported
	s.unreported, s.reportsDue = nil, 0
	if len(pl.Rooms) == 0 {
		return
	}
	s.unreported = map[uint64]time.Duration{}
	for n := range pl.State.Nodes() {
		if pl.Rooms[n.NodeId] != nil || !pl.IsUp(n.NodeId) || len(n.TopicPatterns) == 0 {
			continue
		}
		since := earliest(before[n.NodeId], pl.waits.now)
		s.unreported[n.NodeId] = since
		s.reportsDue = max(s.reportsDue, since+reportPatience)
	}
}

func (pl *Planner) noteEndOfMove(old, p *metadata.Partition) {
	if len(pl.Rooms) > 0 && old.GetMove() != nil && p.GetMove() == nil {
		pl.shortage.ended = append(pl.shortage.ended, endedMove{keyOf(old), pl.waits.now})
	}
}

func (s *shortage) justMoved() map[partitionKey]bool {
	keys := make(map[partitionKey]bool, len(s.ended))
	for _, m := range s.ended {
		keys[m.partitionKey] = true
	}
	return keys
}

// onVerdict takes what a job has found out about the room.
func (pl *Planner) onVerdict(j *Job) {
	s := &pl.shortage
	for _, starved := range []map[partitionKey]uint64{s.starved, j.verdict.starved} {
		for _, key := range slices.SortedFunc(maps.Keys(starved), partitionKey.compare) {
			pl.agenda.add(key, false)
		}
	}
	s.waiting, s.starved = j.verdict.Waiting, j.verdict.starved
	pl.onRooms(&j.cluster)
}

// cancelIfStarved takes a node without room out of a move's target, so that its unfinished copy is deleted.
func (r *round) cancelIfStarved(p *partitionView) {
	key := keyOf(p.Partition)
	node, isStarved := r.shortage.starved[key]
	if !isStarved || p.Leader == 0 || !slices.Contains(p.Incoming(), node) {
		return
	}
	leaving := without(p.Move.Origin, p.Move.Target...)
	drains := func(id uint64) bool { return r.node(id).Drain }
	drainEnded := p.Move.Reason == placement.NodeDrained.String() && !slices.ContainsFunc(leaving, drains)
	if !drainEnded && !r.waits.isOver(key, goal{cause: noRoom, node: node}, roomPatience) {
		return
	}
	target := without(p.Move.Target, node)
	if len(leaving) > 0 {
		target = append(target, prefer(leaving, func(id uint64) bool { return r.isSound(p.Partition, id) })[0])
	}
	r.add(p, &metadata.PartitionStep{Type: metadata.PartitionStep_MOVE, Nodes: target, Reason: placement.RoomLacking.String()})
}
