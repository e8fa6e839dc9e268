package topicelections

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/placement"
)

// urgency is the least pause before a job, for each partition of the cluster. A job takes a microsecond or two for each,
// so this bounds its share of a processor.
type urgency time.Duration

const (
	soon = urgency(10 * time.Microsecond)
	// afterBacklog is the same as soon once the moves of the last job have all started.
	afterBacklog = urgency(200 * time.Microsecond)
	// eventually counts from the change, and not from the last job.
	eventually = urgency(time.Millisecond)

	// repeatPause keeps the controller from spinning if the metadata refuses what a job has planned.
	repeatPause = 50 * time.Millisecond
	// maxBalanced bounds the leaders that are handed over at the same time for the sake of balance.
	maxBalanced = 256
)

// balance holds the moves that the last jobs have planned, and says when the next jobs are due.
type balance struct {
	// replicasAt and leadersAt are 0 if nothing has changed since the last job of that sort.
	replicasAt, leadersAt time.Duration
	running               *Job
	lastAt                time.Duration

	repairs, queued, optional moveQueue
	leaders                   []leaderMove
	// started means that moves of the last job for replicas have started, so that another job may find more.
	started bool
}

// leaderMove is a handover that a job has planned, with the leader epoch that the job has seen.
type leaderMove struct {
	partitionKey
	epoch, to uint64
}

// outdate discards all that was planned for other nodes than there are now.
func (b *balance) outdate() {
	if b.repairs, b.optional, b.leaders = nil, nil, nil; b.running != nil {
		b.running.outdated = true
	}
}

func (pl *Planner) dueAt(u urgency, hasBacklog bool) time.Duration {
	from := pl.balance.lastAt
	switch {
	case u == eventually:
		from = pl.waits.now
	case u == afterBacklog && !hasBacklog:
		u = soon
	}
	return max(1, from+time.Duration(u)*time.Duration(pl.State.PartitionCount()))
}

func (pl *Planner) wantReplicas(u urgency) {
	b := &pl.balance
	b.replicasAt = earliest(b.replicasAt, pl.dueAt(u, len(b.repairs)+len(b.optional) > 0))
}

func (pl *Planner) wantLeaders(u urgency) {
	pl.balance.leadersAt = earliest(pl.balance.leadersAt, pl.dueAt(u, true))
}

// mayBalanceLeaders reports whether the leaders are at rest, so that their numbers say something.
func (pl *Planner) mayBalanceLeaders() bool {
	return pl.calm && pl.tally.handovers == 0 && len(pl.balance.leaders) == 0
}

// nextJob returns when the next job is due, or 0.
func (pl *Planner) nextJob() time.Duration {
	b := &pl.balance
	switch {
	case b.running != nil || !pl.tally.complete || len(pl.agenda.urgent)+len(pl.stepped) > 0 && !pl.isOverdue() || len(pl.agenda.topics) == 0:
		return 0
	case b.replicasAt != 0 && pl.waits.now < pl.shortage.reportsDue:
		return pl.shortage.reportsDue
	case pl.mayBalanceLeaders():
		return earliest(b.replicasAt, b.leadersAt)
	}
	return b.replicasAt
}

// isOverdue reports whether a job for the replicas has waited long enough for a moment without other work.
func (pl *Planner) isOverdue() bool {
	return pl.balance.replicasAt != 0 && pl.waits.now > pl.balance.replicasAt+time.Second
}

// Job plans the balance of all tracked topics. It needs nothing but its own input, so it can run on any goroutine.
type Job struct {
	cluster           Cluster
	clusterID         string
	replicas, leaders bool
	// outdated belongs to the planner.
	outdated bool

	verdict   Verdict
	handovers []leaderMove
	err       error
}

// Job returns the job that is due, or nil. The caller runs it, and then gives it to [Planner.Finish].
func (pl *Planner) Job() *Job {
	b, now := &pl.balance, pl.waits.now
	if at := pl.nextJob(); at == 0 || at > now {
		return nil
	}
	j := pl.newJob()
	if j.replicas = b.replicasAt != 0 && b.replicasAt <= now; j.replicas {
		b.replicasAt, b.repairs, b.optional, b.started = 0, nil, nil, false
	}
	if j.leaders = b.leadersAt != 0 && b.leadersAt <= now && pl.mayBalanceLeaders(); j.leaders {
		b.leadersAt = 0
	}
	b.running, b.lastAt = j, now
	return j
}

func (pl *Planner) newJob() *Job {
	j := &Job{cluster: pl.Cluster, clusterID: pl.ClusterID}
	j.cluster.Nodes, j.cluster.Troubles = slices.Clone(pl.Nodes), pl.CurrentTroubles()
	return j
}

// CurrentTroubles returns a copy of what the plans have found, for placing new partitions and for previews.
func (pl *Planner) CurrentTroubles() Troubles {
	return Troubles{Avoided: pl.Avoided, unfit: maps.Clone(pl.repairs.unfit), justMoved: pl.shortage.justMoved()}
}

// Run does the work. It takes time in proportion to all partitions.
func (j *Job) Run() {
	if j.leaders {
		j.handovers, j.err = j.planLeaders()
	}
	if j.replicas {
		sets, copying := j.cluster.replicaSets(func(t *metadata.Topic) bool { return t.Cluster == j.clusterID })
		moves, err := j.cluster.planReplicas(sets, len(sets))
		j.verdict, j.err = j.cluster.filterMoves(Unpaused(j.cluster.State, moves), copying), cmp.Or(j.err, err)
	}
}

// planLeaders returns the handovers that spread the leaders evenly.
func (j *Job) planLeaders() (handovers []leaderMove, _ error) {
	r := (&Planner{Cluster: j.cluster, calm: true}).newRound()
	table := make([]placement.Partition, 0, r.State.PartitionCount())
	for t := range r.State.Topics() {
		if !t.Tracked || t.Cluster != j.clusterID {
			continue
		}
		for record := range r.State.PartitionsOf(t.Name) {
			if p := r.partOf(t, record); !p.vacant && slices.Contains(p.electable, p.Leader) {
				nodes := r.favourites(&p)
				if !slices.Contains(nodes, p.Leader) { // its own review hands it over
					nodes = []uint64{p.Leader}
				}
				table = append(table, placement.Partition{Topic: t.Name, Index: record.Partition, Leader: p.Leader, Replicas: nodes, ISR: nodes, MinISR: len(nodes)})
			}
		}
	}
	plan, err := placement.Solve(table, r.Nodes, placement.Config{BalanceLeaders: true})
	for _, m := range plan.Moves {
		handovers = append(handovers, leaderMove{partitionKey{m.Topic, m.Index}, r.State.Partition(m.Topic, m.Index).LeaderEpoch, m.Leader})
	}
	return handovers, err
}

// Finish takes the result of a job. The next plans start its moves. Errors wrap placement.ErrInput.
func (pl *Planner) Finish(j *Job) error {
	b := &pl.balance
	if b.running != j {
		return nil
	}
	if b.running = nil; j.outdated {
		return nil
	}
	if j.leaders {
		b.leaders = j.handovers
	}
	if j.replicas {
		pl.onVerdict(j)
	}
	for _, m := range j.verdict.Moves {
		if isOptional(m) {
			b.optional.push(m)
		} else {
			b.repairs.push(m)
		}
	}
	return j.err
}

// balanceLeaders asks leaders to resign in favour of nodes that lead less.
func (r *round) balanceLeaders() {
	b := &r.balance
	if !r.calm && len(b.leaders) > 0 {
		b.leaders = nil
		r.wantLeaders(soon)
	}
	for room := maxBalanced - r.tally.handovers; room > 0 && len(b.leaders) > 0 && !r.isFull(); b.leaders = b.leaders[1:] {
		m := b.leaders[0]
		p, ok := r.loadPartition(m.partitionKey)
		if ok && !p.vacant && p.LeaderEpoch == m.epoch && p.Handover == nil && slices.Contains(r.favourites(p), m.to) {
			r.add(p, &metadata.PartitionStep{Type: metadata.PartitionStep_HAND_OVER, NodeId: m.to})
			room--
		}
		r.balance.leadersAt = earliest(b.leadersAt, max(r.dueAt(afterBacklog, true), r.waits.now+repeatPause))
	}
}
