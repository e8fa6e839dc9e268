package client

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/hupe1980/rivven-cluster/internal/text/jsonsplit"
	"github.com/hupe1980/rivven-cluster/internal/text/textfile"
	"github.com/hupe1980/rivven-cluster/internal/web/adminwire"
)

const (
	// A request of an import has so many lines and bytes, unless one line is larger.
	importLines = 1000
	importBytes = 1 << 20
	// maxImportLine is the largest body that a node takes.
	maxImportLine = 4 << 20
)

// Export writes the states, items and reminders of the keys with a prefix as JSON Lines, and returns
// the number of lines. Each write has whole lines. It is no snapshot, and no backup: messages,
// activities, events and request ids are not in it.
func (d Durable) Export(ctx context.Context, w io.Writer, prefix string) (lines int, _ error) {
	for after := ""; ; {
		var page struct { // the lines stay as they are, also if a newer node has written them
			Lines []json.RawMessage `json:"lines"`
			Next  string            `json:"next"`
		}
		query := valuesOf(map[string]string{"prefix": prefix, "after": after})
		if err := d.client.do(ctx, callOf(Operations.ExportKeys().Spec, query, d.kind), &page); err != nil {
			return lines, err
		}
		var text []byte
		for _, line := range page.Lines {
			text = append(append(text, line...), '\n')
		}
		if _, err := w.Write(text); err != nil {
			return lines, err
		}
		lines += len(page.Lines)
		if after = page.Next; after == "" {
			return lines, nil
		}
	}
}

// Existing says what an import does with a line whose key has a state, items or reminders.
type Existing string

// The choices. The zero value means ExistingRefuse.
const (
	ExistingRefuse    Existing = "refuse"    // the import ends with CodeAlreadyExists
	ExistingSkip      Existing = "skip"      // the key stays as it is
	ExistingOverwrite Existing = "overwrite" // the line replaces the state, all items and all reminders
)

// ImportOptions are the options of [Durable.Import].
type ImportOptions struct {
	Existing Existing
	Check    bool // the lines are checked, and nothing is stored
}

// Imported says how far an import has got.
type Imported struct {
	Lines    int `json:"lines"`    // all lines up to this one are done
	Imported int `json:"imported"` // how many of them were stored, or would be
	Skipped  int `json:"skipped"`
}

// Import stores what [Durable.Export] has written, without turns. It sends up to 1,000 lines at
// once, which are all checked before one is stored. An error names its line, and says if lines
// behind Imported.Lines were stored.
//
// With [ExistingOverwrite], it goes on after lines that have to wait for a unique index, and fails at
// the end. The index may be waiting for a later line to replace a state that the program can't read.
func (d Durable) Import(ctx context.Context, r io.Reader, o ImportOptions) (Imported, error) {
	im := importer{kind: d, options: o}
	return im.read(ctx, r)
}

// OnUnknown says what an import does with the fields of plain Go values that the kind doesn't know.
type OnUnknown int

// The choices.
const (
	KeepUnknown   OnUnknown = iota // they are stored, and reported
	RefuseUnknown                  // the import ends with CodeInvalid
)

// UnknownField is a field that the kind doesn't know, so that no handler sees its value.
type UnknownField struct {
	Field string `json:"field"` // its quoted path, and where it is
	Line  int    `json:"line"`  // the first line that has it
}

const maxUnknownFields = 20

// ImportWith is [Durable.Import], and also returns up to 20 fields that the kind doesn't know, or refuses them.
func (d Durable) ImportWith(ctx context.Context, r io.Reader, o ImportOptions, onUnknown OnUnknown) (Imported, []UnknownField, error) {
	im := importer{kind: d, options: o, onUnknown: onUnknown}
	done, err := im.read(ctx, r)
	return done, im.unknown, err
}

func (im *importer) read(ctx context.Context, r io.Reader) (Imported, error) {
	done, err := im.sendAll(ctx, r)
	switch {
	case im.putOff == nil:
		return done, err
	case err == nil:
		err = im.putOff
	}
	return im.beforePutOff, fmt.Errorf("%w; the import went on up to line %d, without the lines that wait for a unique index: run it again once that is ready", err, done.Lines)
}

func (im *importer) sendAll(ctx context.Context, r io.Reader) (Imported, error) {
	lines := bufio.NewScanner(r)
	lines.Buffer(make([]byte, 64<<10), maxImportLine)
	for lines.Scan() {
		if err := im.add(ctx, lines.Bytes()); err != nil {
			return im.done, err
		}
	}
	if err := lines.Err(); errors.Is(err, bufio.ErrTooLong) {
		return im.done, im.refuse(CodeTooLarge, fmt.Sprintf("it has more than %d bytes", maxImportLine))
	} else if err != nil {
		return im.done, fmt.Errorf("reading line %d: %w", im.next(), err)
	}
	err := im.flush(ctx)
	return im.done, err
}

// importer collects the lines of one request.
type importer struct {
	kind    Durable
	options ImportOptions
	done    Imported
	text    []byte
	count   int // of the lines in text

	onUnknown OnUnknown
	unknown   []UnknownField

	// The last line that begins a key.
	key     string
	keyLine int
	skipped bool

	// The first request with a line that has to wait for a unique index, and what was done before it.
	putOff       error
	beforePutOff Imported
}

// goesOnAfter reports whether a request has failed only for lines that wait for a unique index, and notes that.
func (im *importer) goesOnAfter(err error) bool {
	refusal, ok := errors.AsType[*Error](err)
	if !ok || refusal.Reason != "index_filling" || im.options.Existing != ExistingOverwrite {
		return false
	}
	if im.putOff == nil {
		im.putOff, im.beforePutOff = err, im.done
	}
	im.skipped = true // the last key may not have been replaced, so nothing may be added to it
	return true
}

func (im *importer) next() int { return im.done.Lines + im.count + 1 }

// refuse ends the import at the next line. The lines that were collected before it are not sent.
func (im *importer) refuse(code Code, why string) error {
	return &Error{Code: code, Message: fmt.Sprintf("line %d: %s; no line from line %d on is imported", im.next(), why, im.done.Lines+1)}
}

// lineHead is what the client needs to know of a line.
type lineHead struct {
	key       string
	continues bool
}

// headOf ignores errors: the node says what is wrong with a line.
func headOf(line []byte) (head lineHead) {
	for name, value := range jsonsplit.Members(textfile.TrimMark(line)) {
		switch textOf(name) {
		case "key":
			head.key = textOf(value)
		case "continues":
			head.continues = string(value) == "true"
		}
	}
	return head
}

// textOf returns "" for a value that is no string.
func textOf(value []byte) string {
	if content, ok := jsonsplit.Plain(value); ok {
		return string(content)
	}
	var text string
	_ = json.Unmarshal(value, &text)
	return text
}

func (im *importer) add(ctx context.Context, line []byte) error {
	head := headOf(line)
	if head.continues && (head.key != im.key || im.keyLine == 0) {
		return im.refuse(CodeInvalid, fmt.Sprintf("it continues key %.100q, which the line before doesn't have", head.key))
	}
	if im.count > 0 && (head.continues || im.count == importLines || len(im.text)+len(line) >= importBytes) {
		if err := im.flush(ctx); err != nil {
			return err
		}
	}
	switch {
	case head.continues && im.skipped:
		im.done.Lines++
		im.done.Skipped++
		return nil
	case !head.continues && head.key != "":
		im.key, im.keyLine, im.skipped = head.key, im.next(), false
	}
	im.text = append(append(im.text, line...), '\n')
	im.count++
	return nil
}

func (im *importer) flush(ctx context.Context) error {
	query := valuesOf(map[string]string{
		"first_line": strconv.Itoa(im.done.Lines + 1), "existing": string(im.options.Existing), "check": strconv.FormatBool(im.options.Check),
	})
	if im.onUnknown == RefuseUnknown {
		query.Set("refuse_unknown", "true")
	}
	request := prepare(Operations.ImportKeys(), nil, query, im.kind.kind)
	request.upload, request.write = bytes.NewReader(im.text), !im.options.Check
	result, err := request.send(ctx, im.kind.client)
	if err != nil {
		goesOn := im.goesOnAfter(err)
		if !goesOn {
			return err
		}
		result = &adminwire.Imported{}
	}
	for _, f := range result.UnknownFields {
		if len(im.unknown) < maxUnknownFields && !slices.ContainsFunc(im.unknown, func(seen UnknownField) bool { return seen.Field == f.Field }) {
			im.unknown = append(im.unknown, UnknownField(f))
		}
	}
	im.done.Lines += im.count
	im.done.Imported += result.Imported
	im.done.Skipped += len(result.SkippedLines)
	im.skipped = im.skipped || slices.Contains(result.SkippedLines, im.keyLine)
	im.text, im.count = make([]byte, 0, len(im.text)+len(im.text)/8), 0 // the transport may still read the old buffer
	return nil
}
