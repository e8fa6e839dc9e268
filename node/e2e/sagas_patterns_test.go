//go:build long

package e2e

import (
	"errors"
	"fmt"
	"slices"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

// sagaPattern is a situation in which an upgrade can find a run. internal/app/sagas.go has the run's side.
//
// Released data contains what begin and the first goOn wrote, so don't change what they send.
type sagaPattern struct {
	name  string
	begin func(*saga)
	// goOn checks that the run is in its situation. A run that loops takes one more round.
	goOn func(*saga)
	// finish lets the run end, and checks its result and all its effects.
	finish func(*saga)
	// finishUpgraded, which is optional, replaces finish once all nodes run this version.
	finishUpgraded func(*saga)
}

// sagaPatterns returns the patterns for runs that begin at a feature level.
func sagaPatterns(level uint64) []sagaPattern {
	all := []sagaPattern{
		awaitingSignal, awaitingTimer, awaitingActivity, awaitingCall, awaitingChild,
		compensatingAfterFailure, compensatingAfterCancel, failedByRefusal,
	}
	if level < 13 { // a later run fails if its child exists already
		all = append(all, sharingChild)
	}
	if level < 5 {
		return append(all, failedByTimeout, racingSignals)
	}
	return append(all, resumingCall, keepingSignals)
}

// awaitingSignal also has a signal that it hasn't read.
var awaitingSignal = sagaPattern{
	name: "signal",
	begin: func(s *saga) {
		s.start()
		s.send("Left", "early")
	},
	goOn: func(s *saga) { s.reaches(workflow.Running, 2) },
	finish: func(s *saga) {
		s.send("Proceed", "late")
		s.returns("early late")
		s.hasNoted("begin", "end")
	},
}

// awaitingTimer ends by itself, but never before its time.
var awaitingTimer = sagaPattern{
	name:  "timer",
	begin: (*saga).start,
	goOn:  func(s *saga) { s.awaitStatus("a timer", func(got workflow.Status) bool { return got.Steps >= 2 }) },
	finish: func(s *saga) {
		s.returns("awake")
		s.awaitStatus("an end after the timer", func(got workflow.Status) bool { return got.Ended.Sub(got.Started) >= s.timer*9/10 })
		s.hasNoted("begin", "end")
	},
}

// awaitingActivity returns the id of its activity's last attempt, which must be the id of the first.
var awaitingActivity = sagaPattern{
	name: "activity",
	begin: func(s *saga) {
		s.start()
		id := s.pending("saga", client.PlaceActivities).ActivityID
		s.do(func() error { return s.ask("diary", s.id, "Note", id, new(int)) })
	},
	goOn: func(s *saga) { s.reaches(workflow.Running, 2) },
	finish: func(s *saga) {
		s.permit()
		if notes := s.notes(2); s.err == nil {
			s.returns(notes[1])
			s.hasNoted("begin", notes[1], "end")
		}
	},
}

var awaitingCall = sagaPattern{
	name:  "call",
	begin: callPausedSheet,
	goOn:  func(s *saga) { s.reaches(workflow.Running, 2) },
	finish: func(s *saga) {
		resumeSheet(s)
		s.returns("7")
		s.hasNoted("begin", "end")
		isMarkedOnce(s)
	},
}

func callPausedSheet(s *saga) {
	s.await(func() error {
		_, err := s.c.api.Durable("sheet").PauseKey(s.ctx, s.id)
		return err
	})
	s.start()
	s.pending("sheet", client.PlaceInbox)
}

func resumeSheet(s *saga) {
	s.await(func() error {
		_, err := s.c.api.Durable("sheet").ResumeKey(s.ctx, s.id)
		return err
	})
}

func isMarkedOnce(s *saga) {
	var marks int64
	s.await(func() (err error) {
		marks, err = s.c.call(s.ctx, "sheet", s.id, 0, 0)
		if err == nil && marks == 0 {
			return errors.New("the call has had no effect")
		}
		return err
	})
	s.do(func() error { return sameText("the sheet", fmt.Sprint(marks), "7") })
}

var awaitingChild = sagaPattern{
	name:  "child",
	begin: (*saga).start,
	goOn: func(s *saga) {
		s.reaches(workflow.Running, 2)
		s.inRun(s.id+".child", awaitingSignal.goOn)
	},
	finish: func(s *saga) {
		s.inRun(s.id+".child", func(child *saga) {
			child.send("Proceed", "child")
			child.send("Left", "from")
		})
		s.returns("from child")
		s.hasNoted("begin", "begin", "end", "end")
	},
}

var (
	compensatingAfterFailure = compensating("compensating", func(s *saga) { s.send("Proceed", "fail") }, workflow.Failed, "sold_out")
	compensatingAfterCancel  = compensating("cancelled", func(s *saga) { s.send("Cancel", struct{}{}) }, workflow.Cancelled, "cancelled")
)

// compensating returns a pattern whose run is in the second of three compensations.
func compensating(name string, interrupt func(*saga), phase workflow.Phase, reason string) sagaPattern {
	return sagaPattern{
		name: name,
		begin: func(s *saga) {
			s.start()
			s.reaches(workflow.Running, 2)
			interrupt(s)
		},
		goOn: func(s *saga) {
			s.reaches(workflow.Running, 5)
			s.hasNoted("begin", "undo-3")
		},
		finish: func(s *saga) {
			s.permit()
			s.endsAs(phase, reason)
			s.hasNoted("begin", "undo-3", "undo-1")
		},
	}
}

var failedByRefusal = sagaPattern{
	name:  "failed",
	begin: (*saga).start,
	goOn:  func(s *saga) { s.endsAs(workflow.Failed, "declined") },
	finish: func(s *saga) {
		s.permit()
		s.send("Retry", struct{}{})
		s.returns("charged")
		s.hasNoted("begin", "end")
	},
}

// failedByTimeout has given up a call that still waits at its paused key.
var failedByTimeout = sagaPattern{
	name:  "timed-out",
	begin: callPausedSheet,
	goOn:  func(s *saga) { s.endsAs(workflow.Failed, "timeout") },
	finish: func(s *saga) {
		resumeSheet(s)
		isMarkedOnce(s)
		s.endsAs(workflow.Failed, "timeout")
		s.hasNoted("begin")
	},
	// Below level 5 the answer to such a call is dropped, so a retry could only send it a second time.
	finishUpgraded: func(s *saga) {
		resumeSheet(s)
		s.do(func() error {
			err := s.ask("saga", s.id, "Retry", struct{}{}, new(any))
			if refusal, ok := errors.AsType[*client.Error](err); ok && refusal.Reason == "not_retryable" {
				return nil
			}
			return errors.Join(errors.New("the retry is not refused as not_retryable"), err)
		})
		s.finish()
	},
}

// resumingCall is failedByTimeout from level 5 on, where a retry takes the late answer to the first call.
var resumingCall = sagaPattern{
	name:  failedByTimeout.name,
	begin: failedByTimeout.begin,
	goOn:  failedByTimeout.goOn,
	finish: func(s *saga) {
		resumeSheet(s)
		isMarkedOnce(s)
		for s.err == nil { // the retry times out too if the answer is still on its way for a second
			s.send("Retry", struct{}{})
			end := s.awaitStatus("an end", func(got workflow.Status) bool { return got.Phase != workflow.Running })
			if end.Error == nil || end.Error.Reason != "timeout" {
				break
			}
		}
		s.returns("7")
		s.hasNoted("begin", "end")
		isMarkedOnce(s)
	},
}

// racingSignals gets two signals before it waits for either. Under the rules of level 4 the cancelled wait swallows
// the second signal. The journal depends on that, so the run must keep those rules until it continues.
var racingSignals = sagaPattern{
	name: "race",
	begin: func(s *saga) {
		s.start()
		for range 4 { // the journal outgrows the run's state, and goes on in items
			s.goOn()
		}
	},
	goOn: func(s *saga) {
		var want []string
		for round := range len(s.notes(0)) + 1 {
			want = append(want, fmt.Sprint("left-", round))
		}
		s.send("Left", want[len(want)-1])
		s.send("Right", "swallowed")
		s.send("Proceed", "round")
		s.reaches(workflow.Running, len(want))
		s.hasNoted(want...)
	},
	finish: func(s *saga) {
		s.goOn()
		want := append(s.notes(0), "right")
		s.send("Right", "right")
		s.send("Proceed", "round")
		s.send("Proceed", "end")
		s.returns("ended")
		s.hasNoted(want...)
	},
	// Continue gives the swallowed signals back, and from then on the run reads both signals of a race.
	finishUpgraded: func(s *saga) {
		s.goOn()
		before := s.notes(0)
		s.send("Proceed", "continue")
		s.send("Left", "first")
		s.send("Right", "second")
		after := append(slices.Repeat([]string{"swallowed"}, len(before)), "first", "second")
		for range after {
			s.send("Proceed", "round")
		}
		s.send("Proceed", "end")
		s.hasNoted(slices.Concat(before, after)...)
		s.returns("ended")
	},
}

// keepingSignals is racingSignals from level 5 on. Its signals are numbered, and the last one has always lost a race
// and is still unread.
var keepingSignals = sagaPattern{
	name: racingSignals.name,
	begin: func(s *saga) {
		s.start()
		s.send("Right", "0")
		for range 3 { // the journal outgrows the run's state, and goes on in items
			s.goOn()
		}
	},
	goOn: func(s *saga) {
		unread := len(s.notes(0))
		s.send("Left", fmt.Sprint(unread+1))
		s.send("Right", fmt.Sprint(unread+2))
		s.send("Proceed", "round")
		s.send("Proceed", "round")
		hasNotedUpTo(s, unread+1)
	},
	finish: func(s *saga) {
		s.goOn()
		unread := len(s.notes(0))
		s.send("Proceed", "continue")
		s.send("Proceed", "round")
		s.send("Proceed", "end")
		s.returns("ended")
		hasNotedUpTo(s, unread)
	},
}

func hasNotedUpTo(s *saga, last int) {
	var want []string
	for number := range last + 1 {
		want = append(want, fmt.Sprint(number))
	}
	s.hasNoted(want...)
}

// sharingChild continues after each round, and names the same child in all of them. That child runs once.
var sharingChild = sagaPattern{
	name: "subscription",
	begin: func(s *saga) {
		s.start()
		s.send("Proceed", "round")
		s.hasNoted("bill", "paid")
	},
	goOn: func(s *saga) {
		want := append([]string{"bill"}, slices.Repeat([]string{"paid"}, len(s.notes(2)))...)
		s.send("Proceed", "round")
		s.isIn(workflow.Running)
		s.hasNoted(want...)
		s.reaches(workflow.Running, 0)
	},
	finish: func(s *saga) {
		s.goOn()
		s.send("Proceed", "end")
		s.returns("ended")
	},
}

// parkedWithSignal has accepted a signal while it was parked. It needs its permit before finish.
var parkedWithSignal = sagaPattern{
	name: "parked",
	begin: func(s *saga) {
		s.start()
		s.goOn()
		s.send("Proceed", "kept")
	},
	goOn: func(s *saga) { s.reaches(workflow.Parked, 1) },
	finish: func(s *saga) {
		s.hasNoted("begin", "end") // without a command: the stored message Resume does it
		s.returns("kept")
	},
}

// yearlySchedule is due four minutes after recordedAt.
var yearlySchedule = sagaPattern{
	name:  "yearly",
	begin: setSchedule("saga-each-year"),
	goOn: func(s *saga) {
		s.pending("saga", client.PlaceReminders)
		s.hasNoted()
	},
	finish: func(s *saga) { s.hasNoted("bill") },
}

// frequentSchedule is set again and again, as by an app that does so whenever a node starts.
var frequentSchedule = sagaPattern{
	name:   "frequent",
	begin:  setSchedule("saga-each-minute"),
	goOn:   setSchedule("saga-each-minute"),
	finish: func(s *saga) { s.notes(1) },
}

func setSchedule(route string) func(*saga) {
	return func(s *saga) {
		s.do(func() error { return asking(route, "", 0)(s.ctx, s.c, item{key: s.id}) })
	}
}
