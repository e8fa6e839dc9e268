package durable

import (
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/effects"
)

// Causes of findings, as package node/client names them.
const (
	causeMessagesFailing   = "messages_failing"
	causeOutboxStuck       = "outbox_stuck"
	causeActivitiesFailing = "activities_failing"
	causeDeadLetters       = "dead_letters"
)

const (
	// lastingFailures is after how many failures in a row a message or an activity is reported.
	// They take up to half a minute.
	lastingFailures = 6
	// outboxPatience is for how long a message may stay in the outbox. It is longer than an
	// election, and than the wait for a kind that doesn't exist.
	outboxPatience = time.Minute

	// maxReminderErrors and maxReminderError bound the errors of reminders that a leader keeps.
	maxReminderErrors = 1024
	maxReminderError  = 512
)

// review is what a leader has observed for operators during its term.
type review struct {
	load load
	busy busyness
	// reminderErrors has the last errors of reminders, which the state doesn't.
	reminderErrors map[errorKey]string

	oldest      uint64        // the number of the first message in the outbox
	oldestSince time.Duration // on Env.Boot
	reported    [4]bool       // for each finding, whether the status has it
}

// errorKey stays the same in all attempts of a reminder.
type errorKey struct{ key, name, typeURL string }

func errorKeyOf(r *Reminder) errorKey {
	return errorKey{r.GetKey(), r.GetName(), r.GetMessage().GetTypeUrl()}
}

func (v *review) noteReminder(r *request, reply *Reply) {
	if r.delivered == nil {
		return // it was cancelled while it waited
	}
	v.load.current.reminders++
	v.load.sampleOther(r.key)
	if reply.GetFailed() == nil {
		return
	}
	id := errorKeyOf(r.delivered)
	if _, known := v.reminderErrors[id]; v.reminderErrors == nil || !known && len(v.reminderErrors) == maxReminderErrors {
		v.reminderErrors = map[errorKey]string{}
	}
	v.reminderErrors[id] = encodable(reply.GetFailed().GetMessage(), maxReminderError)
}

// resetReview is called when a term ends, and the head is empty.
func (s *server) resetReview(ctx actor.Context) {
	s.review.load.reset(s.env.Boot())
	s.review.busy = busyness{since: s.env.Boot()}
	s.around.cluster.ForgetLoad(s.name)
	s.reviewState(ctx)
}

// reviewState keeps findings in the status while the head has what needs an operator. They have no
// keys and no errors of the application, because reading the status needs no permission for those.
func (s *server) reviewState(ctx actor.Context) {
	v, state, kind := &s.review, s.ownEffects(), s.cfg.Group.Kind
	v.load.roll(s.env.Boot())
	if s.head.failing == 0 {
		v.reminderErrors = nil
	}
	found := findLasting(state)
	for i, problem := range [len(v.reported)]actors.Problem{
		found.messages.problem(causeMessagesFailing, kind, effects.Inbox, "the handler keeps failing on messages", "deploy a handler that accepts them"),
		s.outboxProblem(state),
		found.activities.problem(causeActivitiesFailing, kind, effects.Activities, "activities keep failing", "repair what they call"),
		deadLetterProblem(kind, state.Usage(effects.DeadLetters).Count, found.gaps),
	} {
		if problem.Group = s.name; problem.Message != "" || v.reported[i] {
			actors.ReportProblem(ctx.ActorSystem(), problem)
		}
		v.reported[i] = problem.Message != ""
	}
}

// lasting counts the items of a place that keep failing.
type lasting struct {
	count int
	first *effects.Item
}

type lastingItems struct {
	messages   lasting
	activities lasting
	gaps       int // dead letters that report one
}

// findLasting looks at the oldest items, which have had the most attempts.
func findLasting(state *effects.State) (found lastingItems) {
	if state.Usage(effects.Inbox).Failing+state.Usage(effects.Activities).Failing+state.Usage(effects.DeadLetters).Count == 0 {
		return found
	}
	examined := 0
	for it := range state.Items(0) {
		switch lasts := it.GetFailures() >= lastingFailures; {
		case lasts && it.GetPlace() == effects.Inbox:
			found.messages.add(it)
		case lasts && it.GetPlace() == effects.Activities:
			found.activities.add(it)
		case it.GetKey() == "":
			found.gaps++
		}
		if examined++; examined == maxExamined {
			break
		}
	}
	return found
}

func (l *lasting) add(it *effects.Item) {
	if l.count++; l.first == nil {
		l.first = it
	}
}

func (l lasting) problem(cause, kind string, place effects.Place, what, remedy string) actors.Problem {
	p := actors.Problem{Cause: cause}
	if l.count > 0 {
		p.Message = fmt.Sprintf("%s (%d): the oldest, a %.200s, has failed %d times", what, l.count, l.first.GetMessage().MessageName(), l.first.GetFailures())
		p.NextStep = fmt.Sprintf(`see the errors with "rivven-node kinds pending %s --stuck --place %s"; %s, or give one up with "rivven-node kinds drop %[1]s ID"`,
			kind, place.Name(), remedy)
	}
	return p
}

func (s *server) outboxProblem(state *effects.State) actors.Problem {
	p, v, now := actors.Problem{Cause: causeOutboxStuck}, &s.review, s.env.Boot()
	for it := range state.Outgoing(0) {
		if it.GetNumber() != v.oldest {
			v.oldest, v.oldestSince = it.GetNumber(), now
		}
		if now-v.oldestSince < outboxPatience {
			return p
		}
		directory := s.around.cluster.Directory()
		p.Message = fmt.Sprintf("the oldest message in the outbox (%d) has waited for over a minute: %s", state.Usage(effects.Outbox).Count, whyUnconfirmed(it, directory))
		p.NextStep = fmt.Sprintf(`the receiver needs a leader that runs the kind, see "rivven-node kinds describe %s", and room in its inbox, see "rivven-node kinds pending %[1]s --stuck"`, it.GetOtherKind())
		if directory.Kind(it.GetOtherKind()).ID == 0 {
			p.NextStep = fmt.Sprintf(`start nodes that run the kind; without them the messages become dead letters or failures once there is room, see "rivven-node kinds pending %s --stuck"`, s.cfg.Group.Kind)
		}
		return p
	}
	v.oldest = 0
	return p
}

func deadLetterProblem(kind string, count, gaps int) actors.Problem {
	p := actors.Problem{Cause: causeDeadLetters}
	if count == 0 {
		return p
	}
	p.Message = fmt.Sprintf("there are dead letters (%d): messages that were refused or have no receiver", count)
	if gaps > 0 {
		p.Message = fmt.Sprintf("there are dead letters (%d), among them reports (%d) that a repair has lost or repeated messages", count, gaps)
	}
	p.NextStep = fmt.Sprintf(`read them with "rivven-node kinds pending %s --place dead_letters"; then run "rivven-node kinds retry %[1]s --place dead_letters", or the same with drop`, kind)
	if gaps > 0 {
		p.NextStep += "; the reports can only be dropped"
	}
	return p
}
