package placement

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/cespare/xxhash/v2"
)

// ErrInput is wrapped by all errors of [Solve]. It means that the partitions or the nodes are inconsistent.
var ErrInput = errors.New("placement input is inconsistent")

// Solve plans the moves that the partitions need. It does not change its arguments. All errors wrap [ErrInput]. Partitions that can't be placed are in Plan.Stuck; the others are placed
// nevertheless.
func Solve(partitions []Partition, nodes []Node, cfg Config) (Plan, error) {
	return SolveFavouring(partitions, nodes, cfg, func(string, uint32) []uint64 { return nil })
}

// SolveFavouring is [Solve] for partitions that only some nodes should lead. Another node leads only while none of
// a partition's favourites can. Without any favourites, all nodes are equally welcome. Apps don't need it.
func SolveFavouring(partitions []Partition, nodes []Node, cfg Config, favourites func(topic string, index uint32) []uint64) (Plan, error) {
	s, err := newSolver(partitions, nodes)
	if err != nil {
		return Plan{}, err
	}
	for i := range s.parts {
		s.parts[i].favourites = favourites(s.parts[i].Topic, s.parts[i].Index)
		s.repair(i)
	}
	if err := s.assignNew(); err != nil {
		return Plan{}, err
	}
	s.moveLeaders(cfg)
	slices.SortStableFunc(s.moves, func(a, b Move) int { return cmp.Compare(a.Reason.urgency(), b.Reason.urgency()) })
	return Plan{Moves: s.moves, Stuck: s.stuck}, nil
}

func comparePartitions(a, b *Partition) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Index, b.Index))
}

type part struct {
	Partition
	placed bool // had replicas before this run
	topic  int  // number of the topic

	favourites []uint64
}

func (p *part) favours(node uint64) bool {
	return len(p.favourites) == 0 || slices.Contains(p.favourites, node)
}

// solver identifies a node by its index in nodes, which are sorted by id.
type solver struct {
	nodes   []Node
	index   map[uint64]int
	parts   []part
	leaders []uint64 // leaders per node
	weight  uint64   // of all eligible nodes
	topics  []leaderTopic
	quotas  []leaderQuota // of each node, only in AssignTopic
	moves   []Move
	stuck   []Stuck
}

func newSolver(partitions []Partition, nodes []Node) (*solver, error) {
	s := &solver{
		nodes:   slices.Clone(nodes),
		parts:   make([]part, len(partitions)),
		leaders: make([]uint64, len(nodes)),
	}
	slices.SortFunc(s.nodes, func(a, b Node) int { return cmp.Compare(a.ID, b.ID) })
	if err := checkNodes(s.nodes); err != nil {
		return nil, err
	}
	s.index = make(map[uint64]int, len(nodes))
	for i := range s.nodes {
		s.index[s.nodes[i].ID] = i
		if s.nodes[i].eligible() {
			s.weight += uint64(s.nodes[i].Weight)
		}
	}
	for i := range partitions {
		s.parts[i] = part{Partition: partitions[i], placed: len(partitions[i].Replicas) > 0}
	}
	slices.SortFunc(s.parts, func(a, b part) int { return comparePartitions(&a.Partition, &b.Partition) })
	for i := range s.parts {
		p := &s.parts[i]
		if i > 0 && comparePartitions(&s.parts[i-1].Partition, &p.Partition) == 0 {
			return nil, fmt.Errorf("%w: partition %s/%d appears twice", ErrInput, p.Topic, p.Index)
		}
		if err := checkPartition(p); err != nil {
			return nil, err
		}
	}
	s.addTopics()
	return s, nil
}

// checkNodes refuses invalid nodes. They must be in ascending order of their ids.
func checkNodes(nodes []Node) error {
	for i, n := range nodes {
		switch {
		case n.ID == 0:
			return fmt.Errorf("%w: a node has id 0", ErrInput)
		case i > 0 && nodes[i-1].ID == n.ID:
			return fmt.Errorf("%w: node %d appears twice", ErrInput, n.ID)
		case n.Weight > MaxWeight:
			return fmt.Errorf("%w: node %d has weight %d, want at most %d", ErrInput, n.ID, n.Weight, MaxWeight)
		}
	}
	return nil
}

func checkPartition(p *part) error {
	fault := func(format string, args ...any) error {
		return fmt.Errorf("%w: partition %s/%d %s", ErrInput, p.Topic, p.Index, fmt.Sprintf(format, args...))
	}
	if !p.placed {
		switch {
		case p.ReplicationFactor < 1 || p.ReplicationFactor > MaxReplicationFactor:
			return fault("has replication factor %d, want 1 to %d", p.ReplicationFactor, MaxReplicationFactor)
		case p.Leader != 0 || len(p.ISR) > 0:
			return fault("has a leader or an in-sync set, but no replicas")
		}
		return nil
	}
	for i, id := range p.Replicas {
		if id == 0 || slices.Contains(p.Replicas[:i], id) {
			return fault("has replica %d twice, or a replica with id 0", id)
		}
	}
	for i, id := range p.ISR {
		if !slices.Contains(p.Replicas, id) || slices.Contains(p.ISR[:i], id) {
			return fault("has node %d twice in its in-sync set, or the node is not a replica", id)
		}
	}
	if !slices.Contains(p.ISR, p.Leader) {
		return fault("has leader %d, which is not in its in-sync set", p.Leader)
	}
	return nil
}

func (s *solver) find(id uint64) (int, bool) {
	n, ok := s.index[id]
	return n, ok
}

// gone reports whether a node is dead, has left or is unknown.
func (s *solver) gone(id uint64) bool {
	n, ok := s.find(id)
	return !ok || s.nodes[n].gone()
}

// setLeader makes a node the leader of a partition.
func (s *solver) setLeader(p *part, to int) {
	if from, ok := s.find(p.Leader); ok {
		s.countLeader(p, from, -1)
	}
	s.countLeader(p, to, 1)
	p.Leader = s.nodes[to].ID
}

func (s *solver) countLeader(p *part, n, by int) {
	s.leaders[n] += uint64(by)
	if counts := s.topics[p.topic].counts; counts != nil {
		counts[n] += int32(by)
	}
}

func (s *solver) recordMove(p *part, reason Reason) {
	s.moves = append(s.moves, Move{
		Topic: p.Topic, Index: p.Index, Reason: reason,
		Replicas: slices.Clone(p.Replicas), ISR: slices.Clone(p.ISR), Leader: p.Leader,
	})
}

func (s *solver) markStuck(p *part, format string, args ...any) {
	s.stuck = append(s.stuck, Stuck{Topic: p.Topic, Index: p.Index, Cause: fmt.Sprintf(format, args...)})
}

// tieBreaker returns a hash that decides between equally loaded nodes. The order of the nodes differs between partitions.
func tieBreaker(p *part, node uint64) uint64 {
	var inline [280]byte
	buf := append(inline[:0], p.Topic...)
	buf = binary.LittleEndian.AppendUint32(buf, p.Index)
	buf = binary.LittleEndian.AppendUint64(buf, node)
	return xxhash.Sum64(buf)
}

// compareLoad compares the loads that two nodes would have with one more replica or leader, relative to their weights.
func compareLoad(loadA uint64, weightA uint32, loadB uint64, weightB uint32) int {
	return cmp.Compare((loadA+1)*uint64(weightB), (loadB+1)*uint64(weightA))
}
