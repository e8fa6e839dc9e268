package kafkagroups

import (
	"maps"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/internal/pacing/fairshare"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

const (
	// tick is the unit in which the tracker counts silence. It counts ticks rather than time, so that a pause of its own
	// process ends no session.
	tick = 500 * time.Millisecond
	// maxSessions limits the members of all groups together, without the reserve for smaller users.
	maxSessions = 100_000
	// maxExpiring limits the requests to remove members that are under way, and expireTimeout their time.
	// It has a reserve too, so that the dead members of one owner don't keep those of another in their groups.
	maxExpiring, expireTimeout = 64, time.Second
	// Until its first review has ended, a tracker admits only so many groups and members of each owner. It doesn't know
	// yet what they have, and an owner who keeps asking would otherwise take the others' reserve after each failover.
	maxBlindGroups, maxBlindSessions = 50, MaxMembers
	// maxExtensions is how often a session may begin again between two heartbeats because a node was lost. Two are
	// enough for a node that becomes suspect and then dead. A node that keeps failing can't keep a dead member in its
	// group: if a member with a session of 10 s dies, and nodes fail 9, 18 and 27 s later, it is removed after 28 s.
	maxExtensions = 2
)

// sessionTracker watches the sessions of all members, and keeps the number of groups within its limit. All that it knows is in
// memory. It learns of members when they join, and from its reviews, of which the first follows its start.
//
// Nothing that the groups promise depends on it, or on there being only one: at worst a member is removed too early or too late.
type sessionTracker struct {
	client *Client
	// groups also has the groups without members.
	groups map[string]*watchedGroup
	// These count groups, sessions and requests to remove members, by the owner of the group.
	owned, sessions, expiring fairshare.Counter
	isTicking                 bool
	timer                     actors.Timer
	reviewer
}

// watchedGroup is a group that counts towards MaxGroups. It is forgotten once it has no sessions and a whole review hasn't found it.
type watchedGroup struct {
	sessions map[string]*session // by member
	owner    string
	// review is the number of the last review that began before the group was admitted, or has found it.
	review uint64
}

// session is the tracker's record of one member. It may outlive the member, until its timeout makes the tracker ask the group.
type session struct {
	// silence grows by one tick at a time, however late that tick is. Once it exceeds timeout, the group is asked to remove the member.
	timeout, silence time.Duration
	// extensions counts how often the loss of a node has reset silence since the last heartbeat.
	extensions int
	// isExpiring means that a request to remove the member is under way, so that no second one is sent.
	isExpiring bool
}

// tickDue names its tracker, because a restarted tracker has the same address.
type tickDue struct{ of *sessionTracker }

// IgnoreDeadLetterLogging keeps the timer of a stopped tracker out of protoactor's log.
func (tickDue) IgnoreDeadLetterLogging() {}

// Receive handles one message.
func (st *sessionTracker) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		st.client, st.groups = NewClient(ctx.ActorSystem()), map[string]*watchedGroup{}
		nodeview.FollowMembers(ctx, ctx.ActorSystem().NewLocalPID(actors.NameSwim))
		st.startReviews(ctx)
	case *groupspb.Admit:
		st.admit(ctx, m)
	case *groupspb.Renew:
		if g := st.groups[m.Group]; g != nil && g.sessions[m.Member] != nil {
			g.sessions[m.Member].renew()
		}
		ctx.Respond(&groupspb.Answer{})
	case *groupspb.ReadTrends:
		ctx.Respond(st.trends.answer(m))
	case *nodeview.Members:
		if m.Changed != nil && m.Changed.GetState() != membership.State_STATE_ALIVE {
			st.extendSessions()
		}
	case tickDue:
		if m.of == st {
			st.countSilence(ctx)
		}
	case *continuation:
		if m.of == st && !st.isStopped {
			m.run(ctx)
		}
	case *actor.Stopping, *actor.Restarting:
		st.stopReviews()
		if st.isTicking {
			st.timer.Stop()
		}
	}
}

func (s *session) renew() { s.silence, s.extensions = 0, 0 }

func (st *sessionTracker) admit(ctx actor.Context, a *groupspb.Admit) {
	code := st.tryAdmit(ctx, a)
	if code == TooManyGroups && len(st.idle[a.Owner]) > 0 {
		st.replaceIdle(ctx, a)
		return
	}
	ctx.Respond(answerWith(code))
}

func (st *sessionTracker) tryAdmit(ctx actor.Context, a *groupspb.Admit) Code {
	g, owner := st.groups[a.Group], a.Owner
	if g != nil {
		owner = g.owner
	}
	isNewMember := a.Member != "" && (g == nil || g.sessions[a.Member] == nil)
	switch {
	case !st.hasReviewed && g == nil && st.owned.Of(owner) >= maxBlindGroups,
		!st.hasReviewed && isNewMember && st.sessions.Of(owner) >= maxBlindSessions:
		return Loading
	case g == nil && !st.owned.Allows(MaxGroups, owner, 1):
		return TooManyGroups
	case isNewMember && !st.sessions.Allows(maxSessions, owner, 1):
		return GroupFull
	}
	g = st.watchGroup(a.Group, owner)
	if a.Member != "" {
		s := st.watchMember(ctx, g, a.Member, a.SessionMs)
		s.renew()
	}
	return 0
}

// watchGroup moves a known group to another owner, unless that is empty.
func (st *sessionTracker) watchGroup(name, owner string) *watchedGroup {
	g := st.groups[name]
	if g == nil {
		g = &watchedGroup{sessions: map[string]*session{}, owner: owner}
		st.groups[name] = g
		st.charge(g, 1)
	} else if owner != "" && owner != g.owner {
		st.charge(g, -1)
		g.owner = owner
		st.charge(g, 1)
	}
	g.review = st.reviews
	return g
}

// charge adds a group and its sessions to what its owner has, or with the sign -1 takes them off.
func (st *sessionTracker) charge(g *watchedGroup, sign int) {
	st.owned.Add(g.owner, sign)
	st.sessions.Add(g.owner, sign*len(g.sessions))
}

func (st *sessionTracker) watchMember(ctx actor.Context, g *watchedGroup, member string, sessionMs int32) *session {
	s := g.sessions[member]
	if s == nil {
		s = &session{}
		g.sessions[member] = s
		st.sessions.Add(g.owner, 1)
	}
	s.timeout = time.Duration(sessionMs) * time.Millisecond
	st.keepTicking(ctx)
	return s
}

func (st *sessionTracker) keepTicking(ctx actor.Context) {
	if !st.isTicking && st.sessions.Total() > 0 {
		st.isTicking = true
		st.timer = actors.EnvOf(ctx).After(tick, ctx.Self(), tickDue{st})
	}
}

// extendSessions begins the sessions again when a node is lost, because its clients need time to notice that, and to find another.
func (st *sessionTracker) extendSessions() {
	for _, name := range slices.Sorted(maps.Keys(st.groups)) {
		sessions := st.groups[name].sessions
		for _, member := range slices.Sorted(maps.Keys(sessions)) {
			if s := sessions[member]; s.extensions < maxExtensions {
				s.silence, s.extensions = 0, s.extensions+1
			}
		}
	}
}

func (st *sessionTracker) countSilence(ctx actor.Context) {
	st.isTicking = false
	for _, name := range slices.Sorted(maps.Keys(st.groups)) {
		g := st.groups[name]
		for _, member := range slices.Sorted(maps.Keys(g.sessions)) {
			s := g.sessions[member]
			s.silence += tick
			if s.silence > s.timeout && !s.isExpiring && st.expiring.Allows(maxExpiring, g.owner, 1) {
				st.expire(ctx, name, member)
			}
		}
	}
	st.keepTicking(ctx)
}

// expire asks a group to remove a silent member. The group decides, and may answer that the member has more time.
func (st *sessionTracker) expire(ctx actor.Context, group, member string) {
	g := st.groups[group]
	s := g.sessions[member]
	s.isExpiring = true
	owner := g.owner
	st.expiring.Add(owner, 1)
	call := &ringactor.Call{Message: &groupspb.Expire{Member: member}, Timeout: expireTimeout}
	actors.Ask(ctx, st.client.groups.PID(group), call, 2*expireTimeout, func(res any, _ error) {
		s.isExpiring = false
		st.expiring.Add(owner, -1)
		switch a, ok := res.(*groupspb.Answer); {
		case !ok: // the group is unreachable, probably for the member too, so the member gets another whole session
			s.silence = 0
		case a.RemainingMs > 0:
			s.silence = min(s.silence, s.timeout-time.Duration(a.RemainingMs)*time.Millisecond)
		case s.silence > s.timeout: // otherwise it has been admitted again meanwhile
			delete(g.sessions, member)
			st.sessions.Add(g.owner, -1)
		}
	})
}
