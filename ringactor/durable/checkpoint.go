package durable

import (
	"bytes"
	"io"
	"math"
	"slices"

	"github.com/hupe1980/rivven-cluster/internal/stored"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/effects"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/records"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/table"
)

// Stored format. The head of a checkpoint has the form of a snapshot. It has the records that are
// always in memory, and the sums over all.
const (
	headMagic   = "RVDH"
	headVersion = 1
)

// importBytes is the size of the parts in which a snapshot goes to the disk.
const importBytes = 1 << 20

var (
	_ stored.Machine  = (*machine)(nil)
	_ stored.Exporter = (*machine)(nil)
)

// tables returns what a checkpoint keeps on disk. The ids are a format. States share their effects,
// so see changeTables.
func (s *State) tables() table.Set {
	return slices.Concat(table.Set{
		{ID: 1, Table: &s.keys},
		{ID: 2, Table: &s.reminders},
		{ID: 3, Table: &s.remindersOf},
		{ID: 4, Table: &s.named},
		{ID: 5, Table: &s.ids},
		{ID: 6, Table: &s.idTimes},
	}, s.effectState().Tables(), s.collections.Tables())
}

// changeTables changes the tables of the state, and of no copy of it.
func (s *State) changeTables(change func(table.Set)) {
	none := s.effects == nil
	s.effects = new(*s.effectState())
	if change(s.tables()); none {
		s.effects = nil
	}
}

func (s *State) freeze() (changes stored.Changes) {
	s.changeTables(func(all table.Set) { changes = all.Freeze() })
	return changes
}

func (s *State) rebase(base *stored.Version) {
	s.changeTables(func(all table.Set) { all.Rebase(base) })
	s.base = base
}

func (s *State) head() []byte {
	var head bytes.Buffer
	out := records.NewWriter(&head, headMagic, headVersion)
	s.writeSessions(out)
	s.effectState().WriteHead(out)
	s.collections.WriteHead(out)
	out.WriteEncoded(kindSums, append(records.AppendNumbers(nil, s.digest, uint64(s.memory), uint64(s.failing)), s.tables().Counts()...))
	_, _ = out.Close(s.end()) // a buffer takes all
	return head.Bytes()
}

// openState returns the state of a checkpoint. It reads none of the tables.
func openState(base *stored.Version, head []byte) (State, error) {
	in, err := records.NewReader(bytes.NewReader(head), headMagic, headVersion, min(len(head), math.MaxInt32))
	if err != nil {
		return State{}, err
	}
	s := State{effects: &effects.State{}, base: base}
	for {
		kind, payload, err := in.Next()
		if err != nil {
			return State{}, err
		}
		switch kind {
		case kindSession:
			err = records.Load(payload, &Session{}, s.putSession)
		case kindAnswer:
			err = records.Load(payload, &Answer{}, s.putAnswer)
		case kindSums:
			var memory, failing uint64
			if payload, err = records.Numbers(payload, &s.digest, &memory, &failing); err == nil {
				s.memory, s.failing = int64(memory), int(failing)
				err = s.tables().Open(base, payload)
			}
		case kindEnd:
			return s.finish(payload)
		default:
			var known bool
			if known, err = s.collections.LoadHead(kind, payload); !known {
				err = s.effects.LoadHead(kind, payload)
			}
		}
		if err != nil {
			return State{}, err
		}
	}
}

func (m *machine) Open(base *stored.Version, head []byte) error {
	s, err := openState(base, head)
	if err == nil {
		m.publish(s)
	}
	return err
}

func (*machine) Import(snapshot io.Reader, write func(stored.Changes) (*stored.Version, error)) (head []byte, err error) {
	flush := func(s *State) error {
		base, err := write(s.freeze())
		s.rebase(base)
		return err
	}
	flushedAt := int64(0)
	s, err := readState(snapshot, func(s *State) error {
		if s.bytes() < flushedAt+importBytes {
			return nil
		}
		flushedAt = s.bytes()
		return flush(s)
	})
	if err == nil {
		err = flush(&s)
	}
	return s.head(), err
}

func (*machine) Export(base *stored.Version, head []byte, to io.Writer) error {
	s, err := openState(base, head)
	if err == nil {
		_, err = s.WriteTo(to)
	}
	return err
}

func (m *machine) Freeze() (head []byte, changes stored.Changes) {
	s := m.state
	changes = s.freeze()
	m.store(s)
	return s.head(), changes
}

func (m *machine) Rebase(base *stored.Version) {
	s := m.state
	s.rebase(base)
	m.store(s)
}

func (m *machine) Unwritten() (bytes uint64, changes int) { return m.state.tables().Unwritten() }
