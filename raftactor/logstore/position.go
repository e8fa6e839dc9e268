package logstore

import (
	"fmt"
	"slices"
	"sort"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/disk/logbase"
)

// MaxGroupName is the length limit of group names, in bytes.
const MaxGroupName = logbase.MaxGroupName

// maxEntryBytes is the size limit of an entry's data.
const maxEntryBytes = 64 << 20

// position is the state of a group's log without the entries. It turns writes into ops, and refuses writes that would leave a log that can't
// be recovered.
type position struct {
	hardState *raftpb.HardState
	snapshot  *SnapshotRef
	first     uint64 // index of the first entry
	last      uint64 // first−1 for an empty log
	prevTerm  uint64 // term of first−1
	terms     []termRun
}

func newPosition() *position { return &position{first: 1} }

// clone returns a copy, which shares the terms. So they are never changed in place.
func (p *position) clone() *position {
	c := *p
	c.terms = slices.Clip(p.terms)
	return &c
}

func (p *position) state() GroupState {
	return GroupState{HardState: p.hardState, Snapshot: p.snapshot, FirstIndex: p.first, LastIndex: p.last}
}

func (p *position) term(index uint64) (uint64, error) {
	switch {
	case index+1 < p.first:
		return 0, ErrCompacted
	case index > p.last:
		return 0, ErrUnavailable
	case index+1 == p.first:
		return p.prevTerm, nil
	}
	i := sort.Search(len(p.terms), func(i int) bool { return p.terms[i].first > index })
	return p.terms[i-1].term, nil
}

// checkRange returns an error unless entries [lo, hi) exist.
func (p *position) checkRange(lo, hi uint64) error {
	switch {
	case lo < p.first:
		return ErrCompacted
	case hi > p.last+1 || lo > hi:
		return ErrUnavailable
	}
	return nil
}

// apply applies an op that resolve returned.
func (p *position) apply(o *op) {
	switch o.kind {
	case opHardState:
		p.hardState = o.hardState
	case opCheckpoint:
		p.hardState, p.snapshot = o.hardState, o.snapshot
		if o.reset {
			p.terms, p.last = nil, o.first-1
		}
		p.compact(o.first, o.prevTerm)
	case opEntries:
		p.truncate(o.first)
		for _, r := range o.terms {
			p.terms = appendTerm(p.terms, r.first, r.term)
		}
		p.last = o.first + uint64(o.count) - 1
	}
}

// truncate drops the entries from index on.
func (p *position) truncate(index uint64) {
	if index > p.last {
		return
	}
	n := sort.Search(len(p.terms), func(i int) bool { return p.terms[i].first >= index })
	p.terms = slices.Clip(p.terms[:n])
	p.last = index - 1
}

func (p *position) compact(first, prevTerm uint64) {
	p.first, p.prevTerm = first, prevTerm
	p.last = max(p.last, first-1)
	n := sort.Search(len(p.terms), func(i int) bool { return p.terms[i].first > first })
	if n > 0 {
		p.terms = slices.Clone(p.terms[n-1:])
		p.terms[0].first = first
	}
	if p.last < first {
		p.terms = nil
	}
}

// resolve turns a write into ops, which it appends and applies to p. After an error neither p nor what was appended must be used.
func (p *position) resolve(ops []op, w *GroupWrite) ([]op, error) {
	if w.Group == "" || len(w.Group) > MaxGroupName {
		return nil, &InvalidWriteError{Group: w.Group, Detail: fmt.Sprintf("name has %d bytes, want 1 to %d", len(w.Group), MaxGroupName)}
	}
	if w.Remove {
		return p.remove(ops, w)
	}
	for _, step := range [...]func(*position, *GroupWrite) (op, string){(*position).snapshotOp, (*position).entriesOp, (*position).hardStateOp, (*position).compactOp} {
		o, refusal := step(p, w)
		if refusal != "" {
			return nil, &InvalidWriteError{Group: w.Group, Detail: refusal}
		}
		if o.kind != 0 { // the write has something for this step
			ops = append(ops, o)
			p.apply(&ops[len(ops)-1])
		}
	}
	return ops, nil
}

// remove removes the group. A hard state in the write is kept, because the replica must not vote twice in a term.
func (p *position) remove(ops []op, w *GroupWrite) ([]op, error) {
	if w.Snapshot != nil || len(w.Entries) > 0 || w.Compact != 0 || w.HardState.GetCommit() != 0 {
		return nil, &InvalidWriteError{Group: w.Group, Detail: "a removal with other writes"}
	}
	before := p.hardState
	*p = *newPosition()
	ops = append(ops, op{kind: opRemove, group: w.Group})
	if w.HardState == nil {
		return ops, nil
	}
	if w.HardState.GetTerm() < before.GetTerm() {
		return nil, &InvalidWriteError{Group: w.Group, Detail: fmt.Sprintf("term decreases from %d to %d", before.GetTerm(), w.HardState.GetTerm())}
	}
	o := op{kind: opHardState, group: w.Group, hardState: w.HardState}
	p.apply(&o)
	return append(ops, o), nil
}

func (p *position) checkpoint(group string) op {
	return op{kind: opCheckpoint, group: group, hardState: p.hardState, snapshot: p.snapshot, first: p.first, prevTerm: p.prevTerm}
}

func (p *position) snapshotOp(w *GroupWrite) (op, string) {
	ref := w.Snapshot
	if ref == nil {
		return op{}, ""
	}
	if ref.Group != w.Group {
		return op{}, fmt.Sprintf("snapshot of group %q", ref.Group)
	}
	if p.snapshot != nil && ref.Index < p.snapshot.Index || ref.Index+1 < p.first {
		return op{}, fmt.Sprintf("snapshot at index %d is older than the start of the log at %d", ref.Index, p.first)
	}
	if err := ref.Check(); err != nil {
		return op{}, err.Error()
	}
	o := p.checkpoint(w.Group)
	o.snapshot = ref
	if term, err := p.term(ref.Index); err != nil || term != ref.Term {
		if p.hardState.GetCommit() > ref.Index {
			return op{}, fmt.Sprintf("snapshot at index %d conflicts with committed entries up to %d", ref.Index, p.hardState.GetCommit())
		}
		o.reset, o.first, o.prevTerm = true, ref.Index+1, ref.Term
	}
	if p.hardState.GetCommit() < ref.Index || p.hardState.GetTerm() < ref.Term {
		hard := &raftpb.HardState{Term: proto.Uint64(p.hardState.GetTerm()), Vote: proto.Uint64(p.hardState.GetVote()),
			Commit: proto.Uint64(max(p.hardState.GetCommit(), ref.Index))}
		if p.hardState.GetTerm() < ref.Term {
			hard.Term, hard.Vote = proto.Uint64(ref.Term), proto.Uint64(0)
		}
		o.hardState = hard
	}
	return o, ""
}

func (p *position) entriesOp(w *GroupWrite) (op, string) {
	if len(w.Entries) == 0 {
		return op{}, ""
	}
	first := w.Entries[0].GetIndex()
	if first < p.first || first > p.last+1 {
		return op{}, fmt.Sprintf("entries from index %d on leave a gap or were compacted: the log is [%d, %d]", first, p.first, p.last)
	}
	if last := first + uint64(len(w.Entries)) - 1; last < p.hardState.GetCommit() {
		return op{}, fmt.Sprintf("entries [%d, %d] replace committed entries up to %d", first, last, p.hardState.GetCommit())
	}
	term, err := p.term(first - 1)
	if err != nil {
		return op{}, err.Error()
	}
	for i, e := range w.Entries {
		if e.GetIndex() != first+uint64(i) || e.GetTerm() < term {
			return op{}, fmt.Sprintf("entry %d of term %d, want entry %d of term %d or higher", e.GetIndex(), e.GetTerm(), first+uint64(i), term)
		}
		if len(e.GetData()) > maxEntryBytes {
			return op{}, fmt.Sprintf("entry %d has %d bytes, want at most %d", e.GetIndex(), len(e.GetData()), maxEntryBytes)
		}
		term = e.GetTerm()
	}
	return newEntriesOp(opEntries, w.Group, w.Entries), ""
}

func (p *position) hardStateOp(w *GroupWrite) (op, string) {
	h := w.HardState
	switch {
	case h == nil:
		return op{}, ""
	case h.GetTerm() < p.hardState.GetTerm():
		return op{}, fmt.Sprintf("term decreases from %d to %d", p.hardState.GetTerm(), h.GetTerm())
	case h.GetTerm() == p.hardState.GetTerm() && p.hardState.GetVote() != 0 && h.GetVote() != p.hardState.GetVote():
		return op{}, fmt.Sprintf("vote in term %d changes from %x to %x", h.GetTerm(), p.hardState.GetVote(), h.GetVote())
	case h.GetCommit() > p.last:
		return op{}, fmt.Sprintf("commit index %d beyond the last index %d", h.GetCommit(), p.last)
	}
	return op{kind: opHardState, group: w.Group, hardState: h}, ""
}

func (p *position) compactOp(w *GroupWrite) (op, string) {
	if w.Compact == 0 || w.Compact < p.first {
		return op{}, ""
	}
	if p.snapshot == nil || w.Compact > p.snapshot.Index {
		return op{}, fmt.Sprintf("compaction up to index %d, which no snapshot covers", w.Compact)
	}
	term, err := p.term(w.Compact)
	if err != nil {
		return op{}, fmt.Sprintf("compaction up to index %d: %v", w.Compact, err)
	}
	o := p.checkpoint(w.Group)
	o.first, o.prevTerm = w.Compact+1, term
	return o, ""
}

// batchPlan is a batch turned into ops, with the resulting positions.
type batchPlan struct {
	ops     []op
	refused []Refused
	after   map[string]*position
	removed map[string]bool // groups without any state afterwards; nil for none
}

// planBatch reuses the memory of the plan before, which must not be used any longer.
func planBatch(before batchPlan, batch []GroupWrite, at func(group string) *position) batchPlan {
	clear(before.after)
	clear(before.ops)
	plan := batchPlan{after: before.after, ops: before.ops[:0]}
	if plan.after == nil {
		plan.after = make(map[string]*position)
	}
	var bad map[string]error
	for i := range batch {
		w := &batch[i]
		if err := bad[w.Group]; err != nil {
			plan.refused = append(plan.refused, Refused{Write: i, Err: err})
			continue
		}
		p := plan.after[w.Group]
		if p == nil {
			p = at(w.Group)
		}
		p = p.clone()
		ops, err := p.resolve(plan.ops, w)
		if err != nil {
			if bad == nil {
				bad = make(map[string]error)
			}
			bad[w.Group] = err
			plan.refused = append(plan.refused, Refused{Write: i, Err: err})
			continue
		}
		plan.after[w.Group] = p
		if w.Remove && w.HardState == nil {
			if plan.removed == nil {
				plan.removed = make(map[string]bool)
			}
			plan.removed[w.Group] = true
		} else if len(ops) > len(plan.ops) {
			delete(plan.removed, w.Group)
		}
		plan.ops = ops
	}
	return plan
}
