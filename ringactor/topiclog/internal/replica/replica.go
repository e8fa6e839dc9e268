// Package replica is the actor that keeps one copy of a partition's log. Begin with this file, then read leader.go and
// follower.go. ../../DESIGN.md has the reasons.
package replica

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/exchange"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

const never = time.Duration(math.MaxInt64)

// Props returns the actor of a replica.
func Props(r topic.Replica, s storage.Storage) *actor.Props {
	return actor.PropsFromProducer(func() actor.Actor { return &replica{Replica: r, storage: s} })
}

// replica connects a role to the storage, the exchange and the clock.
type replica struct {
	topic.Replica
	storage storage.Storage
	env     actors.Env
	node    *node
	port    *exchange.Port // nil unless the actor works
	disk    worker
	alarm   actors.Alarm

	role     role // nil while the partition has no leader
	dropping bool
}

// role is leading or following in one epoch. A role starts no job itself: it is asked for one whenever the storage is free.
type role interface {
	// receive gets the messages that the replica doesn't handle itself.
	receive(actor.Context)
	// advance does whatever has become possible, and returns when it has to be called again.
	advance(actor.Context) time.Duration
	// nextJob returns nil if the role has no work for the storage.
	nextJob(actor.Context) *job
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
	ctx.Send(r.node.exchange, &exchange.Attach{Port: r.port, Node: r.Host().Node})
}

// isOwn reports false for what the exchange has sent to an earlier actor with the same name.
func (r *replica) isOwn(message any) bool {
	m, ok := message.(interface{ IsFor(*exchange.Port) bool })
	return !ok || m.IsFor(r.port)
}

// decline answers a message that no role wants.
func (r *replica) decline(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *logpb.Request:
		ctx.Respond(failure(partition.CodeNoLeader, "this replica doesn't lead"))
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
func (r *replica) giveBack(ctx actor.Context, g *exchange.Granted, note *logpb.Note) {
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
	wakeAt := never
	if r.role != nil {
		wakeAt = r.role.advance(ctx)
	}
	if !r.disk.busy() {
		if j := r.nextJob(ctx); j != nil {
			r.disk.begin(ctx, j)
		}
	}
	if wakeAt = min(wakeAt, r.disk.stallsAt()); wakeAt != never {
		r.alarm.Set(ctx, wakeAt, tick{})
	}
}

func (r *replica) nextJob(ctx actor.Context) *job {
	switch {
	case r.dropping:
		r.dropping = false
		return r.drop(func(ctx actor.Context) { r.stop(ctx); r.Dropped() })
	case r.role != nil:
		return r.role.nextJob(ctx)
	}
	return nil
}

func (r *replica) open(ctx actor.Context, newID topic.ID) {
	var id topic.ID
	host, key := r.Host(), r.Key()
	r.disk.begin(ctx, &job{
		work: func(ctx context.Context, _ storage.Log) error {
			if err := r.disk.claim(ctx); err != nil {
				return err
			}
			log, err := r.storage.Open(ctx, host, key, newID)
			if err == nil {
				r.disk.log, id = log, log.ID()
			}
			return err
		},
		then: func(actor.Context) { r.Opened(id, r.disk.end) },
	})
}

func (r *replica) drop(then func(actor.Context)) *job {
	host, key := r.Host(), r.Key()
	return &job{then: then, work: func(ctx context.Context, _ storage.Log) error {
		if err := r.disk.claim(ctx); err != nil {
			return err
		}
		r.disk.closeLog()
		if err := r.storage.Drop(ctx, host, key); err != nil {
			return err
		}
		r.node.mark(r.node.damaged, key, false)
		return nil
	}}
}

func (r *replica) onJobEnd(ctx actor.Context, j *job) {
	switch {
	case !r.disk.onEnd(j):
	case errors.Is(j.err, storage.ErrDamaged):
		r.onDamage(ctx, j)
	case j.err != nil:
		r.fail(ctx, j.err)
	case j.then != nil:
		j.then(ctx)
	}
}

// onDamage gives up the log if another replica has all its events. The log is dropped only once this replica follows
// a leader. The only good copy goes on serving all that it can still read.
func (r *replica) onDamage(ctx actor.Context, j *job) {
	r.node.damage.Add(1)
	required, _ := r.Required()
	if len(required) == 1 && j.damaged != nil {
		r.node.warn("the only complete copy of a log is damaged", r.Key().String(), j.err)
		j.damaged(ctx)
		return
	}
	r.node.mark(r.node.damaged, r.Key(), true)
	r.fail(ctx, j.err)
}

func (r *replica) endRole(ctx actor.Context) {
	if role := r.role; role != nil {
		r.role = nil
		role.end(ctx)
		r.disk.abandon(ctx)
	}
}

func (r *replica) stop(ctx actor.Context) {
	r.endRole(ctx)
	r.alarm.Stop()
	r.disk.stop(ctx)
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
