package ask

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/text/textfile"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/api/strictjson"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

// maxRecordBytes is the most that one append takes, and maxInputLine fits that as JSON.
const maxRecordBytes, maxInputLine = 1 << 20, 7 << 20

// maxBusyWait is how long one request is repeated while its node is busy.
const maxBusyWait = 10 * time.Minute

const writeHelp = `Append records to a log, and print where each is stored. With VALUE or
--tombstone, that is one record. Otherwise each line of the standard input is
one, or with --whole all of it. --json reads the lines that "topics read -o
json" prints, which is also the way to write keys that aren't text.

A key chooses the partition by the topic's hash. In a compacted topic, a record
goes to the partitions that store its key already, whichever producer has put it
there. All records without a key go to one partition, so they keep their order.
A record may have 1 MiB, or the topic's max.message.bytes if that is less. The
token needs the right to produce to the topic.`

// writeOptions are the flags of "topics write".
type writeOptions struct {
	key, separator           string
	headers                  []string
	partition                uint32
	tombstone, whole, isJSON bool
	// template has what the flags say about each record.
	template client.NewRecord
	// offsets has the last offset that --json has read of each partition.
	offsets map[uint32]uint64
}

func (a topicCommands) write(o *command.Connection) *cobra.Command {
	c := &cobra.Command{
		Use: "write NAME [VALUE]", Short: "Append records to a log", Long: writeHelp,
		Args: cobra.RangeArgs(1, 2), ValidArgsFunction: o.CompleteTopics, SuggestFor: []string{"produce", "append"},
	}
	w := writeOptions{offsets: map[uint32]uint64{}}
	flags := c.Flags()
	flags.StringVar(&w.key, "key", "", "the key of all records")
	flags.StringVar(&w.separator, "key-separator", "", "each line has its key before this `TEXT`")
	flags.StringArrayVar(&w.headers, "header", nil, "add a header, as `NAME=VALUE`; may be repeated")
	flags.Uint32Var(&w.partition, "partition", 0, "write to this partition, whatever the key")
	flags.BoolVar(&w.tombstone, "tombstone", false, "write a record without a value, which deletes --key\nin a compacted topic")
	flags.BoolVar(&w.whole, "whole", false, "all of the standard input is one value")
	flags.BoolVar(&w.isJSON, "json", false, "each line is a record in JSON")
	c.RunE = o.Asking(func(ctx context.Context, api *client.Client, args []string) error {
		if flags.Changed("partition") {
			w.template.Partition = &w.partition
		}
		if err := w.check(len(args) == 2); err != nil {
			return err
		}
		writer := &recordWriter{Program: a.Program, client: api, topic: args[0]}
		switch {
		case len(args) == 2:
			return writer.send(ctx, []client.NewRecord{w.record(nil, append([]byte{}, args[1]...))})
		case w.tombstone:
			return writer.send(ctx, []client.NewRecord{w.record(nil, nil)})
		}
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		batches := newBatchQueue()
		go w.readInput(ctx, c.InOrStdin(), batches)
		return writer.sendAll(ctx, batches)
	})
	return c
}

// check also fills in the template.
func (w *writeOptions) check(hasValue bool) error {
	sources := []bool{hasValue, w.tombstone, w.whole, w.isJSON, w.separator != ""}
	switch {
	case len(slices.DeleteFunc(sources, func(isSet bool) bool { return !isSet })) > 1:
		return command.Usage("give at most one of VALUE, --tombstone, --whole, --json and --key-separator")
	case w.key != "" && (w.isJSON || w.separator != ""):
		return command.Usage("--key can't be combined with --json or --key-separator, whose lines have their own keys")
	case w.tombstone && w.key == "":
		return command.Usage("--tombstone needs --key")
	}
	for _, header := range w.headers {
		name, value, ok := bytes.Cut([]byte(header), []byte("="))
		if !ok {
			return command.Usage("--header is %.50q, want NAME=VALUE", header)
		}
		w.template.Headers = append(w.template.Headers, client.NewKeyValue(name, value))
	}
	return nil
}

func (w *writeOptions) record(key, value []byte) client.NewRecord {
	if w.key != "" {
		key = []byte(w.key)
	}
	r := w.template
	r.KeyValue = client.NewKeyValue(key, value)
	r.Tombstone = value == nil
	return r
}

// readInput runs in a goroutine of its own, so that a line is sent without waiting for the next, and Ctrl-C is heard.
func (w *writeOptions) readInput(ctx context.Context, in io.Reader, out batchQueue) {
	defer close(out)
	pass := func(r client.NewRecord, err error) bool { return out.add(ctx, r, err) && err == nil }
	if w.whole {
		value, err := io.ReadAll(io.LimitReader(in, maxRecordBytes+1)) // the node refuses a value that this has cut
		pass(w.record(nil, value), err)
		return
	}
	lines := bufio.NewScanner(textfile.NewReader(in))
	lines.Buffer(nil, maxInputLine)
	number := 1
	for ; lines.Scan(); number++ {
		if w.skips(lines.Bytes()) {
			continue
		}
		if !pass(w.parse(fmt.Sprintf("line %d", number), lines.Bytes())) {
			return
		}
	}
	if err := lines.Err(); errors.Is(err, bufio.ErrTooLong) {
		pass(client.NewRecord{}, command.Usage("line %d is too long: a record may have 1 MiB", number))
	} else if err != nil {
		pass(client.NewRecord{}, fmt.Errorf("read line %d: %w", number, err))
	}
}

// skips reports whether a line is blank and can't be a record. Without a format it is a record, with an empty value.
func (w *writeOptions) skips(line []byte) bool {
	needsText := w.isJSON || w.separator != "" && !bytes.Contains(line, []byte(w.separator))
	return needsText && len(bytes.TrimSpace(line)) == 0
}

// checkOrder refuses a record that is older than the one before it. In a compacted topic, its value would win.
func (w *writeOptions) checkOrder(where string, partition uint32, offset uint64) error {
	if last := w.offsets[partition]; offset < last {
		return command.Usage(`%s goes back from offset %d to %d in partition %d, so the copy would have the wrong order: `+
			`read the records with "--from oldest"`, where, last, offset, partition)
	}
	w.offsets[partition] = offset
	return nil
}

func (w *writeOptions) parse(where string, line []byte) (r client.NewRecord, _ error) {
	if w.separator != "" {
		key, value, ok := bytes.Cut(line, []byte(w.separator))
		if !ok {
			return r, command.Usage("%s has no %q after its key", where, w.separator)
		}
		return w.record(key, value), nil
	}
	if !w.isJSON {
		return w.record(nil, line), nil
	}
	var read struct {
		client.Record         // its place and its times don't apply to the new record
		Offset        *uint64 `json:"offset"` // nil in a line that somebody has typed
	}
	switch err := strictjson.Decode(where, line, &read); {
	case err != nil:
		return r, command.Usage("%w", err)
	case read.Cut:
		return r, command.Usage("%s is only the beginning of a record", where)
	case !isCommitted(read.Transaction):
		return r, command.Usage("%s is a record whose transaction is %.20s, and consumers would get its copy", where, read.Transaction)
	}
	if read.Offset != nil {
		if err := w.checkOrder(where, read.Partition, *read.Offset); err != nil {
			return r, err
		}
	}
	r = w.template
	r.KeyValue = read.KeyValue
	r.Headers = slices.Concat(read.Headers, r.Headers)
	r.Tombstone = read.Tombstone
	return r, nil
}

// recordWriter sends one request at a time, so records keep their order.
type recordWriter struct {
	*command.Program
	client *client.Client
	topic  string
	// keyless is the partition that the node has picked for the first record without a key.
	keyless *uint32
	written int
}

// sendAll sends whatever has been read during the request before.
func (w *recordWriter) sendAll(ctx context.Context, batches batchQueue) (err error) {
	for isOpen := true; isOpen && err == nil; {
		var batch recordBatch
		select {
		case batch, isOpen = <-batches:
		case <-ctx.Done():
			batch.err = ctx.Err()
		}
		if len(batch.records) > 0 {
			err = w.send(ctx, batch.records)
		}
		err = cmp.Or(err, batch.err)
	}
	if err != nil && w.written > 0 {
		return fmt.Errorf("%w\n%s had been stored before", err, plural.Of(w.written, "record"))
	}
	return err
}

func (w *recordWriter) send(ctx context.Context, records []client.NewRecord) error {
	isKeyless := func(r client.NewRecord) bool { return r.Partition == nil && r.Key == nil && r.KeyBase64 == nil }
	for i := range records {
		if isKeyless(records[i]) {
			records[i].Partition = w.keyless
		}
	}
	stored, err := w.write(ctx, records)
	if err != nil {
		return err
	}
	w.written += len(records)
	if i := slices.IndexFunc(records, isKeyless); i >= 0 && i < len(stored.Records) {
		w.keyless = &stored.Records[i].Partition
	}
	return command.PrintLines(w.Program, append(stored.Records, stored.Copies...), func(at *client.RecordPlace) string {
		return fmt.Sprintf("stored in partition %d at offset %d", at.Partition, at.Offset)
	})
}

// write waits for a node that is busy, as it is while it looks for the keys of a large compacted topic.
func (w *recordWriter) write(ctx context.Context, records []client.NewRecord) (*client.RecordsWritten, error) {
	report, giveUp := w.Progress(), time.Now().Add(maxBusyWait)
	for {
		stored, err := w.client.WriteRecords(ctx, w.topic, client.RecordWrite{Records: records})
		if !errors.Is(err, client.CodeBusy) || time.Now().After(giveUp) || live.Sleep(ctx, nil, retryPause) != nil {
			return stored, err
		}
		report("waiting, because %v", err)
	}
}
