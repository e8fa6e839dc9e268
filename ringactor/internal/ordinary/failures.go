package ordinary

import (
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/messages/vitals"
	"github.com/hupe1980/rivven-cluster/internal/status/finding"
)

// A singleton that keeps failing, or actors that can't start, may lack something that only this node
// lacks. So the server reports them in the status, and asks for another leader. The failure of an actor
// on one message doesn't count here, because any caller can cause that.

const (
	// A streak of failures is reported once it has reached both this count and this duration.
	lastingFailures = 3
	lastingTime     = 2 * time.Second
	// streakMemory is after how long without a failure a streak is forgotten.
	streakMemory = 5 * time.Minute
	// findingTime is how long the node's status still reports failing actors after their last failure.
	findingTime = time.Minute
	// reportInterval is the least time between two reports of failing actors to the node's status.
	reportInterval = time.Second
	// answerMargin is the time that starting an actor and answering a caller are assumed to take.
	answerMargin = 50 * time.Millisecond
)

// streak counts the failures on this node since the last success. It outlives a leadership, so the
// status still names the node after the partition has left it.
type streak struct {
	count       int
	first, last time.Duration
	reportAt    time.Duration // the earliest time of the next report; 0 before the first
	shown       bool          // the status shows the finding
}

// noteFailure counts the failed run of a singleton, or the failed start of any actor.
func (ks *keyTable) noteFailure(system *actor.ActorSystem, key, why string) {
	ks.reviewStreak(system)
	f, now := &ks.streak, ks.env.Boot()
	if f.count == 0 {
		f.first = now
	}
	f.count, f.last = f.count+1, now
	if f.count < lastingFailures || now-f.first < lastingTime || now < f.reportAt {
		return
	}
	f.reportAt, f.shown = now+reportInterval, true
	p := actors.Problem{
		Cause: finding.ActorsFailing.Cause, Group: ks.name, Private: why,
		Message:  fmt.Sprintf("singleton %s has failed %d times in a row", ks.id.Kind, f.count),
		NextStep: fmt.Sprintf(`read the errors in the node's log, and repair what they name; "rivven-node kinds describe %s" shows which node leads now`, ks.id.Kind),
	}
	switch {
	case ks.host.perPartition:
		p.Message = fmt.Sprintf("the actor of partition %s/%d has failed %d times in a row", ks.id.Kind, ks.id.Partition, f.count)
	case !ks.host.singleton:
		p.Message = fmt.Sprintf("actors of kind %s have failed to start %d times in a row", ks.id.Kind, f.count)
		p.Private = fmt.Sprintf("key %.100q: %s", key, why)
	}
	actors.ReportProblem(system, p)
	if ks.tenure.serving && !ks.hasWorkingActors() {
		tellHost(system, &vitals.Failing{Group: ks.name})
	}
}

// hasWorkingActors reports whether any actor is running, and would lose its state if the partition moved to another node.
func (ks *keyTable) hasWorkingActors() bool {
	for e := ks.byUse.Front(); e != nil; e = e.Next() {
		if a := keyAt(e).activation; a != nil && a.ready.Load() && !a.stopping {
			return true
		}
	}
	return false
}

// reviewStreak resets the count of consecutive failures if the last one is old, or if a key's actor has started since
// the last call. The start of a singleton proves nothing, because it may fail right afterwards.
func (ks *keyTable) reviewStreak(system *actor.ActorSystem) {
	started := ks.anyStarted.Swap(false) && !ks.host.singleton
	switch quiet := ks.env.Boot() - ks.streak.last; {
	case started || quiet >= streakMemory:
		ks.endStreak(system, started || ks.tenure.serving && ks.host.singleton)
	case quiet >= findingTime:
		ks.withdrawFinding(system)
	}
}

func (ks *keyTable) withdrawFinding(system *actor.ActorSystem) {
	if ks.streak.shown {
		ks.streak.shown = false
		actors.ReportProblem(system, actors.Problem{Cause: finding.ActorsFailing.Cause, Group: ks.name})
	}
}

// endStreak resets the count of consecutive failures, and withdraws their finding. works says that the app's code has
// run well on this node.
func (ks *keyTable) endStreak(system *actor.ActorSystem, works bool) {
	ks.withdrawFinding(system)
	if works && ks.streak.reportAt != 0 {
		tellHost(system, &vitals.Failing{Group: ks.name, Ended: true})
	}
	ks.streak = streak{}
}

// endFailures withdraws what the status and the crash guard know of the actors, because the server stops.
func (ks *keyTable) endFailures(system *actor.ActorSystem) {
	ks.endStreak(system, false)
	ks.singletonRun.Close()
}

func tellHost(system *actor.ActorSystem, m *vitals.Failing) {
	system.Root.Send(system.NewLocalPID(actors.NameGroups), m)
}

// noteEndOfRun updates the streak of failures when a singleton has ended by itself.
func (ks *keyTable) noteEndOfRun(system *actor.ActorSystem, a *activation) {
	if a.fault != "" {
		ks.noteFailure(system, "", a.fault)
	} else {
		ks.endStreak(system, true)
	}
}

// startsIn notes when the key's actor starts again. If its last start has failed, the callers who won't wait that
// long are told so now. They would otherwise time out without a reason.
func (ks *keyTable) startsIn(k *key, pause time.Duration) {
	if !k.cantStart.Load() {
		return
	}
	k.nextStart = ks.env.Boot() + pause
	for _, m := range k.mailbox.removeIf(k.startsTooLateFor) {
		ks.metrics.dropped.Add(1)
		ks.answers.fail(m.sender, undelivered(ks.cantStartText()))
	}
}

func (k *key) startsTooLateFor(m *message) bool {
	return k.cantStart.Load() && m.deadline != 0 && m.deadline < k.nextStart+answerMargin
}

// cantStartText tells callers that an actor can't start. It leaves out the text of the panic, which may
// contain users' data.
func (ks *keyTable) cantStartText() string {
	return fmt.Sprintf("it can't start; the log of node %d says why", ks.tenure.node)
}
