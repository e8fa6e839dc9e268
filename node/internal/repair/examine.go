package repair

import (
	"maps"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/internal/pacing/fanout"
	"github.com/hupe1980/rivven-cluster/node/internal/keyspace"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

const (
	// examineBytesPerSecond is the slowest rate at which a node is expected to read a copy.
	examineBytesPerSecond = 8 << 20
	// examineAttempts allows for a replica that runs, and compacts its log while it is read.
	examineAttempts = 3
)

// relatives returns the copies that may have keys of a partition: its own, those of its ancestors
// and those of a child that is filling, also if they are set aside.
func (p *Plan) relatives(of *metadata.KindPartition) (copies []Holder) {
	k := p.State.Kind(of.GetKind())
	for other := range p.State.KindPartitionsOf(of.GetKind()) {
		if keyspace.First(k, other.GetPartition()).Overlaps(keyspace.Of(k, of)) {
			copies = append(copies, p.copies[other]...)
		}
	}
	return slices.DeleteFunc(copies, func(h Holder) bool { return h.Copy.GetUnreadable() })
}

// hasSplit reports whether a partition takes part in a split, or has before.
func (p *Plan) hasSplit(of *metadata.KindPartition) bool {
	return of.GetModulus() != 0 || p.State.KindPartition(of.GetKind(), p.State.Kind(of.GetKind()).Child(of)) != nil
}

// examineCopies finds out which keys the copies have that a plan may use. Each node reads one at a time.
func (r *repairer) examineCopies(ctx actor.Context, p *Plan, group string, done func()) {
	partitions := []*metadata.KindPartition{p.PartitionOf(group)}
	for _, l := range p.Lost {
		partitions = append(partitions, l.Partition)
	}
	byNode := map[uint64][]*Copy{}
	for _, of := range partitions {
		if of == nil || !p.hasSplit(of) {
			continue
		}
		for _, h := range p.relatives(of) {
			if _, asked := p.examined[h.Copy]; !asked && p.survey.examines[h.Node] {
				p.examined[h.Copy], byNode[h.Node] = nil, append(byNode[h.Node], h.Copy)
			}
		}
	}
	fanout.Each(slices.Sorted(maps.Keys(byNode)), len(byNode), func(node uint64, finished func()) {
		r.examineEach(ctx, p, r.pidOf(ctx, p.State.Node(node)), byNode[node], finished)
	}, done)
}

func (r *repairer) examineEach(ctx actor.Context, p *Plan, node *actor.PID, copies []*Copy, done func()) {
	if len(copies) == 0 {
		done()
		return
	}
	actors.Ask(ctx, node, &Examine{Group: copies[0].GetGroup()}, examineTimeout(copies[0]), func(res any, _ error) {
		examined, ok := res.(*Examined)
		if !ok {
			done()
			return
		}
		p.examined[copies[0]] = examined
		r.examineEach(ctx, p, node, copies[1:], done)
	})
}

func examineTimeout(c *Copy) time.Duration {
	seconds := min(c.GetBytes()/examineBytesPerSecond, uint64(seedTimeout/time.Second))
	return askTimeout + time.Duration(seconds)*time.Second
}

// examine reads a copy in a child, because its log may be long.
func (r *repairer) examine(ctx actor.Context, group string, answer func(*Examined)) {
	id, ok := partition.ParseGroup(group)
	switch {
	case !ok:
		answer(&Examined{})
		return
	case r.examining >= maxExamined: // the plan gets no answer, and calls the partition undecided
		r.refused.Add(1)
		return
	}
	r.examining++
	child := ctx.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		if e, ok := ctx.Message().(*Examined); ok {
			var err error
			for range examineAttempts {
				if e.Spans, err = r.readSpans(id); err == nil {
					break
				}
			}
			if err != nil {
				r.log.Warn("a repair can't use a copy", zap.String("group", group), zap.Error(err))
			}
			ctx.Respond(e)
			ctx.Stop(ctx.Self())
		}
	}))
	actors.Ask(ctx, child, &Examined{}, seedTimeout, func(res any, _ error) {
		r.examining--
		if examined, ok := res.(*Examined); ok {
			answer(examined)
		}
	})
}

func (r *repairer) readSpans(id partition.Group) ([]*keyspace.Span, error) {
	base, data, err := r.openBase(id.Name(), checkpoint.OpenHead)
	if err != nil {
		return nil, err
	}
	if data != nil {
		defer func() { _ = data.Close() }() // it was only read
	}
	return keyspace.Read(id.Partition, base, data, r.entries(id.Name(), base.Index+1))
}

// entries iterates over a group's log, from an index to its present end.
func (r *repairer) entries(group string, next uint64) func(yield func([]*raftpb.Entry, error) bool) {
	return func(yield func([]*raftpb.Entry, error) bool) {
		for last := r.cfg.Store.Reader.State(group).LastIndex; next <= last; {
			entries, err := r.cfg.Store.Reader.Entries(group, next, last+1, copyBytes)
			if !yield(entries, err) || err != nil {
				return
			}
			next += uint64(len(entries))
		}
	}
}
