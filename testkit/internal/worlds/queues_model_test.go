package worlds_test

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/delivery"
	"github.com/hupe1980/rivven-cluster/testkit"
)

const (
	acceptedOrDead = "queues: each committed record ends as accepted or dead"
	oneHolder      = "queues: a record never has two valid holders"
	noneAborted    = "queues: only committed records are delivered"
	acceptIsFinal  = "queues: an accepted record doesn't come again"
	attemptsEnd    = "queues: a record dies by a rejection or after its last attempt"
	effectsAreKept = "queues: a restored queue is never newer than its effects"
)

type queuedRecord struct {
	queue     string
	partition uint32
	offset    uint64
}

// recordFate is what the workers of one queue have seen of a record.
type recordFate struct {
	*jobOrder
	content string
	holds   []*recordHold
	// isDone means that a worker has wanted to accept it. acceptedAt is when a member was told that this has worked, or 0.
	isDone     bool
	acceptedAt time.Duration
}

// recordHold is one delivery. It is valid while its worker was promised that nobody else gets the record.
type recordHold struct {
	process ringactor.Node
	host    *testkit.Node
	// member and askedAt are set only in batchQueue.
	member  string
	askedAt time.Duration
	isValid func() bool
	isOver  bool
}

func (qw *queueWorld) notePauses(v testkit.View) error {
	for _, n := range v.Nodes() {
		if n.Paused() {
			qw.pausedAt[n] = v.Now()
		}
	}
	return nil
}

// isHeld excuses a job on a node that is paused, or just was, because nothing can end its context then. It also excuses a
// member with several sessions, which end each other's locks.
func (qw *queueWorld) isHeld(h *recordHold) bool {
	at, wasPaused := qw.pausedAt[h.host]
	isExcused := h.member == "" && wasPaused && qw.w.Now()-at < 500*time.Millisecond || qw.sessions[h.member] > 1
	return !h.isOver && !isExcused && qw.hostOf(h.process) != nil && h.isValid()
}

func (qw *queueWorld) onDelivery(queue string, partition uint32, e *topiclog.Event, attempt int, hold *recordHold) *recordFate {
	r := queuedRecord{queue, partition, e.Offset}
	fate := qw.fates[r]
	if fate == nil {
		fate = &recordFate{jobOrder: qw.orders[string(e.Data)], content: string(e.Data)}
		qw.fates[r] = fate
	}
	qw.w.Require(noneAborted, fate.content == string(e.Data) && *fate.mayBeCommitted, "%+v is %q, and was %q", r, e.Data, fate.content)
	qw.w.Require(attemptsEnd, attempt >= 1 && attempt <= jobAttempts, "%+v has the attempt %d", r, attempt)
	qw.w.Require(acceptIsFinal, fate.acceptedAt == 0 || hold.askedAt < fate.acceptedAt, "%+v was accepted at %v", r, fate.acceptedAt)
	qw.w.Sometimes("a record comes again", attempt > 1)
	for _, other := range fate.holds {
		if qw.isHeld(other) && qw.isHeld(hold) {
			qw.w.Fail(oneHolder, "node %d has got %+v, which node %d holds", hold.host.ID(), r, other.host.ID())
		}
	}
	fate.holds = append(fate.holds, hold)
	return fate
}

func (qw *queueWorld) onAcknowledged(records []heldRecord) {
	for _, h := range records {
		if h.outcome == delivery.Accept {
			qw.w.Require(acceptIsFinal, h.fate.acceptedAt == 0, "%s was accepted at %v, and now again", h.fate.content, h.fate.acceptedAt)
			h.fate.acceptedAt = qw.w.Now()
		}
	}
}

// forgetHolders follows a restore, which repeats what was accepted after the backup.
func (qw *queueWorld) forgetHolders() {
	for _, fate := range qw.fates {
		fate.holds, fate.acceptedAt = nil, 0
	}
}

// deadRecords returns those that a queue lists, or has moved to lettersTopic.
func (qw *queueWorld) deadRecords(ctx context.Context, c *testkit.Caller, queue string) (map[queuedRecord]bool, error) {
	listed, err := consumer.Dead(ctx, c, queue, "")
	if err != nil {
		return nil, err
	}
	dead := map[queuedRecord]bool{}
	for _, d := range listed.Records {
		r := queuedRecord{queue, d.Partition, d.Offset}
		isRejected := d.Reason == "rejected" && qw.fates[r] != nil && qw.fates[r].nature == rejectedJob
		qw.w.Require(attemptsEnd, isRejected || d.Attempts == jobAttempts, "%s has the dead record %+v", queue, d)
		dead[r] = true
	}
	letters, err := readLog(ctx, c.Node(), lettersTopic, 0, false)
	for _, letter := range letters {
		source := map[string]string{}
		for _, h := range letter.Headers {
			source[h.Key] = string(h.Value)
		}
		partition, _ := strconv.ParseUint(source["__dlq.errors.partition"], 10, 32) // a wrong number leaves a record unaccounted for
		offset, _ := strconv.ParseUint(source["__dlq.errors.offset"], 10, 64)
		r := queuedRecord{source["__dlq.errors.group"], uint32(partition), offset}
		if fate := qw.fates[r]; fate != nil && r.queue != keyedQueue {
			qw.w.Require(acceptedOrDead, string(letter.Data) == fate.content, "the dead letter of %s has %q", fate.content, letter.Data)
		}
		qw.w.Sometimes("a dead record is moved to a topic", true)
		dead[r] = true
	}
	return dead, err
}

// checkAll compares the queues with their logs. Those lack some delivered records once a restore has discarded transactions.
func (qw *queueWorld) checkAll(ctx context.Context, c *testkit.Caller, hasAllCommits bool) error {
	committed := map[queuedRecord]bool{}
	for _, queue := range []string{workQueue, batchQueue, keyedQueue} {
		name, partitions := jobsTopic, uint32(jobsPartitions)
		if queue == keyedQueue {
			name, partitions = keyedTopic, 1
		}
		dead, err := qw.deadRecords(ctx, c, queue)
		for p := uint32(0); p < partitions && err == nil; p++ {
			var events []topiclog.Event
			var effects []uint64
			if effects, err = noteEffect.Request(ctx, c, fmt.Sprint(p), nil); err == nil {
				events, err = readLog(ctx, c.Node(), name, p, false)
			}
			for i, e := range events {
				r := queuedRecord{queue, p, e.Offset}
				committed[r] = true
				qw.w.Sometimes("records are compacted", queue == keyedQueue && e.Offset > uint64(i))
				qw.w.Require(acceptedOrDead, dead[r] || qw.fates[r] != nil && qw.fates[r].isDone, "%+v is neither: %+v", r, qw.fates[r])
				qw.w.Require(effectsAreKept, queue != workQueue || dead[r] || slices.Contains(effects, e.Offset), "%+v has had no effect", r)
			}
		}
		if err != nil {
			return err
		}
	}
	strays := 0
	for r := range qw.fates {
		if r.queue != keyedQueue && !committed[r] {
			strays++
		}
	}
	qw.w.Require(noneAborted, strays == 0 || !hasAllCommits, "%d records were delivered, but aren't committed", strays)
	return nil
}
