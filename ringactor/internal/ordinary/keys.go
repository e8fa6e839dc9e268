package ordinary

import (
	"container/list"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/ordinary/deadletters"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/reports/overloadreport"
)

const (
	// sweepInterval is the least time between two searches for idle actors and expired requests.
	sweepInterval = time.Second

	// An actor is restarted up to maxRestarts times, and stopped at its next failure. The count starts over after
	// failureWindow without a failure.
	maxRestarts   = 10
	failureWindow = time.Minute
)

// The pauses before an actor that has failed is restarted, and before a singleton that has ended runs again.
var (
	restartPauses = backoff.Policy{Min: 10 * time.Millisecond, Max: 10 * time.Second}
	rerunPauses   = backoff.Policy{Min: time.Second, Max: 16 * time.Second}
)

// key is a server's record of one key, which exists while the key has an actor or waiting messages. A singleton's key
// has the name "".
type key struct {
	name       string
	mailbox    mailbox
	activation *activation // nil while it has no actor
	requests   int         // requests that have no answer yet
	usedAt     time.Duration
	place      *list.Element // in server.byUse, nil once the key is forgotten
	reruns     int           // how often a singleton has ended in quick succession
	cantStart  atomic.Bool   // the last start of its actor has failed
	nextStart  time.Duration // when the next start is tried
	waitsFor   *inheritance  // the one that lists the key as waiting
	fenced     uint64        // the token of an actor that was left behind; the next one needs a higher one
}

// restartDue is the timer after which a failed actor is restarted.
type restartDue struct {
	activation *activation
	supervisor actor.Supervisor
}

// keyName returns the name of the record for the messages to a key.
func (s *server) keyName(key string) string {
	if s.host.singleton {
		return ""
	}
	return key
}

// addKey returns the record of a key, and adds it if necessary. It returns nil if the node runs too many actors of the
// kind, unless the key is exempt from that limit.
func (s *server) addKey(name string, exempt bool) *key {
	k := s.keys[name]
	if k == nil && s.host.countKeys(1, exempt, s.metrics.running) {
		k = &key{name: name, mailbox: mailbox{total: &s.host.bytes}}
		k.place, s.keys[name] = s.byUse.PushBack(k), k
	}
	return k
}

func (s *server) forget(k *key) {
	s.byUse.Remove(k.place)
	k.place = nil
	delete(s.keys, k.name)
	s.host.countKeys(-1, true, s.metrics.running)
}

func (s *server) allKeys() []*key {
	all := make([]*key, 0, len(s.keys))
	for e := s.byUse.Front(); e != nil; e = e.Next() {
		all = append(all, keyAt(e))
	}
	return all
}

func keyAt(e *list.Element) *key {
	k, _ := e.Value.(*key)
	return k
}

func (s *server) use(k *key, now time.Duration) {
	k.usedAt = now
	s.byUse.MoveToBack(k.place)
}

// deliver puts a message into the mailbox of a key, or returns why it can't.
func (s *server) deliver(ctx actor.Context, m *message, now time.Duration) *partition.Failed {
	switch {
	case s.host.settings.Props == nil:
		return failed(partition.CodeInvalid, "kind %q runs a function, which takes no messages", s.id.Kind)
	case m.content.typeURL == "" || m.name == "" || len(m.name) > durable.MaxKey:
		return failed(partition.CodeInvalid, "a request needs a message and a key of 1 to %d bytes", durable.MaxKey)
	case s.crashes.Paused():
		return failed(partition.CodeUnavailable, "the app's code is paused on node %d, so the message had no effect", s.node)
	case s.host.bytes.Load()+int64(m.bytes()) > maxHostBytes:
		s.metrics.fullMailbox.Add(1)
		return busy("%d MiB of messages wait for the actors of kind %q on node %d", maxHostBytes>>20, s.id.Kind, s.node)
	}
	k := s.addKey(s.keyName(m.name), s.host.singleton)
	if k == nil {
		s.metrics.tooManyActors.Add(1)
		return busy("node %d runs %d actors of kind %q, which is the limit", s.node, s.host.settings.MaxActors, s.id.Kind)
	}
	if !s.hasRoom(k, m) {
		count, bytes := k.mailbox.size()
		s.metrics.fullMailbox.Add(1)
		s.overload.Note(k.name, now)
		return busy("%d messages with %d bytes wait for the actor, and %d requests for its answer", count, bytes, k.requests)
	}
	if now < k.nextStart && k.startsTooLateFor(m) {
		s.metrics.dropped.Add(1)
		return undelivered(s.cantStartText())
	}
	if m.key = k; m.deadline != 0 {
		s.answers.add(m)
		k.requests++
	}
	k.mailbox.push(m)
	s.metrics.delivered.Add(1)
	s.use(k, now)
	s.sweepAlarm.Set(ctx, now+sweepInterval, &sweepDue{})
	if a := k.activation; a == nil {
		s.settle(ctx, k)
	} else if !a.stopping && !a.ended {
		ctx.Send(a.pid, &a.next)
	}
	return nil
}

// hasRoom reports whether a message fits into a key's mailbox. An actor that keeps up with its messages must not lose
// any because a move has made them wait, so those have a limit of their own.
func (s *server) hasRoom(k *key, m *message) bool {
	counted, exempt := k.mailbox.loads()
	m.exempt = (m.exempt || s.inheritance.isBusy(k.name)) && exempt.bytes+m.bytes() <= maxMovingBytes
	return m.exempt ||
		max(counted.count, k.requests-exempt.count) < s.host.settings.MailboxLimit && counted.bytes+m.bytes() <= maxMailboxBytes
}

func busy(format string, args ...any) *partition.Failed {
	return failed(partition.CodeBusy, format+"; this message had no effect: try again later", args...)
}

// settle starts the actor of a key that needs one, and forgets a key that doesn't. Once the node has stopped leading,
// it stops an actor that has answered all requests.
func (s *server) settle(ctx actor.Context, k *key) {
	if k.activation == nil {
		waiting, _ := k.mailbox.size()
		needsToken := s.token <= k.fenced || s.host.singleton && s.attempt != nil
		switch {
		case s.serving && needsToken:
			return // onToken settles the key again
		case waiting == 0 && (!s.serving || !s.host.singleton):
			s.forget(k)
			return
		case !s.serving && (needsToken || !s.mayStartLate() || k.cantStart.Load()):
			return // the departure decides what becomes of the messages
		case s.awaitPredecessors(k):
			return
		case s.host.singleton && !s.admitSingleton(ctx, k):
			return
		}
		if err := s.activate(ctx, k); err != nil {
			s.metrics.failures.Add(1)
			s.warn("an actor can't be started", zap.String("key", k.name), zap.Error(err))
			s.noteFailure(ctx.ActorSystem(), k.name, text("%v", err))
			s.dropWaiting(k, "it can't start: "+err.Error())
			k.cantStart.Store(true)
			s.onEnded(ctx, k)
			return
		}
	}
	if !s.serving && (k.requests == 0 || k.cantStart.Load()) {
		k.activation.finish(ctx)
	}
}

// mayStartLate reports whether a key may get another actor during a departure, for messages that no successor would
// take. A singleton may not, because each of its runs has a token of its own.
func (s *server) mayStartLate() bool {
	d := s.departure
	return d != nil && !s.host.singleton && !d.graceOver && d.announcement == unannounced && len(s.yields) == 0
}

// dropWaiting fails all messages in a key's mailbox with the reason why. If the key's actor can't start, callers are
// told that instead, because it is the real cause.
func (s *server) dropWaiting(k *key, why string) {
	if k.cantStart.Load() {
		why = s.cantStartText()
	}
	for _, m := range k.mailbox.removeIf(func(*message) bool { return true }) {
		s.drop(m, undelivered(why))
	}
}

// drop ends a message that was accepted, and that no actor has got.
func (s *server) drop(m *message, why *partition.Failed) {
	s.metrics.dropped.Add(1)
	switch {
	case m.deadline == 0:
		deadletters.PublishPacked(s.answers.system, s.id.Kind, m.name, m.content.packed(), why)
	case s.answers.withdraw(m):
		m.key.requests--
		s.reply(m, why)
	}
}

func undelivered(why string) *partition.Failed {
	return failed(partition.CodeUnavailable, "the request had no effect, because the actor did not get it: %s", why)
}

func (s *server) onActorStopped(ctx actor.Context, who *actor.PID) {
	k := s.byActor[who.GetId()]
	if k == nil {
		return
	}
	a := k.activation
	if a.working.Load() > 0 && !a.leftBehind { // a workEnded follows
		a.ended, a.stopped = true, true
		a.halted.Store(true)
		return
	}
	delete(s.byActor, who.GetId())
	k.activation = nil
	s.singletonRun.Acquit()
	switch {
	case a.stopping && !a.failed:
		s.settle(ctx, k)
		return
	case !s.host.singleton && !a.tookMessage.Load(): // the next actor would end in the same way
		s.dropWaiting(k, "it has stopped before its first message")
	case s.env.Boot()-a.startedAt > failureWindow:
		k.reruns = 0
	}
	if s.host.singleton {
		s.noteEndOfRun(ctx.ActorSystem(), a)
	}
	s.onEnded(ctx, k)
}

// onEnded handles an actor that has ended by itself. A singleton runs again after a pause, and any other actor if
// messages wait for it.
func (s *server) onEnded(ctx actor.Context, k *key) {
	if s.host.singleton && s.serving {
		// A write of the last run may still be on its way, so the next run gets another token.
		s.getToken(ctx, rerunPauses.At(k.reruns))
		s.startsIn(k, rerunPauses.At(k.reruns))
		k.reruns++
		return
	}
	s.settle(ctx, k)
}

// collectAnswers queues the answers that the actors have given, to be sent to the routers.
func (s *server) collectAnswers(ctx actor.Context) {
	now := s.env.Boot()
	for _, m := range s.answers.collect() {
		if overloadreport.Is(m.reply.GetFailed()) {
			s.overload.Note(m.key.name, now)
		} else {
			s.overload.NoteWait(now - m.arrived)
		}
		s.answer(m, m.reply)
		s.onRequestEnded(ctx, m.key, now)
	}
}

func (s *server) onRequestEnded(ctx actor.Context, k *key, now time.Duration) {
	if k.requests--; k.activation == nil || k.place == nil {
		return
	}
	s.use(k, now)
	if !s.serving {
		s.settle(ctx, k)
	}
}

// sweep forgets the requests whose callers no longer wait, and stops idle actors.
func (s *server) sweep(ctx actor.Context) {
	now, idle := s.env.Boot(), s.host.settings.IdleTimeout
	s.metrics.waitingBytes.Set(float64(s.host.bytes.Load()))
	more := false
	expired := s.answers.withdrawIf(func(m *message) bool {
		more = more || m.deadline > now
		return m.deadline <= now
	})
	for _, m := range expired {
		s.onRequestEnded(ctx, m.key, now)
	}
	if more {
		s.sweepAlarm.Set(ctx, now+sweepInterval, &sweepDue{})
	}
	for idle > 0 && s.byUse.Len() > 0 {
		k := keyAt(s.byUse.Front())
		if left := idle - (now - k.usedAt); left > 0 {
			s.sweepAlarm.Set(ctx, now+min(max(left, sweepInterval), time.Hour), &sweepDue{})
			return
		}
		s.use(k, now)
		if waiting, _ := k.mailbox.size(); waiting == 0 && k.requests == 0 && k.activation != nil {
			k.activation.reason.CompareAndSwap(uint32(StopNone), uint32(StopIdle))
			k.activation.finish(ctx)
		}
	}
}

// HandleFailure restarts a failed actor after a pause, or stops it if it fails too often. actors.Supervise isn't
// used, because it takes time in proportion to all children that have failed, and logs each failure.
func (s *server) HandleFailure(system *actor.ActorSystem, supervisor actor.Supervisor, child *actor.PID, _ *actor.RestartStatistics, reason, _ any) {
	k := s.byActor[child.GetId()]
	if k == nil || k.activation.stopped {
		supervisor.StopChildren(child)
		return
	}
	a, now := k.activation, s.env.Boot()
	if now-a.failedAt > failureWindow {
		a.failures = 0
	}
	a.suspended = true
	a.failures++
	a.failedAt = now
	s.metrics.failures.Add(1)
	s.warn("an actor failed", zap.String("key", k.name), zap.String("reason", fmt.Sprint(reason)), zap.Int("failures", a.failures))
	if !a.ready.Load() {
		k.cantStart.Store(true)
		s.noteFailure(system, k.name, text("it panicked as it started: %v", reason))
	}
	if a.failures > maxRestarts {
		a.failed, a.fault = true, text("it panicked %d times: %v", a.failures, reason)
		a.stop(system)
		return
	}
	if !s.serving && !a.ready.Load() { // its successor shouldn't wait for further attempts
		a.stop(system)
		return
	}
	pause := restartPauses.At(a.failures - 1)
	s.env.After(pause, s.answers.server, &restartDue{a, supervisor})
	s.startsIn(k, pause)
}

func (s *server) onRestartDue(m *restartDue) {
	if a := m.activation; !a.stopped && s.byActor[a.pid.GetId()] != nil {
		a.suspended = false
		m.supervisor.RestartChildren(a.pid)
	}
}
