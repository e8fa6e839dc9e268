package keyspace

import (
	"io"
	"iter"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/raftactor/applier"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
)

// share is replica.ShareView, which this package can't import.
type share = interface {
	GetModulus() uint32
	GetPartition() uint32
	GetFilledBy() uint64
	GetSealedFor() uint64
	GetAttempt() uint64
}

// outliner is the machine of durable kinds.
type outliner interface {
	Outline(note func(index uint64, s share, timeMs int64, used bool)) consensus.Machine
}

// Read returns the spans of a copy of a durable partition, the oldest first. Only the last one can
// be incomplete. data is a snapshot, or what checkpoint.OpenHead returns, and log may be nil. Like
// a repair, Read takes all entries for committed. It stops at one at which a replica would halt.
func Read(index uint32, ref *logstore.SnapshotRef, data io.Reader, log iter.Seq2[[]*raftpb.Entry, error]) ([]*Span, error) {
	var past []*Span
	now, restored := &Span{Blank: true}, ref.Size == 0
	var previous *raftpb.Entry // of the entry that is being applied
	machine := new(durable.Replica).NewMachine().(outliner).Outline(func(at uint64, s share, timeMs int64, used bool) {
		next := spanOf(index, s, used)
		next.TimeMs = timeMs
		if at > 0 && !now.Blank && !now.isPartial() && (next.Modulus != now.Modulus || next.isPartial()) {
			now.LastIndex, now.LastTerm = previous.GetIndex(), previous.GetTerm()
			past = append(past, now)
		}
		now, restored = next, true
	})
	var logErr error
	err := applier.Replay(machine, ref, data, func(yield func([]*raftpb.Entry, error) bool) {
		if previous = (&raftpb.Entry{Index: new(ref.Index), Term: new(ref.Term)}); log == nil {
			return
		}
		for entries, err := range log {
			if logErr = err; err != nil {
				return
			}
			for i, e := range entries {
				if !yield(entries[i:i+1], nil) {
					return
				}
				previous = e
			}
		}
	})
	switch {
	case logErr != nil:
		return nil, logErr
	case err != nil && !restored:
		return nil, err
	}
	return append(past, now), nil
}

func spanOf(index uint32, s share, used bool) *Span {
	if s == nil || s.GetPartition() != index { // a repair has copied it from an ancestor
		return &Span{Blank: s == nil && !used}
	}
	return &Span{Modulus: s.GetModulus(), FilledBy: s.GetFilledBy(), Attempt: s.GetAttempt(), Sealed: s.GetSealedFor() != 0}
}

func (x *Span) isPartial() bool { return x.GetFilledBy() != 0 && x.GetModulus() == 0 }
