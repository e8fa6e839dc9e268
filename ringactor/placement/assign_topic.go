package placement

import (
	"cmp"
	"fmt"
	"slices"
)

// Load is what a node has of other topics.
type Load struct{ Replicas, Leaders int }

// AssignTopic places the new partitions of one topic. If the topic grows, partitions also contains its existing ones, which stay as they are. The cost doesn't depend on the other topics.
//
// Each node gets its share of the topic's replicas and leaders, rounded up or down, as far as zones, racks and the existing partitions allow. The load of the other topics, by node id, decides
// whose shares are rounded up, so that a balanced cluster stays balanced. A node that isn't in canLead leads a partition only if none of its replicas is. If canLead is empty, all nodes can lead.
//
// The plan contains an [Assign] move for each new partition, or lists it as stuck if there are too few nodes. AssignTopic does not change its arguments. All errors wrap [ErrInput].
// Apps don't need it.
func AssignTopic(partitions []Partition, nodes []Node, others map[uint64]Load, canLead []uint64) (Plan, error) {
	for i := range partitions {
		if partitions[i].Topic != partitions[0].Topic {
			return Plan{}, fmt.Errorf("%w: the partitions belong to %q and %q, want one topic", ErrInput, partitions[0].Topic, partitions[i].Topic)
		}
	}
	s, err := newSolver(partitions, nodes)
	if err != nil {
		return Plan{}, err
	}
	loads := make([]Load, len(s.nodes))
	for n, node := range s.nodes {
		if loads[n] = others[node.ID]; loads[n].Replicas < 0 || loads[n].Leaders < 0 {
			return Plan{}, fmt.Errorf("%w: node %d has the negative load %+v", ErrInput, node.ID, loads[n])
		}
	}
	sets, assigned := s.replicaSets()
	if len(assigned) == 0 {
		return Plan{Stuck: s.stuck}, nil
	}
	s.setQuotas(len(sets), loads, canLead)
	r, err := newReplicaSolver(sets, slices.DeleteFunc(slices.Clone(s.nodes), func(n Node) bool { return !n.eligible() }))
	if err != nil {
		return Plan{}, err
	}
	r.assign(s, loads)
	for k, m := range r.moves(Unlimited) {
		p := &s.parts[assigned[k]]
		p.favourites = canLead
		s.place(p, m.Replicas)
	}
	s.finishAssigning(assigned)
	return Plan{Moves: s.moves, Stuck: s.stuck}, nil
}

// leaderQuota is how many leaders a node has in all, if it leads its share of the topic that is being assigned.
type leaderQuota bounds

// rank is 0 up to the share rounded down, 1 for the share rounded up, and grows with each further leader.
func (q leaderQuota) rank(leaders uint64) int {
	if int(leaders) <= q.low {
		return 0
	}
	return 1 + max(0, int(leaders)-q.high)
}

// setQuotas adds the leaders of the other topics to the nodes, and shares this topic's leaders among those that can lead.
func (s *solver) setQuotas(partitions int, others []Load, canLead []uint64) {
	weights, total := make([]uint64, len(s.nodes)), uint64(0)
	for n := range s.nodes {
		if node := &s.nodes[n]; node.eligible() && (len(canLead) == 0 || slices.Contains(canLead, node.ID)) {
			weights[n] = uint64(node.Weight)
			total += weights[n]
		}
	}
	s.quotas = make([]leaderQuota, len(s.nodes))
	for n := range s.nodes {
		own := whole(partitions).times(weights[n], max(total, 1)).bounds()
		s.quotas[n] = leaderQuota{others[n].Leaders + own.low, others[n].Leaders + own.high}
		s.leaders[n] += uint64(others[n].Leaders)
	}
}

// claim is what decides whether a node's share of a new topic is rounded up.
type claim struct {
	node     int    // index in the solver of the leaders
	replicas int    // of all topics, with this topic's share rounded down
	leaders  uint64 // the same for leaders
	short    bool   // it has fewer replicas than its share of all topics
	kept     bool   // its existing replicas of this topic exceed the share rounded down
	mayLead  bool   // its share of the leaders can be rounded up
	leads    bool   // and it should be
	hash     uint64
}

// assign gives the new partitions of the only topic their replicas. leaders is the solver that will choose their leaders, and others is in the order of its nodes.
func (s *replicaSolver) assign(leaders *solver, others []Load) {
	s.onlyNew = true
	s.computeShares()
	claims := s.claims(leaders, others)
	byReplicas := func(a, b int) int { // the quota method of Balinski and Young, which keeps each total within its rounded share
		x, y := &claims[a], &claims[b]
		if c := cmp.Or(trueFirst(x.kept, y.kept), trueFirst(x.short, y.short)); c != 0 {
			return c
		}
		return compareProducts(uint64(x.replicas+1), uint64(s.shares[b]), uint64(y.replicas+1), uint64(s.shares[a]))
	}
	byLeaders := func(a, b int) int {
		x, y := &claims[a], &claims[b]
		return compareLoad(x.leaders, s.nodes[a].Weight, y.leaders, s.nodes[b].Weight)
	}
	next := s.nextLeaders(claims, leaders, func(a, b int) int {
		if c := byLeaders(a, b); c != 0 {
			return c
		}
		return cmp.Or(byReplicas(a, b), cmp.Compare(claims[a].hash, claims[b].hash))
	})
	// Of equally loaded nodes, those that will lead come first. Those that lead most follow, so that the others have room for the next topic's leaders.
	s.chooseTargets(func(a, b int) int {
		if c := byReplicas(a, b); c != 0 {
			return c
		}
		return cmp.Or(trueFirst(claims[a].leads, claims[b].leads), byLeaders(b, a), cmp.Compare(claims[a].hash, claims[b].hash))
	})
	next = slices.DeleteFunc(next, func(n int) bool { return s.need(int32(n)) <= 0 })
	for i := range int32(len(s.parts)) { // each of the next leaders gets a partition of its own
		if s.parts[i].had == 0 && len(next) > 0 {
			s.addReplica(i, int32(next[0]))
			next = next[1:]
		}
	}
	for i := range int32(len(s.parts)) {
		if s.parts[i].had == 0 {
			s.complete(i)
		}
	}
	s.balance()
}

// claims returns the claims of the eligible nodes. It assumes that zones and racks limit the other topics as they limit this one.
func (s *replicaSolver) claims(leaders *solver, others []Load) []claim {
	claims := make([]claim, 0, len(s.nodes))
	own, all := 0, 0
	for i := range s.classes {
		own += s.classes[i].replicas
	}
	for at := range leaders.nodes {
		if !leaders.nodes[at].eligible() {
			continue
		}
		n, quota := len(claims), leaders.quotas[at]
		all += others[at].Replicas
		claims = append(claims, claim{
			node: at, replicas: others[at].Replicas + s.nodeBounds[n].low, kept: s.loads[n] > s.nodeBounds[n].low,
			leaders: max(leaders.leaders[at], uint64(quota.low)), hash: tieBreaker(&leaders.parts[0], s.nodes[n].ID),
		})
		claims[n].mayLead = claims[n].leaders < uint64(quota.high)
	}
	for n := range claims {
		claims[n].short = compareProducts(uint64(whole(claims[n].replicas)), uint64(own), uint64(s.shares[n]-min(s.shares[n], 1)), uint64(all+own)) < 0
	}
	return claims
}

// nextLeaders returns the nodes whose share of the leaders should be rounded up, and marks their claims.
func (s *replicaSolver) nextLeaders(claims []claim, leaders *solver, order func(a, b int) int) []int {
	left := 0
	for i := range s.parts {
		if s.parts[i].had == 0 {
			left++
		}
	}
	next := make([]int, 0, len(claims))
	for n, c := range claims {
		left -= int(c.leaders - leaders.leaders[c.node])
		if c.mayLead {
			next = append(next, n)
		}
	}
	slices.SortFunc(next, order)
	next = next[:min(len(next), max(0, left))]
	for _, n := range next {
		claims[n].leads = true
	}
	return next
}

func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}
