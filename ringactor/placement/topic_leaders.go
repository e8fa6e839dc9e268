package placement

import "slices"

// leaderTopic tracks how the leaders of one topic are spread. A node should lead at most twice its share of them, rounded up: its ceiling.
type leaderTopic struct {
	first, end int32   // of its partitions in parts
	counts     []int32 // leaders on each node, nil if the topic is small
}

// addTopics groups the partitions by topic and counts their leaders.
func (s *solver) addTopics() {
	for first, end := 0, 0; first < len(s.parts); first = end {
		for ; end < len(s.parts) && s.parts[end].Topic == s.parts[first].Topic; end++ {
			s.parts[end].topic = len(s.topics)
		}
		t := leaderTopic{first: int32(first), end: int32(end)}
		if keepsCounts(end-first, len(s.nodes)) {
			t.counts = make([]int32, len(s.nodes))
		}
		s.topics = append(s.topics, t)
	}
	for i := range s.parts {
		if n, ok := s.find(s.parts[i].Leader); ok {
			s.countLeader(&s.parts[i], n, 1)
		}
	}
}

// topicLeaders returns how many partitions of p's topic a node leads.
func (s *solver) topicLeaders(p *part, n int) int {
	t := &s.topics[p.topic]
	if t.counts != nil {
		return int(t.counts[n])
	}
	count := 0
	for i := t.first; i < t.end; i++ {
		if s.parts[i].Leader == s.nodes[n].ID {
			count++
		}
	}
	return count
}

// room returns how many more partitions of p's topic a node may lead. It is negative if the node leads too many. It is 1 if no ceiling applies: quotas are stricter, and a node that isn't
// eligible has no share.
func (s *solver) room(p *part, n int) int {
	if s.quotas != nil || !s.nodes[n].eligible() {
		return 1
	}
	t := &s.topics[p.topic]
	twice := 2 * uint64(t.end-t.first) * uint64(s.nodes[n].Weight)
	return int((twice+s.weight-1)/s.weight) - s.topicLeaders(p, n)
}

// successor returns the index of an in-sync replica, and whether it could take over as the leader for the sake of balance.
func (s *solver) successor(p *part, id uint64) (int, bool) {
	n, ok := s.find(id)
	return n, ok && id != p.Leader && s.nodes[n].eligible() && p.favours(id)
}

// movableLeader returns the leader of a partition, and whether it may be replaced for the sake of balance.
func (s *solver) movableLeader(p *part, movable func(*part) bool) (int, bool) {
	n, ok := s.find(p.Leader)
	return n, ok && s.nodes[n].eligible() && movable(p)
}

// spreadTopics moves leaders from nodes that exceed their ceiling of a topic, as far as the in-sync sets allow.
func (s *solver) spreadTopics(movable func(*part) bool) {
	for _, t := range s.topics {
		for again := s.spreadDirectly(t, movable); again; {
			again = false
			search := newLeaderSearch(s, t.first, t.end, movable)
			for from, led := range search.led {
				if len(led) > 0 && s.room(&s.parts[led[0]], from) < 0 && search.shift(from, false, func(int) bool { return true }) {
					again = true
				}
			}
		}
	}
}

// spreadDirectly is the part of spreadTopics that needs no search. It reports whether a node may still exceed its ceiling.
func (s *solver) spreadDirectly(t leaderTopic, movable func(*part) bool) (left bool) {
	for i := t.first; i < t.end; i++ {
		p := &s.parts[i]
		if from, ok := s.movableLeader(p, movable); !ok || s.room(p, from) >= 0 {
			continue
		}
		best := -1
		for _, id := range p.ISR {
			if to, ok := s.successor(p, id); ok && s.room(p, to) > 0 && (best < 0 || s.preferLeader(p, to, best)) {
				best = to
			}
		}
		if best < 0 {
			left = true
		} else {
			s.setLeader(p, best)
		}
	}
	return left
}

// balanceThroughFullNodes finds the improvements that a leaderGraph misses: a node at its ceiling of a topic can still take a leader of that topic if it gives another one away.
func (s *solver) balanceThroughFullNodes(movable func(*part) bool) {
	for again := true; again && !s.leadersAreEven(); {
		again = false
		search := newLeaderSearch(s, 0, int32(len(s.parts)), movable)
		for _, from := range s.byLoad() {
			if search.shift(from, true, func(to int) bool { return s.improves(from, to) }) {
				again = true
			}
		}
	}
}

// leaderSearch is a breadth-first search for chains of partitions, in which the leader of each takes over the one before. All its calls together visit a partition at most once, so only a
// search in which no call succeeds proves that there is no chain.
type leaderSearch struct {
	s       *solver
	first   int32
	led     [][]int32 // movable partitions of each node when the search began, in ascending order
	seen    []bool    // by partition, counted from first
	reached []bool    // by node
	queue   []chainLink
}

type chainLink struct {
	partition int32
	previous  int32 // in the queue, -1 at the start of a chain
	leader    int
	// relieves means that the chain takes a leader of this topic from a node above its ceiling. Then no node needs room for it: the topic's excess doesn't grow.
	relieves bool
}

func newLeaderSearch(s *solver, first, end int32, movable func(*part) bool) *leaderSearch {
	l := &leaderSearch{s: s, first: first, led: make([][]int32, len(s.nodes)), seen: make([]bool, end-first), reached: make([]bool, len(s.nodes))}
	for i := first; i < end; i++ {
		if n, ok := s.movableLeader(&s.parts[i], movable); ok {
			l.led[n] = append(l.led[n], i)
		}
	}
	return l
}

// shift moves the leaders along a chain from a node to one that is wanted, and reports whether there was one. With mayExceed, the excess of one node over its ceiling may pass to another.
func (l *leaderSearch) shift(from int, mayExceed bool, wanted func(to int) bool) bool {
	s := l.s
	l.queue = l.queue[:0]
	enter := func(n int, previous int32) {
		l.reached[n] = true
		for _, i := range l.led[n] {
			l.push(chainLink{i, previous, n, mayExceed && s.room(&s.parts[i], n) < 0})
		}
	}
	if !l.reached[from] {
		enter(from, -1)
	}
	for at := int32(0); int(at) < len(l.queue); at++ {
		link := l.queue[at]
		p := &s.parts[link.partition]
		for _, id := range p.ISR {
			to, ok := s.successor(p, id)
			switch {
			case !ok || l.reached[to]:
			case !link.relieves && s.room(p, to) <= 0:
				l.pushTopic(s.topics[p.topic], to, at)
			case wanted(to):
				for ; at >= 0; at, to = l.queue[at].previous, l.queue[at].leader {
					s.setLeader(&s.parts[l.queue[at].partition], to)
				}
				return true
			default:
				enter(to, at)
			}
		}
	}
	return false
}

func (l *leaderSearch) push(link chainLink) bool {
	if l.seen[link.partition-l.first] {
		return false
	}
	l.seen[link.partition-l.first] = true
	l.queue = append(l.queue, link)
	return true
}

// pushTopic queues the partitions of one topic that a node leads. They are always queued together.
func (l *leaderSearch) pushTopic(t leaderTopic, n int, previous int32) {
	at, _ := slices.BinarySearch(l.led[n], t.first)
	for _, i := range l.led[n][at:] {
		if i >= t.end || !l.push(chainLink{i, previous, n, false}) {
			return
		}
	}
}
