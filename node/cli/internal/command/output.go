package command

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"golang.org/x/term"

	"github.com/hupe1980/rivven-cluster/node/client"
)

// Format is the value of -o.
type Format string

const (
	FormatTable Format = "table"
	FormatJSON  Format = "json"
)

// String, Set and Type implement pflag.Value.
func (f *Format) String() string { return string(*f) }

// Set takes table or json.
func (f *Format) Set(s string) error {
	switch Format(s) {
	case FormatTable, FormatJSON:
		*f = Format(s)
		return nil
	}
	return fmt.Errorf("want table or json")
}

// Type is the type's name in the help text.
func (*Format) Type() string { return "format" }

// Print writes a value as JSON or, depending on -o, the text that table writes.
func (a *Program) Print(value any, table func(*bytes.Buffer)) error {
	return a.print(value, "  ", table)
}

// PrintLine writes one item of a sequence: as JSON on one line or, depending on -o, as text.
func (a *Program) PrintLine(value any, text string) error {
	return a.print(value, "", func(b *bytes.Buffer) { b.WriteString(strings.TrimSuffix(text, "\n") + "\n") })
}

// PrintLines writes many values as PrintLine does, but at once. It calls text only if the output isn't JSON.
func PrintLines[T any](a *Program, values []T, text func(*T) string) error {
	var b bytes.Buffer
	for i := range values {
		if a.Output != FormatJSON {
			b.WriteString(text(&values[i]))
			b.WriteByte('\n')
		} else if err := encode(&b, &values[i], ""); err != nil {
			return err
		}
	}
	return a.write(b.String())
}

func encode(b *bytes.Buffer, value any, indent string) error {
	e := json.NewEncoder(b)
	e.SetEscapeHTML(false)
	e.SetIndent("", indent)
	if err := e.Encode(value); err != nil {
		return fmt.Errorf("encode the output: %w", err)
	}
	return nil
}

func (a *Program) print(value any, indent string, text func(*bytes.Buffer)) error {
	var b bytes.Buffer
	if a.Output != FormatJSON {
		text(&b)
	} else if err := encode(&b, value, indent); err != nil {
		return err
	}
	return a.write(b.String())
}

// Progress returns a function that prints a line to the standard error, at most once a second. With
// -o json it prints nothing, because programs read an error from there.
func (a *Program) Progress() func(format string, args ...any) {
	var mu sync.Mutex
	last := time.Now()
	return func(format string, args ...any) {
		mu.Lock()
		defer mu.Unlock()
		if a.Output == FormatTable && time.Since(last) >= time.Second {
			last = time.Now()
			_, _ = fmt.Fprintf(a.Err, format+"\n", args...) // the work goes on without it
		}
	}
}

// IsTerminal reports whether a person reads w, and not a program.
func IsTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// Terminal reports whether w is a terminal that understands escape sequences.
func Terminal(w io.Writer) bool { return IsTerminal(w) && os.Getenv("TERM") != "dumb" }

// Colored follows https://no-color.org.
func Colored(w io.Writer) bool { return Terminal(w) && os.Getenv("NO_COLOR") == "" }

// Color is an ANSI colour, for terminals.
type Color string

const (
	Plain  Color = ""
	Bold   Color = "1"
	Red    Color = "31"
	Green  Color = "32"
	Yellow Color = "33"
)

// Cell is one field of a table, with its colour.
type Cell struct {
	Text  string
	Color Color
}

// Paint returns the text, with its colour if colored is set.
func (c Cell) Paint(colored bool) string {
	if !colored || c.Color == Plain {
		return c.Text
	}
	return fmt.Sprintf("\x1b[%sm%s\x1b[0m", c.Color, c.Text)
}

// Table is columns of text, two spaces apart.
type Table struct {
	Header []string
	rows   [][]Cell
}

// Empty reports whether the table has no rows.
func (t *Table) Empty() bool { return len(t.rows) == 0 }

// Fit removes columns, in the order of optional, until the table is at most width wide.
func (t *Table) Fit(width int, optional ...string) {
	for _, name := range optional {
		total := -2
		for _, w := range t.widths() {
			total += w + 2
		}
		i := slices.Index(t.Header, name)
		if total <= width || i < 0 {
			continue
		}
		t.Header = slices.Delete(t.Header, i, i+1)
		for r, row := range t.rows {
			t.rows[r] = slices.Delete(row, i, i+1)
		}
	}
}

// widths returns the width of each column.
func (t *Table) widths() []int {
	out := make([]int, len(t.Header))
	for i, h := range t.Header {
		out[i] = utf8.RuneCountInString(h)
	}
	for _, row := range t.rows {
		for i, c := range row {
			out[i] = max(out[i], utf8.RuneCountInString(c.Text))
		}
	}
	return out
}

// Row adds a row of cells or values.
func (t *Table) Row(values ...any) {
	cells := make([]Cell, len(values))
	for i, v := range values {
		if c, ok := v.(Cell); ok {
			cells[i] = c
		} else {
			cells[i] = Cell{Text: fmt.Sprint(v)}
		}
		cells[i].Text = Escape(cells[i].Text)
	}
	t.rows = append(t.rows, cells)
}

func (t *Table) Write(b *bytes.Buffer, colored bool) {
	width := t.widths()
	header := make([]Cell, len(t.Header))
	for i, h := range t.Header {
		header[i] = Cell{h, Bold}
	}
	lines := append([][]Cell{header}, t.rows...)
	for _, line := range lines {
		var out strings.Builder
		for i, c := range line {
			if i > 0 {
				out.WriteString("  ")
			}
			out.WriteString(c.Paint(colored))
			if i < len(line)-1 {
				out.WriteString(strings.Repeat(" ", width[i]-utf8.RuneCountInString(c.Text)))
			}
		}
		b.WriteString(strings.TrimRight(out.String(), " ") + "\n")
	}
}

// StateCell colours the state of a member.
func StateCell(s client.State) Cell {
	switch s {
	case client.StateAlive:
		return Cell{string(s), Green}
	case client.StateSuspect:
		return Cell{string(s), Yellow}
	case client.StateDead:
		return Cell{string(s), Red}
	}
	return Cell{Text: string(s)}
}

// RoleCell colours a role in a Raft group.
func RoleCell(r client.Role) Cell {
	switch r {
	case client.RoleLeader:
		return Cell{string(r), Bold}
	case client.RoleUnknown:
		return Cell{string(r), Yellow}
	}
	return Cell{Text: string(r)}
}

// LeaderCell shows a node id, or that there is none.
func LeaderCell(id uint64) Cell {
	if id == 0 {
		return Cell{"none", Red}
	}
	return Cell{Text: fmt.Sprint(id)}
}
