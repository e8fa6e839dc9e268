package leader

import (
	"fmt"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/boundary"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/settings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/transactions"
)

// joinTest lets a simulation inject faults into the partition, and look at its work. test may be nil.
func (s *server) joinTest(test *boundary.Test) {
	s.p.Test = test
	if test != nil {
		s.replica.VerifyOffers()
	}
	if test == nil || test.OnPartition == nil {
		return
	}
	p := boundary.Partition{Work: func() (all []boundary.Work, ok bool) {
		if !s.serving || len(s.inFlight) > 0 {
			return nil, false
		}
		err := stored.Catch(func() { all = s.unfinishedWork() })
		return all, err == nil
	}}
	if workflow := s.p.Settings.Workflow; workflow.Is() {
		p.StatusMessage = string(workflow.Resume.Parent().Append("Status"))
	}
	test.OnPartition(s.name, p)
}

// unfinishedWork lists the partition's pending work for a simulation. It leaves out repeating reminders unless they
// fail, because those never finish.
func (s *server) unfinishedWork() (all []boundary.Work) {
	state, now := s.replica.State(), s.clock.now()
	tx := state.Tx()
	add := func(key string, c boundary.Condition, dueInMs int64, text string) {
		if key == "" || state.Share.Owns(key) {
			dueIn := time.Duration(min(max(dueInMs, 0), 1<<40)) * time.Millisecond
			all = append(all, boundary.Work{Actor: boundary.Actor{Kind: s.p.Group.Kind, Key: key}, Condition: c, DueIn: dueIn, Text: text})
		}
	}
	for it := range messages.Outgoing(tx, 0) {
		add(it.GetKey(), boundary.Open, 0, "a message is on its way")
	}
	for it := range messages.Kept(tx, 0) {
		condition, text := s.conditionOf(it)
		add(it.GetKey(), condition, 0, text)
	}
	for deadlineMs, position := range messages.Deadlines(tx) {
		add(messages.AwaitingKeyAt(position), boundary.Open, deadlineMs-now.elapsedMs, "it waits for a timeout")
	}
	for r := range reminders.From(tx, nil) {
		switch {
		case r.GetFailures() >= lastingFailures:
			add(r.GetKey(), boundary.Failing, 0, fmt.Sprintf("the reminder %s keeps failing", turn.Show(r.GetMessage())))
		case r.GetFailures() > 0 || r.GetEveryMs() == 0 && r.GetCron() == "":
			add(r.GetKey(), boundary.Open, now.until(r.GetId()), "it waits for a reminder")
		}
	}
	for lock := range transactions.LocksAfter(tx, "") {
		condition := boundary.Open
		if lock.GetInDoubt() || now.wallMs-lock.GetSinceMs() >= longLock.Milliseconds() {
			condition = boundary.Locked
		}
		add(lock.GetKey(), condition, 0, "a transaction keeps the key locked")
	}
	return all
}

func (s *server) conditionOf(it *messages.Pending) (boundary.Condition, string) {
	switch why := it.GetError(); {
	case it.GetPlace() == messages.DeadLetters:
		return boundary.DeadLetter, fmt.Sprintf("%s is a dead letter: %s", turn.Show(it.GetMessage()), why)
	case strings.HasPrefix(why, settings.Uncompensated), strings.HasPrefix(why, settings.Unanswered):
		return boundary.Failing, why
	case why != "" && it.GetMessage().MessageName() == s.p.Settings.Workflow.Resume:
		return boundary.Parked, why
	case it.GetFailures() >= lastingFailures || it.IsSetAside():
		return boundary.Failing, fmt.Sprintf("%s keeps failing: %s", turn.Show(it.GetMessage()), why)
	}
	return boundary.Open, string(it.GetMessage().MessageName()) + " has not finished"
}
