package ask

import (
	"errors"
	"io"
	"time"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
)

// waitQuiet is longer than a cluster takes to form. Until then, the details are noise that passes by itself.
const waitQuiet = 15 * time.Second

// Escape sequences with which a terminal cuts a line off at its edge, so that eraseLine removes all of it.
const (
	wrapOff = "\x1b[?7l"
	wrapOn  = "\x1b[?7h"
)

// stageError is why a cluster is not ready, with a few words on how far it has got.
type stageError struct {
	stage string
	error
}

func (e *stageError) Unwrap() error { return e.error }

// waitLine is the progress of the command wait. On a terminal it is one line that changes. Elsewhere a further line
// is written at most once in waitQuiet.
type waitLine struct {
	out      io.Writer
	terminal bool
	now      func() time.Time

	stage, shown     string
	stageAt, shownAt time.Time
}

func newWaitLine(a *command.Program) *waitLine {
	l := &waitLine{out: command.Unescaped(a.Err), now: time.Now}
	if a.Output == command.FormatJSON {
		l.out = io.Discard
	}
	l.terminal = command.Terminal(l.out)
	return l
}

// show says how far the cluster has got. It adds the details once the cluster has been stuck there for waitQuiet.
func (l *waitLine) show(missing error) {
	now, text := l.now(), missing.Error()
	if e, ok := errors.AsType[*stageError](missing); ok {
		if e.stage != l.stage {
			l.stage, l.stageAt = e.stage, now
		}
		if text = e.stage; now.Sub(l.stageAt) >= waitQuiet {
			text += " (" + e.Error() + ")"
		}
	}
	if text == l.shown || !l.terminal && l.shown != "" && now.Sub(l.shownAt) < waitQuiet {
		return
	}
	l.shown, l.shownAt = text, now
	line := "waiting: " + command.Escape(text)
	if l.terminal {
		l.write(eraseLine + wrapOff + line + wrapOn)
	} else {
		l.write(line + "\n")
	}
}

// end removes the line from a terminal.
func (l *waitLine) end() {
	if l.terminal && l.shown != "" {
		l.write(eraseLine)
	}
}

func (l *waitLine) write(text string) {
	_, _ = io.WriteString(l.out, text) // the result doesn't depend on it
}
