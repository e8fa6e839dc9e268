package collections

import (
	"github.com/hupe1980/rivven-cluster/ringactor/internal/records"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/table"
)

// Stored format: the kinds of records in snapshots and digests. They continue those of package
// effects.
const (
	kindCollection = 32
	kindCleared    = 33
	kindItem       = 34
	kindSums       = 35 // only in the heads of checkpoints
)

// Tables returns what a checkpoint keeps on disk. The ids are a format, and continue those of
// package effects.
func (s *State) Tables() table.Set {
	return table.Set{{ID: 64, Table: &s.collections}, {ID: 65, Table: &s.cleared}, {ID: 66, Table: &s.items}}
}

// Totals returns what the last record of a snapshot has, nil for an empty state.
func (s *State) Totals() *Totals {
	if s.collections.Len()+s.cleared.Len()+s.items.Len() == 0 {
		return nil
	}
	return &Totals{Collections: uint64(s.collections.Len()), Cleared: uint64(s.cleared.Len()), Items: uint64(s.items.Len()), Digest: s.digest}
}

// Write adds all records to a snapshot, and reports whether they have the state's digest.
func (s *State) Write(out *records.Writer) bool {
	digest := s.collections.Write(out, kindCollection)
	digest += s.cleared.Write(out, kindCleared)
	digest += s.items.Write(out, kindItem)
	return digest == s.digest
}

// Load adds a record that Write has written. It reports false for one of another kind. Errors wrap
// records.ErrInvalid.
func (s *State) Load(kind byte, payload []byte) (known bool, _ error) {
	switch kind {
	case kindCollection:
		return true, records.Load(payload, &Collection{}, s.putCollection)
	case kindCleared:
		return true, records.Load(payload, &Collection{}, s.putCleared)
	case kindItem:
		return true, records.Load(payload, &Item{}, func(it *Item) { s.putItem(it) })
	}
	return false, nil
}

// WriteHead writes all that is not in the tables, which is nothing for an empty state.
func (s *State) WriteHead(out *records.Writer) {
	if s.Totals() != nil {
		out.WriteEncoded(kindSums, records.AppendNumbers(nil, s.digest, uint64(s.memory)))
	}
}

// LoadHead is [State.Load] for what WriteHead has written.
func (s *State) LoadHead(kind byte, payload []byte) (known bool, err error) {
	if kind != kindSums {
		return false, nil
	}
	var memory uint64
	_, err = records.Numbers(payload, &s.digest, &memory)
	s.memory = int64(memory)
	return true, err
}
