package autopilot

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
)

// Config is the configuration for one group. It should be the same on all nodes.
type Config struct {
	// Name is the name of the group, Group its local actor.
	Name  string
	Group *actor.PID
	// Membership is the membership actor. Without one, zones are unknown and no nodes are added.
	Membership *actor.PID
	// Members are the nodes that belong to the cluster. Others get no replica. nil: all nodes belong to it.
	Members *actors.Members
	// Draining are the nodes that are about to be stopped for good. They get no vote, and lose
	// theirs if the other voters are no majority. nil: none.
	Draining *actors.Members
	// Rank returns the rank of a node. member is nil if the membership doesn't know the node. nil: all nodes are equal.
	Rank func(node uint64, member *membership.Member) Rank
	// TargetVoters is the number of voters to keep, odd and at most 7. Default 3.
	TargetVoters int
	// MaxReplicas is the size up to which the autopilot adds replicas to the group. Default 64.
	MaxReplicas int
	// DeadVoterGrace is for how long a voter may be silent before it is replaced. Default 1 min.
	DeadVoterGrace time.Duration
	// DeadLearnerGrace is for how long a learner may be silent before it is removed. Default ten times DeadVoterGrace.
	DeadLearnerGrace time.Duration
	// Interval is the time between two checks. A replica is in contact if it was heard within two intervals, and can be promoted after two intervals of
	// contact. Default 1 s.
	Interval time.Duration
	// KeepAbsent is for a group without a Membership, to which nothing would add a removed node again. A dead voter then
	// becomes a learner, and a dead learner is removed only if the group has MaxReplicas replicas.
	KeepAbsent bool
}

// ActorName returns the id of a group's autopilot.
func ActorName(group string) string { return actors.RaftName(group) + "/autopilot" }

// Props returns the Props of the actor, whose id is [ActorName]. The error names all faults of the configuration.
func Props(cfg Config) (*actor.Props, error) {
	if cfg.TargetVoters == 0 {
		cfg.TargetVoters = 3
	}
	if cfg.MaxReplicas == 0 {
		cfg.MaxReplicas = 64
	}
	if cfg.DeadVoterGrace == 0 {
		cfg.DeadVoterGrace = time.Minute
	}
	if cfg.DeadLearnerGrace == 0 {
		cfg.DeadLearnerGrace = 10 * cfg.DeadVoterGrace
	}
	if cfg.Interval == 0 {
		cfg.Interval = time.Second
	}
	var faults []error
	if cfg.Name == "" || cfg.Group == nil {
		faults = append(faults, errors.New("set Name and Group"))
	}
	if cfg.TargetVoters < 1 || cfg.TargetVoters > 7 || cfg.TargetVoters%2 == 0 {
		faults = append(faults, fmt.Errorf("target of %d voters: want an odd number up to 7", cfg.TargetVoters))
	}
	if cfg.Interval < 0 || cfg.DeadVoterGrace < 2*cfg.Interval || cfg.DeadLearnerGrace < 2*cfg.Interval {
		faults = append(faults, fmt.Errorf("graces of %v and %v: want at least two intervals of %v", cfg.DeadVoterGrace, cfg.DeadLearnerGrace, cfg.Interval))
	}
	if err := errors.Join(faults...); err != nil {
		return nil, fmt.Errorf("autopilot of group %.140q: %w", cfg.Name, err)
	}
	return actor.PropsFromProducer(func() actor.Actor { return &autopilot{cfg: cfg} },
		actors.Named(ActorName(cfg.Name))), nil
}

// check is the actor's timer.
type check struct{}

type autopilot struct {
	cfg     Config
	log     *zap.Logger
	members membership.View
	changes actors.Counter
	refused actors.Counter
	stuck   actors.Gauge

	// What this node knows since it leads.
	term   uint64
	commit uint64                   // at the last check
	seen   map[uint64]time.Duration // when a replica was first checked
	since  map[uint64]time.Duration // when contact with a replica began, or when a node without a replica was first alive

	warned string // the last warning, so that it isn't repeated
}

func (a *autopilot) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		s := actors.Of(ctx)
		a.log = s.Log().Named("autopilot").With(zap.String("group", a.cfg.Name))
		a.changes = s.Metrics().Counter("rivven_raft_autopilot_changes_total", "Membership changes that the autopilot made.", "group", a.cfg.Name)
		a.refused = s.Metrics().Counter("rivven_raft_autopilot_refused_total", "Membership changes of the autopilot that were refused.", "group", a.cfg.Name)
		a.stuck = s.Metrics().Gauge("rivven_raft_autopilot_voters_missing", "Voters that are missing or dead, and can't be replaced.", "group", a.cfg.Name)
		a.seen, a.since = make(map[uint64]time.Duration), make(map[uint64]time.Duration)
		if a.cfg.Membership != nil {
			nodeview.FollowMembers(ctx, a.cfg.Membership)
		}
		a.schedule(ctx)
	case *check:
		a.check(ctx)
	case *nodeview.Members:
		a.members = m.View
	}
}

func (a *autopilot) schedule(ctx actor.Context) {
	actors.EnvOf(ctx).After(a.cfg.Interval, ctx.Self(), &check{})
}

// check asks for the group's status. The next check is scheduled when this one is complete.
func (a *autopilot) check(ctx actor.Context) {
	actors.Ask(ctx, a.cfg.Group, &consensus.GetStatus{}, a.cfg.Interval, func(res any, err error) {
		st, err := consensus.Reply[*consensus.Status](res, err)
		if err != nil || st.GetRole() != consensus.RoleLeader {
			a.term = 0
			a.stuck.Set(0)
			a.schedule(ctx)
			return
		}
		a.lead(ctx, st)
	})
}

func (a *autopilot) lead(ctx actor.Context, st *consensus.Status) {
	now := actors.EnvOf(ctx).Boot()
	if st.GetTerm() != a.term {
		a.term, a.commit = st.GetTerm(), st.GetCommit()
		clear(a.seen)
		clear(a.since)
	}
	members := a.replicas(st, now)
	newcomers := a.newcomers(st, now)
	a.commit = st.GetCommit()
	p := next(members, newcomers, a.limits())
	a.warn(members)
	if p.none() {
		a.schedule(ctx)
		return
	}
	if p.nextLeader != nil {
		a.handOver(ctx, p)
		return
	}
	a.log.Info("changing the membership", zap.String("reason", p.reason), zap.Strings("changes", describe(p.changes)))
	actors.Ask(ctx, a.cfg.Group, &consensus.ChangeMembership{Changes: p.changes, MaxNodes: uint32(a.cfg.MaxReplicas)}, 10*a.cfg.Interval, func(res any, err error) {
		a.schedule(ctx)
		done, err := consensus.Reply[*consensus.MembershipChanged](res, err)
		if err != nil {
			a.refused.Add(1)
			a.log.Warn("membership change refused, trying again", zap.Strings("changes", describe(p.changes)), zap.Error(err))
			return
		}
		a.changes.Add(1)
		a.log.Info("membership changed", zap.Uint64("index", done.GetIndex()), zap.Int("voters", len(done.GetVoters())), zap.Int("learners", len(done.GetLearners())))
	})
}

// handOver transfers the leadership, so that the next leader's autopilot can move this node's vote.
func (a *autopilot) handOver(ctx actor.Context, p plan) {
	a.log.Info("transferring leadership", zap.Uint64("to", p.nextLeader.GetNodeId()), zap.String("reason", p.reason))
	transfer := &consensus.TransferLeadership{ToReplica: p.nextLeader.GetReplica()}
	actors.Ask(ctx, a.cfg.Group, transfer, 10*a.cfg.Interval, func(res any, err error) {
		a.schedule(ctx)
		if _, err := consensus.Reply[*consensus.LeadershipTransferred](res, err); err != nil {
			a.log.Warn("leadership not transferred", zap.Uint64("to", p.nextLeader.GetNodeId()), zap.Error(err))
		}
	})
}

func (a *autopilot) limits() limits {
	return limits{
		target: a.cfg.TargetVoters, replicas: a.cfg.MaxReplicas, contact: 2 * a.cfg.Interval, stableTime: 2 * a.cfg.Interval,
		deadVoterGrace: a.cfg.DeadVoterGrace, deadLearnerGrace: a.cfg.DeadLearnerGrace, keepAbsent: a.cfg.KeepAbsent,
	}
}

// replicas describes the members of the group.
func (a *autopilot) replicas(st *consensus.Status, now time.Duration) []replica {
	var out []replica
	l := a.limits()
	for _, p := range st.GetProgress() {
		id := p.GetPeer().GetReplica()
		r := replica{
			peer: p.GetPeer(), voter: !p.GetLearner(), self: id == st.GetSelf().GetReplica(),
			caughtUp: p.GetMatch() >= a.commit && !p.GetSnapshotting(), silent: a.silent(p, now),
			drains: a.cfg.Draining != nil && a.cfg.Draining.Has(p.GetPeer().GetNodeId()),
		}
		if m := a.members[p.GetPeer().GetNodeId()]; m != nil {
			r.zone, r.rack = m.Zone(), m.GetTags()[membership.TagRack]
		}
		if node := p.GetPeer().GetNodeId(); a.cfg.Rank != nil {
			r.rank = a.cfg.Rank(node, a.members[node])
		}
		if !r.inContact(l) {
			delete(a.since, id)
		} else if _, ok := a.since[id]; !ok {
			a.since[id] = now
		}
		if since, ok := a.since[id]; ok {
			r.stable = now - since
		}
		out = append(out, r)
	}
	return out
}

// silent returns for how long a replica has been silent. A new leader counts from the first check, because it may not have exchanged messages with the replica
// before.
func (a *autopilot) silent(p *consensus.Progress, now time.Duration) time.Duration {
	id := p.GetPeer().GetReplica()
	if _, ok := a.seen[id]; !ok {
		a.seen[id] = now
	}
	watched := now - a.seen[id]
	if p.GetSilentMs() < 0 {
		return watched
	}
	return min(time.Duration(p.GetSilentMs())*time.Millisecond, watched)
}

// newcomers returns the nodes that have been alive for a while and have no replica in the group.
func (a *autopilot) newcomers(st *consensus.Status, now time.Duration) []*consensus.Peer {
	var out []*consensus.Peer
	for _, m := range a.members.Sorted() {
		directory, ok := actors.IDFromBytes(m.GetDirectoryId())
		if !ok || !a.cfg.Members.Has(m.GetNodeId()) || m.IsClient() {
			continue
		}
		id := actors.ReplicaID(directory)
		if slices.ContainsFunc(st.GetProgress(), func(p *consensus.Progress) bool { return p.GetPeer().GetReplica() == id }) {
			continue
		}
		if m.GetState() != membership.StateAlive {
			delete(a.since, id)
			continue
		}
		since, ok := a.since[id]
		if !ok {
			a.since[id], since = now, now
		}
		if now-since >= a.limits().stableTime {
			out = append(out, &consensus.Peer{NodeId: m.GetNodeId(), Replica: id, Address: m.GetAddress()})
		}
	}
	return out
}

// warn logs once that voters are missing or dead, and can't be replaced.
func (a *autopilot) warn(members []replica) {
	l, healthy := a.limits(), 0
	for _, r := range members {
		if r.voter && (r.self || r.silent < l.deadVoterGrace) {
			healthy++
		}
	}
	missing := max(l.target-healthy, 0)
	a.stuck.Set(float64(missing))
	warning := ""
	if missing > 0 {
		warning = fmt.Sprintf("%d of %d voters", healthy, l.target)
	}
	if warning != "" && warning != a.warned {
		a.log.Warn("voters are missing: start more nodes, or restart the dead ones", zap.Int("alive", healthy), zap.Int("want", l.target))
	}
	a.warned = warning
}

func describe(changes []*consensus.Change) []string {
	out := make([]string, 0, len(changes))
	for _, c := range changes {
		out = append(out, fmt.Sprintf("%s node %d (replica %d)", c.GetKind(), c.GetPeer().GetNodeId(), c.GetPeer().GetReplica()))
	}
	return out
}
