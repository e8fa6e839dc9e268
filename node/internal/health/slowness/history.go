package slowness

import (
	"cmp"
	"slices"
	"time"
)

const (
	// window is the number of rounds that a node remembers.
	window = 15
	// often is in how many of these rounds something must happen to count.
	often = 6
	// lately is how many of the newest rounds certainly lie after the start of something that has happened often.
	lately = often - 1
	// settlingPackets is how many packets the transport's moving average needs to follow a change of the round trip.
	settlingPackets = 16
	// busyMessages is how many messages in a round show that a node has work, even if it writes nothing.
	busyMessages = 10
)

// Sample is what a node has measured in one round.
type Sample struct {
	Lateness   time.Duration // of the timer that ended the round
	Used       time.Duration // processor time of the process, for a round of the usual length
	Processors int
	Syncs      int
	SyncTime   time.Duration
	DiskBusy   time.Duration // the sum of all syncs
	Written    uint64        // bytes
	Messages   uint64        // requests and answers from other nodes
	Calls      uint64        // requests of this node's callers
	Logs       DiskSample    // of the logs of topics; the syncs and bytes above are Raft's
	Links      []Link
}

// Link is the traffic with one peer in one round.
type Link struct {
	Peer       uint64
	RoundTrip  time.Duration // 0 if it wasn't measured
	Sent, Lost uint64        // packets
	Bytes      uint64        // in both directions
}

// series stores a measurement of the last rounds, the newest first.
type series[T time.Duration | uint64] [window]T

func (s *series[T]) add(v T) {
	copy(s[1:], s[:])
	s[0] = v
}

func (s series[T]) highest(n int) T {
	slices.Sort(s[:])
	return s[window-n]
}

// frequent returns the value that was often reached.
func (s *series[T]) frequent() T { return s.highest(often) }

// peak returns the highest value, apart from one outlier.
func (s *series[T]) peak() T { return s.highest(2) }

// recent returns the series without the rounds that didn't happen lately.
func (s series[T]) recent() *series[T] {
	clear(s[lately:])
	return &s
}

func (s *series[T]) sum() (sum T) {
	for _, v := range s {
		sum += v
	}
	return sum
}

func (s *series[T]) mean() T { return s.sum() / window }

// history contains a node's samples.
type history struct {
	lateness, used  series[time.Duration]
	raft, logs      diskHistory
	messages, calls series[uint64]
	processors      int
	processor       strain
	links           []*linkHistory // in the order of the peers' ids
}

type diskHistory struct {
	syncTime       series[time.Duration]
	syncs, written series[uint64]
	// busy is the sum of a round's syncs, and usualSync their mean without the longest.
	busy, usualSync series[time.Duration]
}

func (d *diskHistory) add(s DiskSample) {
	d.syncTime.add(s.SyncTime)
	d.syncs.add(uint64(s.Syncs))
	d.written.add(s.Written)
	d.busy.add(s.Busy)
	usual := s.SyncTime
	if s.Syncs > 1 {
		usual = max(s.Busy-s.SyncTime, 0) / time.Duration(s.Syncs-1)
	}
	d.usualSync.add(usual)
}

func (d *diskHistory) inUse() bool { return d.syncs.frequent() > 0 }

// canTestify reports whether the disk has synced often enough, and lately enough, to show any new trouble.
func (d *diskHistory) canTestify() bool { return d.inUse() && d.syncs.recent().peak() > 0 }

type linkHistory struct {
	peer       uint64
	roundTrip  series[time.Duration]
	sent, lost series[uint64]
	traffic    strain
	// distance is the shortest round trip so far. A node that has always been far away is not slow.
	distance time.Duration
}

func (h *history) add(s Sample) {
	h.lateness.add(s.Lateness)
	h.used.add(s.Used)
	h.raft.add(DiskSample{Syncs: s.Syncs, SyncTime: s.SyncTime, Busy: s.DiskBusy, Written: s.Written})
	h.logs.add(s.Logs)
	h.messages.add(s.Messages)
	h.calls.add(s.Calls)
	h.processors = max(s.Processors, 1)
	h.processor.add(uint64(s.Used), processorLimits(h.processors), h.lateness.highest(1) <= latenessFloor, h.lateness.frequent() > latenessFloor)
	links := make([]*linkHistory, len(s.Links))
	for i, l := range s.Links {
		links[i] = h.link(l.Peer)
		links[i].add(l)
	}
	slices.SortFunc(links, func(a, b *linkHistory) int { return cmp.Compare(a.peer, b.peer) })
	h.links = links
}

// link returns an empty history for an unknown peer.
func (h *history) link(peer uint64) *linkHistory {
	if i, ok := slices.BinarySearchFunc(h.links, peer, func(l *linkHistory, peer uint64) int { return cmp.Compare(l.peer, peer) }); ok {
		return h.links[i]
	}
	return &linkHistory{peer: peer}
}

func (h *history) hasWork() bool {
	return h.raft.inUse() || h.logs.inUse() || h.messages.frequent() >= busyMessages
}

// net subtracts what a late processor may have added at both ends of a measured time.
func (h *history) net(d time.Duration) time.Duration { return d - 2*h.lateness.peak() }

func (l *linkHistory) add(s Link) {
	l.roundTrip.add(s.RoundTrip)
	l.sent.add(s.Sent)
	l.lost.add(s.Lost)
	if s.RoundTrip > 0 && (l.distance == 0 || s.RoundTrip < l.distance) {
		l.distance = s.RoundTrip
	}
	fine := l.loss() <= lossFloor/lossFactor && l.roundTrip.highest(1)-l.distance <= l.delayLimit()
	troubled := l.lost.frequent() > 0 && l.loss() > lossFloor || l.roundTrip.frequent()-l.distance > l.delayLimit()
	l.traffic.add(s.Bytes, linkLimits, fine, troubled)
}

// delayLimit returns how much longer than its distance a round trip may take.
func (l *linkHistory) delayLimit() time.Duration { return max(l.distance, delayFloor) }

func (l *linkHistory) inUse() bool { return l.roundTrip.frequent() > 0 }

// isCurrent reports whether the link has lately carried enough for its peak round trip to show a new delay.
func (l *linkHistory) isCurrent() bool {
	return l.roundTrip.recent().peak() > 0 && l.sent.recent().peak() >= settlingPackets
}

func (l *linkHistory) loss() float64 { return share(l.lost.sum(), l.sent.sum()) }

func share(part, whole uint64) float64 { return float64(part) / float64(max(whole, 1)) }
