package worlds_test

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/delivery"
	"github.com/hupe1980/rivven-cluster/testkit"
)

func (qw *queueWorld) work(ctx context.Context, n ringactor.Node, job consumer.Job) error {
	return qw.runJob(ctx, n, workQueue, job, func() error {
		_, err := noteEffect.Request(ctx, n, fmt.Sprint(job.Partition), []uint64{job.Offset})
		return err
	})
}

func (qw *queueWorld) workOnKeyed(ctx context.Context, n ringactor.Node, job consumer.Job) error {
	return qw.runJob(ctx, n, keyedQueue, job, func() error { return nil })
}

// runJob holds its record for as long as its context lasts.
func (qw *queueWorld) runJob(ctx context.Context, n ringactor.Node, queue string, job consumer.Job, effect func() error) error {
	hold := &recordHold{process: n, host: qw.hostOf(n), isValid: func() bool { return ctx.Err() == nil }}
	fate := qw.onDelivery(queue, job.Partition, &job.Event, job.Attempt, hold)
	defer func() { hold.isOver = true }()
	if !qw.pause(ctx, 100*time.Millisecond) {
		return ctx.Err()
	}
	switch fate.nature {
	case flakyJob:
		if qw.rand.IntN(2) == 0 {
			return errors.New("bad luck")
		}
	case longJob:
		if err := testkit.Sleep(ctx, qw.lock+time.Second); err != nil {
			return err
		}
		qw.w.Sometimes("a job outlasts its lock", true)
	case poisonJob:
		return errors.New("poison")
	case rejectedJob:
		return consumer.Reject(errors.New("nonsense"))
	case plainJob:
	}
	err := effect()
	fate.isDone = fate.isDone || err == nil
	return err
}

func (qw *queueWorld) batchRules([]delivery.Setting) delivery.Rules {
	return delivery.Rules{
		Lock: qw.lock, Backoff: 50 * time.Millisecond, Attempts: jobAttempts, MaxOpen: 12,
		DeadLetters: delivery.DeadLetters{Topic: qw.deadLetters},
	}
}

// batchSession is a session of a member that acknowledges all records of one poll with the next.
type batchSession struct {
	*queueWorld
	process *node.Node
	id      string
	held    []heldRecord
}

type heldRecord struct {
	key     topic.Key
	offset  uint64
	fate    *recordFate
	hold    *recordHold
	outcome delivery.Outcome
}

// runSession ends after an error, as a client's does. Some sessions have the id of an earlier one, which may still be running.
func (qw *queueWorld) runSession(ctx context.Context, n *node.Node, dispatcher *delivery.Dispatcher) {
	s := &batchSession{queueWorld: qw, process: n, id: fmt.Sprint("member-", len(qw.sessions))}
	if qw.rand.IntN(5) == 0 {
		s.id = fmt.Sprint("member-", qw.rand.IntN(len(qw.sessions)+1))
	}
	qw.sessions[s.id]++
	isAwake := false
	member, err := dispatcher.Join(ctx, batchQueue, s.id, func() { isAwake = true })
	if err != nil {
		return
	}
	topicID := hex.EncodeToString(qw.w.View().Table().Topic(jobsTopic).GetId())
	for p := range uint32(jobsPartitions) {
		member.Add(topic.Key{Topic: jobsTopic, TopicID: topicID, Partition: p})
	}
	for isOpen := topicID != ""; isOpen && ctx.Err() == nil && !member.IsObsolete(); {
		isAwake = false
		if len(s.held) == 0 && !member.Await(true) {
			for !isAwake && testkit.Sleep(ctx, 50*time.Millisecond) == nil { // so it sleeps for good unless it is woken
			}
			continue
		}
		isOpen = s.poll(ctx, member) && (!qw.hasFaults() || qw.rand.IntN(30) > 0)
	}
	for _, h := range s.held {
		h.hold.isOver = true
	}
	_ = member.Leave(ctx, delivery.Abandon) // otherwise its locks end
}

// poll reports whether the session goes on.
func (s *batchSession) poll(ctx context.Context, member *delivery.Member) (isOpen bool) {
	request := delivery.Request{Records: 1 + s.rand.IntN(8), Bytes: 1 << (4 + s.rand.IntN(8)), AllowsSuspect: true}
	var sent [][]heldRecord // like request.Acks
	for i, h := range s.held {
		if i == 0 || h.key != s.held[i-1].key {
			request.Acks = append(request.Acks, delivery.Acks{Key: h.key})
			sent = append(sent, nil)
		}
		last := len(sent) - 1
		request.Acks[last].Acks = append(request.Acks[last].Acks, delivery.Ack{From: h.offset, To: h.offset + 1, Outcome: h.outcome})
		sent[last] = append(sent[last], h)
		h.hold.isOver = true
	}
	s.held, isOpen = nil, true
	sentAt := s.w.Now()
	limited, cancel := context.WithCancel(ctx)
	s.w.After(5*time.Second, cancel)
	results := member.Poll(limited, request)
	for i, r := range results {
		isOpen = isOpen && r.Err == nil
		s.w.Sometimes("a late acknowledgement is refused", len(r.Refused) > 0)
		if i < len(sent) && r.Err == nil && len(r.Refused) == 0 {
			s.onAcknowledged(sent[i])
		}
		s.w.Sometimes("a suspect comes alone", r.IsSuspect)
		for _, record := range r.Records {
			hold := &recordHold{process: s.process, host: s.hostOf(s.process), member: s.id, askedAt: sentAt}
			hold.isValid = func() bool { return s.w.Now() < sentAt+s.lock*9/10 }
			fate := s.onDelivery(batchQueue, r.Key.Partition, record.Event, record.Attempt, hold)
			s.held = append(s.held, heldRecord{key: r.Key, offset: record.Offset, fate: fate, hold: hold})
		}
	}
	s.handle(ctx)
	return isOpen
}

// handle releases the whole batch if that has a poison record. A member never renews a lock, so a long job may lose it.
func (s *batchSession) handle(ctx context.Context) {
	duration, outcome := 50*time.Millisecond, delivery.Accept
	for _, h := range s.held {
		switch nature := h.fate.nature; {
		case nature == longJob && s.hasFaults():
			duration = 2 * s.lock
		case nature == poisonJob, nature == flakyJob && s.rand.IntN(2) == 0:
			outcome = delivery.Release
		}
	}
	s.pause(ctx, duration)
	for i := range s.held {
		h := &s.held[i]
		h.outcome = outcome
		if h.fate.nature == rejectedJob {
			h.outcome = delivery.Reject
		}
		h.fate.isDone = h.fate.isDone || h.outcome == delivery.Accept
	}
}
