// Package runplan writes and reads plans: the files that list the runs to which "runs apply" does one action.
//
// A plan consists of JSON Lines: a [Header], a [Line] for each run, and an end with the SHA-256 of all lines before it.
// The checksum ignores what editors and transfers change: a byte order mark, empty lines, and the space around a line,
// which includes carriage returns. It also ignores a "#" before a line, so an operator can leave a run out, while a
// line that got lost still counts as damage. Any other text after a "#" is a comment.
//
// The checksum only detects accidental damage. Plans aren't signed, because an admin who can apply a plan can also write one.
package runplan

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"hash"
	"io"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
)

// These constants and the names of all JSON fields are part of the format.
const (
	formatName    = "rivven-run-plan"
	formatVersion = 1
	endPrefix     = `{"sha256":`
	// maxLineBytes leaves room for a header with the largest signal.
	maxLineBytes = 8 << 20
)

// Header contains what is the same for all runs of a plan.
type Header struct {
	// ID is random. A run remembers it, so that the plan takes effect only once.
	ID       string      `json:"id"`
	Cluster  string      `json:"cluster"`
	Created  time.Time   `json:"created"`
	Workflow string      `json:"workflow"`
	Mend     client.Mend `json:"mend"`
}

// format is the part of the first line that every version has.
type format struct {
	Format  string `json:"format"`
	Version int    `json:"version"`
}

type firstLine struct {
	format
	Header
}

// Line describes one run. It has a Guard if the run fitted when the plan was made, and otherwise a Reason.
type Line struct {
	Run    string `json:"run"`
	Guard  string `json:"guard,omitempty"`
	Reason string `json:"reason,omitempty"`
	// Text tells the operator what would happen, or what is in the way.
	Text string `json:"text"`
	// CommentedOut says that the operator has put a "#" before the line.
	CommentedOut bool `json:"-"`
}

// IsPlanned reports whether the plan is to be applied to the run.
func (l Line) IsPlanned() bool { return l.Guard != "" && !l.CommentedOut }

func endLine(sum hash.Hash) string { return fmt.Sprintf(`%s"%x"}`, endPrefix, sum.Sum(nil)) }

// Writer writes a plan, which is valid only after [Writer.End].
type Writer struct {
	out io.Writer
	sum hash.Hash
}

// NewWriter writes the header.
func NewWriter(out io.Writer, h Header) (*Writer, error) {
	w := &Writer{out: out, sum: sha256.New()}
	return w, writeLine(w, firstLine{format{formatName, formatVersion}, h})
}

// Add writes the line of a run.
func (w *Writer) Add(l Line) error { return writeLine(w, l) }

// End writes the checksum.
func (w *Writer) End() error {
	_, err := fmt.Fprintln(w.out, endLine(w.sum))
	return err
}

func writeLine[T firstLine | Line](w *Writer, line T) error {
	e := json.NewEncoder(io.MultiWriter(w.out, w.sum))
	e.SetEscapeHTML(false) // operators search the file for ids
	return e.Encode(line)
}
