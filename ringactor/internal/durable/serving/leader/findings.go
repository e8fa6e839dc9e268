package leader

import (
	"fmt"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/internal/status/finding"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/settings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/views"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/erasures"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/history"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/indexes"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/pauses"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/replies"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/transactions"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
)

// lastingFailures is after how many failures in a row a message or an activity is reported. That many attempts take up
// to half a minute.
const lastingFailures = 6

// activityPatience is for how long an activity may wait for its turn before that is reported.
const activityPatience = 5 * time.Minute

// findings tells operators of work that fails or is stuck: in the status, in metrics and in the log.
type findings struct {
	*shared
	load  *load
	inbox *inbox

	panicLog, reminderLog, messageLog, activityLog backoff.LogLimit
	cronLog                                        backoff.LogLimit
	// reminderErrors keeps the last error of each failing reminder, because the state doesn't store it.
	reminderErrors  map[errorKey]string
	lastReminder    string // describes the last failure of any reminder
	lastReminderKey string

	oldest      uint64        // the number of the first message in the outbox
	oldestSince time.Duration // on Env.Boot
	queued      queuedWork    // set by the server before each review

	oldestLock      string        // the transaction that holds the oldest lock
	oldestLockSince time.Duration // on Env.Boot

	queries failedQueries

	reported [15]bool           // whether each finding is currently reported
	counted  [pendingPlaces]int // this partition's share of the gauges of pending records
}

// review reports the partition's current problems to the node's status, and withdraws the solved ones. After a term has
// ended the head is empty, so all are withdrawn. Keys and the application's errors are only in Problem.Private, because
// reading the status needs no permission for those.
func (f *findings) review(ctx actor.Context) {
	tx, kind := f.head.Tx(), f.p.Group.Kind
	if f.head.Share.GetFilledBy() != 0 { // the parent still reports on these records
		tx = &store.Tx{}
	}
	f.countPending(tx)
	found := findLasting(tx)
	locked := findLocks(tx, f.head.Share)
	for i, problem := range [len(f.reported)]actors.Problem{
		f.reminderProblem(tx),
		f.withUncompensated(f.withUnanswered(f.messageProblem(found.messages), found.unanswered), found.uncompensated),
		f.outboxProblem(tx),
		found.activities.problem(finding.ActivitiesFailing.Cause, kind, messages.Activities, "activities keep failing", "repair what they call"),
		f.queued.problem(kind),
		f.roomProblem(tx),
		f.indexProblem(tx),
		locked.doubtProblem(kind),
		f.lockProblem(locked),
		f.duplicateProblem(tx),
		f.missingUniqueProblem(tx),
		f.tornProblem(tx),
		f.staleUniqueProblem(tx),
		f.queryProblem(),
		deadLetterProblem(kind, messages.UsageOf(tx, messages.DeadLetters).Count, found.gaps),
	} {
		problem.Group = f.name
		if problem.Message != "" || f.reported[i] {
			actors.ReportProblem(ctx.ActorSystem(), problem)
		}
		f.reported[i] = problem.Message != ""
	}
}

func (f *findings) reminderProblem(tx *store.Tx) actors.Problem {
	p, failing := actors.Problem{Cause: finding.RemindersFailing.Cause}, reminders.Failing.Get(tx)
	if failing == 0 {
		f.reminderErrors = nil
		return p
	}
	p.Message, p.Private = fmt.Sprintf("the handler has failed on %d reminders", failing), f.lastReminder
	p.NextStep = fmt.Sprintf(`deploy a handler that accepts them, which is tried within five minutes, or give them up with "rivven-node kinds drop %s --place reminders"`, f.p.Group.Kind)
	return p
}

func (f *findings) messageProblem(l lasting) actors.Problem {
	kind := f.p.Group.Kind
	p := l.problem(finding.MessagesFailing.Cause, kind, messages.Inbox, "the handler keeps failing on messages", "deploy a handler that accepts them")
	if l.count > 0 && l.first.GetMessage().MessageName() == f.p.Settings.Workflow.Resume {
		p.Message = fmt.Sprintf("runs of the workflow are parked (%d)", l.count)
		p.NextStep = fmt.Sprintf(`see why with "rivven-node runs list %s --phase parked"; deploy a function that matches them, retry those whose work was purged, or end one with "rivven-node runs kill %[1]s ID"`, kind)
	}
	return p
}

// withUncompensated adds the runs of a workflow whose compensations have failed to a problem, which may be empty.
func (f *findings) withUncompensated(p actors.Problem, runs int) actors.Problem {
	if runs > 0 {
		p.Message = strings.TrimSuffix(fmt.Sprintf("runs of the workflow have a compensation that failed (%d); %s", runs, p.Message), "; ")
		p.NextStep = strings.TrimSuffix(fmt.Sprintf(`find them with "rivven-node kinds pending %s --stuck"; repeat a compensation with "rivven-node runs retry %[1]s ID", `+
			`or give it up with "rivven-node runs kill %[1]s ID"; %s`, f.p.Group.Kind, p.NextStep), "; ")
	}
	return p
}

// withUnanswered adds to a problem the runs that can't end because a call gets no answer.
func (f *findings) withUnanswered(p actors.Problem, runs int) actors.Problem {
	if runs > 0 {
		p.Message = strings.TrimSuffix(fmt.Sprintf("runs of the workflow can't end, because a call gets no answer (%d); %s", runs, p.Message), "; ")
		p.NextStep = strings.TrimSuffix(fmt.Sprintf(`see the calls with "rivven-node kinds pending %s --stuck"; let their receivers answer, deploy the option AbandonCalls, `+
			`or end a run without its compensations with "rivven-node runs kill %[1]s ID"; %s`, f.p.Group.Kind, p.NextStep), "; ")
	}
	return p
}

// lasting counts the inbox messages, or the activities, that keep failing, and remembers the oldest.
type lasting struct {
	count int
	first *messages.Pending
}

type lastingWork struct {
	messages   lasting
	activities lasting
	gaps       int // dead letters which say that a repair has lost or repeated messages
	// uncompensated counts the messages with which runs of a workflow report a failed compensation.
	uncompensated int
	unanswered    int // messages that report a call which keeps a run from ending
}

// findLasting counts the messages and activities that keep failing. It looks only at the oldest records, which have had
// the most attempts.
func findLasting(tx *store.Tx) (found lastingWork) {
	if messages.UsageOf(tx, messages.Inbox).Failing+messages.UsageOf(tx, messages.Activities).Failing+messages.UsageOf(tx, messages.DeadLetters).Count == 0 {
		return found
	}
	examined := 0
	for it := range messages.Kept(tx, 0) {
		switch lasts := it.GetFailures() >= lastingFailures || it.IsSetAside(); {
		case it.GetPlace() == messages.Inbox && strings.HasPrefix(it.GetError(), settings.Uncompensated):
			found.uncompensated++
		case it.GetPlace() == messages.Inbox && strings.HasPrefix(it.GetError(), settings.Unanswered):
			found.unanswered++
		case lasts && it.GetPlace() == messages.Inbox:
			found.messages.add(it)
		case lasts && it.GetPlace() == messages.Activities:
			found.activities.add(it)
		case it.GetKey() == "":
			found.gaps++
		}
		examined++
		if examined == views.MaxExamined {
			break
		}
	}
	return found
}

func (l *lasting) add(it *messages.Pending) {
	l.count++
	if l.first == nil {
		l.first = it
	}
}

func (l lasting) problem(cause, kind string, place messages.Place, what, remedy string) actors.Problem {
	p := actors.Problem{Cause: cause}
	if l.count > 0 {
		p.Message = fmt.Sprintf("%s (%d): the oldest, a %.200s, has failed %d times", what, l.count, l.first.GetMessage().MessageName(), l.first.GetFailures())
		p.NextStep = fmt.Sprintf(`see the errors with "rivven-node kinds pending %s --stuck --place %s"; %s, or give one up with "rivven-node kinds drop %[1]s ID"`,
			kind, place.Name(), remedy)
	}
	return p
}

// queuedWork names an activity that has waited for long because of a limit. The zero value names none.
type queuedWork struct {
	message     protoreflect.FullName
	concurrency int
	limit       string // the cluster-wide limit, or "" if the activity waits for its Concurrency
}

func (q queuedWork) problem(kind string) actors.Problem {
	p := actors.Problem{Cause: finding.ActivitiesWaiting.Cause}
	if q.limit != "" {
		p.Message = fmt.Sprintf("an activity for a %.200s has waited for over %.0f minutes for the limit %q", q.message, activityPatience.Minutes(), q.limit)
		p.NextStep = fmt.Sprintf(`see its use with "rivven-node limits list"; find out why the attempts are slow, or raise it with "rivven-node limits set %s"`, q.limit)
	} else if q.concurrency > 0 {
		p.Message = fmt.Sprintf("an activity for a %.200s has waited for over %.0f minutes, because its Concurrency is %d", q.message, activityPatience.Minutes(), q.concurrency)
		p.NextStep = fmt.Sprintf(`see the backlog with "rivven-node kinds pending %s --place activities"; find out why the attempts are slow, or raise the Concurrency`, kind)
	}
	return p
}

func (f *findings) outboxProblem(tx *store.Tx) actors.Problem {
	p, now := actors.Problem{Cause: finding.OutboxStuck.Cause}, f.env.Boot()
	for it := range messages.Outgoing(tx, 0) {
		if it.GetNumber() != f.oldest {
			f.oldest, f.oldestSince = it.GetNumber(), now
		}
		if now-f.oldestSince < messages.OutboxPatience {
			return p
		}
		directory := f.p.Directory()
		p.Message = fmt.Sprintf("the oldest message in the outbox (%d) has waited for over a minute: %s", messages.UsageOf(tx, messages.Outbox).Count, views.WhyUnconfirmed(it, directory))
		p.NextStep = fmt.Sprintf(`the receiver needs a leader that runs the kind, see "rivven-node kinds describe %s", and room in its inbox, see "rivven-node kinds pending %[1]s --stuck"`, it.GetOtherKind())
		if directory.Kind(it.GetOtherKind()).ID == 0 {
			p.NextStep = fmt.Sprintf(`start nodes that run the kind; without them the messages become dead letters or failures once there is room, see "rivven-node kinds pending %s --stuck"`, f.p.Group.Kind)
		}
		return p
	}
	f.oldest = 0
	return p
}

// roomProblem reports that the node's queues are full, long before the messages that wait for room are given up.
func (f *findings) roomProblem(tx *store.Tx) actors.Problem {
	p := actors.Problem{Cause: finding.QueuesFull.Cause}
	switch room := f.inbox.room.judge(); {
	case f.inbox.fullFor() >= renewInterval:
		p.Message = fmt.Sprintf("messages wait because the queues on the leader's node are full, and are given up if that lasts for %.0f minutes", roomPatience.Minutes())
	case messages.QueuedBytes(tx) > 0 && room.RefusesRequests():
		p.Message = "requests that add messages or activities are refused, because the queues on the leader's node are long"
	default:
		return p
	}
	p.NextStep = fmt.Sprintf(`see what is queued with "rivven-node kinds pending %s"; repair its receivers, stop the keys that add to it, or raise budget.state_mib`, f.p.Group.Kind)
	return p
}

func deadLetterProblem(kind string, count, gaps int) actors.Problem {
	p := actors.Problem{Cause: finding.DeadLetters.Cause}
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

// countPending updates what this partition contributes to the gauges of pending work. It contributes only while this
// node leads it.
func (f *findings) countPending(tx *store.Tx) {
	var counts []int
	for _, place := range messages.Places {
		counts = append(counts, messages.UsageOf(tx, place).Count)
	}
	entries, marks := indexes.Count(tx)
	for i, count := range append(counts, replies.Deferred.Len(tx), messages.AwaitedTable.Len(tx), pauses.Table.Len(tx), history.Table.Len(tx), entries, marks, transactions.Locks.Len(tx), erasures.Table.Len(tx)) {
		if count != f.counted[i] {
			f.cluster.count(f.p.Group.Kind, i, count-f.counted[i], f.metrics.pending[i].Set)
			f.counted[i] = count
		}
	}
}

func (f *findings) endTerm(ctx actor.Context) {
	f.queries = failedQueries{}                // the next leader may run another program
	f.lastReminder, f.lastReminderKey = "", "" // the next leader may erase the key
	f.review(ctx)
}
