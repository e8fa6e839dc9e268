package replica

import (
	"bufio"
	"io"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/backupholds"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/records"
)

// ShareView describes a keymap.Share (which keys a partition owns, and how far its split has got) to packages that
// can't import keymap.
type ShareView = interface {
	GetModulus() uint32
	GetPartition() uint32
	GetFilledBy() uint64
	GetSealedFor() uint64
	GetAttempt() uint64
}

// Outline returns a state machine that tracks only which keys the partition owns (its share), so it needs little memory
// for a state of any size. It can restore a snapshot or the head of a checkpoint. It calls note with the share and the
// time of the last entry: with index 0 after a restore, and then after each entry that applies. used says whether the
// full state has had key states, items, reminders or records of plain tables.
func (*machine) Outline(note func(index uint64, share ShareView, timeMs int64, used bool)) consensus.Machine {
	return &outline{machine: machine{replica: &Replica{}}, note: note}
}

// outline is the state machine that Outline returns. Beside the partition's share of the keys, it keeps only what
// decides whether an entry applies: the id of the last entry, and the holds of backups, which change that id.
type outline struct {
	machine machine
	used    bool
	note    func(index uint64, share ShareView, timeMs int64, used bool)
}

func (o *outline) Apply(e consensus.Entry) (proto.Message, error) {
	full, _ := e.Command.(*entry.Entry)
	if full != nil {
		bare := &entry.Entry{Id: full.GetId(), Base: full.GetBase(), Term: full.GetTerm(), TimeMs: full.GetTimeMs(), Share: full.GetShare()}
		for _, c := range full.GetEffects() {
			if c.GetEndHold() != 0 {
				bare.Effects = append(bare.Effects, c)
			}
		}
		e.Command = bare
	}
	result, err := o.machine.Apply(e)
	if err == nil && full != nil {
		o.used = o.used || len(full.GetKeys())+len(full.GetPatches())+len(full.GetAdded())+len(full.GetItems())+len(full.GetRecords()) > 0
		o.report(e.Index)
	}
	return result, err
}

func (o *outline) Restore(r io.Reader) error {
	buffered, magic, format := bufio.NewReader(r), snapshotMagic, uint32(snapshotNewest)
	if start, _ := buffered.Peek(len(headMagic)); string(start) == headMagic { // if Peek fails, the next read fails too
		magic, format = headMagic, headNewest
	}
	in, err := records.NewReader(buffered, magic, format, store.MaxRecord)
	if err != nil {
		return err
	}
	var s State
	end := &SnapshotEnd{}
	err = in.Each(end, func(kind byte, payload []byte) error {
		if kind != backupholds.Table.Kind() {
			return nil
		}
		return s.tables.Load(kind, payload)
	})
	if err != nil {
		return err
	}
	s.Last, s.TimeMs, s.Share = end.GetLast(), end.GetTimeMs(), end.GetShare()
	o.machine.state, o.used = s, end.GetKeys()+end.GetReminders() > 0 || end.GetItems() != nil || end.GetRecords() != nil
	o.report(0)
	return nil
}

func (o *outline) report(index uint64) {
	var share ShareView // a nil interface, not a nil pointer, if the partition has no share
	if s := o.machine.state.Share; s != nil {
		share = s
	}
	o.note(index, share, o.machine.state.TimeMs, o.used)
}

func (o *outline) Query(request proto.Message) (proto.Message, error) {
	return o.machine.Query(request)
}

func (o *outline) Snapshot() (io.WriterTo, error) { return o.machine.Snapshot() }
