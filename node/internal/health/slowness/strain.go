package slowness

import "time"

// loadLimits are amounts of work in a round.
type loadLimits struct {
	light uint64 // explains no trouble
	heavy uint64 // explains trouble even if the node has coped with it before
}

// linkLimits is in bytes.
var linkLimits = loadLimits{light: 1 << 20, heavy: 8 << 20}

// processorLimits is in nanoseconds of processor time.
func processorLimits(processors int) loadLimits {
	return loadLimits{light: uint64(time.Second / 10), heavy: uint64(max(processors, 2)) * uint64(time.Second/4)}
}

// strain tells whether a node's own load explains the trouble of its processor or of a link. If so, the next leader
// would have the same trouble. But being busy isn't enough: the load must be more than the node is known to cope with.
type strain struct {
	load    series[uint64]
	most    uint64 // the highest load so far
	carried uint64 // the highest load in a window without any trouble
	faulty  bool   // since that window, there was trouble that the load didn't explain
}

// add ends a round. fine and troubled describe the whole window, which may be neither.
func (s *strain) add(load uint64, limits loadLimits, fine, troubled bool) {
	s.load.add(load)
	sustained := s.load.highest(often / 2)
	s.most = max(s.most, sustained)
	switch {
	case fine:
		s.carried, s.faulty = max(s.carried, sustained), false
	case troubled && !s.isHigh(s.load.peak(), limits):
		s.faulty = true
	}
}

func (s *strain) isHigh(load uint64, limits loadLimits) bool {
	return load > s.most/2 && load > min(max(limits.light, s.carried+s.carried/4), limits.heavy)
}

func (s *strain) explains(limits loadLimits) bool {
	return !s.faulty && s.isHigh(s.load.frequent(), limits)
}
