package applier

import (
	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/disk/prefetch"
	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
)

const (
	// fetchWidth is more than a leader has, so that a follower with an equal disk catches up.
	fetchWidth = 128
	// The applier looks at no further entry while it has so many entries or reads ahead. The pages
	// must still be in a cache when their entry is applied.
	aheadEntries = 256
	aheadReads   = 1024
)

// ahead fetches the records that the next entries will read. A leader has read them for its turns. A
// follower has not, and with one read at a time it would fall ever further behind.
type ahead struct {
	pool prefetch.Pool
	// entries correspond to the first entries in the applier's queue, across its batches.
	entries []*upcoming
	reads   int // of these entries
}

// upcoming is an entry that the applier has looked at.
type upcoming struct {
	command proto.Message // nil if it wasn't decoded
	reads   int
	missing int // reads that have not ended
}

// lookAhead starts the reads of further entries in the queue.
func (a *applier) lookAhead(ctx actor.Context) {
	machine, ok := a.machine.(prefetch.Machine)
	if !ok || a.checkpoints.base == nil {
		return
	}
	seen := len(a.ahead.entries)
	for _, m := range a.queue {
		switch m := m.(type) {
		case *Begin, *Restore: // later entries are for another state
			return
		case *Batch:
			for _, e := range m.Entries[min(seen, len(m.Entries)):] {
				if !a.accepts(m.Instance) || len(a.ahead.entries) >= aheadEntries || a.ahead.reads >= aheadReads {
					return
				}
				a.ahead.add(ctx, machine, a.commandOfPeer(e))
			}
			seen = max(seen-len(m.Entries), 0)
		}
	}
}

// commandOfPeer returns the command of an entry that another instance has proposed, and otherwise nil.
// Errors are reported when the entry is applied.
func (a *applier) commandOfPeer(e *raftpb.Entry) proto.Message {
	if e.GetType() != raftpb.EntryNormal || len(e.GetData()) == 0 {
		return nil
	}
	entry, err := wire.DecodeEntry(e.GetData())
	if err != nil || entry.Format != wire.EntryFormat || !entry.HasCommand || entry.Origin == a.instance {
		return nil
	}
	command, err := a.decode(entry.Command)
	if err != nil {
		return nil
	}
	return command
}

func (h *ahead) add(ctx actor.Context, machine prefetch.Machine, command proto.Message) {
	u := &upcoming{command: command}
	if h.entries = append(h.entries, u); command == nil {
		return
	}
	ended := func() { u.missing-- }
	_ = stored.Catch(func() { // applying the entry meets the fault again
		for _, read := range machine.ColdReads(command) {
			u.reads, u.missing = u.reads+1, u.missing+1
			h.pool.Add(ctx, read, ended)
		}
	})
	h.reads += u.reads
}

// waits reports whether the next entry has reads that have not ended.
func (h *ahead) waits() bool { return len(h.entries) > 0 && h.entries[0].missing > 0 }

// pop forgets the next entry, and returns its command if that was decoded.
func (h *ahead) pop() proto.Message {
	if len(h.entries) == 0 {
		return nil
	}
	u := h.entries[0]
	h.entries[0], h.entries = nil, h.entries[1:]
	h.reads -= u.reads
	return u.command
}

// forget is called when the entries in the queue will not be applied.
func (h *ahead) forget() {
	h.pool.Clear()
	h.entries, h.reads = nil, 0
}
