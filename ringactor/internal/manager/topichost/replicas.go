package topichost

import (
	"encoding/binary"
	"encoding/hex"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// maxBusy bounds the actors that open or delete their data at the same time. Each may block a thread.
const maxBusy = 256

// reopenPauses is the backoff between the failure of a replica's actor and the start of the next actor.
var reopenPauses = backoff.Policy{Min: 100 * time.Millisecond, Max: 10 * time.Second}

// replicas runs the actors of the tracked topics' replicas. An actor that fails is replaced and never restarted: its
// successor has to open the data and report the data's id again, and can lead only in a new epoch.
type replicas struct {
	cfg         *Config
	sys         *actors.System
	supervision actor.SupervisorStrategy
	inventory   inventory
	// byKey contains all replicas that the app stores or should store, and byActor the replicas with a running actor.
	byKey   replicaSet
	byActor map[string]*replica
	// failing and unknown contain the replicas that the status reports.
	failing, unknown replicaSet
	// storedPartitions is, by topic id, one more than the highest partition that the app stored at the start.
	storedPartitions map[string]uint32
	nodes            *nodeList
	busy             int
	agenda           agenda

	running, working, unassigned actors.Gauge
}

// phase is what a replica's actor is doing.
type phase uint8

const (
	idle phase = iota // there is no actor
	opening
	open
	dropping
	stopping
)

// replica is the host's side of one replica. It outlasts the replica's actors.
type replica struct {
	key topic.Key
	// stored means that the app may have data for this replica.
	stored bool
	// spared means that the data should have been dropped, but has turned out to be newer than a recovery knew.
	spared bool
	// known means that the metadata tells this node to keep, drop or look for the replica.
	known bool
	lists list // of the agenda that it is in
	phase phase
	// sequence rises whenever the phase changes, so it orders the reports about this replica.
	sequence uint64
	failures streak
	startAt  time.Duration

	// These fields belong to the running actor, and are reset when it terminates.
	pid    *actor.PID
	link   *link
	said   statement
	told   view
	health health
}

func newReplicas(cfg *Config, sys *actors.System) *replicas {
	m := sys.Metrics()
	return &replicas{
		cfg: cfg, sys: sys, supervision: actors.Supervise(actors.Supervision{MaxRestarts: -1, GiveUp: stopChild}),
		byActor: map[string]*replica{}, storedPartitions: map[string]uint32{}, nodes: &nodeList{},
		running:    m.Gauge("rivven_topic_replicas", "Actors for the replicas of tracked topics that run on this node."),
		working:    m.Gauge("rivven_topic_replicas_busy", "Replicas of tracked topics that are opening or deleting their data. Others wait while there are 256."),
		unassigned: m.Gauge("rivven_topic_replicas_unknown", "Partitions that the app stores on this node, although the metadata doesn't assign them to it."),
	}
}

// declaration returns nil if this node runs no replicas of a topic.
func (r *replicas) declaration(name string) *Declaration {
	i := slices.IndexFunc(r.cfg.Declarations, func(d Declaration) bool { return metadata.MatchTopic(d.Pattern, name) })
	if i >= 0 && r.cfg.runs(r.cfg.Declarations[i]) {
		return &r.cfg.Declarations[i]
	}
	return nil
}

// replica returns the replica with a key, which it adds if necessary.
func (r *replicas) replica(key topic.Key) *replica {
	own, _ := r.byKey.Get(orderedKey(key))
	if own == nil {
		own = &replica{key: key, sequence: r.cfg.Sequence.Add(1)}
		r.byKey = r.byKey.With(orderedKey(key), own)
	}
	return own
}

func (r *replicas) forget(own *replica) {
	key := orderedKey(own.key)
	r.byKey, r.failing, r.unknown = r.byKey.Without(key), include(r.failing, own, false), include(r.unknown, own, false)
	r.agenda.timers.Set(own, 0)
	own.lists = forgotten
}

func (r *replicas) onListed(m *listed) {
	i := &r.inventory
	if m != i.awaited {
		return
	}
	i.stop()
	r.endChecks(m)
	if i.err, i.nextAt = m.err, r.sys.Env().Boot()+relistPause; m.err != nil {
		r.sys.Log().Named("topics").Error("listing the stored partitions failed, retrying", zap.Error(m.err))
		i.noteFailure(r.sys.Env().Boot())
		return
	}
	found := make(map[topic.Key]bool, len(m.keys))
	for _, key := range m.keys {
		if found[key] = true; !i.complete {
			own := r.replica(key)
			own.stored = true
			r.agenda.add(own, changed)
			r.storedPartitions[key.TopicID] = max(r.storedPartitions[key.TopicID], key.Partition+1)
		}
	}
	// Any listing after the first races with the actors, so it is only used to forget unassigned data that has been deleted.
	for _, own := range r.unknown.All() {
		if !found[own.key] && own.phase == idle {
			own.stored = false
			r.agenda.add(own, changed)
		}
	}
	i.complete = true
}

// tend gives the replicas on the agenda the actors and the roles that the metadata wants, and collects their reports.
func (r *replicas) tend(ctx actor.Context, s *pass) {
	if !slices.ContainsFunc(r.cfg.Declarations, r.cfg.runs) {
		return
	}
	if !r.inventory.complete {
		r.inventory.refresh(ctx, s, r.cfg)
		r.reportUnlisted(s)
		return
	}
	r.catchUp(s)
	for visits := 0; ; visits++ {
		own := r.agenda.next(s.hasRoom(), r.busy < maxBusy)
		if own == nil {
			break
		}
		if r.visit(ctx, s, own); visits == maxVisits {
			s.wakeAt = max(s.now, 1)
			break
		}
	}
	r.agenda.endPass()
	s.waitsUntil(r.agenda.timers.First())
	r.reportDroppedTopics(s)
	if r.unknown.Len()+len(r.inventory.queued) > 0 {
		r.inventory.refresh(ctx, s, r.cfg)
	}
	r.running.Set(float64(len(r.byActor)))
	r.working.Set(float64(r.busy))
	r.unassigned.Set(float64(r.unknown.Len()))
}

// visit tends one replica, and notes when it needs another look.
func (r *replicas) visit(ctx actor.Context, s *pass, own *replica) {
	wakeAt, wanted := s.wakeAt, s.wanted
	s.wakeAt, s.blocked = 0, false
	t, p := s.State.Topic(own.key.Topic), s.State.Partition(own.key.Topic, own.key.Partition)
	if own.known = r.concerns(s, t, p) && r.agenda.idOf(t) == own.key.TopicID; own.known {
		r.failing, r.unknown = include(r.failing, own, own.failures.isFailing(s)), include(r.unknown, own, false)
		r.tendPartition(ctx, s, t, p, own)
	} else {
		r.tendOther(ctx, s, own)
	}
	if s.wanted > wanted {
		r.agenda.add(own, reporting)
	}
	if s.blocked {
		r.agenda.add(own, blocked)
	}
	r.agenda.timers.Set(own, s.wakeAt)
	s.wakeAt = wakeAt
}

// concerns reports whether the metadata tells this node to keep, drop or look for a partition.
func (r *replicas) concerns(s *pass, t *metadata.Topic, p *metadata.Partition) bool {
	return p != nil && (p.Recovery != nil || slices.Contains(p.Replicas, s.self) || slices.Contains(p.Dropping, s.self)) &&
		t.Tracked && t.Cluster == r.cfg.Cluster && r.declaration(t.Name) != nil
}

func (r *replicas) summary(s *pass) (sum summary) {
	if err := r.inventory.err; err != nil && (!r.inventory.complete || r.unknown.Len() > 0 || r.inventory.hasChecks()) {
		sum.failing.add(1, "listing the stored partitions", describe(err))
	}
	if _, first, ok := r.failing.Ceiling(orderedKey{}); ok {
		sum.failing.add(r.failing.Len(), "the actor of "+first.key.String(), first.failures.why)
	}
	if _, first, ok := r.unknown.Ceiling(orderedKey{}); ok {
		sum.unknown, sum.stored, sum.namesake = r.unknown.Len(), first.key, s.State.Topic(first.key.Topic)
	}
	return sum
}

func (r *replicas) tendPartition(ctx actor.Context, s *pass, t *metadata.Topic, p *metadata.Partition, own *replica) {
	recorded := p.CopyOn(s.self)
	status := func(typ metadata.ReplicaReport_Type) *metadata.ReplicaReport {
		report := &metadata.ReplicaReport{Type: typ, Sequence: own.sequence, Id: uint64(own.said.id), End: own.said.logEnd()}
		if p.Recovery != nil {
			report.StoredPartitions = r.storedPartitions[own.key.TopicID]
		}
		return report
	}
	s.reportFailing(t, p, own.failures.isFailing(s))
	mustDrop := slices.Contains(p.Dropping, s.self)
	own.spared = own.spared && mustDrop
	switch {
	case mustDrop && own.stored && !own.spared:
		r.dropUnlessNewer(ctx, s, t, p, own)
	case mustDrop:
		s.report(t, p, &metadata.ReplicaReport{Type: metadata.ReplicaReport_DROPPED})
	case p.Recovery != nil && !own.stored:
		if recorded != nil || !slices.Contains(p.Recovery.Answered, s.self) {
			s.report(t, p, status(metadata.ReplicaReport_ABSENT))
		}
	case own.phase == open:
		counts := recorded.GetGeneration() == s.Generation && recorded.GetSequence() == own.sequence
		if !counts {
			s.report(t, p, status(metadata.ReplicaReport_OPENED))
		} else if owesEnd(p, recorded) {
			r.stop(ctx, own) // an actor tells its end only when it opens
			return
		}
		own.tell(ctx, view{topic: t, partition: p, nodes: r.nodes, counts: counts && !recorded.Held, isolated: p.Leader == s.self && s.isolates(p)})
		own.said.report(s, t, p)
		r.tendHealth(ctx, s, t, p, own)
	default:
		if recorded.GetGeneration() == s.Generation && !recorded.GetClosed() {
			s.report(t, p, status(metadata.ReplicaReport_CLOSED))
		}
		r.open(ctx, s, own)
	}
}

// owesEnd reports whether a search wants to know where a copy ends. A confirmed member of the in-sync set is elected without that.
func owesEnd(p *metadata.Partition, c *metadata.Copy) bool {
	return p.Search != nil && c.End == nil && (slices.Contains(p.Unconfirmed, c.NodeId) || !slices.Contains(p.Isr, c.NodeId))
}

func (r *replicas) open(ctx actor.Context, s *pass, own *replica) {
	if r.start(ctx, s, own); own.phase == idle && own.pid != nil {
		own.stored = true
		r.enter(own, opening)
		id := r.sys.Env().NewID()
		own.health.instance = topic.ID(binary.LittleEndian.Uint64(id[:]) | 1)
		ctx.Send(own.pid, &topic.Open{NewID: own.health.instance})
	}
}

// dropUnlessNewer deletes the data of a former replica. After a restore, a move may have come to a node with a copy that
// the metadata never knew, and have left again. So the data of a restored topic is opened first, to see where it ends.
func (r *replicas) dropUnlessNewer(ctx actor.Context, s *pass, t *metadata.Topic, p *metadata.Partition, own *replica) {
	switch {
	case t.RestoredFloor != 0 && own.phase == idle:
		r.open(ctx, s, own)
	case own.phase == open && t.IsBeyondRecovery(p, own.said.logEnd()):
		own.spared = true
		r.stop(ctx, own)
	default:
		r.drop(ctx, s, own)
	}
}

// tendOther drops the data of a deleted topic, and notes other stored data that the metadata doesn't assign to this node.
func (r *replicas) tendOther(ctx actor.Context, s *pass, own *replica) {
	var failing, unknown bool
	id, _ := hex.DecodeString(own.key.TopicID)
	switch d := s.State.DeletedTopic(id); {
	case !own.stored && own.phase == idle:
		r.forget(own)
	case !own.stored:
	case r.mustDrop(s, d) && d.Name == own.key.Topic:
		failing = own.failures.isFailing(s)
		r.drop(ctx, s, own)
	default:
		r.stop(ctx, own)
		t := s.State.Topic(own.key.Topic)
		unknown = !t.GetTracked() || t.Cluster == r.cfg.Cluster // else its recovery is about to begin
	}
	r.failing, r.unknown = include(r.failing, own, failing), include(r.unknown, own, unknown)
}

func (r *replicas) mustDrop(s *pass, d *metadata.DeletedTopic) bool {
	return d.GetCluster() == r.cfg.Cluster && slices.Contains(d.Nodes, s.self) && r.declaration(d.Name) != nil
}

// reportDroppedTopics reports the deleted topics of which this node has no replica left.
func (r *replicas) reportDroppedTopics(s *pass) {
	for d := range s.State.DeletedTopics() {
		if !r.mustDrop(s, d) {
			continue
		}
		first := orderedKey{Topic: d.Name, TopicID: hex.EncodeToString(d.Id)}
		if key, _, ok := r.byKey.Ceiling(first); (!ok || key.Topic != first.Topic || key.TopicID != first.TopicID) && s.mayReport && len(s.droppedTopics) < metadata.PartitionsPerCommand {
			s.droppedTopics = append(s.droppedTopics, d.Id)
		}
	}
}

// enter changes a replica's phase.
func (r *replicas) enter(own *replica, next phase) {
	if own.phase == opening || own.phase == dropping {
		r.busy--
	}
	if next == opening || next == dropping {
		r.busy++
	}
	own.phase, own.sequence = next, r.cfg.Sequence.Add(1)
}

// start spawns an actor for a replica that has none, unless it is backing off or maxBusy actors are busy. The caller
// then tells the actor to open or drop its data.
func (r *replicas) start(ctx actor.Context, s *pass, own *replica) {
	if own.phase != idle || s.waitsUntil(own.startAt) {
		return
	}
	if s.blocked = r.busy >= maxBusy; s.blocked {
		return
	}
	l := &link{replica: own, key: own.key, host: r.cfg.Host, sys: r.sys, owner: ctx.Self()}
	pid, err := spawn(ctx, own.key.PID("").Id, own.key, func() *actor.Props { return r.declaration(own.key.Topic).Props(l) })
	if err != nil {
		r.fail(own, describe(err))
		r.agenda.add(own, changed)
		return
	}
	own.pid, own.link, r.byActor[pid.Id] = pid, l, own
}

func (r *replicas) drop(ctx actor.Context, s *pass, own *replica) {
	r.start(ctx, s, own)
	if own.pid == nil || own.phase != idle && own.phase != open {
		return
	}
	if s.blocked = r.busy >= maxBusy; !s.blocked {
		r.enter(own, dropping)
	}
	own.tell(ctx, view{drop: own.phase == dropping}) // the actor stops leading or following now, even if the drop must wait
}

func (r *replicas) stop(ctx actor.Context, own *replica) {
	if own.phase != idle && own.phase != stopping {
		r.enter(own, stopping)
		r.agenda.add(own, changed)
		ctx.Stop(own.pid)
	}
}

func (r *replicas) fail(own *replica, why string) {
	now := r.sys.Env().Boot()
	own.failures.add(now, why)
	own.startAt = now + reopenPauses.At(own.failures.count-1)
	if count := own.failures.count; count&(count-1) == 0 { // log only at powers of two
		r.sys.Log().Named("topics").Warn("a replica has failed", zap.Stringer("partition", own.key), zap.Int("failures", count), zap.String("reason", why))
	}
}

func (own *replica) tell(ctx actor.Context, v view) {
	if v != own.told {
		own.told = v
		own.link.offer(ctx, own.pid, v)
	}
}

func (r *replicas) onNews(ctx actor.Context, m *news) {
	own := m.from.replica
	if own.link != m.from || own.phase == stopping {
		return
	}
	r.agenda.add(own, changed)
	switch own.said = m.statement; {
	case m.err != nil:
		r.fail(own, describe(m.err))
		r.stop(ctx, own)
	case m.dropped:
		own.stored = false
		r.stop(ctx, own)
	case own.phase == opening && m.id != 0:
		r.enter(own, open)
	}
}

// onFailure notes the panic of an actor, which its supervision then stops.
func (r *replicas) onFailure(who *actor.PID, why string) {
	own := r.byActor[who.GetId()]
	if own != nil && own.phase != stopping {
		r.fail(own, why)
		r.enter(own, stopping)
		r.agenda.add(own, changed)
	}
}

func (r *replicas) onTerminated(who *actor.PID) {
	own := r.byActor[who.GetId()]
	if own == nil {
		return
	}
	if own.phase != stopping {
		r.fail(own, "the actor has stopped by itself")
	}
	delete(r.byActor, who.GetId())
	r.enter(own, idle)
	r.agenda.add(own, changed)
	own.pid, own.link, own.said, own.told, own.health = nil, nil, statement{}, view{}, health{}
}
