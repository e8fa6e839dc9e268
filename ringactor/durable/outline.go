package durable

import (
	"bufio"
	"io"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/effects"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/records"
)

// Outline returns a machine that follows only the share of a partition, so it needs little memory
// for a state of any size. It restores a snapshot or the head of a checkpoint. After that, with the
// index 0, and after each entry that applies, it calls note with a state that has no records, and
// the time of the last entry. used says whether the real one has had states, items or reminders.
func (*machine) Outline(note func(index uint64, s State, timeMs int64, used bool)) consensus.Machine {
	return &outline{machine: machine{replica: &Replica{}}, note: note}
}

// outline keeps the share, and what decides whether an entry applies: the id of the last one, and
// the holds, which change that id.
type outline struct {
	machine machine
	used    bool
	note    func(index uint64, s State, timeMs int64, used bool)
}

func (o *outline) Apply(e consensus.Entry) (proto.Message, error) {
	entry, _ := e.Command.(*Entry)
	if entry != nil {
		bare := &Entry{Id: entry.GetId(), Base: entry.GetBase(), Term: entry.GetTerm(), TimeMs: entry.GetTimeMs(), Share: entry.GetShare()}
		for _, c := range entry.GetEffects() {
			if c.GetEndHold() != 0 {
				bare.Effects = append(bare.Effects, c)
			}
		}
		e.Command = bare
	}
	result, err := o.machine.Apply(e)
	if err == nil && entry != nil {
		o.used = o.used || len(entry.GetKeys())+len(entry.GetAdded())+len(entry.GetItems()) > 0
		o.note(e.Index, o.machine.state, o.machine.state.timeMs, o.used)
	}
	return result, err
}

func (o *outline) Restore(r io.Reader) error {
	buffered, magic, version := bufio.NewReader(r), snapshotMagic, uint32(snapshotVersionNewest)
	if start, _ := buffered.Peek(len(headMagic)); string(start) == headMagic { // the next read repeats an error
		magic, version = headMagic, headVersion
	}
	in, err := records.NewReader(buffered, magic, version, maxRecord)
	s := State{effects: &effects.State{}}
	for err == nil {
		var kind byte
		var payload []byte
		switch kind, payload, err = in.Next(); {
		case err != nil:
		case effects.IsHold(kind):
			err = s.effects.Load(kind, payload)
		case kind == kindEnd:
			return records.Load(payload, &SnapshotEnd{}, func(end *SnapshotEnd) {
				s.last, s.timeMs, s.share = end.GetLast(), end.GetTimeMs(), end.GetShare()
				o.machine.state, o.used = s, end.GetKeys()+end.GetReminders() > 0 || end.GetItems() != nil
				o.note(0, s, s.timeMs, o.used)
			})
		}
	}
	return err
}

func (o *outline) Query(request proto.Message) (proto.Message, error) {
	return o.machine.Query(request)
}

func (o *outline) Snapshot() (io.WriterTo, error) { return o.machine.Snapshot() }
