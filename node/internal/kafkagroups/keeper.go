package kafkagroups

import (
	"maps"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/internal/process/nodeview"
	"github.com/hupe1980/rivven-cluster/node/internal/kafkagroups/groupspb"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

const (
	// tick is the unit in which the keeper counts silence. It counts ticks rather than time, so that a pause of its own
	// process ends no session.
	tick = 500 * time.Millisecond
	// maxSessions limits the members of all groups together.
	maxSessions = 100_000
	// maxExpiring limits the requests to remove members that are under way, and expireTimeout their time.
	maxExpiring, expireTimeout = 64, time.Second
	// maxExcuses lets a session begin again when a node becomes suspect, and once more when it is dead. A node that
	// keeps failing therefore can't keep a dead member in its group.
	maxExcuses = 2
)

// keeper watches the sessions of all members, and keeps the number of groups within its limit. All that it knows is in
// memory. It learns of members when they join, and from its reviews, of which the first follows its start.
//
// Nothing that the groups promise depends on it, or on there being only one: at worst a member is removed too early or too late.
type keeper struct {
	client *Client
	// groups also has the groups without members.
	groups             map[string]*watchedGroup
	sessions, expiring int
	isTicking          bool
	timer              actors.Timer
	reviewer
}

type watchedGroup struct {
	sessions map[string]*session // by member
	// review is the number of the last review that began before the group was admitted, or has found it.
	review uint64
}

type session struct {
	timeout, silence time.Duration
	excuses          int
	isExpiring       bool
}

// tickDue names its keeper, because a restarted keeper has the same address.
type tickDue struct{ of *keeper }

// IgnoreDeadLetterLogging keeps the timer of a stopped keeper out of protoactor's log.
func (tickDue) IgnoreDeadLetterLogging() {}

// Receive handles one message.
func (k *keeper) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		k.client, k.groups = NewClient(ctx.ActorSystem()), map[string]*watchedGroup{}
		nodeview.FollowMembers(ctx, ctx.ActorSystem().NewLocalPID(actors.NameSwim))
		k.startReviews(ctx)
	case *groupspb.Admit:
		k.admit(ctx, m)
	case *groupspb.Renew:
		if g := k.groups[m.Group]; g != nil && g.sessions[m.Member] != nil {
			g.sessions[m.Member].renew()
		}
		ctx.Respond(&groupspb.Answer{})
	case *nodeview.Members:
		if m.Changed != nil && m.Changed.GetState() != membership.State_STATE_ALIVE {
			k.excuseAll()
		}
	case tickDue:
		if m.of == k {
			k.countSilence(ctx)
		}
	case *continuation:
		if m.of == k && !k.isStopped {
			m.run(ctx)
		}
	case *actor.Stopping, *actor.Restarting:
		k.stopReviews()
		if k.isTicking {
			k.timer.Stop()
		}
	}
}

func (s *session) renew() { s.silence, s.excuses = 0, 0 }

func (k *keeper) admit(ctx actor.Context, a *groupspb.Admit) {
	g := k.groups[a.Group]
	switch {
	case g == nil && len(k.groups) >= MaxGroups:
		ctx.Respond(answerWith(TooManyGroups))
		return
	case a.Member != "" && k.sessions >= maxSessions && (g == nil || g.sessions[a.Member] == nil):
		ctx.Respond(answerWith(GroupFull))
		return
	}
	g = k.watchGroup(a.Group)
	if a.Member != "" {
		s := k.watchMember(ctx, g, a.Member, a.SessionMs)
		s.renew()
	}
	ctx.Respond(&groupspb.Answer{})
}

func (k *keeper) watchGroup(name string) *watchedGroup {
	g := k.groups[name]
	if g == nil {
		g = &watchedGroup{sessions: map[string]*session{}}
		k.groups[name] = g
	}
	g.review = k.reviews
	return g
}

func (k *keeper) watchMember(ctx actor.Context, g *watchedGroup, member string, sessionMs int32) *session {
	s := g.sessions[member]
	if s == nil {
		s = &session{}
		g.sessions[member] = s
		k.sessions++
	}
	s.timeout = time.Duration(sessionMs) * time.Millisecond
	k.keepTicking(ctx)
	return s
}

func (k *keeper) keepTicking(ctx actor.Context) {
	if !k.isTicking && k.sessions > 0 {
		k.isTicking = true
		k.timer = actors.EnvOf(ctx).After(tick, ctx.Self(), tickDue{k})
	}
}

// excuseAll begins the sessions again when a node is lost, because its clients need time to notice that, and to find another.
func (k *keeper) excuseAll() {
	for _, name := range slices.Sorted(maps.Keys(k.groups)) {
		sessions := k.groups[name].sessions
		for _, member := range slices.Sorted(maps.Keys(sessions)) {
			if s := sessions[member]; s.excuses < maxExcuses {
				s.silence, s.excuses = 0, s.excuses+1
			}
		}
	}
}

func (k *keeper) countSilence(ctx actor.Context) {
	k.isTicking = false
	for _, name := range slices.Sorted(maps.Keys(k.groups)) {
		g := k.groups[name]
		for _, member := range slices.Sorted(maps.Keys(g.sessions)) {
			s := g.sessions[member]
			s.silence += tick
			if s.silence > s.timeout && !s.isExpiring && k.expiring < maxExpiring {
				k.expire(ctx, name, member)
			}
		}
	}
	k.keepTicking(ctx)
}

func (k *keeper) expire(ctx actor.Context, group, member string) {
	g := k.groups[group]
	s := g.sessions[member]
	s.isExpiring = true
	k.expiring++
	call := &ringactor.Call{Message: &groupspb.Expire{Member: member}, Timeout: expireTimeout}
	actors.Ask(ctx, k.client.groups.PID(group), call, 2*expireTimeout, func(res any, _ error) {
		s.isExpiring = false
		k.expiring--
		switch a, ok := res.(*groupspb.Answer); {
		case !ok: // the member may be waiting for its group, just like this request
			s.silence = 0
		case a.RemainingMs > 0:
			s.silence = min(s.silence, s.timeout-time.Duration(a.RemainingMs)*time.Millisecond)
		case s.silence > s.timeout: // otherwise it has been admitted again meanwhile
			delete(g.sessions, member)
			k.sessions--
		}
	})
}
