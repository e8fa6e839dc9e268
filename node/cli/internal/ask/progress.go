package ask

import (
	"bytes"
	"fmt"
	"io"
	"time"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

// progress keeps a count on the last line of a terminal, from the first second of a command on. As
// a writer it counts lines.
type progress struct {
	out   io.Writer
	unit  string
	label string // before the count
	now   func() time.Time
	last  time.Time
	count int
	bytes int64 // that were written to it
	total int64 // of those that will be, 0 if that is unknown
	shown bool
}

// progress shows nothing unless the standard error is a terminal.
func (a kindCommands) progress(unit string) *progress {
	p := &progress{out: io.Discard, unit: unit, now: time.Now, last: time.Now()}
	if out := command.Unescaped(a.Err); command.Terminal(out) {
		p.out = out
	}
	return p
}

const eraseLine = "\r\x1b[K"

func (p *progress) add(count int) {
	p.count += count
	now := p.now()
	if now.Sub(p.last) < time.Second {
		return
	}
	line := p.label + plural.Of(p.count, p.unit)
	if p.bytes > 0 {
		line += fmt.Sprintf(", %.1f MiB", float64(p.bytes)/(1<<20))
	}
	if p.total > 0 {
		line += fmt.Sprintf(" (%d %%)", min(100*p.bytes/p.total, 100))
	}
	p.last, p.shown = now, true
	_, _ = fmt.Fprint(p.out, eraseLine, line) // the result doesn't depend on it
}

func (p *progress) Write(b []byte) (int, error) {
	p.bytes += int64(len(b))
	p.add(bytes.Count(b, []byte{'\n'}))
	return len(b), nil
}

// end removes the line. It may be called again.
func (p *progress) end() {
	if p.shown {
		_, _ = fmt.Fprint(p.out, eraseLine)
	}
	p.shown = false
}
