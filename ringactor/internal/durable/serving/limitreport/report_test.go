package limitreport

import (
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/hupe1980/rivven-cluster/actors"
)

type clock struct {
	actors.Env
	now time.Duration
}

func (c *clock) Boot() time.Duration { return c.now }

type counter uint64

func (c *counter) Add(n uint64) { *c += counter(n) }

// oneSeries remembers which series was asked for last, and counts for all.
type oneSeries struct {
	actors.Metrics
	series string
	count  counter
}

func (m *oneSeries) Counter(name, _ string, labels ...string) actors.Counter {
	m.series = name + " " + strings.Join(labels, " ")
	return &m.count
}

func TestDroppedHeadersAreAllCountedButRarelyLogged(t *testing.T) {
	core, logs := observer.New(zap.WarnLevel)
	env, metrics := &clock{}, &oneSeries{Metrics: actors.NoMetrics}
	sys := actors.NewSystem(env, actors.WithLogger(zap.New(core)), actors.WithMetrics(metrics))
	var headers Headers
	for _, env.now = range []time.Duration{0, logInterval - 1, logInterval} {
		headers.Dropped(sys, "cart", false, 70_000)
	}
	if want := "rivven_ordinary_refused_total kind cart limit headers"; metrics.series != want || metrics.count != 3 {
		t.Errorf("counted %d in %q, want 3 in %q", metrics.count, metrics.series, want)
	}
	if lines := logs.All(); len(lines) != 2 || lines[1].ContextMap()["count"] != int64(2) {
		t.Errorf("logged %v, want two lines, of which the second stands for two messages", lines)
	}
}
