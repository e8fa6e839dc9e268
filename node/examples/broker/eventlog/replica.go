// Package eventlog is the logic of the example broker, which apps can copy but shouldn't import: a replicated
// log of events for each partition of a topic. Begin with replica.go and leader.go. See docs/cluster/topics.md.
package eventlog

import (
	"context"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// Broker stores topics. Pass its two methods to ringactor.Topics.
type Broker struct {
	// Disk returns where a node keeps its logs.
	Disk func(topic.Host) Disk
}

// Props returns the actor of a replica.
func (b Broker) Props(r topic.Replica) *actor.Props {
	return actor.PropsFromProducer(func() actor.Actor {
		return &replica{Replica: r, disk: worker{log: newLog(b.Disk(r.Host()), fileName(r.Key()))}}
	})
}

// Stored lists the partitions on a node's disk.
func (b Broker) Stored(ctx context.Context, host topic.Host) (keys []topic.Key, err error) {
	names, err := b.Disk(host).List(ctx)
	for _, name := range names {
		if key, ok := parseFileName(name); ok {
			keys = append(keys, key)
		}
	}
	return keys, err
}

// replica is the actor of one copy of a partition. At most one of leading and following is set.
type replica struct {
	topic.Replica
	disk      worker
	leading   *leader
	following *topic.Follow
}

func (r *replica) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *topic.Open:
		r.open(ctx, m.NewID)
	case *topic.Lead:
		r.endRole(ctx)
		r.leading = lead(ctx, r.Replica, &r.disk, m.Epoch)
	case *topic.Follow:
		r.endRole(ctx)
		r.following = m
		r.fetch(ctx)
	case *topic.Wait:
		r.endRole(ctx)
	case *topic.Drop:
		r.endRole(ctx)
		r.disk.do(ctx, func(ctx context.Context, l *log) error { return l.disk.Remove(ctx, l.name) }, r.Dropped)
	case *actor.Stopping, *actor.Restarting:
		r.endRole(ctx)
		r.disk.stop()
	case *job:
		if err := r.disk.onDone(ctx, m); err != nil {
			r.endRole(ctx)
			r.Fail(err)
		}
	case *Poll:
		if r.following != nil && m.Epoch == r.following.Epoch {
			r.answerPoll(ctx, m.Round)
		}
	case *Fetched:
		r.onFetched(ctx, m)
	case *Append, *Read:
		if r.leading == nil {
			ctx.Respond(failure(partition.CodeNoLeader, r.Key(), "this replica doesn't lead"))
		}
	}
	if r.leading != nil {
		r.leading.receive(ctx)
	}
}

func (r *replica) open(ctx actor.Context, newID topic.ID) {
	var id topic.ID
	logger := ctx.ActorSystem().Logger()
	r.disk.do(ctx, func(ctx context.Context, l *log) error {
		damaged, err := l.open(ctx, newID)
		if damaged {
			logger.Warn("a damaged log continues as a new replica", "file", l.name, "offset", l.last().end.Offset)
		}
		id = l.id
		return err
	}, func() { r.Opened(id, r.disk.end) })
}

func (r *replica) endRole(ctx actor.Context) {
	if r.leading != nil {
		r.leading.end(ctx)
	}
	r.leading, r.following = nil, nil
	r.disk.abandon(func() { r.fetch(ctx) })
}

// fetch tells the leader what this follower has synced, and so asks for more.
func (r *replica) fetch(ctx actor.Context) { r.answerPoll(ctx, 0) }

func (r *replica) answerPoll(ctx actor.Context, round uint64) {
	if f, self := r.following, r.Self(); f != nil && !r.disk.busy() {
		send(ctx, r.PID(f.Leader.Node), &Fetch{Epoch: f.Epoch, Node: self.Node, Id: uint64(self.ID), End: markOf(r.disk.end), Round: round})
	}
}

// onFetched ignores former leaders, and a second answer to a Fetch that was repeated.
func (r *replica) onFetched(ctx actor.Context, m *Fetched) {
	if r.following == nil || m.Epoch != r.following.Epoch || r.disk.busy() || m.After.position() != r.disk.end {
		return
	}
	r.disk.do(ctx, func(ctx context.Context, l *log) error {
		if m.TruncateTo != nil {
			return l.truncate(ctx, m.TruncateTo.position())
		}
		return l.append(ctx, m.Records...)
	}, func() { r.fetch(ctx) })
}
