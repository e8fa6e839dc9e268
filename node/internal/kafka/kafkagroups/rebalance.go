package kafkagroups

import (
	"math"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
)

func hasJoined(m *groupspb.Member) bool { return m.JoinToken != "" }

// rebalance follows each change of the members or their topics. A consumer group gets its new targets at once. In a classic
// group it makes all members join again, unless they are doing so. Once all have, it begins the next generation.
func (g group) rebalance() {
	if g.IsShare {
		g.tidyShare()
		return
	}
	g.pruneTables()
	if IsConsumerGroup(g.Group) {
		g.assignTargets()
		return
	}
	if g.Phase != groupspb.Phase_PHASE_JOINING {
		g.clearTargets()
		for _, m := range g.Members {
			g.answerSync(m, answerWith(Rebalancing))
		}
		g.enterPhase(groupspb.Phase_PHASE_JOINING)
	}
	if len(g.awaitedMembers()) == 0 {
		g.beginGeneration()
	}
}

// awaitedMembers returns the members for which the next generation waits. A member with a seat counts as joined once it holds nothing.
func (g group) awaitedMembers() []*groupspb.Member {
	isHolding := map[int32]bool{}
	for t, p := range g.cells() {
		isHolding[t.Holder[p]] = true
	}
	return slices.DeleteFunc(slices.Clone(g.Members), func(m *groupspb.Member) bool {
		return hasJoined(m) || hasSeat(m) && !isHolding[m.Seat]
	})
}

// enterPhase begins a phase that lasts at most as long as the longest rebalance timeout of the members.
func (g group) enterPhase(phase groupspb.Phase) {
	var longest int32
	for _, m := range g.Members {
		longest = max(longest, m.RebalanceMs)
	}
	g.Phase = phase
	g.turn.Remind(phaseReminder, time.Duration(longest)*time.Millisecond, &groupspb.PhaseOver{})
}

// endPhase goes on without the members that keep the others waiting. A static member of the classic protocol stays until its session is over.
func (g group) endPhase() {
	switch g.Phase {
	case groupspb.Phase_PHASE_SYNCING:
		g.remove(g.member(g.Leader))
		g.rebalance()
	case groupspb.Phase_PHASE_JOINING:
		for _, m := range g.awaitedMembers() {
			if m.Instance == "" || hasSeat(m) {
				g.remove(m)
			}
		}
		g.pruneTables()
		if IsConsumerGroup(g.Group) {
			g.assignTargets()
			return
		}
		if len(g.Members) > 0 && !slices.ContainsFunc(g.Members, hasJoined) { // nobody could lead
			g.enterPhase(groupspb.Phase_PHASE_JOINING)
			return
		}
		g.beginGeneration()
	default:
	}
}

func (g group) beginGeneration() {
	g.Generation = g.Generation%math.MaxInt32 + 1
	assignmentItems.Clear(g.turn)
	if len(g.Members) == 0 {
		g.Phase, g.Protocol, g.Leader = groupspb.Phase_PHASE_EMPTY, "", ""
		g.turn.Cancel(phaseReminder)
		g.restartRetention()
		return
	}
	leader := g.member(g.Leader)
	if leader == nil || !hasJoined(leader) {
		leader = g.Members[slices.IndexFunc(g.Members, hasJoined)]
	}
	g.Leader, g.Protocol = leader.Id, chooseProtocol(leader, g.Members)
	g.enterPhase(groupspb.Phase_PHASE_SYNCING)
	for _, m := range g.Members {
		if hasJoined(m) {
			g.turn.Reply(m.JoinToken, g.joined(m))
			m.JoinToken, m.AnsweredMs = "", g.now()
		}
	}
}

// sharedProtocols returns those protocols of m that all the others have too. Members with seats accept any.
func sharedProtocols(m *groupspb.Member, others []*groupspb.Member) []string {
	return slices.DeleteFunc(slices.Clone(m.Protocols), func(name string) bool {
		return slices.ContainsFunc(others, func(other *groupspb.Member) bool { return !hasSeat(other) && !slices.Contains(other.Protocols, name) })
	})
}

// chooseProtocol lets each member vote for its favourite among the shared protocols. The leader breaks a tie.
func chooseProtocol(leader *groupspb.Member, members []*groupspb.Member) string {
	shared := sharedProtocols(leader, members)
	votes := make([]int, len(shared))
	for _, m := range members {
		if hasSeat(m) {
			continue
		}
		favourite := slices.IndexFunc(m.Protocols, func(name string) bool { return slices.Contains(shared, name) })
		votes[slices.Index(shared, m.Protocols[favourite])]++
	}
	return shared[slices.Index(votes, slices.Max(votes))]
}

// joined returns the answer to a member's join. Only the leader is told of the members.
func (g group) joined(m *groupspb.Member) *groupspb.Answer {
	a := g.summary()
	a.Member = m.Id
	if m.Id == g.Leader {
		for _, other := range g.Members {
			a.Members = append(a.Members, &groupspb.MemberView{Id: other.Id, Instance: other.Instance, Metadata: g.metadataOf(other)})
		}
	}
	return a
}

// sync gives a member its assignment. A generation takes the assignments only once, and only from its leader.
func (g group) sync(s *groupspb.Sync) *groupspb.Answer {
	if code := g.checkGeneration(s.Caller, groupspb.Phase_PHASE_JOINING); code != 0 {
		return answerWith(code)
	}
	if s.ProtocolType != "" && s.ProtocolType != g.ProtocolType || s.Protocol != "" && s.Protocol != g.Protocol {
		return answerWith(InconsistentProtocol)
	}
	m := g.member(s.Caller.Member)
	switch {
	case g.Phase == groupspb.Phase_PHASE_STABLE:
	case m.Id == g.Leader:
		g.assign(s.Assignments)
		m.AnsweredMs = g.now()
	default:
		g.failWaitingRequests(m, Rebalancing)
		m.SyncToken = g.turn.Defer()
	}
	return g.synced(m)
}

func (g group) assign(assignments []*groupspb.Assignment) {
	for _, a := range assignments {
		switch m := g.member(a.Member); {
		case hasSeat(m):
			g.adoptTargets(m, a.Data)
		case m != nil:
			assignmentItems.Put(g.turn, a.Member, &groupspb.Assignment{Data: a.Data})
		}
	}
	g.Phase = groupspb.Phase_PHASE_STABLE
	g.turn.Cancel(phaseReminder)
	for _, m := range g.Members {
		g.answerSync(m, g.synced(m))
	}
}

func (g group) synced(m *groupspb.Member) *groupspb.Answer {
	return &groupspb.Answer{Assignment: g.assignmentOf(m)}
}

// answerSync does nothing unless the member waits for its assignment.
func (g group) answerSync(m *groupspb.Member, a *groupspb.Answer) {
	if m.SyncToken != "" {
		g.turn.Reply(m.SyncToken, a)
		m.SyncToken, m.AnsweredMs = "", g.now()
	}
}
