package ask

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/text/spelling"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

const (
	// newestRecords is the default limit of a read from the newest record, and tailRecords is how many of them --follow
	// prints first.
	newestRecords, tailRecords = 20, 10
	// followPause keeps a busy log from filling the audit stream, and retryPause lies between two attempts.
	followPause, retryPause = 200 * time.Millisecond, time.Second
	// usualTransaction is how long --follow waits for a transaction without a warning.
	usualTransaction = 5 * time.Second
)

const readHelp = `Print the records of a log, with all its partitions merged by time. On a
terminal, or with --limit, it begins with the newest record and goes back. A
pipe or a file gets all records, oldest first. With --from or --offset it goes
forward, and --follow then waits for more. Tombstones are marked, and so are the
records of open, aborted and lost transactions.

Keys and values are cut at 4 KiB unless you add --whole. -o json prints one
whole record on each line, with base64 for bytes that aren't text. --values
prints only the values, unchanged if the output is no terminal, and leaves out
tombstones and all that isn't committed. Going forward, it stops in each
partition before the first open or lost record, and --follow waits there.

A read that leaves out or stops before some records fails, and names them. A
search that reaches --max-bytes also names the cursor from which you can go on.
The token needs the right to consume the topic.`

// readOptions are the flags of "topics read".
type readOptions struct {
	from, search, in, cursor, maxBytes string
	offset                             uint64
	partition                          uint32
	limit                              int
	exact, tombstones                  bool
	follow, whole, values              bool
}

func (a topicCommands) read(o *command.Connection) *cobra.Command {
	c := &cobra.Command{
		Use: "read NAME", Short: "Print, search or follow the records of a log", Long: readHelp,
		Args: cobra.ExactArgs(1), ValidArgsFunction: o.CompleteTopics, SuggestFor: []string{"consume", "tail", "search"},
	}
	var r readOptions
	flags := c.Flags()
	flags.StringVar(&r.from, "from", "", "begin at a `PLACE`: newest, oldest, end, a time such\nas 2026-12-24T18:00Z, or an age such as 15m")
	flags.Uint64Var(&r.offset, "offset", 0, "begin at this offset of one partition")
	flags.Uint32Var(&r.partition, "partition", 0, "read only this partition")
	flags.StringVar(&r.cursor, "cursor", "", "go on where an earlier command has stopped")
	flags.BoolVarP(&r.follow, "follow", "f", false, "wait for new records until Ctrl-C")
	flags.IntVar(&r.limit, "limit", 0, "stop after so many records; default 20 going back\nfrom the newest, and otherwise all")
	flags.StringVar(&r.search, "search", "", "only records that contain this `TEXT`, in any case")
	flags.StringVar(&r.in, "in", "", "search only one `PART`: key, value or headers")
	flags.BoolVar(&r.exact, "exact", false, "the text is the whole key or value, with its case")
	flags.BoolVar(&r.tombstones, "tombstones", false, "only tombstones")
	flags.StringVar(&r.maxBytes, "max-bytes", "1GiB", "the `SIZE` of the records after which a search stops")
	flags.BoolVar(&r.whole, "whole", false, "don't cut large records")
	flags.BoolVar(&r.values, "values", false, "print only the values, one on each line")
	c.RunE = o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
		reader := &recordReader{printer: recordPrinter{Program: a.Program, onlyValues: r.values}, client: c, topic: args[0]}
		if err := reader.configure(r, flags); err != nil {
			return err
		}
		return reader.run(ctx, r.follow)
	})
	return c
}

// query translates the flags that select records.
func (r readOptions) query(flags *pflag.FlagSet) (q client.RecordQuery, _ error) {
	switch {
	case r.from != "" && flags.Changed("offset"):
		return q, command.Usage("give at most one of --from and --offset")
	case r.search == "" && (r.in != "" || r.exact):
		return q, command.Usage("--in and --exact need --search")
	}
	q.Cursor = r.cursor
	if flags.Changed("partition") {
		q.Partition = &r.partition
	}
	if r.search != "" || r.tombstones {
		q.Search = &client.RecordSearch{
			TextBase64: []byte(r.search), // a shell can pass bytes that aren't UTF-8
			In:         client.RecordPart(r.in),
			Exact:      r.exact,
			IgnoreCase: !r.exact,
			Tombstones: r.tombstones,
		}
	}
	switch start := client.RecordStart(r.from); {
	case flags.Changed("offset"):
		q.Offset = &r.offset
	case start == "":
		q.From = client.FromNewest
	case start == client.FromNewest, start == client.FromOldest, start == client.FromEnd:
		q.From = start
	default:
		at, err := spelling.LocalTime(r.from, time.Now())
		if err != nil {
			return q, command.Usage(
				"--from is %.50q, want newest, oldest, end, a time such as 2026-12-24T18:00Z, or an age such as 15m", r.from)
		}
		q.Time = &at
	}
	return q, nil
}

// recordReader asks for one page after the other.
type recordReader struct {
	printer recordPrinter
	client  *client.Client
	topic   string
	query   client.RecordQuery
	// left is how many records may still be printed.
	left              int
	scanned, maxBytes int64
	hasAnswer         bool
	hasRecords        bool
	// lacks is set once a partition has been left out, and gap once the read has passed or stopped before some offsets.
	lacks, gap error
	// waits has the partitions in which the read stands still.
	waits map[uint32]partitionWait
}

func (r *recordReader) configure(o readOptions, flags *pflag.FlagSet) (err error) {
	isJSON := r.printer.Output == command.FormatJSON
	if r.maxBytes, err = spelling.Size(o.maxBytes); err != nil || r.maxBytes < 1 {
		return command.Usage("--max-bytes is %.50q, want a size such as 10GB", o.maxBytes)
	}
	if r.query, err = o.query(flags); err != nil {
		return err
	}
	if r.query.From == client.FromNewest && o.from == "" && o.limit == 0 && !o.follow && !command.IsTerminal(r.printer.Out) {
		r.query.From = client.FromOldest // a program would take the newest page for the whole topic
	}
	r.query.Whole = o.whole || o.values || isJSON
	r.query.StopAtOpen = o.values
	switch {
	case o.values && isJSON:
		return command.Usage("give at most one of --values and -o json")
	case flags.Changed("limit") && o.limit < 1:
		return command.Usage("--limit is %d, want at least 1", o.limit)
	case o.limit > 0:
		r.left = o.limit
	case r.query.From == client.FromNewest && !o.follow:
		r.left = newestRecords
	default:
		r.left = math.MaxInt
	}
	return nil
}

func (r *recordReader) run(ctx context.Context, follows bool) error {
	defer r.printer.reportLeftOut()
	if !follows {
		return r.readOnce(ctx)
	}
	err := r.follow(ctx)
	if ctx.Err() != nil { // Ctrl-C is the usual way to stop
		return nil
	}
	return err
}

// next returns the next page, with at most so many records. Once the read has begun, it waits for a node that is busy.
// A read that follows also waits through an outage.
func (r *recordReader) next(ctx context.Context, limit int) (*client.RecordPage, error) {
	r.query.Limit = min(limit, client.MaxRecords)
	page, err := r.client.ReadRecords(ctx, r.topic, r.query)
	for attempt := 0; r.hasAnswer && (errors.Is(err, client.CodeBusy) || r.query.WaitMs > 0 && isOutage(err)); attempt++ {
		if attempt == 0 {
			r.printer.warn("trying again, because %v", err)
		}
		if live.Sleep(ctx, nil, retryPause) != nil {
			break
		}
		page, err = r.client.ReadRecords(ctx, r.topic, r.query)
	}
	if err != nil {
		return nil, err
	}
	r.hasAnswer = true
	r.query.Cursor = page.Next
	r.scanned += page.ScannedBytes
	r.reportWaits(page.Skipped)
	for _, gap := range page.Skipped {
		switch {
		case gap.Waiting:
		case gap.Replaced:
			r.printer.warn("partition %d is read again from offset %d: %s", gap.Partition, gap.From, gap.Why)
		case gap.Unavailable:
			r.lacks = unavailable("partition %d is left out: %s", gap.Partition, gap.Why)
			r.printer.warn("%v", r.lacks)
		default:
			r.noteGap("partition %d lacks %s: %s", gap.Partition, plural.Offsets(gap.From, gap.To), gap.Why)
		}
	}
	return page, nil
}

// noteGap warns of records that aren't printed. A read that doesn't follow the log fails with the first such warning.
func (r *recordReader) noteGap(format string, args ...any) {
	r.printer.warn(format, args...)
	if r.gap == nil {
		r.gap = fmt.Errorf("the output is incomplete: "+format, args...)
	}
}

// partitionWait is a stay of the read at one offset of a partition.
type partitionWait struct {
	offset     uint64
	since      time.Time
	isReported bool
}

// reportWaits warns once of each partition that stands still, although every page names it, and tells when it goes on.
func (r *recordReader) reportWaits(skipped []client.SkippedRecords) {
	waits := map[uint32]partitionWait{}
	for _, s := range skipped {
		if !s.Waiting {
			continue
		}
		w, isKnown := r.waits[s.Partition]
		if !isKnown || w.offset != s.From {
			w = partitionWait{offset: s.From, since: time.Now()}
		}
		switch {
		case w.isReported:
		case r.query.WaitMs == 0:
			r.noteGap("partition %d is read only up to offset %d: %s", s.Partition, s.From, s.Why)
			w.isReported = true
		case s.Unavailable || time.Since(w.since) >= usualTransaction:
			r.printer.warn("partition %d waits at offset %d: %s", s.Partition, s.From, s.Why)
			w.isReported = true
		}
		waits[s.Partition] = w
	}
	for _, number := range slices.Sorted(maps.Keys(r.waits)) {
		if r.query.WaitMs > 0 && r.waits[number].isReported && !waits[number].isReported {
			r.printer.note("partition %d goes on", number)
		}
	}
	r.waits = waits
}

func isOutage(err error) bool {
	codes := []client.Code{
		client.CodeUnreachable, client.CodeUnavailable, client.CodeNotLeader, client.CodeShuttingDown, client.CodeTimeout,
	}
	return slices.ContainsFunc(codes, func(code client.Code) bool { return errors.Is(err, code) })
}

func (r *recordReader) print(records []client.Record) error {
	r.left -= len(records)
	r.hasRecords = r.hasRecords || len(records) > 0
	return r.printer.printAll(records)
}

func (r *recordReader) readOnce(ctx context.Context) error {
	isSearch, progress := r.query.Search != nil, r.printer.Progress()
	for {
		page, err := r.next(ctx, r.left)
		if err == nil {
			err = r.print(page.Records)
		}
		if err != nil && ctx.Err() != nil && r.hasAnswer {
			return fmt.Errorf("%w: go on with --cursor %s", context.Cause(ctx), r.query.Cursor)
		}
		if err != nil {
			return err
		}
		share := 100 * (page.Total - page.Remaining) / max(page.Total, 1)
		switch {
		case page.Next == "":
			switch {
			case r.hasRecords || r.lacks != nil || r.gap != nil:
			case isSearch:
				r.printer.note("no record matches")
			default:
				r.printer.note("there are no records here")
			}
			return cmp.Or(r.lacks, r.gap)
		case r.left == 0:
			r.printer.note("for further records, add --cursor %s", page.Next)
			return cmp.Or(r.lacks, r.gap)
		case isSearch && r.scanned >= r.maxBytes: // a script must not take this for a search without a match
			return &client.Error{Code: client.CodeLimitExceeded, Message: fmt.Sprintf(
				"the search has stopped after %s, at %d %% of the records: raise --max-bytes, or go on with --cursor %s",
				plural.Bytes(r.scanned), share, page.Next)}
		case isSearch:
			progress("searched %s, %d %% of the records", plural.Bytes(r.scanned), share)
		}
	}
}

// follow fails at once if a partition is left out, because it would never show that partition's records.
func (r *recordReader) follow(ctx context.Context) error {
	if r.query.From == client.FromNewest && r.query.Cursor == "" {
		if r.query.Search != nil {
			r.query.From = client.FromEnd
		} else if err := r.printTail(ctx); err != nil {
			return err
		}
	}
	r.query.WaitMs = int(client.MaxRecordWait.Milliseconds())
	for r.left > 0 && r.lacks == nil {
		page, err := r.next(ctx, r.left)
		if err == nil {
			err = r.print(page.Records)
		}
		if err == nil && page.Remaining == 0 && r.left > 0 {
			err = live.Sleep(ctx, nil, followPause)
		}
		if err != nil {
			return err
		}
	}
	if r.lacks != nil {
		return unavailable("--follow can't begin while a partition is unavailable: " +
			"try again, or choose another with --partition")
	}
	return nil
}

// printTail prints the newest records in the order in which they were stored, and leaves the cursor after them.
// With --values it leaves the cursor before them instead, because only a forward read can wait for an open one.
func (r *recordReader) printTail(ctx context.Context) error {
	var tail []client.Record
	newer, wanted := "", min(tailRecords, r.left)
	for newer == "" || r.query.Cursor != "" && len(tail) < wanted {
		page, err := r.next(ctx, wanted-len(tail))
		if err != nil {
			return err
		}
		newer = cmp.Or(page.Replay, newer, page.Newer)
		tail = append(tail, page.Records...)
	}
	r.query.Cursor = newer
	if r.query.StopAtOpen {
		return nil
	}
	slices.Reverse(tail)
	return r.print(tail)
}
