package ordinary

import (
	"container/list"
	"slices"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/process/crashes"
	"github.com/hupe1980/rivven-cluster/internal/status/finding"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/ordinary/deadletters"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/reports/overloadreport"
)

const (
	// sweepInterval is the least time between two searches for idle actors and expired requests.
	sweepInterval = time.Second
)

// keyTable has the keys of a partition, with their mailboxes and their actors. It starts, supervises and stops those.
type keyTable struct {
	*site
	tenure   *tenure
	sessions *sessions
	moves    moves
	answers  *returnAddress
	lanes    lanes

	byName     map[string]*key
	byActor    map[string]*key // by the id of the actor
	byUse      list.List       // all keys, the least recently used first
	started    uint64          // counts the actors, for their ids
	sweepAlarm actors.Alarm

	leftBehind []*activation  // actors that have not stopped in time, and still run
	blocked    int            // how many actors the status shows as blocked
	stopTimers []actors.Timer // leave the actors behind that keep the server from stopping

	figures      figures
	overload     overloadreport.Report
	streak       streak
	anyStarted   atomic.Bool // an actor has started since the streak was last reviewed
	singletonRun *crashes.Run
}

// moves is what the keys must know of the [handovers].
type moves interface {
	// isInheriting reports whether predecessors still have actors or messages, and isBusy whether one may have any of a key.
	isInheriting() bool
	isBusy(key string) bool
	// awaitPredecessors is isBusy for a key that needs an actor. If it is busy, it is settled again later.
	awaitPredecessors(*key) bool
	// stopReason says why the server has stepped down. It is StopNone unless there is a departure.
	stopReason() StopReason
	// mayStartLate reports whether a key may get another actor during a departure.
	mayStartLate() bool
}

// sweepDue is the timer of the next search for idle actors and expired requests.
type sweepDue struct{}

// key is a server's record of one key, which exists while the key has an actor or waiting messages. A singleton's key
// has the name "".
type key struct {
	name        string
	mailbox     mailbox
	activation  *activation   // nil while it has no actor
	requests    atomic.Int64  // requests that have no answer yet
	lane        *Lane         // nil unless one is open, which it is only to a running actor of a server that serves
	nextOffer   time.Duration // the earliest time at which the router is told of the lane again
	usedAt      time.Duration
	place       *list.Element // in keyTable.byUse, nil once the key is forgotten
	reruns      int           // how often a singleton has ended in quick succession
	falseStarts int           // how many of its actors in a row have stopped themselves before their first message
	pause       *startDue     // nil unless the next actor starts only at this timer
	hasStash    bool          // its last actor has left a stash, which a further one in the same departure would only stash again
	cantStart   atomic.Bool   // the last start of its actor has failed
	nextStart   time.Duration // when the next start is tried
	waitsFor    *inheritance  // the one that lists the key as waiting
	fenced      uint64        // the token of an actor that was left behind; the next one needs a higher one
}

// nameOf returns the name of the record for the messages to a key.
func (ks *keyTable) nameOf(key string) string {
	if ks.host.singleton {
		return ""
	}
	return key
}

// add returns the record of a key, and adds it if necessary. It returns nil if the node runs too many actors of the
// kind, unless the key is exempt from that limit.
func (ks *keyTable) add(name string, exempt bool) *key {
	k := ks.byName[name]
	if k == nil && ks.host.countKeys(1, exempt, ks.metrics.running) {
		k = &key{name: name, mailbox: mailbox{total: &ks.host.bytes}}
		k.place, ks.byName[name] = ks.byUse.PushBack(k), k
	}
	return k
}

func (ks *keyTable) forget(k *key) {
	ks.byUse.Remove(k.place)
	k.place = nil
	delete(ks.byName, k.name)
	ks.host.countKeys(-1, true, ks.metrics.running)
}

func (ks *keyTable) all() []*key {
	all := make([]*key, 0, len(ks.byName))
	for e := ks.byUse.Front(); e != nil; e = e.Next() {
		all = append(all, keyAt(e))
	}
	return all
}

// activations returns the actors that run, the least recently used first.
func (ks *keyTable) activations() []*activation {
	all := make([]*activation, 0, len(ks.byActor))
	for e := ks.byUse.Front(); e != nil; e = e.Next() {
		if a := keyAt(e).activation; a != nil {
			all = append(all, a)
		}
	}
	return all
}

func (ks *keyTable) count() int      { return len(ks.byName) }
func (ks *keyTable) hasActors() bool { return len(ks.byActor) > 0 }

func keyAt(e *list.Element) *key {
	k, _ := e.Value.(*key)
	return k
}

func (ks *keyTable) use(k *key, now time.Duration) {
	k.usedAt = now
	ks.byUse.MoveToBack(k.place)
}

// deliver puts a message into the mailbox of a key, or returns why it can't.
func (ks *keyTable) deliver(ctx actor.Context, m *message, now time.Duration) *partition.Failed {
	switch {
	case m.name == "" && m.deadline != 0:
		ks.reviewLanes(ctx)
		return ks.inspect(m, now)
	case ks.host.settings.Props == nil:
		return failed(partition.CodeInvalid, "kind %q runs a function, which takes no messages", ks.id.Kind)
	case m.content.typeURL == "" || m.name == "" || len(m.name) > durable.MaxKey:
		return failed(partition.CodeInvalid, "a request needs a message and a key of 1 to %d bytes", durable.MaxKey)
	case ks.crashes.Paused():
		return failed(partition.CodeUnavailable,
			"the app's code is paused on node %d, so the message had no effect", ks.tenure.node)
	case ks.host.bytes.Load()+int64(m.bytes()) > maxHostBytes:
		ks.metrics.fullMailbox.Add(1)
		return ks.hostIsFull(maxHostBytes)
	}
	k := ks.add(ks.nameOf(m.name), ks.host.singleton)
	if k == nil {
		ks.metrics.tooManyActors.Add(1)
		return busy("node %d runs %d actors of kind %q, which is the limit",
			ks.tenure.node, ks.host.settings.MaxActors, ks.id.Kind)
	}
	if !ks.hasRoom(k, m) {
		count, bytes := k.mailbox.size()
		ks.metrics.fullMailbox.Add(1)
		ks.overload.Note(k.name, now)
		return busy("%d messages with %d bytes wait for the actor, and %d requests for its answer", count, bytes, k.requests.Load())
	}
	if now < k.nextStart && k.startsTooLateFor(m) {
		ks.metrics.dropped.Add(1)
		return undelivered(ks.cantStartText())
	}
	if m.key = k; m.deadline != 0 {
		ks.answers.add(m)
		k.requests.Add(1)
	}
	if m.session.isLocal {
		ks.offerLane(k, m, now)
	}
	k.mailbox.push(m) // the actor may now take it, and recycle it
	ks.metrics.delivered.Add(1)
	ks.figures.messages++
	ks.use(k, now)
	ks.sweepAlarm.Set(ctx, now+sweepInterval, &sweepDue{})
	if a := k.activation; a == nil {
		ks.settle(ctx, k)
	} else if !a.stopping && !a.ended {
		a.idleSince = 0
		ctx.Send(a.pid, &a.next)
	}
	return nil
}

// deliverInherited puts a predecessor's messages before those that routers have sent to this server.
func (ks *keyTable) deliverInherited(ctx actor.Context, messages []*message, now time.Duration) {
	byKey := map[*key][]*message{}
	var keys []*key
	for _, m := range messages {
		m.inherited, m.exempt = true, true
		m.key = ks.add(ks.nameOf(m.name), true)
		if m.deadline != 0 {
			ks.answers.add(m)
			m.key.requests.Add(1)
		}
		if _, isListed := byKey[m.key]; !isListed { // also if the message is dropped, or the key would never be forgotten
			keys = append(keys, m.key)
			byKey[m.key] = nil
		}
		if ks.host.bytes.Load() > 2*maxHostBytes {
			ks.drop(m, ks.hostIsFull(2*maxHostBytes))
			continue
		}
		byKey[m.key] = append(byKey[m.key], m)
	}
	for _, k := range keys {
		k.mailbox.insertInherited(byKey[k])
		ks.use(k, now)
		ks.settle(ctx, k)
	}
	if len(messages) > 0 {
		ks.metrics.inherited.Add(uint64(len(messages)))
		ks.sweepAlarm.Set(ctx, now+sweepInterval, &sweepDue{})
	}
}

func (ks *keyTable) hostIsFull(limit int) *partition.Failed {
	return busy("%d MiB of messages wait for the actors of kind %q on node %d", limit>>20, ks.id.Kind, ks.tenure.node)
}

// hasRoom reports whether a message fits into a key's mailbox. An actor that keeps up with its messages must not lose
// any because a move has made them wait, so those have a limit of their own.
func (ks *keyTable) hasRoom(k *key, m *message) bool {
	counted, exempt := k.mailbox.loads()
	m.exempt = (m.exempt || ks.moves.isBusy(k.name)) && exempt.bytes+m.bytes() <= maxMovingBytes
	return m.exempt ||
		max(counted.count, int(k.requests.Load())-exempt.count) < ks.host.settings.MailboxLimit && counted.bytes+m.bytes() <= maxMailboxBytes
}

func busy(format string, args ...any) *partition.Failed {
	return failed(partition.CodeBusy, format+"; this message had no effect: try again later", args...)
}

// settle starts the actor of a key that needs one, and forgets a key that doesn't. Once the node has stopped leading,
// it stops an actor that has answered all requests.
func (ks *keyTable) settle(ctx actor.Context, k *key) {
	if k.activation == nil {
		waiting, _ := k.mailbox.size()
		needsToken := ks.tenure.token <= k.fenced || ks.host.singleton && ks.tenure.attempt != nil
		switch {
		case ks.tenure.serving && needsToken:
			return // onToken settles the key again
		case ks.tenure.serving && k.pause != nil:
			return
		case waiting == 0 && (!ks.tenure.serving || !ks.host.singleton):
			ks.forget(k)
			return
		case !ks.tenure.serving && (needsToken || !ks.moves.mayStartLate() || k.cantStart.Load() || k.hasStash):
			return // the departure decides what becomes of the messages
		case ks.moves.awaitPredecessors(k):
			return
		case ks.host.singleton && !ks.admitSingleton(ctx, k):
			return
		}
		if err := ks.activate(ctx, k); err != nil {
			ks.metrics.failures.Add(1)
			ks.warn("an actor can't be started", zap.String("key", k.name), zap.Error(err))
			ks.noteFailure(ctx.ActorSystem(), k.name, text("%v", err))
			ks.dropWaiting(k, "it can't start: "+err.Error())
			k.cantStart.Store(true)
			ks.onEnded(ctx, k)
			return
		}
	}
	if !ks.tenure.serving && (k.requests.Load() == 0 || k.cantStart.Load()) {
		k.activation.finish(ctx)
	}
}

func (ks *keyTable) settleAll(ctx actor.Context) {
	for _, k := range ks.all() {
		ks.settle(ctx, k)
	}
}

// dropWaiting fails all messages in a key's mailbox with the reason why. If the key's actor can't start, callers are
// told that instead, because it is the real cause.
func (ks *keyTable) dropWaiting(k *key, why string) {
	if k.cantStart.Load() {
		why = ks.cantStartText()
	}
	if a := k.activation; a != nil {
		a.refusesStash.Store(true)
	}
	for _, m := range k.mailbox.removeIf(func(*message) bool { return true }) {
		ks.drop(m, undelivered(why))
	}
}

// drop ends a message that was accepted, and that no actor has got.
func (ks *keyTable) drop(m *message, why *partition.Failed) {
	ks.metrics.dropped.Add(1)
	switch {
	case m.deadline == 0:
		deadletters.PublishPacked(ks.answers.system, ks.id.Kind, m.name, m.content.packed(), why)
	case ks.answers.withdraw(m):
		m.key.requests.Add(-1)
		ks.sessions.reply(m, why)
	}
}

func undelivered(why string) *partition.Failed {
	return failed(partition.CodeUnavailable, "the request had no effect, because the actor did not get it: %s", why)
}

// collectAnswers queues the answers that the actors have given, to be sent to the routers.
func (ks *keyTable) collectAnswers(ctx actor.Context) {
	now := ks.env.Boot()
	answered := ks.answers.collect()
	if slices.ContainsFunc(answered, func(m *message) bool { return m.session == nil }) { // a failure from a lane
		ks.adoptRequests()
	}
	for _, m := range answered {
		if overloadreport.Is(m.reply.GetFailed()) {
			ks.overload.Note(m.key.name, now)
		} else {
			ks.overload.NoteWait(now - m.arrived)
		}
		ks.sessions.answer(m, m.reply)
		ks.onRequestEnded(ctx, m.key, now)
	}
}

func (ks *keyTable) onRequestEnded(ctx actor.Context, k *key, now time.Duration) {
	k.requests.Add(-1)
	if k.activation == nil || k.place == nil {
		return
	}
	ks.use(k, now)
	if !ks.tenure.serving {
		ks.settle(ctx, k)
	}
}

// failUnanswered fails the requests that actors with at most some token have begun. If the server serves again, its new
// actors may be handling requests that are just as old.
func (ks *keyTable) failUnanswered(ctx actor.Context, token uint64) {
	isLeftOver := func(m *message) bool { return m.begunBy.Load() != 0 && m.begunBy.Load() <= token }
	for _, m := range ks.answers.withdrawIf(isLeftOver) {
		ks.sessions.reply(m, unknown("the actor was stopped before it answered"))
		ks.onRequestEnded(ctx, m.key, ks.env.Boot())
	}
}

// sweep forgets the requests whose callers no longer wait, and stops idle actors.
func (ks *keyTable) sweep(ctx actor.Context) {
	ks.sweepAlarm.Stop()
	ks.reviewLanes(ctx)
	now, idle := ks.env.Boot(), ks.host.settings.IdleTimeout
	ks.reportWaitingBytes()
	more := false
	expired := ks.answers.withdrawIf(func(m *message) bool {
		more = more || m.deadline > now
		return m.deadline <= now
	})
	for _, m := range expired {
		ks.onRequestEnded(ctx, m.key, now)
	}
	if more {
		ks.sweepAlarm.Set(ctx, now+sweepInterval, &sweepDue{})
	}
	for idle > 0 && ks.byUse.Len() > 0 {
		k := keyAt(ks.byUse.Front())
		if left := idle - (now - k.usedAt); left > 0 {
			ks.sweepAlarm.Set(ctx, now+min(max(left, sweepInterval), time.Hour), &sweepDue{})
			return
		}
		ks.use(k, now)
		if wasUsed := ks.closeLane(k); wasUsed {
			continue
		}
		waiting, _ := k.mailbox.size()
		if a := k.activation; waiting == 0 && k.requests.Load() == 0 && a != nil && !a.awaitsContinuations(now) {
			a.reason.CompareAndSwap(uint32(StopNone), uint32(StopIdle))
			a.finish(ctx)
		}
	}
}

func (ks *keyTable) dropAll(why string) {
	for _, k := range ks.all() {
		ks.dropWaiting(k, why)
		if k.activation == nil {
			ks.forget(k)
		}
	}
}

// review updates what the status says of the actors.
func (ks *keyTable) review(system *actor.ActorSystem) {
	ks.figures.review(ks.env.Boot())
	ks.reviewStreak(system)
	ks.reviewBlocked(system)
	ks.overload.Review(system, ks.id, "spread them over more actors and nodes")
}

func (ks *keyTable) reportWaitingBytes() { ks.metrics.waitingBytes.Set(float64(ks.host.bytes.Load())) }

// stop fails all messages and requests, because the server stops.
func (ks *keyTable) stop(ctx actor.Context) {
	for _, k := range ks.all() {
		if a := k.activation; a != nil {
			a.halted.Store(true)
			a.reason.CompareAndSwap(uint32(StopNone), uint32(StopReplaced))
			ended := &actor.Terminated{Who: actor.NewPID(a.pid.GetAddress(), a.pid.GetId())} // as in leaveBehind
			ks.stopTimers = append(ks.stopTimers, ks.env.After(ks.host.settings.StopTimeout, ctx.Self(), ended))
		}
		ks.dropWaiting(k, "its node has stopped the partition")
		ks.forget(k)
	}
	if ks.blocked > 0 {
		actors.ReportProblem(ctx.ActorSystem(), actors.Problem{Cause: finding.ActorBlocked.Cause, Group: ks.name})
	}
	clear(ks.byActor)
	for _, m := range ks.answers.close() {
		ks.sessions.reply(m, unknown("the node of the actor has stopped the partition"))
	}
	ks.reportWaitingBytes()
}
