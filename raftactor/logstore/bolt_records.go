package logstore

import (
	"go.etcd.io/raft/v3/raftpb"
)

// recordBatch packs the ops of one transaction into records.
type recordBatch struct {
	ops      []op
	recordOf []int // index of each op's record
	records  []flushRecord
	segment  uint64
	first    uint64 // sequence number of the first record
	upcoming int    // bytes of the ops that addAll is going to add
}

type flushRecord struct{ body []byte }

// reset empties the batch, and keeps its memory except for that of the records.
func (f *recordBatch) reset() {
	clear(f.ops)
	*f = recordBatch{ops: f.ops[:0], recordOf: f.recordOf[:0]}
}

func splitPoint(entries []*raftpb.Entry) int {
	size, term := 0, entries[0].GetTerm()
	for i, e := range entries {
		size += 8 + len(e.GetData())
		if i > 0 && (size > maxRecord || e.GetTerm() != term) {
			return i
		}
	}
	return len(entries)
}

// addAll adds ops. It splits their entries where the term changes and where a record is full.
func (f *recordBatch) addAll(ops []op) {
	for i := range ops {
		f.upcoming += opBytes(&ops[i])
	}
	for _, o := range ops {
		if len(o.entries) == 0 || splitPoint(o.entries) == len(o.entries) {
			f.add(o)
			continue
		}
		for rest := o.entries; len(rest) > 0; {
			n := splitPoint(rest)
			f.add(newEntriesOp(o.kind, o.group, rest[:n:n]))
			rest = rest[n:]
		}
	}
}

func (f *recordBatch) add(o op) {
	n, size := len(f.records), opBytes(&o)
	if n == 0 || len(f.records[n-1].body)+size > maxRecord {
		f.records = append(f.records, flushRecord{body: beginRecord(make([]byte, 0, max(size, min(f.upcoming, maxRecord))))})
		n++
	}
	r := &f.records[n-1]
	r.body = appendOp(r.body, &o)
	f.ops, f.recordOf, f.upcoming = append(f.ops, o), append(f.recordOf, n-1), max(f.upcoming-size, 0)
}

func opBytes(o *op) int {
	size := 64 + len(o.group)
	for _, e := range o.entries {
		size += 8 + len(e.GetData())
	}
	if o.snapshot != nil {
		size += len(o.snapshot.Peers) + 1024
	}
	return size
}

// seal computes the checksums of the records for their place in the file.
func (f *recordBatch) seal(segment, first uint64) {
	f.segment, f.first = segment, first
	for i := range f.records {
		sealRecord(f.records[i].body, segment, first+uint64(i))
	}
	for i := range f.ops {
		f.ops[i].at.segment, f.ops[i].at.seq = segment, first+uint64(f.recordOf[i])
	}
}
