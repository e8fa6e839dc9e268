package placement

import "slices"

// replicaTopic tracks how the replicas of one topic or kind are spread. A node should store at most twice its share of them, rounded up: its ceiling.
type replicaTopic struct {
	first, end int32   // of its partitions in parts
	counts     []int32 // replicas on each node, nil if the topic is small
	shares     []share // of each node; topics of the same class and size share the slice
}

// keepsCounts reports whether a topic is so large that it keeps a count for each node. A smaller topic counts in its partitions when asked, so that memory follows the partitions and not
// topics times nodes.
func keepsCounts(partitions, nodes int) bool { return partitions > 2 && 16*partitions >= nodes }

// addTopics groups the partitions by topic. It leaves topics empty if there is only one, because then the shares of the nodes are those of the topic.
func (s *replicaSolver) addTopics() {
	if len(s.sets) == 0 || s.sets[0].Name == s.sets[len(s.sets)-1].Name {
		return
	}
	known := make(map[[2]int32][]share)
	for first, end := int32(0), int32(0); int(first) < len(s.sets); first = end {
		oneClass := true
		for ; int(end) < len(s.sets) && s.sets[end].Name == s.sets[first].Name; end++ {
			s.parts[end].topic = int32(len(s.topics))
			oneClass = oneClass && s.parts[end].class == s.parts[first].class
		}
		t, key := replicaTopic{first: first, end: end}, [2]int32{s.parts[first].class, end - first}
		if t.shares = known[key]; t.shares == nil || !oneClass {
			if t.shares = s.topicShares(first, end); oneClass {
				known[key] = t.shares
			}
		}
		if keepsCounts(int(end-first), len(s.nodes)) {
			t.counts = make([]int32, len(s.nodes))
			for i := first; i < end; i++ {
				for _, n := range s.replicas(i) {
					t.counts[n]++
				}
			}
		}
		s.topics = append(s.topics, t)
	}
}

// topicShares returns each node's share of the replicas of some partitions.
func (s *replicaSolver) topicShares(first, end int32) []share {
	perClass, shares := make([]uint64, len(s.classes)), make([]share, len(s.nodes))
	for _, p := range s.parts[first:end] {
		perClass[p.class]++
	}
	for class, partitions := range perClass {
		for n := 0; partitions > 0 && n < len(shares); n++ {
			shares[n] += s.classes[class].shares[n].times(partitions, uint64(s.classes[class].partitions))
		}
	}
	return shares
}

// countReplica notes that a node gets or loses a replica of a partition. A pinned partition counts where it is, because its moves won't be made.
func (s *replicaSolver) countReplica(i, n, by int32) {
	if s.topics == nil || s.sets[i].Pinned {
		return
	}
	if counts := s.topics[s.parts[i].topic].counts; counts != nil {
		counts[n] += by
	}
}

// ceiling is how many times its share a node may have of a topic.
type ceiling uint8

const (
	noCeiling ceiling = iota
	onceTheShare
	twiceTheShare
)

// room returns how many more replicas of a partition's topic fit on a node. It is negative if the node has too many, and 1 if there is no ceiling.
func (s *replicaSolver) room(i, n int32, c ceiling) int {
	if s.topics == nil || c == noCeiling {
		return 1
	}
	t := &s.topics[s.parts[i].topic]
	room := (t.shares[n] * share(c)).bounds().high
	if t.counts != nil {
		return room - int(t.counts[n])
	}
	for k := t.first; k < t.end; k++ {
		replicas := s.replicas(k)
		if s.parts[k].changed && s.sets[k].Pinned {
			replicas = s.originals(k)
		}
		if slices.Contains(replicas, n) {
			room--
		}
	}
	return room
}

// spreadTopics moves replicas from nodes that have more of their topic than the ceiling to nodes with room, and reports whether it moved any.
func (s *replicaSolver) spreadTopics() bool {
	moved := false
	for i := range int32(len(s.parts)) {
		for _, from := range s.replicas(i) {
			if s.room(i, from, twiceTheShare) >= 0 || !s.classes[s.parts[i].class].up[from] || s.sets[i].Pinned {
				continue
			}
			if to := s.candidate(i, from, true); to >= 0 && s.room(i, to, twiceTheShare) > 0 {
				s.replace(i, from, to)
				s.parts[i].spreads, s.spreading, moved = true, true, true
			}
		}
	}
	return moved
}

// balanceOrder orders the moves for balance, so that a plan of which only the first moves are made doesn't undo them.
type balanceOrder struct {
	s       *replicaSolver
	topic   int32 // of the last call of rank
	leaving []int // replicas of that topic that leave each node
}

// rank is 0 for a partition that relieves a node above its ceiling, 2 for one that needs room which other moves make, and otherwise 1. Call it in the order of the partitions.
func (o *balanceOrder) rank(i int32) int {
	s := o.s
	if s.topics == nil || s.parts[i].spreads {
		return 0
	}
	if o.topic != s.parts[i].topic {
		o.topic, o.leaving = s.parts[i].topic, append(o.leaving[:0], make([]int, len(s.nodes))...)
		for k := s.topics[o.topic].first; k < s.topics[o.topic].end; k++ {
			for _, n := range s.originals(k) {
				if !slices.Contains(s.replicas(k), n) {
					o.leaving[n]++
				}
			}
		}
	}
	for _, n := range s.replicas(i) {
		if o.leaving[n] > 0 && !slices.Contains(s.originals(i), n) && s.room(i, n, twiceTheShare) < o.leaving[n] {
			return 2
		}
	}
	return 1
}
