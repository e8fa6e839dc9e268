package consumer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/boundary"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/delivery"
)

const (
	// maxPolls is how many polls of an agent are under way. Jobs that end meanwhile share the next one.
	maxPolls    = 3
	pollTimeout = 5 * time.Second
	pollBytes   = 8 << 20
)

// jobs is the part of an agent that keeps its workers busy. A worker is only a count: each job is a task, and one poll
// acknowledges the jobs that have ended and takes as many new ones. So no record waits on a node for a worker.
type jobs struct {
	running map[*job]uint64 // with the numbers of their starts
	started uint64
	// reports wait for the next poll. After one has failed, no other begins before retryAt.
	reports []jobReport
	retryAt time.Duration
	polls   [maxPolls]task
	// reserved counts the workers for which polls are fetching jobs.
	reserved int
	// suspects counts the jobs that are suspected of ending processes, and the polls that may bring one. It is at most 1.
	suspects int
	meters   *jobMeters
}

type jobMeters struct {
	accepted, failures actors.Counter
	busy               actors.Gauge
	logged             backoff.LogLimit
	firstPanic         sync.Once
}

func newJobMeters(m actors.Metrics, name string) *jobMeters {
	return &jobMeters{
		accepted: m.Counter("rivven_queue_accepted_jobs_total", "Jobs that a queue's function has accepted on this node, including repeats.", "queue", name),
		failures: m.Counter("rivven_queue_failed_jobs_total", "Attempts of a queue's function that have failed on this node.", "queue", name),
		busy:     m.Gauge("rivven_queue_busy_workers", "Jobs of a queue that run on this node.", "queue", name),
	}
}

// job is one call of the app's function.
type job struct {
	key            topic.Key
	offset, holder uint64
	isSuspect      bool
	call           task
	// lockedAt is when the request that took or last renewed the lock was sent. The lock began no earlier.
	startedAt, lockedAt time.Duration
	isRenewing          bool
	// isInterrupted means that the agent has ended the context, so a failure isn't the job's fault.
	isInterrupted bool
}

// jobReport is the outcome of a job, or the renewal of its lock.
type jobReport struct {
	*job
	outcome delivery.Outcome
	failure string
}

func (a *queueAgent) sortedJobs() []*job {
	return slices.SortedFunc(maps.Keys(a.running), func(x, y *job) int { return cmp.Compare(a.running[x], a.running[y]) })
}

func (a *queueAgent) isAtRest() bool {
	isPolling := slices.ContainsFunc(a.polls[:], func(t task) bool { return t.runs() })
	return len(a.running) == 0 && len(a.reports) == 0 && !isPolling
}

// proceed begins a poll if there is something to report, or a free worker and something to take.
func (a *queueAgent) proceed() {
	defer a.answerIfDrained()
	a.meters.busy.Set(float64(len(a.running)))
	idle := slices.IndexFunc(a.polls[:], func(t task) bool { return !t.runs() })
	if a.member == nil || idle < 0 || a.env.Boot() < a.retryAt {
		return
	}
	request := delivery.Request{Bytes: pollBytes}
	if free := a.queue.workers - len(a.running) - a.reserved; a.mayTake() && free > 0 && a.member.Await(a.suspects == 0) {
		request.Records, request.AllowsSuspect = free, a.suspects == 0
	}
	if request.Records > 0 || len(a.reports) > 0 {
		a.poll(&a.polls[idle], request)
	}
}

func (a *queueAgent) poll(t *task, request delivery.Request) {
	var sent [][]jobReport // like request.Acks
	places := map[topic.Key]int{}
	for _, r := range a.reports {
		i, isKnown := places[r.key]
		if !isKnown {
			i = len(sent)
			places[r.key] = i
			sent = append(sent, nil)
			request.Acks = append(request.Acks, delivery.Acks{Key: r.key})
		}
		sent[i] = append(sent[i], r)
		ack := delivery.Ack{From: r.offset, To: r.offset + 1, Outcome: r.outcome, Holder: r.holder, Error: r.failure}
		request.Acks[i].Acks = append(request.Acks[i].Acks, ack)
	}
	a.reports = nil
	suspects := 0
	if request.AllowsSuspect {
		suspects = 1
	}
	a.reserved += request.Records
	a.suspects += suspects
	member, sentAt := a.member, a.env.Boot()
	a.run(t, pollTimeout, func(ctx context.Context) func() {
		results := member.Poll(ctx, request)
		return func() {
			a.reserved -= request.Records
			a.suspects -= suspects
			for i := range results {
				if i < len(sent) {
					a.onReported(sent[i], &results[i], sentAt)
				}
				a.startJobs(&results[i], sentAt)
			}
			a.proceed()
		}
	})
}

// onReported repeats the reports whose outcome is unknown. That is safe, because each names the holder of one attempt.
func (a *queueAgent) onReported(reports []jobReport, result *delivery.Result, sentAt time.Duration) {
	if result.Err != nil {
		a.retryAt = a.env.Boot() + queueTick/2
	}
	for i, r := range reports {
		switch {
		case r.outcome != delivery.Renew:
			// Once the lock has ended, a node that stops leaves the record to the other workers.
			if result.Err != nil && (!a.isDraining || a.isLocked(r.lockedAt)) {
				a.reports = append(a.reports, r)
			}
		case result.Err != nil:
			r.isRenewing = false
		case slices.Contains(result.Refused, uint32(i)):
			r.interrupt()
		default:
			r.isRenewing = false
			r.lockedAt = sentAt
		}
	}
}

// isLocked reports whether a lock is sure to last. Its last fifth allows for the tick and for the clocks of leaders.
func (a *queueAgent) isLocked(lockedAt time.Duration) bool {
	return a.env.Boot()-lockedAt < a.queue.lock/5*4
}

func (j *job) interrupt() {
	j.isInterrupted = true
	j.call.interrupt()
}

// tendLocks renews the locks of long jobs, and ends the context of a job before another worker can get its record. A job
// that outlives its timeout loses its lock, so it is tried again although it still occupies a worker here.
func (a *queueAgent) tendLocks() {
	now := a.env.Boot()
	for _, j := range a.sortedJobs() {
		switch {
		case j.isInterrupted, now-j.startedAt-cancelGrace > a.timeout:
		case !a.isLocked(j.lockedAt):
			j.interrupt()
		case !j.isRenewing && now-j.lockedAt >= a.queue.lock/4:
			j.isRenewing = true
			a.reports = append(a.reports, jobReport{job: j, outcome: delivery.Renew})
		}
	}
}

func (a *queueAgent) startJobs(result *delivery.Result, lockedAt time.Duration) {
	for _, record := range result.Records {
		j := &job{key: result.Key, offset: record.Offset, holder: result.Holder, isSuspect: result.IsSuspect}
		j.startedAt, j.lockedAt = a.env.Boot(), lockedAt
		if a.isDraining || !a.isLocked(lockedAt) {
			a.reports = append(a.reports, jobReport{job: j, outcome: delivery.Return})
			continue
		}
		a.startJob(j, Job{Event: *record.Event, Topic: a.topic, Partition: j.key.Partition, Attempt: record.Attempt})
	}
}

func (a *queueAgent) startJob(j *job, given Job) {
	if a.running == nil {
		a.running = map[*job]uint64{}
	}
	a.started++
	a.running[j] = a.started
	if j.isSuspect {
		a.suspects++
	}
	a.run(&j.call, a.timeout, func(ctx context.Context) func() {
		outcome, failure := a.call(ctx, given)
		return func() {
			a.endJob(jobReport{j, outcome, failure})
			a.proceed()
		}
	})
}

// call runs the app's function in a task. In the test kit, an accepted job sometimes comes again, as it does after a crash.
func (a *queueAgent) call(ctx context.Context, given Job) (outcome delivery.Outcome, failure string) {
	test := boundary.TestOf(a.system)
	who := func() boundary.Actor { return boundary.Actor{Kind: a.name, Key: keyOf(a.topic, given.Partition)} }
	defer func() {
		if reason := recover(); reason != nil {
			outcome, failure = delivery.Release, fmt.Sprint("the function has panicked: ", reason)
			test.Recovered(who(), failure)
			a.meters.firstPanic.Do(func() { a.log.Error("a queue has panicked", zap.String("error", failure), zap.Stack("stack")) })
		}
	}()
	err := a.work(ctx, a, given)
	if err == nil && test != nil && test.Faults.Draw(boundary.Occasion{Actor: who(), What: "a job"}, boundary.LostResult).Sort != "" {
		test.Tell(boundary.Line{Actor: who(), IsFault: true}, "offset %d comes again", given.Offset)
		err = a.work(ctx, a, given)
	}
	switch _, isRejected := errors.AsType[*rejection](err); {
	case err == nil:
		return delivery.Accept, ""
	case isRejected:
		return delivery.Reject, err.Error()
	}
	return delivery.Release, err.Error()
}

func (a *queueAgent) endJob(r jobReport) {
	delete(a.running, r.job)
	if r.isSuspect {
		a.suspects--
	}
	switch {
	case r.outcome == delivery.Accept:
		a.meters.accepted.Add(1)
	case r.isInterrupted:
		r.outcome, r.failure = delivery.Return, ""
	default:
		a.meters.failures.Add(1)
		if count := a.meters.logged.Add(a.env.Boot(), logInterval); count > 0 {
			a.log.Warn("a job has failed", zap.Uint32("partition", r.key.Partition), zap.Uint64("offset", r.offset),
				zap.String("error", fmt.Sprintf("%.*s", maxErrorRunes, r.failure)), zap.Int("failures", count))
		}
	}
	a.reports = append(a.reports, r)
}

func (a *queueAgent) interruptJobs() {
	for _, j := range a.sortedJobs() {
		j.interrupt()
	}
}

// giveUpJobs returns the records of the jobs that haven't noticed the end of their contexts.
func (a *queueAgent) giveUpJobs() {
	for _, j := range a.sortedJobs() {
		j.call.stop()
		a.endJob(jobReport{job: j, outcome: delivery.Return})
	}
	a.proceed()
}

func (a *queueAgent) stopJobs() {
	for _, j := range a.sortedJobs() {
		j.call.stop()
	}
	for i := range a.polls {
		a.polls[i].stop()
	}
	a.meters.busy.Set(0)
}
