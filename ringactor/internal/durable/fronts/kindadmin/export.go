package kindadmin

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/pacing/fanout"
	"github.com/hupe1980/rivven-cluster/internal/text/textfile"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/fronts/kindclient"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

const (
	maxImportKeys = 1000
	// maxRecordBytes limits one encoded line of an import, so that it fits into a request to a partition.
	maxRecordBytes = 2*durable.MaxMessage - 1<<10
	// importBytes is the size of a request to a partition, unless one record is larger.
	importBytes = 128 << 10
	// wholeImportBytes is the size up to which an import for a single partition is sent as one request. The client
	// never sends more at once.
	wholeImportBytes = 1 << 20
)

// Export returns the next page of states, items and reminders of the keys with a prefix, partition by partition.
func (k Kind) Export(ctx context.Context, prefix, cursor string) (*Exported, error) {
	at, err := k.bookmarkOf(cursor)
	if err = cmp.Or(err, checkText("prefix", prefix)); err != nil {
		return nil, err
	}
	out, size := &Exported{Lines: []Line{}}, 0
	for n := 0; n < pageRequests && at != nil && size < pageBytes; n++ {
		page, err := askAt(ctx, &k, at, func(from *protocol.Bookmark) (*protocol.ExportPage, error) {
			return kindclient.Read[*protocol.ExportPage](ctx, k.reach, from.Partition, &protocol.ExportKeys{Prefix: prefix, From: from})
		})
		if err != nil {
			return nil, err
		}
		out.Lines = append(out.Lines, listOf(page.GetRecords(), lineOf)...)
		size += proto.Size(page)
		at = k.advance(at, page.GetNext())
	}
	out.Next = cursorOf(at)
	return out, nil
}

// pass says whether the partitions are to check the lines of an import, or to store them.
type pass int

const (
	checking pass = iota
	storing
	// checkingWhole is for an import whose lines all belong to one partition. No other partition can
	// refuse a line then, so the leader may store the lines as soon as it has checked them.
	checkingWhole
)

// share is the part of an import for one partition.
type share struct {
	records []*protocol.KeyRecord
	lines   []int // the line number of each record
	bytes   int   // the size of the records

	stored  bool // the leader has stored the records right after it checked them
	done    int  // records that were stored or skipped
	beyond  int  // records that were stored after an earlier record had failed
	skipped []int
	failure *partition.Error // why records[done] has failed

	unknownFields []UnknownField
}

// Import stores keys from JSON Lines. first is the line number at which text begins, and existing says what to do with
// a key that exists: refuse, skip or overwrite. It checks all lines before it stores any, and with check it stores
// none. An error names its line, and says whether other lines were stored.
func (k Kind) Import(ctx context.Context, text []byte, first int, existing string, check bool) (*Imported, error) {
	rule := protocol.ImportKeys_Existing(slices.Index([]string{"refuse", "skip", "overwrite"}, cmp.Or(existing, "refuse")))
	if rule < 0 {
		return nil, invalid("existing is %.50q, want refuse, skip or overwrite", existing)
	}
	shares, err := k.split(text, first)
	if err != nil {
		return nil, withProgress(errorOf(err), 0, first)
	}
	p := checking
	if !check && len(shares) == 1 && shares[0].bytes <= wholeImportBytes {
		p = checkingWhole
	}
	out, stored, failure := k.importAll(ctx, shares, rule, p)
	if failure == nil && !check && !stored {
		checked := out
		out, stored, failure = k.importAll(ctx, shares, rule, storing)
		out.UnknownFields = checked.UnknownFields
	}
	switch {
	case failure == nil:
		return out, nil
	case stored:
		return nil, withProgress(failure, out.Imported, first)
	}
	return nil, withProgress(failure, 0, first)
}

// withProgress adds to a failure how many lines of its request were stored.
func withProgress(failure *partition.Error, stored, first int) error {
	switch {
	case failure.Code == partition.CodeUnknownOutcome:
		failure.Message += fmt.Sprintf("; it is unknown which lines from line %d on are imported", first)
	case stored == 0:
		failure.Message += fmt.Sprintf("; no line from line %d on is imported", first)
	default:
		failure.Message += fmt.Sprintf("; %d other lines from line %d on are imported", stored, first)
		if slices.Contains([]partition.Code{partition.CodeNoLeader, partition.CodeUnavailable, partition.CodeBusy}, failure.Code) && !errors.Is(failure, partition.ErrOverBudget) {
			failure.Code = partition.CodeUnknownOutcome // otherwise the client would repeat the import at the next node
		}
	}
	return failure
}

// split parses the lines of an import, and groups them by partition. number is the line number at which text begins.
func (k Kind) split(text []byte, number int) ([]share, error) {
	partitions := k.reach.All()
	shares, seen := make([]share, len(partitions)), map[string]int{}
	number--
	for line := range bytes.Lines(text) {
		number++
		if line = bytes.TrimSpace(textfile.TrimMark(line)); len(line) == 0 {
			continue
		}
		record, err := parseLine(line)
		if err != nil {
			return nil, invalid("line %d: %v", number, err)
		}
		switch earlier, twice := seen[record.Key]; {
		case twice && record.Continues:
			return nil, invalid("line %d: it continues line %d, and so must be in a later request", number, earlier)
		case twice:
			return nil, invalid("line %d: key %.100q is in line %d too", number, record.Key, earlier)
		case len(seen) == maxImportKeys:
			return nil, failf(partition.CodeTooLarge, "line %d: a request may have %d keys", number, maxImportKeys)
		case record.SizeVT() > maxRecordBytes:
			return nil, failf(partition.CodeTooLarge, "line %d: it has %d bytes of data, allowed are %d: a state may have %d bytes, so write it as base64 if only its JSON is larger", number, record.SizeVT(), maxRecordBytes, durable.MaxState)
		}
		seen[record.Key] = number
		i, _ := slices.BinarySearch(partitions, k.reach.Of(record.Key))
		s := &shares[i]
		s.records, s.lines = append(s.records, record), append(s.lines, number)
		s.bytes += record.SizeVT()
	}
	return slices.DeleteFunc(shares, func(s share) bool { return len(s.records) == 0 }), nil
}

// importAll runs one pass of an import in all partitions. It returns the totals, whether the pass stored lines or only
// checked them, and the failure of the earliest line that has failed.
func (k Kind) importAll(ctx context.Context, shares []share, rule protocol.ImportKeys_Existing, p pass) (_ *Imported, stored bool, _ *partition.Error) {
	shares = slices.Clone(shares)
	fanout.Wait(len(shares), atOnce, func(i int) error {
		k.importShare(ctx, &shares[i], rule, p)
		if rule == protocol.ImportKeys_EXISTING_OVERWRITE {
			k.overwriteRest(ctx, &shares[i])
		}
		return nil
	})
	stored = p == storing || p == checkingWhole && shares[0].stored
	out, unknown := &Imported{SkippedLines: []int{}}, false
	var failed *share
	for i, s := range shares {
		out.Imported += s.done + s.beyond - len(s.skipped)
		out.SkippedLines = append(out.SkippedLines, s.skipped...)
		if s.failure != nil && (failed == nil || s.lines[s.done] < failed.lines[failed.done]) {
			failed = &shares[i]
		}
		unknown = unknown || s.failure != nil && s.failure.Code == partition.CodeUnknownOutcome
	}
	slices.Sort(out.SkippedLines)
	addUnknownFields(out, shares)
	if failed == nil {
		return out, stored, nil
	}
	failure := *failed.failure
	failure.Message = fmt.Sprintf("line %d: %s", failed.lines[failed.done], failure.Message)
	if unknown {
		failure.Code = partition.CodeUnknownOutcome
	}
	return out, stored, &failure
}

func (k Kind) importShare(ctx context.Context, s *share, rule protocol.ImportKeys_Existing, p pass) {
	limit := importBytes
	if p == checkingWhole {
		limit = wholeImportBytes
	}
	for s.done < len(s.records) && s.failure == nil {
		rest, n := s.records[s.done:], 0
		answer, err := kindclient.Retry(ctx, &k.reach, func() (*protocol.ImportedKeys, error) {
			index, size := k.reach.Of(rest[0].Key), rest[0].SizeVT() // after a split, the records belong to several partitions
			for n = 1; n < len(rest) && size+rest[n].SizeVT() <= limit && k.reach.Of(rest[n].Key) == index; n++ {
				size += rest[n].SizeVT()
			}
			m := &protocol.ImportKeys{Records: rest[:n], Existing: rule, Check: p != storing, ThenStore: p == checkingWhole && n == len(s.records)}
			if m.Check && !m.ThenStore {
				return kindclient.Read[*protocol.ImportedKeys](ctx, k.reach, index, m)
			}
			return kindclient.Change[*protocol.ImportedKeys](ctx, k.reach, index, m)
		})
		if err != nil {
			s.failure = errorOf(err)
			return
		}
		s.stored = s.stored || answer.GetStored()
		s.noteUnknownFields(answer, n)
		for _, i := range answer.GetSkipped() {
			s.skipped = append(s.skipped, s.lines[s.done+min(int(i), n-1)])
		}
		if s.done += min(int(answer.GetDone()), n); int(answer.GetDone()) < n {
			s.failure = failureOf(answer)
		}
		if s.failure != nil && needsKey(s.failure) {
			k.importByKey(ctx, s, rule)
			p, limit = storing, importBytes
		}
	}
}

// overwriteRest continues an import past the records that failed because a unique index is still being filled, since
// the fill may be waiting for a later record to be overwritten. s keeps its first failure, unless a later record fails
// for another reason.
func (k Kind) overwriteRest(ctx context.Context, s *share) {
	first, failure, passed := s.done, s.failure, 0
	for s.failure != nil && s.failure.Reason == protocol.ReasonIndexFilling && s.failure.Code == partition.CodeUnavailable {
		passed++
		s.done, s.beyond, s.failure = s.done+1, -passed, nil // done also counts the failed records, so beyond subtracts them
		k.importShare(ctx, s, protocol.ImportKeys_EXISTING_OVERWRITE, storing)
	}
	if s.failure == nil {
		s.done, s.beyond, s.failure = first, s.beyond+s.done-first, failure
	}
}

func failureOf(answer *protocol.ImportedKeys) *partition.Error {
	return &partition.Error{Code: partition.Code(answer.GetCode()), Reason: answer.GetReason(), Message: answer.GetText()}
}

// errorOf converts an error of package kindclient to a *partition.Error with a fitting code.
func errorOf(err error) *partition.Error {
	if known, ok := errors.AsType[*partition.Error](err); ok {
		return known
	}
	if errors.Is(err, partition.ErrUnavailable) {
		return &partition.Error{Code: partition.CodeUnavailable, Message: err.Error()}
	}
	return &partition.Error{Code: partition.CodeUnknownOutcome, Message: err.Error()}
}
