package placement

import (
	"cmp"
	"fmt"
	"slices"
)

// Unlimited is the limit with which [PlanReplicas] returns the complete plan.
const Unlimited = -1

// ReplicaSet is a partition whose replicas [PlanReplicas] places. One without Replicas is new.
type ReplicaSet struct {
	Name   string // of the topic or kind
	Index  uint32
	Factor int // wanted number of replicas, 1 to MaxReplicationFactor
	// Kind, if set, restricts the replicas to nodes that have it in Node.Kinds.
	Kind string
	// Replicas has the nodes that should have a replica. While a move is in flight, these are the nodes after the move.
	Replicas []uint64
	// Wiped has the replicas whose nodes have lost the data, because they started with a new directory.
	Wiped []uint64
	// Owner is the node that runs the partition's ordinary actors, or 0. For balance, it gives up other replicas first.
	Owner uint64
	// InFlight means that the last move has not finished. Until then only lost replicas are replaced.
	InFlight bool
	// Pinned means that the replicas must not change now.
	Pinned bool
}

// ReplicaMove changes the replicas of one partition.
type ReplicaMove struct {
	Name     string
	Index    uint32
	Reason   Reason
	Replicas []uint64 // after the move, in ascending order
	// Added and Removed are the differences to the replicas before the move. A replica that is created again on the same node is in both.
	Added, Removed []uint64
}

// PlanReplicas plans on which nodes partitions have their replicas. It returns moves that spread the replicas over the nodes and zones with few changes, the most urgent first. Each topic is spread too: see the package comment.
//
// Moves are limited to those that can start now: at most one for a partition, and so many that no more than limit are in flight. The assignment of a new partition does not count. With
// [Unlimited], the result is the complete plan: later moves of a partition follow its earlier ones. All errors wrap [ErrInput].
func PlanReplicas(partitions []ReplicaSet, nodes []Node, limit int) ([]ReplicaMove, error) {
	s, err := newReplicaSolver(partitions, nodes)
	if err != nil {
		return nil, err
	}
	s.computeShares()
	s.chooseTargets(s.bySurplus)
	s.addTopics()
	for i := range s.parts {
		s.complete(int32(i))
	}
	s.spreadTopics()
	s.balance()
	for s.spreadTopics() { // the balance may have made room
		s.balance()
	}
	return s.moves(limit), nil
}

// replicaSolver identifies a node by its index in nodes. Nodes that have replicas, but are unknown, are added as nodes that have left.
type replicaSolver struct {
	sets    []ReplicaSet
	parts   []replicaPart
	classes []replicaClass
	topics  []replicaTopic

	nodes []Node
	index map[uint64]int32
	zone  []int32 // number of each node's zone
	zones int
	// rack is the number of each node's rack. The nodes of a zone that have none share a number, for which there is no limit.
	rack  []int32
	racks []rack

	// current and original have the nodes of all replicas, those of a partition side by side.
	current, original []int32

	loads, before []int // replicas of each node now, and before any change
	target        []int // replicas that each node should have
	shares        []share
	nodeBounds    []bounds
	zoneBounds    []bounds
	rackBounds    []bounds
	removed       int // original replicas that are not current
	// neediest has nodes that lack most replicas, and mostNeed how many. Entries that lack fewer are outdated.
	neediest  []int32
	mostNeed  int
	spreading bool // a replica has moved because its node exceeded a ceiling
	onlyNew   bool // partitions that have replicas keep them
}

type replicaPart struct {
	class   int32
	topic   int32
	offset  int32 // of its replicas in current and original
	count   uint8 // current replicas
	had     uint8 // original replicas
	changed bool
	spreads bool // it has changed because a node exceeded its ceiling
}

// replicaClass has the partitions with the same constraints.
type replicaClass struct {
	kind   string
	factor int
	// limit is the highest number of replicas of a partition in one zone.
	limit int
	// rackLimits has the same for each rack. It is nil if no rack is limited further.
	rackLimits []int
	// members have a share of the replicas. Those that are up can get some now.
	members []bool
	up      []bool
	size    int // number of members

	partitions int
	replicas   int     // replicas that the members share
	shares     []share // of each node
}

func newReplicaSolver(partitions []ReplicaSet, nodes []Node) (*replicaSolver, error) {
	s := &replicaSolver{sets: partitions, nodes: slices.Clone(nodes), index: make(map[uint64]int32, len(nodes))}
	slices.SortFunc(s.nodes, func(a, b Node) int { return cmp.Compare(a.ID, b.ID) })
	if err := checkNodes(s.nodes); err != nil {
		return nil, err
	}
	for i := range s.nodes {
		s.index[s.nodes[i].ID] = int32(i)
	}
	compare := func(a, b ReplicaSet) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Index, b.Index)) }
	if !slices.IsSortedFunc(s.sets, compare) {
		s.sets = slices.Clone(s.sets)
		slices.SortFunc(s.sets, compare)
	}
	slots := 0
	for i := range s.sets {
		p := &s.sets[i]
		if i > 0 && compare(s.sets[i-1], *p) == 0 {
			return nil, fmt.Errorf("%w: partition %s/%d appears twice", ErrInput, p.Name, p.Index)
		}
		if err := checkReplicaSet(p); err != nil {
			return nil, err
		}
		slots += max(p.Factor, len(p.Replicas))
	}
	s.parts = make([]replicaPart, len(s.sets))
	s.current, s.original = make([]int32, slots), make([]int32, slots)
	s.addReplicas()
	s.numberZones()
	s.numberRacks()
	s.addClasses()
	return s, nil
}

func checkReplicaSet(p *ReplicaSet) error {
	if p.Factor < 1 || p.Factor > MaxReplicationFactor || len(p.Replicas) > MaxReplicationFactor {
		return fmt.Errorf("%w: partition %s/%d has %d replicas and replication factor %d, want 1 to %d", ErrInput, p.Name, p.Index, len(p.Replicas), p.Factor, MaxReplicationFactor)
	}
	for i, id := range p.Replicas {
		if id == 0 || slices.Contains(p.Replicas[:i], id) {
			return fmt.Errorf("%w: partition %s/%d has replica %d twice, or a replica with id 0", ErrInput, p.Name, p.Index, id)
		}
	}
	return nil
}

// addReplicas notes where the replicas are.
func (s *replicaSolver) addReplicas() {
	offset := int32(0)
	for i := range s.sets {
		set, p := &s.sets[i], &s.parts[i]
		p.offset, p.count, p.had = offset, uint8(len(set.Replicas)), uint8(len(set.Replicas))
		for k, id := range set.Replicas {
			n, ok := s.index[id]
			if !ok {
				n = int32(len(s.nodes))
				s.nodes = append(s.nodes, Node{ID: id, Status: Left})
				s.index[id] = n
			}
			s.current[int(offset)+k], s.original[int(offset)+k] = n, n
		}
		offset += int32(max(set.Factor, len(set.Replicas)))
	}
	s.loads = make([]int, len(s.nodes))
	for i := range s.parts {
		for _, n := range s.replicas(int32(i)) {
			s.loads[n]++
		}
	}
	s.before = slices.Clone(s.loads)
}

func (s *replicaSolver) numberZones() {
	names := make([]string, len(s.nodes))
	for i := range s.nodes {
		names[i] = s.nodes[i].Zone
	}
	slices.Sort(names)
	names = slices.Compact(names)
	s.zone, s.zones = make([]int32, len(s.nodes)), len(names)
	for i := range s.nodes {
		at, _ := slices.BinarySearch(names, s.nodes[i].Zone)
		s.zone[i] = int32(at)
	}
}

func (s *replicaSolver) addClasses() {
	type key struct {
		kind   string
		factor int
	}
	numbers := make(map[key]int32)
	var last key
	number := int32(-1)
	for i := range s.sets {
		k := key{s.sets[i].Kind, max(s.sets[i].Factor, len(s.sets[i].Replicas))}
		if number < 0 || k != last {
			var ok bool
			if number, ok = numbers[k]; !ok {
				number = int32(len(s.classes))
				numbers[k] = number
				s.classes = append(s.classes, s.newClass(k.kind, k.factor))
			}
			last = k
		}
		s.parts[i].class = number
		c := &s.classes[number]
		c.partitions++
		settled := 0 // replicas that stay on nodes without a share
		for _, n := range s.replicas(int32(i)) {
			if !c.members[n] && !s.mustLeave(c, n) {
				settled++
			}
		}
		c.replicas += min(c.factor-settled, c.size)
	}
}

func (s *replicaSolver) newClass(kind string, factor int) replicaClass {
	c := replicaClass{kind: kind, factor: factor, limit: factor, members: make([]bool, len(s.nodes)), up: make([]bool, len(s.nodes))}
	perZone := make([]int, s.zones)
	for i := range s.nodes {
		n := &s.nodes[i]
		c.members[i] = n.Weight > 0 && !s.mustLeave(&c, int32(i))
		c.up[i] = c.members[i] && n.Status == Alive
		if c.members[i] {
			c.size++
			perZone[s.zone[i]]++
		}
	}
	c.limit = zoneLimit(perZone, factor)
	c.rackLimits = s.rackLimits(&c)
	return c
}

// zoneLimit returns the smallest limit of replicas per zone with which factor replicas fit. If there are too few nodes, it returns factor, which is no limit.
func zoneLimit(nodesPerZone []int, factor int) int {
	for limit := 1; limit < factor; limit++ {
		room := 0
		for _, nodes := range nodesPerZone {
			room += min(nodes, limit)
		}
		if room >= factor {
			return limit
		}
	}
	return factor
}

// mustLeave reports whether replicas of a class have to leave a node.
func (s *replicaSolver) mustLeave(c *replicaClass, node int32) bool {
	n := &s.nodes[node]
	return n.lost() || n.Drain || c.kind != "" && !slices.Contains(n.Kinds, c.kind)
}

// replicas returns the nodes that have a replica of a partition now.
func (s *replicaSolver) replicas(i int32) []int32 {
	p := &s.parts[i]
	return s.current[p.offset : p.offset+int32(p.count)]
}

// originals returns the nodes that had a replica of a partition at the start.
func (s *replicaSolver) originals(i int32) []int32 {
	p := &s.parts[i]
	return s.original[p.offset : p.offset+int32(p.had)]
}

// inZone returns the number of a partition's replicas in a zone.
func (s *replicaSolver) inZone(replicas []int32, zone int32) int {
	count := 0
	for _, n := range replicas {
		if s.zone[n] == zone {
			count++
		}
	}
	return count
}

// addReplica gives a partition one more replica.
func (s *replicaSolver) addReplica(i, to int32) {
	p := &s.parts[i]
	s.current[p.offset+int32(p.count)] = to
	p.count++
	p.changed = true
	s.loads[to]++
	s.countReplica(i, to, 1)
}

// replace moves a replica from one node to another.
func (s *replicaSolver) replace(i, from, to int32) {
	replicas := s.replicas(i)
	replicas[slices.Index(replicas, from)] = to
	s.parts[i].changed = true
	s.loads[from]--
	s.loads[to]++
	s.countReplica(i, from, -1)
	s.countReplica(i, to, 1)
	s.neediest = s.neediest[:0]
	if slices.Contains(s.originals(i), from) {
		s.removed++
	}
	if slices.Contains(s.originals(i), to) {
		s.removed--
	}
}

// complete gives a partition as many replicas as it should have, replaces those that must leave their nodes, and moves replicas out of zones and racks that have too many. Where there is no other
// node, a replica stays.
func (s *replicaSolver) complete(i int32) {
	p := &s.parts[i]
	c := &s.classes[p.class]
	for _, lost := range [2]bool{true, false} { // lost replicas get the scarce nodes first
		for _, from := range s.originals(i) {
			if s.nodes[from].lost() == lost && s.mustLeave(c, from) {
				if to := s.candidate(i, from, false); to >= 0 {
					s.replace(i, from, to)
				}
			}
		}
	}
	for int(p.count) < c.factor {
		to := s.candidate(i, -1, false)
		if to < 0 {
			break
		}
		s.addReplica(i, to)
	}
	if c.limit < c.factor || c.rackLimits != nil {
		s.leaveFullZones(i, c)
	}
}

func (s *replicaSolver) leaveFullZones(i int32, c *replicaClass) {
	for _, forRack := range [2]bool{true, false} { // leaving a full rack may also make room in its zone
		for _, from := range s.originals(i) {
			full := s.inZone(s.replicas(i), s.zone[from]) > c.limit
			if forRack {
				full = s.rackExcess(c, s.replicas(i), from, from) > 0
			}
			if !full || !c.up[from] || !slices.Contains(s.replicas(i), from) {
				continue
			}
			if to := s.candidate(i, from, true); to >= 0 {
				s.replace(i, from, to)
			}
		}
	}
}

// need returns how many replicas a node lacks.
func (s *replicaSolver) need(n int32) int { return s.target[n] - s.loads[n] }

// candidate returns the node that lacks most replicas among those that can get a replica of a partition, or -1. It prefers zones, and then racks, that have fewer replicas than the limit; with strict, it
// returns no others. Then it prefers nodes below their ceiling of the topic. The replica on the node from doesn't count, because it will be replaced.
func (s *replicaSolver) candidate(i, from int32, strict bool) int32 {
	c := &s.classes[s.parts[i].class]
	replicas := s.replicas(i)
	var used [MaxReplicationFactor]int32 // zones of the replicas
	for k, n := range replicas {
		used[k] = s.zone[n]
		if n == from {
			used[k] = -1
		}
	}
	excess := func(n int32) int { // by how much the zone and the rack would exceed their limits, doubled, plus 1 if the node has no room for the topic
		count := 1 - c.limit
		for k := range replicas {
			if used[k] == s.zone[n] {
				count++
			}
		}
		over := 2 * (max(count, 0)*MaxReplicationFactor + s.rackExcess(c, replicas, from, n))
		if s.room(i, n, twiceTheShare) <= 0 {
			over++
		}
		return over
	}
	start := mix(uint64(i))
	if n := s.fromNeediest(c, replicas, start, excess); n >= 0 {
		return n
	}
	best, bestExcess := int32(-1), 0
	for k := range len(s.nodes) {
		n := int32((start + uint64(k)) % uint64(len(s.nodes)))
		if !c.up[n] || best >= 0 && bestExcess == 0 && s.need(n) <= s.need(best) || slices.Contains(replicas, n) {
			continue
		}
		over := excess(n)
		if strict && over > 1 {
			continue
		}
		if best < 0 || over < bestExcess || over == bestExcess && s.need(n) > s.need(best) {
			best, bestExcess = n, over
		}
	}
	return best
}

// fromNeediest returns a candidate from the list of nodes that lack most, or -1. It saves the comparison of all nodes for almost all new partitions.
func (s *replicaSolver) fromNeediest(c *replicaClass, replicas []int32, start uint64, excess func(int32) int) int32 {
	if len(s.neediest) == 0 {
		s.findNeediest()
	}
	for k := 0; k < len(s.neediest); {
		at := int((start + uint64(k)) % uint64(len(s.neediest)))
		n := s.neediest[at]
		switch {
		case s.need(n) != s.mostNeed:
			last := len(s.neediest) - 1
			s.neediest[at] = s.neediest[last]
			s.neediest = s.neediest[:last]
		case c.up[n] && !slices.Contains(replicas, n) && excess(n) == 0:
			return n
		default:
			k++
		}
	}
	return -1
}

func (s *replicaSolver) findNeediest() {
	for n := range int32(len(s.nodes)) {
		if !s.eligible(n) {
			continue
		}
		need := s.need(n)
		if len(s.neediest) == 0 || need > s.mostNeed {
			s.neediest, s.mostNeed = s.neediest[:0], need
		}
		if need == s.mostNeed {
			s.neediest = append(s.neediest, n)
		}
	}
}

// mix returns a hash of a number (the finalizer of SplitMix64).
func mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}
