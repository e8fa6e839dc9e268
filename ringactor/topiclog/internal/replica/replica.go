// Package replica is the actor that keeps one copy of a partition's log. Begin with this file, then read leader.go and
// follower.go. ../../DESIGN.md has the reasons.
package replica

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/disk/room"
	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/internal/status/logstatus"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/copyhealth"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/cleaner"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/exchange"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/segments"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

const never = time.Duration(math.MaxInt64)

// later returns a time if it is still to come, and otherwise never. What is due already waits for its turn at the storage.
func ifFuture(at, now time.Duration) time.Duration {
	if at > now {
		return at
	}
	return never
}

// Props returns the actor of a replica.
func Props(r topic.Replica, s storage.Storage, connect cleaner.Connect) *actor.Props {
	return actor.PropsFromProducer(func() actor.Actor { return &replica{Replica: r, storage: s, connect: connect} })
}

// replica connects a role to the storage, the exchange and the clock.
type replica struct {
	topic.Replica
	storage storage.Storage
	connect cleaner.Connect
	env     actors.Env
	node    *node
	port    *exchange.Port // nil unless the actor works
	disk    worker
	alarm   actors.Alarm

	role     role // nil while the partition has no leader
	dropping bool
	// The events below the offset safe were acknowledged. It lies at the end of a batch of this log, and may lag.
	safe uint64

	fences fences

	// These parts work in any role, or without one.
	reads   reads
	mending mending
	scrub   scrub
	health  health
	turn    int

	tableRepair tableRepair
	journal     journalUse
	lingering   lingering
}

// part is anything that has work for the storage.
type jobSource interface {
	// nextJob returns nil if there is none.
	nextJob(actor.Context) *job
}

// nextInTurn asks the parts in turn, and skips those that are nil.
func nextInTurn(ctx actor.Context, turn *int, parts ...jobSource) *job {
	for range parts {
		if *turn = (*turn + 1) % len(parts); parts[*turn] == nil {
			continue
		}
		if j := parts[*turn].nextJob(ctx); j != nil {
			return j
		}
	}
	return nil
}

// role is leading or following in one epoch. A role starts no job itself: it is asked for one whenever the storage is free.
type role interface {
	// receive gets the messages that the replica doesn't handle itself.
	receive(actor.Context)
	// advance does whatever has become possible, and returns when it has to be called again.
	advance(ctx actor.Context, now time.Duration) time.Duration
	jobSource
	end(actor.Context)
}

type tick struct{}

// IgnoreDeadLetterLogging keeps a late tick out of protoactor's log.
func (tick) IgnoreDeadLetterLogging() {}

// Receive handles one message.
func (r *replica) Receive(ctx actor.Context) {
	if _, starts := ctx.Message().(*actor.Started); starts {
		r.start(ctx)
	}
	if r.port == nil {
		r.decline(ctx)
		return
	}
	switch m := ctx.Message().(type) {
	case *topic.Open:
		r.open(ctx, m.NewID)
	case *topic.Lead:
		r.endRole(ctx)
		r.role = lead(ctx, r, m.Epoch)
	case *topic.Follow:
		r.endRole(ctx)
		r.role = follow(r, m)
	case *topic.Wait:
		r.endRole(ctx)
	case *topic.Drop:
		r.endRole(ctx)
		r.dropping = true
	case *logpb.Request:
		r.onRequest(ctx, m)
	case *copyhealth.Check:
		r.health.check(m)
	case *actor.Stopping, *actor.Restarting:
		r.stop(ctx)
	case *slotFree:
		r.disk.onSlot(ctx, m)
	case *job:
		r.onJobEnd(ctx, m)
	case tick:
		r.alarm.Stop()
		if r.env.Boot() >= r.disk.stallsAt() {
			r.fail(ctx, fmt.Errorf("the storage has not answered for %v", maxStall))
		}
	default:
		if r.role == nil {
			r.decline(ctx)
		} else if r.isOwn(m) {
			r.role.receive(ctx)
		}
	}
	r.advance(ctx)
}

func (r *replica) start(ctx actor.Context) {
	var err error
	if r.node, err = nodeOf(ctx); err != nil {
		r.Fail(err)
		return
	}
	r.env, r.port = actors.EnvOf(ctx), &exchange.Port{PID: ctx.Self(), Key: r.Key()}
	r.disk.node, r.disk.key = r.node, r.Key()
	r.reads.r, r.mending.r, r.scrub.r, r.health.r = r, r, r, r
	r.tableRepair.r = r
	r.lingering.r = r
	r.journal.start(ctx, r)
	r.reads.restart(ctx)
	ctx.Send(r.node.exchange, &exchange.Attach{Port: r.port, Node: r.Host().Node})
}

func (r *replica) onRequest(ctx actor.Context, m *logpb.Request) {
	switch {
	case m.Cancel:
		r.reads.cancel(m.Ticket)
	case !r.disk.isOpen || r.dropping:
		r.decline(ctx)
	case m.Mend != nil:
		r.mending.help(ctx, m)
	case m.Read != nil || m.SeekMs != nil || m.SkipOlder != nil:
		r.reads.admit(ctx, m)
	case r.leading() == nil:
		r.decline(ctx)
	case m.Dispatcher != 0 && !r.fences.admit(m):
		ctx.Respond(failure(partition.CodeUnavailable, "a later request of the same node has overtaken this one"))
	default:
		r.leading().onRequest(ctx, m)
	}
}

// leading returns nil unless this replica leads.
func (r *replica) leading() *leader {
	l, _ := r.role.(*leader)
	return l
}

// authority returns the leader, if this replica leads and has no reason to doubt where the log ends.
func (r *replica) authority() (*leader, *partition.Failed) {
	switch l := r.leading(); {
	case l == nil || l.superseded || l.resigned:
		return nil, changing()
	case l.isolated:
		return nil, cutOff()
	case !l.hasHighWatermark:
		return nil, failure(partition.CodeUnavailable, "its leader doesn't know the high watermark yet")
	default:
		return l, nil
	}
}

// records returns the node's newest records of the partition, or nil. They are at least as new as the replica's role.
func (r *replica) partitionMetadata() (*metadata.Topic, *metadata.Partition) {
	key := r.Key()
	t, p := r.node.view.Partition(key.Topic, key.Partition)
	if p == nil { // the view hides a topic for a moment after a request to create it
		state := &r.node.view.Table().State
		t, p = state.Topic(key.Topic), state.Partition(key.Topic, key.Partition)
	}
	if hex.EncodeToString(t.GetId()) != key.TopicID {
		return nil, nil
	}
	return t, p
}

// allowsRepair reports whether all nodes know the second version of the files, and the messages that came with it.
func (r *replica) allowsRepair() bool { return r.level() >= featurelevel.LogRepair }

func (r *replica) allowsKafka() bool { return r.level() >= featurelevel.KafkaBatches }

// level returns the feature level of the cluster. A compacted topic proves its own level, so its files get a format that
// older versions refuse even if this node's table lags.
func (r *replica) level() uint32 {
	level := r.node.view.Table().Level
	if level < featurelevel.Compaction && r.isCompacted() {
		return featurelevel.Compaction
	}
	return level
}

// keepsWriters reports whether the log has a table of writers.
func (r *replica) keepsWriters() bool {
	return r.disk.isFiles && r.node.view.Table().Level >= featurelevel.WriterTables
}

// isDamaged reports whether the log is in an own storage, and has to be copied as a whole.
func (r *replica) isDamaged() bool { return r.health.state.Damaged != "" }

// isOwn reports false for what the exchange has sent to an earlier actor with the same name.
func (r *replica) isOwn(message any) bool {
	m, ok := message.(interface{ IsFor(*exchange.Port) bool })
	return !ok || m.IsFor(r.port)
}

// decline answers a message that no role wants.
func (r *replica) decline(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *logpb.Request:
		if !m.Cancel {
			ctx.Respond(failure(partition.CodeNoLeader, "this replica doesn't lead"))
		}
	case *exchange.Granted:
		if m.IsFor(r.port) {
			r.giveBack(ctx, m, nil)
		}
	case *exchange.Received:
		if m.IsFor(r.port) {
			r.release(ctx, m)
		}
	}
}

// giveBack ends a grant. note is what was read for it, or nil.
func (r *replica) giveBack(ctx actor.Context, g *exchange.Granted, note *exchange.Delivery) {
	ctx.Send(r.node.exchange, &exchange.Send{Port: r.port, To: g.To, Lane: g.Lane, Granted: g.Bytes, Note: note})
}

// release tells the exchange that some notes from one node are done with.
func (r *replica) release(ctx actor.Context, notes ...*exchange.Received) {
	released := exchange.Released{Port: r.port}
	for _, m := range notes {
		if m.Held > 0 {
			released.From = m.From
			released.Held[m.Lane] += m.Held
		}
	}
	if released.From.Node != 0 {
		ctx.Send(r.node.exchange, &released)
	}
}

func (r *replica) note(epoch uint64) *logpb.Note {
	return &logpb.Note{TopicId: r.port.Key.TopicID, Partition: r.port.Key.Partition, Epoch: epoch}
}

// peer returns a node with its present address.
func (r *replica) peer(node uint64) exchange.Peer {
	return exchange.Peer{Node: node, Address: r.PID(node).GetAddress()}
}

func (r *replica) advance(ctx actor.Context) {
	if r.port == nil {
		return
	}
	now, wakeAt := r.env.Boot(), never
	if r.role != nil {
		wakeAt = r.role.advance(ctx, now)
	}
	if !r.disk.busy() {
		if j := r.nextJob(ctx); j != nil {
			j.safe, j.allowsRepair = r.safe, r.allowsRepair()
			j.keepsWriters, j.writers = r.keepsWriters(), r.disk.Writers.Count
			j.mayLinger = r.disk.isFiles && r.node.view.Table().Level >= featurelevel.LingeringTrims
			j.allowsKafka = r.allowsKafka()
			j.journal = r.journal.owner(r.env.Boot())
			r.disk.begin(ctx, j)
		}
		if r.role != nil { // choosing a job may have ended or held back some requests
			wakeAt = r.role.advance(ctx, now)
		}
	}
	if r.disk.isOpen {
		r.assertOffsets(ctx)
		_, mendAt := r.mending.due()
		wakeAt = min(wakeAt, r.reads.advance(ctx, now), r.health.publish(ctx, now), ifFuture(mendAt, now), ifFuture(r.scrub.dueAt(), now))
		wakeAt = min(wakeAt, ifFuture(r.tableRepair.retryAt, now), ifFuture(r.journal.leavesAt(), now), ifFuture(r.lingering.removeAt, now))
	}
	if wakeAt = min(wakeAt, r.disk.stallsAt()); wakeAt != never {
		r.alarm.Set(ctx, wakeAt, tick{})
	}
}

func (r *replica) nextJob(ctx actor.Context) *job {
	switch {
	case r.dropping:
		return r.drop(func(ctx actor.Context) { r.stop(ctx); r.Dropped() })
	case !r.disk.isOpen:
		return nil
	}
	j := nextInTurn(ctx, &r.turn, r.role, &r.reads, &r.mending, &r.scrub, &r.tableRepair, &r.journal, &r.lingering)
	if j != nil {
		j.ofRole = r.turn == 0
	}
	return j
}

// poolForAppend lets a small append to a member of the journal wait for the shared sync without taking the slot of a
// write that has a sync of its own. Otherwise those slots would limit how many logs can share a sync.
func (r *replica) poolForAppend(bytes int) *pool {
	if r.disk.Journaled && bytes <= segments.SmallWrite {
		return &r.node.sharing
	}
	return &r.node.writing
}

// saveSafe returns a job that only lets the log note the safe offset, or nil if it has that.
func (r *replica) saveSafe() *job {
	if !r.disk.isFiles || r.disk.Safe >= r.safe {
		return nil
	}
	return &job{pool: &r.node.writing, work: func(context.Context, packedLog) error { return nil }}
}

func (r *replica) open(ctx actor.Context, newID topic.ID) {
	var id topic.ID
	var disk *room.Disk
	host, key, system, isFiles := r.Host(), r.Key(), ctx.ActorSystem(), false
	hasOtherCopy := r.mending.hasIntactLeader()
	r.disk.begin(ctx, &job{
		work: func(ctx context.Context, _ packedLog) error {
			if err := r.disk.claim(ctx); err != nil {
				return err
			}
			if hasOtherCopy {
				ctx = segments.WithOtherCopy(ctx)
			}
			log, err := r.storage.Open(ctx, host, key, newID)
			if err != nil {
				return err
			}
			r.disk.log, id = ownLog{log, new(uint64)}, log.ID()
			if files, ok := log.(segments.Log); ok {
				r.disk.log, disk, isFiles = files, files.Attach(system), true
			}
			return nil
		},
		then: func(ctx actor.Context) {
			if r.disk.isOpen, r.disk.isFiles, r.disk.room = true, isFiles, disk; isFiles {
				r.node.scrubs.schedule(ctx, &r.scrub.turn, r.env.Boot()+firstScrub)
			}
			h := &r.health
			h.state.Disk = disk
			h.state.IsCompacted = r.isCompacted()
			h.entry = logstatus.Register(system, key.Topic, key.TopicID, key.Partition)
			h.report.Key, h.report.Instance, h.isDue = key, newID, true
			h.describeGaps()
			h.publish(ctx, r.env.Boot())
			r.Opened(id, r.disk.end)
		},
	})
}

func (r *replica) drop(then func(actor.Context)) *job {
	host, key := r.Host(), r.Key()
	return &job{then: then, work: func(ctx context.Context, _ packedLog) error {
		if err := r.disk.claim(ctx); err != nil {
			return err
		}
		r.disk.closeLog()
		if err := r.storage.Drop(ctx, host, key); err != nil {
			return err
		}
		r.node.setDamage(key, nil)
		return nil
	}}
}

func (r *replica) onJobEnd(ctx actor.Context, j *job) {
	before := r.disk.logState
	if !r.disk.onEnd(j) {
		return
	}
	r.tableRepair.onStatus(before.Writers)
	if !leavesLogOpen(j.err) || j.err != nil && j.pool == nil {
		r.fail(ctx, j.err)
		return
	}
	r.assertJob(ctx, j, before)
	r.safe = min(max(r.safe, r.disk.Safe, r.disk.start.Offset), r.disk.end.Offset)
	if !slices.Equal(before.Gaps, r.disk.Gaps) {
		r.mending.onGaps(before.Gaps)
	}
	r.journal.onStatus(before)
	r.lingering.onStatus()
	if r.disk.SetAside != nil {
		r.node.warn("a file of a log was set aside", r.Key().String(), r.disk.SetAside)
	}
	if r.disk.end.Offset < before.end.Offset {
		r.reads.restart(ctx)
	}
	if before.start != r.disk.start {
		r.health.onTrim()
	}
	switch {
	case errors.Is(j.err, storage.ErrDamaged):
		r.onDamage(ctx, j)
	case j.err != nil && j.full != nil:
		j.full(ctx)
	case j.err == nil && j.then != nil:
		j.then(ctx)
	}
}

// onDamage deletes nothing. A gap is mended by itself. Where that isn't possible, a leader gives way once, because
// another copy may be intact. If it is elected again, it serves all that it can still read.
func (r *replica) onDamage(ctx actor.Context, j *job) {
	var gap *logpb.Gap
	if r.disk.isFiles {
		gap = segments.GapOf(j.err)
	}
	if (gap == nil || !r.allowsRepair()) && r.node.damageOf(r.Key()) == nil {
		r.node.setDamage(r.Key(), j.err)
		if gap == nil {
			r.node.damage.Add(1)
			r.node.warn("a log is damaged", r.Key().String(), j.err)
		}
		if required, _ := r.Required(); len(required) > 1 {
			r.fail(ctx, j.err)
			return
		}
		r.health.describeGaps()
	}
	if j.damaged != nil {
		j.damaged(ctx, gap)
	}
}

func (r *replica) endRole(ctx actor.Context) {
	if role := r.role; role != nil {
		r.role = nil
		role.end(ctx)
	}
	if r.disk.worksForRole() {
		r.disk.abandon(ctx)
	}
	r.mending.retryAccepted()
	r.reads.restart(ctx)
}

func (r *replica) stop(ctx actor.Context) {
	r.endRole(ctx)
	r.alarm.Stop()
	r.disk.stop(ctx)
	r.mending.inquiry.cancel(ctx, r)
	r.tableRepair.stop(ctx)
	r.node.scrubs.schedule(ctx, &r.scrub.turn, never)
	r.health.entry.Remove()
	ctx.Send(r.node.exchange, &exchange.Detach{Port: r.port})
	r.port = nil
}

func (r *replica) fail(ctx actor.Context, err error) {
	r.stop(ctx)
	r.Fail(err)
}

// failure is an answer to a client, which adds the partition's name.
func failure(code partition.Code, why string) *partition.Failed {
	return &partition.Failed{Code: code, Message: why}
}

func because(reason string, code partition.Code, why string) *partition.Failed {
	return &partition.Failed{Code: code, Message: why, Reason: reason}
}
