package raftactor

import (
	"go.etcd.io/raft/v3/raftpb"

	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
)

// portionBytes is what RawNode hands out at once by default.
const portionBytes = 4 << 20

// portions bounds the memory of a replica that catches up. RawNode limits committed entries by their size in the log, but a few
// megabytes of patches can write gigabytes. So the group cuts the entries into portions by what they write. It hands a
// portion to the state machine only once the one before is applied, and so can wait for a checkpoint in between.
type portions struct {
	machine stored.Expander // nil if entries contain all that they write
	end     uint64          // the last index of the last full portion
	bytes   int64           // what the entries since then write
}

// cut splits a MsgStorageApply where the present portion ends. The last part keeps the responses, and rest is nil after it.
func (p *portions) cut(m *raftpb.Message) (part, rest *raftpb.Message) {
	if p.machine == nil {
		return m, nil
	}
	for i, e := range m.Entries {
		if logged, err := wire.DecodeEntry(e.GetData()); err == nil {
			p.bytes += p.machine.ExpandedBytes(logged.Command.Value)
		}
		if p.bytes < portionBytes {
			continue
		}
		p.end, p.bytes = e.GetIndex(), 0
		if i+1 < len(m.Entries) {
			return &raftpb.Message{Entries: m.Entries[:i+1]}, &raftpb.Message{Entries: m.Entries[i+1:], Responses: m.Responses}
		}
	}
	return m, nil
}
