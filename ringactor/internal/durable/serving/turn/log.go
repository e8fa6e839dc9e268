package turn

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"time"
)

// Limits of what one turn logs.
const (
	maxLines    = 1000
	maxLogBytes = 256 << 10
	maxLogText  = 2 << 10
)

// Lines collects what one turn logs, up to the limits.
type Lines struct {
	Kept    []slog.Record
	Dropped int
	bytes   int
}

// Add keeps a log line, or counts it as dropped if the turn has reached its limit of lines or bytes.
func (l *Lines) Add(line slog.Record) {
	l.bytes += len(line.Message)
	for a := range line.Attrs {
		l.bytes += len(a.Key) + len(a.Value.String())
	}
	if len(l.Kept) == maxLines || l.bytes > maxLogBytes {
		l.Dropped++
		return
	}
	l.Kept = append(l.Kept, line)
}

// LogSink receives the lines of a logger for as long as IsOpen is true. The lines have no time, so Add must set it.
type LogSink interface {
	IsOpen() bool
	Add(line slog.Record)
}

// NewLogger returns a logger whose lines can be written later, without running code of the app.
func NewLogger(to LogSink) *slog.Logger { return slog.New(logHandler{to: to}) }

// Logger implements durable.Turn.Logger.
func (t *Turn) Logger() *slog.Logger { return NewLogger(turnSink{t}) }

type turnSink struct{ t *Turn }

func (s turnSink) IsOpen() bool { return !s.t.ended }

func (s turnSink) Add(line slog.Record) {
	if s.t.logged == nil {
		s.t.logged = &Lines{}
	}
	line.Time = s.t.now
	s.t.logged.Add(line)
}

// keepLogged stores a turn's log lines in the batch and not in the turn's changes, so that they are written even if the
// turn fails.
func (iv *invoker) keepLogged(t *Turn) {
	if l := t.logged; l != nil {
		iv.report.Observed = append(iv.report.Observed, TurnLogged{Key: t.key, Lines: l.Kept, Dropped: l.Dropped})
		iv.size += min(l.bytes, maxLogBytes) // so that a batch can't collect maxLogBytes for each of its turns
	}
}

type logHandler struct {
	to     LogSink
	prefix string // the open groups, each followed by a dot
	attrs  []slog.Attr
}

func (h logHandler) Enabled(context.Context, slog.Level) bool { return h.to.IsOpen() }

func (h logHandler) Handle(_ context.Context, r slog.Record) error {
	if !h.to.IsOpen() {
		return nil
	}
	attrs := slices.Clone(h.attrs)
	for a := range r.Attrs {
		attrs = appendFrozen(attrs, h.prefix, a)
	}
	line := slog.NewRecord(time.Time{}, r.Level, shortened(r.Message), r.PC)
	line.AddAttrs(attrs...)
	h.to.Add(line)
	return nil
}

func (h logHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	h.attrs = slices.Clip(h.attrs)
	for _, a := range attrs {
		h.attrs = appendFrozen(h.attrs, h.prefix, a)
	}
	return h
}

func (h logHandler) WithGroup(name string) slog.Handler {
	h.prefix += name + "."
	return h
}

// appendFrozen appends a log attribute, and formats its value now. By the time of the commit the app may have changed
// the value, and its methods must not run outside of the turn.
func appendFrozen(all []slog.Attr, prefix string, a slog.Attr) []slog.Attr {
	switch v := a.Value.Resolve(); {
	case v.Kind() == slog.KindGroup:
		if a.Key != "" {
			prefix += a.Key + "."
		}
		for _, member := range v.Group() {
			all = appendFrozen(all, prefix, member)
		}
		return all
	case a.Key == "":
		return all
	case v.Kind() == slog.KindAny, v.Kind() == slog.KindString:
		return append(all, slog.String(prefix+a.Key, shortened(v.String())))
	default:
		return append(all, slog.Attr{Key: prefix + a.Key, Value: v})
	}
}

func shortened(text string) string {
	if len(text) > maxLogText {
		text = text[:maxLogText] + "…"
	}
	return strings.ToValidUTF8(text, "")
}
