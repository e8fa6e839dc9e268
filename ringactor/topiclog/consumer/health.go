package consumer

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/extensions"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/internal/status/finding"
)

const (
	// stuckAfter is how long a partition must fail without progress until it is a finding.
	stuckAfter                  = 30 * time.Second
	reviewInterval, logInterval = time.Second, 10 * time.Second
	// lagInterval is how often a busy worker asks for the end of its log.
	lagInterval = 5 * time.Second
)

// health is what an agent needs for its metrics, its log and its finding.
type health struct {
	handled, skipped, failures actors.Counter
	lag, partitions, stuck     actors.Gauge

	// lacksTopic is set by awaitingTopic, once the topic has been missing for stuckAfter.
	lacksTopic    bool
	awaitingTopic task

	isReviewDue bool
	logged      backoff.LogLimit
	firstPanic  sync.Once
}

func newHealth(m actors.Metrics, name string) health {
	return health{
		handled:    m.Counter("rivven_consumer_events_total", "Events that a consumer has handled on this node, including repeats.", "consumer", name),
		skipped:    m.Counter("rivven_consumer_skipped_events_total", "Events that were gone before a consumer with SkipLost got to them.", "consumer", name),
		failures:   m.Counter("rivven_consumer_failures_total", "Failed attempts to read a page, to handle it, or to store its cursor.", "consumer", name),
		lag:        m.Gauge("rivven_consumer_lag_events", "Events that wait for a consumer in its partitions on this node.", "consumer", name),
		partitions: m.Gauge("rivven_consumer_partitions", "Partitions that a consumer runs on this node.", "consumer", name),
		stuck:      m.Gauge("rivven_consumer_stuck_partitions", "Partitions of a consumer on this node that have failed for 30 seconds, or have lost their cursors.", "consumer", name),
	}
}

// streak counts the failures since the last success.
type streak struct {
	count int
	since time.Duration
	why   string
}

func (s streak) lasts(now time.Duration) bool { return s.count > 0 && now-s.since >= stuckAfter }

func (w *worker) countFailure(s *streak, why string) {
	now := w.env.Boot()
	if s.count == 0 {
		s.since = now
	}
	s.count, s.why = s.count+1, why
	w.health.failures.Add(1)
	if n := w.health.logged.Add(now, logInterval); n > 0 {
		w.log.Warn("a consumer has failed, and tries again", zap.Uint32("partition", w.partition), zap.String("error", why), zap.Int("failures", n))
	}
	w.reviewSoon()
}

// whyStuck returns "" for a worker that gets on.
func (w *worker) whyStuck(now time.Duration) string {
	switch {
	case w.storeFailures.lasts(now):
		return w.storeFailures.why
	case w.pageFailures.lasts(now), w.progress.GetLost():
		return w.progress.Error
	}
	return ""
}

// measureLag keeps the lag current while the worker doesn't fetch. If the log doesn't answer, the last value stays.
func (w *worker) measureLag(now time.Duration) {
	if w.token == "" || w.phase == fetching || now-w.measuredAt < lagInterval {
		return
	}
	w.measuredAt = now
	w.run(&w.measuring, lagInterval, func(ctx context.Context) func() {
		start, end, err := w.logs.Bounds(ctx, w.topic, w.partition)
		return func() {
			if err == nil {
				w.lag = lagOf(w.at, start, end)
			}
		}
	})
}

// noteTopic gives an app some time to create its topic, before the lack of it is a finding.
func (a *agent) noteTopic(exists bool) {
	h := &a.health
	switch {
	case exists && h.lacksTopic:
		h.lacksTopic = false
		a.reviewSoon()
	case exists:
		h.awaitingTopic.stop()
	case !h.lacksTopic && !h.awaitingTopic.runs():
		a.after(&h.awaitingTopic, stuckAfter, func() {
			a.log.Warn("the topic of a consumer doesn't exist")
			h.lacksTopic = true
			a.reviewSoon()
		})
	}
}

func (a *agent) reviewSoon() {
	if !a.health.isReviewDue && !a.stopped {
		a.health.isReviewDue = true
		a.env.After(reviewInterval, a.ctx.Self(), &continuation{&a.runner, a.review})
	}
}

// review updates the gauges and the finding. It stops running while all partitions are idle.
func (a *agent) review() {
	a.health.isReviewDue = false
	var lag, stuck uint64
	var example string
	now := a.env.Boot()
	for _, w := range a.sortedWorkers() {
		if w.phase == handling && now-w.calledAt-cancelGrace > a.timeout && !w.isOverdue {
			w.isOverdue = true
			w.failPage(fmt.Sprintf("offset %d: the function hasn't returned, although its timeout of %v is over", w.at.Offset, a.timeout), false)
		}
		if w.phase != fetching || w.pageFailures.count+w.storeFailures.count > 0 {
			a.reviewSoon()
		}
		if w.phase == pausing || w.phase == handling && now-w.calledAt > reviewInterval { // an operator may be about to help
			a.checkClaims()
		}
		w.measureLag(now)
		lag += w.lag
		if why := w.whyStuck(now); why != "" {
			stuck++
			example = cmp.Or(example, w.key+": "+why)
		}
	}
	a.health.lag.Set(float64(lag))
	a.health.partitions.Set(float64(len(a.workers)))
	a.health.stuck.Set(float64(stuck))
	var p actors.Problem
	if stuck > 0 {
		p.Message, p.Private = fmt.Sprintf("consumer %s is stuck in %d of the partitions of %s", a.name, stuck, a.topic), example
		p.NextStep = fmt.Sprintf(`"rivven-node consumers describe %s" shows the errors; repair what they name, or move the cursor with "rivven-node consumers reset"`, a.name)
	}
	if a.health.lacksTopic {
		p.Message = fmt.Sprintf("consumer %s waits for the topic %s, which doesn't exist", a.name, a.topic)
		p.NextStep = `compare the name with "rivven-node topics list"; create the topic, or deploy the app with the right name or without the consumer`
	}
	report(a.system, a.name, p)
}

// problems contains the stuck consumers of a node, which has only one finding for all of them.
type problems map[string]actors.Problem

var (
	problemsID = extensions.NextExtensionID()
	problemsMu sync.Mutex
)

// ExtensionID implements protoactor's extensions.Extension.
func (problems) ExtensionID() extensions.ExtensionID { return problemsID }

// report replaces a consumer's problem. The zero value withdraws it.
func report(system *actor.ActorSystem, name string, p actors.Problem) {
	problemsMu.Lock()
	defer problemsMu.Unlock()
	all, ok := system.Extensions.Get(problemsID).(problems)
	if all[name] == p {
		return
	}
	if !ok {
		all = problems{}
		system.Extensions.Register(all)
	}
	all[name] = p
	if p.Message == "" {
		delete(all, name)
	}
	names := slices.Sorted(maps.Keys(all))
	if len(names) > 0 {
		p = all[names[0]]
	}
	if len(names) > 1 {
		p.Message += "; also stuck: " + strings.Join(names[1:], ", ")
	}
	p.Cause = finding.ConsumerStuck.Cause
	actors.ReportProblem(system, p)
}
