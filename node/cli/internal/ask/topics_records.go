package ask

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

// recordPrinter prints records as lines of text, as lines of JSON, or as bare values.
type recordPrinter struct {
	*command.Program
	onlyValues bool
	// leftOut counts the records that onlyValues has no way to mark.
	leftOut int
	// values is a buffer.
	values []byte
}

func (p *recordPrinter) printAll(records []client.Record) error {
	if !p.onlyValues {
		return command.PrintLines(p.Program, records, p.lineOf)
	}
	values := p.values[:0]
	for i := range records {
		switch r := &records[i]; {
		case r.Tombstone || !isCommitted(r.Transaction):
			p.leftOut++
		case r.Value != nil:
			values = append(append(values, *r.Value...), '\n')
		default:
			values = append(append(values, r.ValueBase64...), '\n')
		}
	}
	p.values = values
	return p.PrintData(values)
}

func isCommitted(fate client.RecordFate) bool { return fate == "" || fate == client.FateCommitted }

// lineOf puts the marks before the key, so that a long value doesn't push them out of sight.
func (p *recordPrinter) lineOf(r *client.Record) string {
	var line strings.Builder
	fmt.Fprintf(&line, "%s  %d/%d", r.Time.Format("2006-01-02T15:04:05.000Z07:00"), r.Partition, r.Offset)
	mark := func(text string) {
		line.WriteString(" " + command.Cell{Text: "[" + text + "]", Color: command.Yellow}.Paint(p.Color))
	}
	if r.Tombstone {
		mark("tombstone")
	}
	if !isCommitted(r.Transaction) {
		mark(string(r.Transaction) + " transaction")
	}
	if r.Cut {
		mark("cut, value of " + plural.Bytes(int64(r.ValueSize)))
	}
	fmt.Fprintf(&line, "  %s  %s", shownName(r.KeyBytes()), shownBytes(r.ValueBytes()))
	for _, h := range r.Headers {
		fmt.Fprintf(&line, "\n    %s: %s", shownName(h.KeyBytes()), shownBytes(h.ValueBytes()))
	}
	return line.String()
}

// shownName quotes a key or a header's name that would look like another, because it begins or ends with a blank or
// contains an invisible character.
func shownName(b []byte) string {
	isInvisible := func(r rune) bool { return unicode.Is(unicode.Cf, r) && !unicode.Is(unicode.Bidi_Control, r) }
	if name := string(b); name != strings.TrimSpace(name) || strings.ContainsFunc(name, isInvisible) {
		return strconv.Quote(name)
	}
	return shownBytes(b)
}

func shownBytes(b []byte) string {
	switch {
	case b == nil:
		return "-"
	case len(b) == 0:
		return `""`
	}
	return command.Escape(string(b))
}

func (p *recordPrinter) reportLeftOut() {
	if p.leftOut > 0 {
		p.warn("--values has left out %s: tombstones, or not committed", plural.Of(p.leftOut, "record"))
	}
}

func (p *recordPrinter) warn(format string, args ...any) {
	_, _ = fmt.Fprintln(p.Err, "warning:", command.Escape(fmt.Sprintf(format, args...))) // the read goes on without it
}

// note prints nothing with -o json, because programs read an error from the standard error.
func (p *recordPrinter) note(format string, args ...any) {
	if p.Output == command.FormatTable {
		_, _ = fmt.Fprintf(p.Err, format+"\n", args...) // the result doesn't depend on it
	}
}
