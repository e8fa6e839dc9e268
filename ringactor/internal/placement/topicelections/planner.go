// Package topicelections makes the controller's decisions about tracked topics: who leads, who leaves an in-sync set, and
// when moves and recoveries begin and end. It is pure, and the metadata checks each decision again, so a wrong or late
// decision can cost time but no data.
package topicelections

import (
	"maps"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/leaderzone"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/placement"
)

const (
	// firstElectionDelay is how long a new partition waits for all its running replicas to open.
	firstElectionDelay = 2 * time.Second
	// calmTime is how long no node must have come or gone before leaders are balanced.
	calmTime = 10 * time.Second
	// joinTime is how long the recovery of a restored topic waits after any node came or went. More nodes with data may
	// be about to join, which the restored metadata doesn't know.
	joinTime = 5 * time.Second
	// maxStepBytes keeps a command well below the largest that the metadata takes.
	maxStepBytes = 256 << 10
)

// Settings are the parts of the node's configuration that a plan depends on.
type Settings struct {
	ClusterID                       string
	FailoverGrace, ReplacementDelay time.Duration
}

// Planner plans the elections and moves of tracked topics for one controller. Between plans it remembers only its last
// input, how long partitions have waited, and which replicas it has given up. The zero value is ready for use.
type Planner struct {
	Waits
	last     Cluster
	settings Settings
	// idle means that the last plan had no steps.
	idle bool
	// changedAt is when the presence of a node or a link last changed.
	changedAt time.Duration
	repairs   repairs
	troubles  Troubles
}

// Troubles returns what the last plan has found, for placing new partitions and for previews.
func (pl *Planner) Troubles() Troubles { return pl.troubles }

// Plan returns the next steps, at most one for each partition. Errors wrap placement.ErrInput; the steps are valid even then.
func (pl *Planner) Plan(c Cluster, settings Settings, now time.Duration) ([]*metadata.PartitionStep, error) {
	sameStatus := func(a, b placement.Node) bool { return a.Status == b.Status }
	switch {
	case !maps.Equal(c.Presence, pl.last.Presence), !c.Links.Equal(pl.last.Links):
		pl.changedAt = now
	case !slices.Equal(c.Slow, pl.last.Slow):
	case pl.idle && !pl.IsDue(now) && settings == pl.settings && c.State.SameTopics(pl.last.State) && slices.EqualFunc(c.Nodes, pl.last.Nodes, sameStatus):
		return nil, nil
	}
	pl.last, pl.settings = c, settings
	pl.Begin(now)
	c.Nodes = slices.Clone(c.Nodes)
	for i := range c.Nodes {
		if n := &c.Nodes[i]; n.Status == placement.Alive && !c.IsUp(n.ID) {
			n.Status = placement.Unreachable
		}
	}
	r := &round{Cluster: c, Settings: settings, waits: &pl.Waits, changedAt: pl.changedAt, repairs: &pl.repairs, first: map[string]int{}}
	err := r.plan()
	pl.idle, pl.troubles = len(r.steps) == 0, r.Troubles
	return r.steps, err
}

// round holds the working state of one call of [Planner.Plan].
type round struct {
	Cluster
	Settings
	waits     *Waits
	changedAt time.Duration
	repairs   *repairs

	parts []part
	// first is, by topic, the index in parts of its first partition.
	first map[string]int
	steps []*metadata.PartitionStep
	bytes int
}

type part struct {
	*metadata.Partition
	topic *metadata.Topic
	// leaderZone is the zone that is preferred for the leader, or "".
	leaderZone string
	// electable lists the confirmed members of the in-sync set whose nodes are up and whose replicas have opened their
	// data. If an offline partition has none, it lists the best copies, once enough replicas have told their ends.
	electable []uint64
	// vacant means that the partition needs an election.
	vacant bool
	// planned means that this round already has a step for the partition.
	planned bool
}

func (r *round) part(topic string, index uint32) *part { return &r.parts[r.first[topic]+int(index)] }

func (r *round) add(p *part, step *metadata.PartitionStep) {
	if p.planned || len(r.steps) == metadata.PartitionsPerCommand || r.bytes > maxStepBytes {
		return
	}
	step.Topic, step.TopicId, step.Partition, step.PartitionEpoch = p.Topic, p.topic.Id, p.GetPartition(), p.PartitionEpoch
	p.planned, r.steps, r.bytes = true, append(r.steps, step), r.bytes+step.SizeVT()
}

func (r *round) examine(t *metadata.Topic, record *metadata.Partition, zone string) part {
	p := part{Partition: record, topic: t, leaderZone: zone, vacant: !r.LeaderRuns(record) || r.waits.HandedOver(record)}
	p.electable = filter(p.Isr, func(node uint64) bool {
		return r.IsUp(node) && r.State.IsOpen(p.CopyOn(node)) && !slices.Contains(p.Unconfirmed, node)
	})
	if len(p.electable) == 0 && p.Leader == 0 && len(p.Unconfirmed) > 0 {
		p.electable = r.bestCopies(&p)
	}
	return p
}

// plan adds this round's steps, the most urgent first: elections, upkeep of led partitions, handovers, and then new moves.
func (r *round) plan() error {
	for t := range r.State.Topics() {
		if !t.Tracked || t.Cluster != r.ClusterID {
			continue
		}
		r.first[t.Name], r.parts = len(r.parts), slices.Grow(r.parts, int(t.Partitions))
		zone := LeaderZone(r.State, leaderzone.Topic(t.Name))
		for p := range r.State.PartitionsOf(t.Name) {
			r.parts = append(r.parts, r.examine(t, p, zone))
		}
	}
	r.findTroubles()
	if len(r.parts) == 0 {
		return nil
	}
	choices, err := r.chooseLeaders()
	if err != nil {
		return err
	}
	for i := range r.parts {
		if p := &r.parts[i]; p.vacant {
			r.fill(p, choices[p].Leader)
		}
	}
	for i := range r.parts {
		if p := &r.parts[i]; !p.vacant {
			r.maintain(p)
		}
	}
	r.handOver(choices)
	if len(r.steps) > 0 { // placing replicas takes long, and another plan follows
		return nil
	}
	return r.startMoves()
}
