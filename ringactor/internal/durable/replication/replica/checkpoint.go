package replica

import (
	"bytes"
	"io"
	"math"
	"slices"

	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/records"
)

// importBytes is how many bytes of records Import loads from a snapshot before it writes them to the disk.
const importBytes = 1 << 20

var (
	_ stored.Machine  = (*machine)(nil)
	_ stored.Expander = (*machine)(nil)
	_ stored.Exporter = (*machine)(nil)
)

// head encodes the header of a checkpoint: the resident records, the sums and counters, and all else that isn't in a
// table on disk.
func (s *State) head() []byte {
	tx, format := &s.tables, uint32(headFirst)
	if tx.Totals() != nil {
		format = headPlain
	}
	var head bytes.Buffer
	out := records.NewWriter(&head, headMagic, format)
	tx.WriteResident(out)
	for _, x := range kindOfSums {
		sum := tx.Sum(x.family)
		if x.optional && sum.Bytes == 0 {
			continue
		}
		encoded := records.AppendNumbers(nil, sum.Digest, uint64(sum.Bytes))
		for _, c := range x.counters {
			encoded = records.AppendNumbers(encoded, c.Get(tx))
		}
		if x.family == store.Keys {
			encoded = append(encoded, tx.Counts()...)
		}
		out.WriteEncoded(x.kind, encoded)
	}
	_, _ = out.Close(s.end()) // writing to a buffer can't fail
	return head.Bytes()
}

// openState returns the state of a checkpoint. It reads none of the tables.
func openState(base *stored.Version, head []byte) (State, error) {
	in, err := records.NewReader(bytes.NewReader(head), headMagic, headNewest, min(len(head), math.MaxInt32))
	if err != nil {
		return State{}, err
	}
	return read(in, func(s *State, kind byte, payload []byte) error {
		i := slices.IndexFunc(kindOfSums, func(x sums) bool { return x.kind == kind })
		if i < 0 {
			return s.tables.LoadResident(kind, payload)
		}
		counts, err := kindOfSums[i].load(&s.tables, payload)
		if err != nil || kindOfSums[i].family != store.Keys {
			return err
		}
		return s.tables.Open(base, counts)
	})
}

// load restores a family's digest, size and counters from a record in a checkpoint's head, and returns the rest of the
// record. It overwrites what loading the resident records has added.
func (x sums) load(tx *store.Tx, payload []byte) (rest []byte, err error) {
	var digest, size uint64
	rest, err = records.Numbers(payload, &digest, &size)
	tx.SetSum(x.family, store.Sum{Digest: digest, Bytes: int64(size)})
	for i := 0; i < len(x.counters) && err == nil; i++ {
		var n uint64
		rest, err = records.Numbers(rest, &n)
		x.counters[i].Set(tx, n)
	}
	return rest, err
}

func (m *machine) Open(base *stored.Version, head []byte) error {
	s, err := openState(base, head)
	if err == nil {
		m.publish(m.onNewFooting(s))
	}
	return err
}

func (*machine) Import(snapshot io.Reader, write func(stored.Changes) (*stored.Version, error)) (head []byte, err error) {
	flush := func(s *State) error {
		base, err := write(s.tables.Freeze())
		s.tables.Rebase(base)
		return err
	}
	flushedAt := int64(0)
	s, err := readSnapshot(snapshot, func(s *State) error {
		if s.Bytes() < flushedAt+importBytes {
			return nil
		}
		flushedAt = s.Bytes()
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
	changes, m.patchedBytes = s.tables.Freeze(), 0
	m.store(m.onNewFooting(s))
	return s.head(), changes
}

func (m *machine) Rebase(base *stored.Version) {
	s := m.state
	s.tables.Rebase(base)
	m.store(m.onNewFooting(s))
}

func (m *machine) Unwritten() (bytes uint64, changes int) {
	bytes, changes = m.state.tables.Unwritten()
	return bytes, changes + int(m.patchedBytes/patchedBytesPerChange)
}
