package dispatch

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/internal/status/finding"
)

const failureLogInterval = 10 * time.Second

// ProducerHealth tells operators about the failures of a node's producers. Without it, an app that ignores its
// outcomes would lose events unnoticed. It is safe for concurrent use.
type ProducerHealth struct {
	// Failed counts the events that have failed, or that a stopped partition has refused.
	Failed  actors.Counter
	stopped actors.Gauge

	// mu guards the fields below, and keeps the reports of the finding in order.
	mu      sync.Mutex
	logged  backoff.LogLimit
	byTopic map[string]stoppedPartitions
	total   int
}

// stoppedPartitions counts those of one topic, and keeps one of their failures for the finding.
type stoppedPartitions struct {
	count   int
	example error
}

func newProducerHealth(m actors.Metrics) *ProducerHealth {
	return &ProducerHealth{
		Failed:  m.Counter("rivven_producer_failed_events_total", "Events that producers on this node have given up, or have refused because their partition was stopped."),
		stopped: m.Gauge("rivven_producer_stopped_partitions", "Partitions that wait for Resume in producers on this node, and have failed or refused an event in the last five minutes."),
		byTopic: map[string]stoppedPartitions{},
	}
}

// LogFailure logs that a partition's waiting events have failed, at a limited rate.
func (h *ProducerHealth) LogFailure(ctx actor.Context, n Name, failure error, needsResume bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	system := actors.Of(ctx)
	if count := h.logged.Add(system.Env().Boot(), failureLogInterval); count > 0 {
		system.Log().Warn("a producer could not store events", zap.String("topic", n.Topic), zap.Uint32("partition", n.Partition),
			zap.Bool("stopped", needsResume), zap.Error(failure), zap.Int("failures", count))
	}
}

// AddStopped changes the number of a topic's stopped partitions, and updates the finding. example is the failure of one that
// is still stopped, or nil if the calling producer has none left.
func (h *ProducerHealth) AddStopped(ctx actor.Context, topic string, change int, example error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := h.byTopic[topic]
	s.count += change
	if example != nil {
		s.example = example
	}
	h.byTopic[topic] = s
	if s.count == 0 {
		delete(h.byTopic, topic)
	}
	h.total += change
	h.stopped.Set(float64(h.total))
	actors.ReportProblem(ctx.ActorSystem(), h.problem())
}

func (h *ProducerHealth) problem() actors.Problem {
	p := actors.Problem{Cause: finding.ProducerStopped.Cause}
	if h.total > 0 {
		first := slices.Sorted(maps.Keys(h.byTopic))[0]
		p.Message = fmt.Sprintf("producers refuse events for %d of their partitions after a failure, such as: %v", h.total, h.byTopic[first].example)
		p.NextStep = "repair what the error names; the app must then call Resume, or be restarted"
	}
	return p
}
