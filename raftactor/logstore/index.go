package logstore

import (
	"fmt"
	"slices"
	"sort"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protowire"
)

// run is the place of consecutive entries of one term.
type run struct {
	first uint64
	term  uint64
	count uint32
	at    location
}

func (r *run) end() uint64 { return r.first + uint64(r.count) }

// boltGroup is what a bolt store keeps in memory about a group: the position of its log, the places of its entries, and the newest entries.
type boltGroup struct {
	*position
	runs   []run
	cached *cachedLog // the newest entries, up to last

	hardStateSegment, checkpointSegment uint64 // segments of the newest hard state and of the newest state; 0: none
	hardStateSeq                        uint64 // record of the newest hard state
}

// segment is a bucket of records. The oldest segment is dropped once it holds nothing that is still needed.
type segment struct {
	id    uint64
	bytes uint64
	live  uint64 // bytes of entries that are still in a log
}

// index describes the groups and segments of the file. Only the writer goroutine changes it, under bolt.mu, after each commit.
type index struct {
	groups   map[string]*boltGroup
	segments []*segment // consecutive, by id
	lastSeq  uint64
	cache    *entryCache
}

func newIndex(cacheBytes int) *index {
	return &index{groups: make(map[string]*boltGroup), cache: newEntryCache(cacheBytes)}
}

func (x *index) segment(id uint64) *segment {
	if len(x.segments) == 0 || id < x.segments[0].id || id > x.segments[len(x.segments)-1].id {
		return nil
	}
	return x.segments[id-x.segments[0].id]
}

// isUnused reports whether a segment holds nothing that is still needed.
func (x *index) isUnused(s *segment) bool {
	if s.live > 0 {
		return false
	}
	for _, g := range x.groups {
		if g.hardStateSegment == s.id || g.checkpointSegment == s.id {
			return false
		}
	}
	return true
}

// lastSegment returns the id of the newest segment, 0 if there is none.
func (x *index) lastSegment() uint64 {
	if n := len(x.segments); n > 0 {
		return x.segments[n-1].id
	}
	return 0
}

// unusedSegments returns the oldest segments if the index no longer refers to them. The next transaction drops them. The newest segment stays.
func (x *index) unusedSegments() (drop []uint64) {
	for _, seg := range x.segments {
		if len(drop) == min(maxDrops, len(x.segments)-1) || !x.isUnused(seg) {
			break
		}
		drop = append(drop, seg.id)
	}
	return drop
}

func (x *index) group(name string) *boltGroup {
	g, ok := x.groups[name]
	if !ok {
		g = &boltGroup{position: newPosition(), cached: x.cache.NewLog()}
		x.groups[name] = g
	}
	return g
}

// apply updates runs, segments and cache for an op. The caller updates the position.
func (x *index) apply(o *op) {
	o.undoes = o.kind != opHardState && o.kind != opEntries
	if o.kind == opRemove {
		if g, ok := x.groups[o.group]; ok {
			x.dropRuns(g, 0, len(g.runs))
			g.cached.Clear()
			delete(x.groups, o.group)
		}
		return
	}
	g := x.group(o.group)
	switch o.kind {
	case opHardState:
		g.hardStateSegment, g.hardStateSeq = o.at.segment, o.at.seq
	case opCheckpoint:
		g.hardStateSegment, g.checkpointSegment, g.hardStateSeq = o.at.segment, o.at.segment, o.at.seq
		x.applyCheckpoint(g, o)
	case opEntries:
		o.undoes = x.truncate(g, o.first)
		g.runs = append(g.runs, x.addLive(o))
		g.cached.Append(o.entries)
	case opRelocate:
		x.relocate(g, o)
	}
}

func (x *index) applyCheckpoint(g *boltGroup, o *op) {
	n := sort.Search(len(g.runs), func(i int) bool { return g.runs[i].end() > o.first })
	if o.reset {
		n = len(g.runs)
		g.cached.Clear()
	}
	x.dropRuns(g, 0, n)
	g.cached.RemoveBefore(o.first)
}

// truncate removes the entries from first on, and reports whether there were any.
func (x *index) truncate(g *boltGroup, first uint64) bool {
	if n := len(g.runs); n == 0 || g.runs[n-1].end() <= first {
		return false
	}
	n := sort.Search(len(g.runs), func(i int) bool { return g.runs[i].first >= first })
	x.dropRuns(g, n, len(g.runs))
	if n > 0 && g.runs[n-1].end() > first {
		g.runs[n-1].count = uint32(first - g.runs[n-1].first)
	}
	g.cached.RemoveFrom(first)
	return true
}

// relocate replaces the run of entries that were copied to a newer segment. While replaying, the old run may not exist.
func (x *index) relocate(g *boltGroup, o *op) {
	end := o.first + uint64(o.count)
	from := sort.Search(len(g.runs), func(i int) bool { return g.runs[i].end() > o.first })
	to := max(from, sort.Search(len(g.runs), func(i int) bool { return g.runs[i].first >= end }))
	for _, r := range g.runs[from:to] {
		x.removeLive(r)
	}
	g.runs = slices.Replace(g.runs, from, to, x.addLive(o))
}

// addLive returns the run of an op and counts its bytes as live.
func (x *index) addLive(o *op) run {
	if s := x.segment(o.at.segment); s != nil {
		s.live += uint64(o.at.bytes)
	}
	return run{first: o.first, term: o.terms[0].term, count: uint32(o.count), at: o.at}
}

func (x *index) removeLive(r run) {
	if s := x.segment(r.at.segment); s != nil {
		s.live -= uint64(r.at.bytes)
	}
}

func (x *index) dropRuns(g *boltGroup, from, to int) {
	if from == to {
		return
	}
	for _, r := range g.runs[from:to] {
		x.removeLive(r)
	}
	if from == 0 {
		g.runs = g.runs[to:]
		return
	}
	g.runs = append(g.runs[:from], g.runs[to:]...)
}

// refersTo reports for each of the records from a sequence number on whether it has the newest hard state or an entry of a group. Of the entries that were
// copied there from older segments it doesn't report all.
func (x *index) refersTo(first uint64, records int) []bool {
	referred := make([]bool, records)
	for _, g := range x.groups {
		if g.hardStateSeq >= first {
			referred[g.hardStateSeq-first] = true
		}
		for i := len(g.runs) - 1; i >= 0 && g.runs[i].at.seq >= first; i-- {
			referred[g.runs[i].at.seq-first] = true
		}
	}
	return referred
}

// replay applies an op that was read from the file. finishReplay must follow the last one.
func (x *index) replay(o *op) {
	x.apply(o)
	switch o.kind {
	case opHardState:
		x.groups[o.group].hardState = o.hardState
	case opCheckpoint:
		p := x.groups[o.group].position
		p.hardState, p.snapshot, p.first, p.prevTerm = o.hardState, o.snapshot, o.first, o.prevTerm
	}
}

// finishReplay derives the positions from the runs, and returns a *DamageError if entries are missing.
func (x *index) finishReplay() error {
	for _, name := range sortedKeys(x.groups) {
		g := x.groups[name]
		g.last, g.terms = g.first-1, nil
		for _, r := range g.runs {
			if r.end() <= g.first {
				continue
			}
			if r.first > g.last+1 {
				return &DamageError{Group: name, Index: g.last + 1, Detail: fmt.Sprintf("entries are missing before index %d", r.first)}
			}
			g.terms = appendTerm(g.terms, max(r.first, g.first), r.term)
			g.last = r.end() - 1
		}
		if g.hardState.GetCommit() > g.last {
			return &DamageError{Group: name, Index: g.last + 1, Detail: fmt.Sprintf("committed entries are missing up to index %d", g.hardState.GetCommit())}
		}
	}
	return nil
}

// maxRecordsPerRead limits the records that one read looks up and verifies.
const maxRecordsPerRead = 256

// runsFrom returns the runs that hold [lo, hi), as many as maxBytes needs and at most maxRecordsPerRead.
func (g *boltGroup) runsFrom(lo, hi, maxBytes uint64) []run {
	from := sort.Search(len(g.runs), func(i int) bool { return g.runs[i].end() > lo })
	var size uint64
	to := from
	for to < len(g.runs) && to-from < maxRecordsPerRead && g.runs[to].first < hi && (to == from || size <= maxBytes) {
		if to > from {
			size += uint64(g.runs[to].at.bytes)
		}
		to++
	}
	return append([]run(nil), g.runs[from:to]...)
}

// entryLimit collects the entries of one read up to maxBytes, but at least one. It computes the size of each entry only once.
type entryLimit struct {
	maxBytes uint64
	size     func(*raftpb.Entry) uint64

	entries []*raftpb.Entry
	bytes   uint64
}

// entrySize returns the same as proto.Size, which needs six times as long.
func entrySize(e *raftpb.Entry) uint64 {
	size := 0
	if e.Type != nil {
		size += 1 + protowire.SizeVarint(uint64(*e.Type))
	}
	if e.Term != nil {
		size += 1 + protowire.SizeVarint(*e.Term)
	}
	if e.Index != nil {
		size += 1 + protowire.SizeVarint(*e.Index)
	}
	if e.Data != nil {
		size += 1 + protowire.SizeBytes(len(e.Data))
	}
	return uint64(size)
}

// add reports whether all entries fit.
func (l *entryLimit) add(entries []*raftpb.Entry) bool {
	for i, e := range entries {
		l.bytes += l.size(e)
		if l.bytes > l.maxBytes && len(l.entries)+i > 0 {
			l.entries = append(l.entries, entries[:i]...)
			return false
		}
	}
	l.entries = append(l.entries, entries...)
	return true
}

// limitEntries returns a copy of the entries that fit into maxBytes, at least one.
func limitEntries(entries []*raftpb.Entry, maxBytes uint64) []*raftpb.Entry {
	l := entryLimit{maxBytes: maxBytes, size: entrySize}
	l.add(entries)
	return l.entries
}
