package spool

import (
	"context"
	"log/slog"
)

// Slog does for a logger of the standard library what [Zap] does for one of zap.
func Slog(log *slog.Logger) (*slog.Logger, *Queue) {
	if h, ok := log.Handler().(handler); ok {
		return log, h.queue
	}
	q := &Queue{}
	return slog.New(handler{log.Handler(), q}), q
}

type handler struct {
	slog.Handler
	queue *Queue
}

func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return handler{h.Handler.WithAttrs(attrs), h.queue}
}

func (h handler) WithGroup(name string) slog.Handler {
	return handler{h.Handler.WithGroup(name), h.queue}
}

func (h handler) Handle(ctx context.Context, r slog.Record) error {
	line, copied := copier{bytes: len(r.Message)}, slog.NewRecord(r.Time, r.Level, r.Message, r.PC)
	for a := range r.Attrs {
		copied.AddAttrs(line.attr(a))
	}
	h.queue.Write(line.bytes, func() {
		if err := h.Handler.Handle(context.WithoutCancel(ctx), copied); err != nil {
			h.queue.drop()
		}
	})
	return nil
}

func (c *copier) attr(a slog.Attr) slog.Attr {
	c.bytes += valueBytes
	a.Value = a.Value.Resolve()
	switch a.Value.Kind() {
	case slog.KindString, slog.KindAny:
		return slog.Any(a.Key, c.value(a.Value.Any()))
	case slog.KindGroup:
		var members []slog.Attr
		for _, member := range a.Value.Group() {
			members = append(members, c.attr(member))
		}
		return slog.GroupAttrs(a.Key, members...)
	default:
		return a
	}
}
