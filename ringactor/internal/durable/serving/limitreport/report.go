// Package limitreport tells operators about messages that exceed a limit of ordinary actors. The router of the sender and the server of the
// actor both use it, because they count in one metric.
package limitreport

import (
	"time"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/wire/protocol"
)

// logInterval is the least time between two warnings of one [Headers].
const logInterval = time.Minute

// Counter returns the counter of a kind's messages that have exceeded a limit.
func Counter(m actors.Metrics, kind, limit string) actors.Counter {
	return m.Counter("rivven_ordinary_refused_total",
		"Messages to ordinary actors that were refused at a limit, by kind and limit. At the limit on headers, a message or reply is delivered without them.",
		"kind", kind, "limit", limit)
}

// Headers reports messages and replies that travel without their headers, because those exceed [protocol.MaxHeaderBytes].
// The zero value is ready for use. It is not safe for concurrent use.
type Headers struct {
	warnings backoff.LogLimit
}

// Dropped counts one such message or reply, and logs a warning unless it has just done so. The first call creates the metric's series,
// so a node that never drops headers doesn't have it.
func (h *Headers) Dropped(sys *actors.System, kind string, isReply bool, bytes int) {
	Counter(sys.Metrics(), kind, "headers").Add(1)
	if count := h.warnings.Add(sys.Env().Boot(), logInterval); count > 0 {
		sys.Log().Named("ordinary").Warn("headers are too large, so a message is delivered without them", zap.String("kind", kind),
			zap.Bool("reply", isReply), zap.Int("bytes", bytes), zap.Int("limit", protocol.MaxHeaderBytes), zap.Int("count", count))
	}
}
