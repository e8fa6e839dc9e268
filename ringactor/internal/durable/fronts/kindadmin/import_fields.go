package kindadmin

import (
	"context"
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// ImportKnown is [Kind.Import], but stores nothing if a line has a field that the kind doesn't know.
func (k Kind) ImportKnown(ctx context.Context, text []byte, first int, existing string, check bool) (*Imported, error) {
	checked, err := k.Import(ctx, text, first, existing, true)
	switch {
	case err != nil:
		return nil, err
	case len(checked.UnknownFields) > 0:
		f := checked.UnknownFields[0]
		return nil, withProgress(errorOf(invalid("line %d: the kind doesn't know the field %s", f.Line, f.Field)), 0, first)
	case check:
		return checked, nil
	}
	return k.Import(ctx, text, first, existing, false)
}

// noteUnknownFields records the unknown fields that a leader has found in the next count records, with
// their line numbers.
func (s *share) noteUnknownFields(answer *protocol.ImportedKeys, count int) {
	for _, f := range answer.GetUnknownFields() {
		s.unknownFields = append(s.unknownFields, UnknownField{Field: f.GetField(), Line: s.lines[s.done+min(int(f.GetRecord()), count-1)]})
	}
}

// addUnknownFields merges the unknown fields from all partitions. It lists each field once, in the order of the lines.
func addUnknownFields(out *Imported, shares []share) {
	var all []UnknownField
	for _, s := range shares {
		all = append(all, s.unknownFields...)
	}
	slices.SortStableFunc(all, func(a, b UnknownField) int { return a.Line - b.Line })
	seen := map[string]bool{}
	for _, f := range all {
		if !seen[f.Field] && len(seen) < protocol.MaxUnknownFields {
			seen[f.Field], out.UnknownFields = true, append(out.UnknownFields, f)
		}
	}
}
