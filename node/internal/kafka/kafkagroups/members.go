package kafkagroups

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
)

func (g group) member(id string) *groupspb.Member {
	if g.isCalm() {
		return g.index.byID[id]
	}
	if i := slices.IndexFunc(g.Members, func(m *groupspb.Member) bool { return m.Id == id }); i >= 0 {
		return g.Members[i]
	}
	return nil
}

// staticMember returns the static member that has an instance, or nil.
func (g group) staticMember(instance string) *groupspb.Member {
	if g.isCalm() {
		return g.index.byInstance[instance]
	}
	if i := slices.IndexFunc(g.Members, func(m *groupspb.Member) bool { return m.Instance == instance }); i >= 0 && instance != "" {
		return g.Members[i]
	}
	return nil
}

// identify returns the member that a request comes from, or why there is none. If the request names an instance that
// now has another id, a newer process has replaced the sender, which is fenced.
func (g group) identify(id, instance string) (*groupspb.Member, Code) {
	m := g.member(id)
	if instance != "" {
		m = g.staticMember(instance)
	}
	switch {
	case m == nil:
		return nil, UnknownMember
	case m.Id != id:
		return nil, Fenced
	}
	return m, 0
}

// checkGeneration returns 0 for a member of the present generation, unless the group is in the phase busy.
func (g group) checkGeneration(c *groupspb.Caller, busy groupspb.Phase) Code {
	switch m, code := g.identify(c.GetMember(), c.GetInstance()); {
	case code != 0:
		return code
	case hasSeat(m):
		return UnknownMember
	case c.GetGeneration() != g.Generation:
		return IllegalGeneration
	case g.Phase == busy:
		return Rebalancing
	}
	return 0
}

func (g group) metadataOf(m *groupspb.Member) []byte {
	if hasSeat(m) {
		return classicSubscription(g.Group, m.Subscription)
	}
	stored, _ := metadataItems.Get(g.turn, m.Id)
	if i := slices.Index(m.Protocols, g.Protocol); i >= 0 && i < len(stored.GetByProtocol()) {
		return stored.ByProtocol[i]
	}
	return nil
}

func (g group) assignmentOf(m *groupspb.Member) []byte {
	if hasSeat(m) {
		return classicAssignment(g.assignedTo(m))
	}
	stored, _ := assignmentItems.Get(g.turn, m.Id)
	return stored.GetData()
}

// join handles the classic JoinGroup. If it causes a rebalance or finds one, it returns nil, and the answer is deferred
// until the next generation begins.
//
// A static member that restarts causes no rebalance. Say that "a1" leads generation 7 as the instance "pod-0". Its next
// process joins as "a2", inherits the assignment, and is stored as the leader. It is answered with generation 7 at once,
// but must not assign again. A newer client is told to skip that step. An older client is told that "a1" still leads,
// so that it behaves as a follower.
func (g group) join(j *groupspb.Join) *groupspb.Answer {
	g.enterCluster(j.Cluster)
	m := proto.CloneOf(j.Member)
	old, code := g.predecessor(j)
	if code == 0 {
		code = g.checkFit(j, old)
	}
	if code != 0 {
		return answerWith(code)
	}
	g.Format = format
	g.Owner = cmp.Or(g.Owner, j.Owner)
	if j.IsNew && j.WantsInvitation && m.Instance == "" {
		return g.invite(m)
	}
	g.removeInvitation(m.Id)
	g.noteArrival(j.KnownLoss)
	g.ProtocolType = j.ProtocolType
	isSame := old != nil && g.canSkipRebalance(j, old)
	formerLeader := g.Leader
	g.replace(old, m)
	metadataItems.Put(g.turn, m.Id, j.Metadata)
	if !isSame {
		m.JoinToken = g.turn.Defer()
		g.rebalance()
		return nil
	}
	m.AnsweredMs = g.now()
	a := g.joined(m)
	switch {
	case old.Id == m.Id:
	case j.CanSkipAssignment: // a static leader that has returned must know that it leads, because only leaders look for new partitions
		a.SkipsAssignment = m.Id == g.Leader
	default: // an older client would assign, which a stable group ignores
		a.Leader, a.Members = formerLeader, nil
	}
	return a
}

// predecessor returns the member whose place a join takes, which is nil for a newcomer.
func (g group) predecessor(j *groupspb.Join) (*groupspb.Member, Code) {
	m := j.Member
	if j.IsNew {
		return g.staticMember(m.Instance), 0
	}
	isInvited := slices.ContainsFunc(g.Invitations, func(i *groupspb.Invitation) bool { return i.Id == m.Id && i.UntilMs > g.now() })
	if isInvited && m.Instance == "" {
		return nil, 0
	}
	// A member that was removed must learn of it, or it would claim the partitions that it had.
	old, code := g.identify(m.Id, m.Instance)
	if code == 0 && (old.Instance != m.Instance || hasSeat(old)) {
		return nil, UnknownMember
	}
	return old, code
}

// checkFit compares a join with the limits, and with all members but the one that it replaces.
func (g group) checkFit(j *groupspb.Join, old *groupspb.Member) Code {
	others := slices.DeleteFunc(slices.Clone(g.Members), func(m *groupspb.Member) bool { return m == old })
	bytes := int(j.Member.Bytes) + g.classicSubscriptionsBytes(others)
	for _, m := range others {
		bytes += int(m.Bytes)
	}
	switch {
	case len(others) >= MaxMembers || bytes > maxMembersBytes:
		return GroupFull
	case len(others) > 0 && j.ProtocolType != g.ProtocolType, len(sharedProtocols(j.Member, others)) == 0:
		return InconsistentProtocol
	case isStreams(j.Member) && slices.ContainsFunc(others, hasSeat):
		return InconsistentProtocol
	}
	return 0
}

// invite gives a newcomer its id, with which it has to join again (KIP-394, where it is called a pending member). A client
// that loses this answer asks again, but leaves no member behind for which a rebalance would wait. If there are MaxMembers
// invitations, which is 1,000, the oldest is dropped.
func (g group) invite(m *groupspb.Member) *groupspb.Answer {
	g.Invitations = slices.DeleteFunc(g.Invitations, func(i *groupspb.Invitation) bool { return i.UntilMs <= g.now() })
	if len(g.Invitations) >= MaxMembers {
		g.Invitations = g.Invitations[1:] // its client gets UnknownMember, and begins again
	}
	until := g.now() + min(int64(m.SessionMs), emptyRetention.Milliseconds())
	g.Invitations = append(g.Invitations, &groupspb.Invitation{Id: m.Id, UntilMs: until})
	if len(g.Members) == 0 && offsetItems.Len(g.turn) == 0 {
		g.restartRetention()
	}
	return &groupspb.Answer{Code: int32(MemberIDRequired), Member: m.Id}
}

// removeInvitation removes an invitation, and reports whether there was one.
func (g group) removeInvitation(id string) bool {
	before := len(g.Invitations)
	g.Invitations = slices.DeleteFunc(g.Invitations, func(i *groupspb.Invitation) bool { return i.Id == id })
	return len(g.Invitations) < before
}

// canSkipRebalance reports whether a member that joins again can simply be told the present generation.
func (g group) canSkipRebalance(j *groupspb.Join, old *groupspb.Member) bool {
	if !slices.Equal(old.Protocols, j.Member.Protocols) {
		return false
	}
	// The metadata of a static member differs after a restart, because it no longer owns partitions.
	if j.IsNew {
		return g.Phase == groupspb.Phase_PHASE_STABLE && old.Subscription == j.Member.Subscription
	}
	// A leader joins a stable group to assign again, as when a topic has more partitions.
	isSettled := g.Phase == groupspb.Phase_PHASE_SYNCING || g.Phase == groupspb.Phase_PHASE_STABLE && old.Id != g.Leader
	stored, _ := metadataItems.Get(g.turn, old.Id)
	return isSettled && proto.Equal(stored, j.Metadata)
}

// replace gives m the place, the assignment and the leadership of old, which may be nil.
func (g group) replace(old, m *groupspb.Member) {
	if old == nil {
		g.Members = append(g.Members, m)
		g.turn.Cancel(retentionReminder)
		return
	}
	g.Members[slices.Index(g.Members, old)] = m
	if old.Id == m.Id {
		g.failWaitingRequests(old, Rebalancing)
		return
	}
	g.failWaitingRequests(old, Fenced)
	if !hasSeat(m) {
		assignmentItems.Put(g.turn, m.Id, &groupspb.Assignment{Data: g.assignmentOf(old)})
	}
	g.deleteItemsOf(old)
	if g.Leader == old.Id {
		g.Leader = m.Id
	}
}

// failWaitingRequests ends the requests with which a member waits.
func (g group) failWaitingRequests(m *groupspb.Member, why Code) {
	g.turn.Reply(m.JoinToken, answerWith(why))
	g.turn.Reply(m.SyncToken, answerWith(why))
	m.JoinToken, m.SyncToken = "", ""
}

func (g group) deleteItemsOf(m *groupspb.Member) {
	metadataItems.Delete(g.turn, m.Id)
	assignmentItems.Delete(g.turn, m.Id)
}

// remove takes a member out of the group. The caller must then call rebalance, so that its partitions go to the others.
func (g group) remove(m *groupspb.Member) {
	g.failWaitingRequests(m, UnknownMember)
	g.deleteItemsOf(m)
	g.Members = slices.DeleteFunc(g.Members, func(other *groupspb.Member) bool { return other == m })
}

func (g group) leave(leavers []*groupspb.Caller) *groupspb.Answer {
	a, before := &groupspb.Answer{}, len(g.Members)
	for _, c := range leavers {
		id := c.Member
		if id == "" { // an operator removes a static member by its instance
			id = g.staticMember(c.Instance).GetId()
		}
		m, code := g.identify(id, c.Instance)
		if code == 0 {
			g.remove(m)
		} else if g.removeInvitation(id) {
			code = 0
		}
		a.Codes = append(a.Codes, int32(code))
	}
	if len(g.Members) < before {
		g.rebalance()
	}
	return a
}

// expire removes a member whose heartbeats have stopped. A member sends none while it waits for a join or a sync, so
// its session counts only from that answer. If the member stays, the answer tells the tracker how much longer it may be
// silent: a whole session while it waits, and 4 s if a session of 6 s began with an answer 2 s ago.
func (g group) expire(id string) *groupspb.Answer {
	m := g.member(id)
	if m == nil {
		return &groupspb.Answer{}
	}
	if m.JoinToken != "" || m.SyncToken != "" {
		return &groupspb.Answer{RemainingMs: m.SessionMs}
	}
	if remaining := m.AnsweredMs + int64(m.SessionMs) - g.now(); remaining > 0 {
		return &groupspb.Answer{RemainingMs: int32(min(remaining, int64(m.SessionMs)))}
	}
	g.remove(m)
	g.rebalance()
	return &groupspb.Answer{}
}
