package delivery

import (
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
)

// LogLimit bounds a warning to one line in 10 s. Each line says how many were left out since the last one.
type LogLimit struct {
	mu    sync.Mutex
	lines backoff.LogLimit
}

const logInterval = 10 * time.Second

// WarnLimited writes a warning unless limit has written one a short time ago.
func (c *Core) WarnLimited(limit *LogLimit, message string, fields ...zap.Field) {
	now := c.Env.Boot()
	limit.mu.Lock()
	count := limit.lines.Add(now, logInterval)
	limit.mu.Unlock()
	if count > 0 {
		c.Log.Warn(message, append(fields, zap.Int("not_logged", count-1))...)
	}
}
