package backup

import (
	"errors"
	"strings"

	"github.com/hupe1980/rivven-cluster/internal/backups/points"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
)

// readLog returns the first entries of a range, about as many as fit in a chunk.
func readLog(store logstore.Reader, group string, r *LogRange) *Chunk {
	chunk, err := readEntries(store, group, r)
	switch {
	case errors.Is(err, logstore.ErrCompacted):
		return &Chunk{Gone: true}
	case err != nil:
		return &Chunk{Error: strings.ToValidUTF8(err.Error(), "?")}
	}
	return chunk
}

func readEntries(store logstore.Reader, group string, r *LogRange) (*Chunk, error) {
	after := r.GetAfter()
	if after.GetIndex() >= r.GetThrough() || r.GetThrough() > store.State(group).LastIndex {
		return nil, logstore.ErrUnavailable
	}
	term, err := store.Term(group, after.GetIndex())
	if err != nil {
		return nil, err
	}
	// An app may have replaced its group with another of the same name.
	same := term == after.GetTerm()
	if known, err := store.Entries(group, after.GetIndex(), after.GetIndex()+1, 0); err == nil && len(known) > 0 && after.GetSum() != 0 {
		same = same && points.PositionOf(known[0]).Sum == after.GetSum()
	}
	if !same {
		return &Chunk{Gone: true}, nil
	}
	entries, err := store.Entries(group, after.GetIndex()+1, r.GetThrough()+1, chunkBytes)
	if err != nil {
		return nil, err
	}
	last := points.PositionOf(entries[len(entries)-1])
	data, err := points.AppendEntries(nil, entries)
	return &Chunk{Data: data, Last: &Position{Index: last.Index, Term: last.Term, Sum: last.Sum}}, err
}
