package eventlog

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

const (
	// maxLag is how long writes wait for a follower before it is reported as lagging.
	maxLag = 4 * time.Second
	// maxStall is how long a leader waits for its own disk before it gives up.
	maxStall = 20 * time.Second
	// A leader polls often while the watermark waits, and seldom while only a follower is out of sync.
	// Otherwise a partition has no timer and sends nothing.
	quickPoll, slowPoll = 500 * time.Millisecond, 5 * time.Second

	// A partition refuses further requests with ErrBusy.
	maxWrites, maxWriteBytes, maxReads = 1024, 16 << 20, 64
)

// leader is a replica's role during one epoch.
type leader struct {
	topic.Replica
	disk      *worker
	epoch     uint64
	watermark *topic.Watermark
	alarm     actors.Alarm

	queued     []*write // wait for the disk
	written    []*write // wait for the watermark, and the last unsynced of them for the running job
	unsynced   int
	writeBytes int // of both
	appending  bool
	readers    []*actor.PID
	fetches    map[uint64]*Fetch // unanswered, by node
	serving    map[uint64]bool   // the nodes whose answers are being read
	answered   map[uint64]uint64 // how many answers each node was sent

	resigning, resigned bool
	// isolated means that another replica has probably taken over, and this one can't find out.
	isolated bool
}

type write struct {
	record   *Record
	size     int
	producer *actor.PID
	span     // is set by the job that stores the record
}

type tick struct{}

// lead begins an epoch with an empty record.
func lead(ctx actor.Context, r topic.Replica, disk *worker, epoch uint64) *leader {
	l := &leader{
		Replica: r, disk: disk, epoch: epoch, watermark: topic.NewWatermark(r, epoch, maxLag),
		appending: true, fetches: map[uint64]*Fetch{}, serving: map[uint64]bool{}, answered: map[uint64]uint64{},
	}
	disk.do(ctx, func(ctx context.Context, log *log) error {
		return log.append(ctx, &Record{End: &Mark{Epoch: epoch, Offset: log.last().end.Offset}})
	}, l.onAppended)
	return l
}

// receive sees every message of the actor, and then does whatever has become possible.
func (l *leader) receive(ctx actor.Context) {
	now := actors.EnvOf(ctx).Boot()
	if m, ok := ctx.Message().(*topic.Changed); ok {
		l.isolated = m.Isolated
	}
	switch m := ctx.Message().(type) {
	case *Append:
		l.onAppend(ctx, m)
	case *Read:
		l.onRead(ctx, m, now)
	case *Fetch:
		if from := (topic.Peer{Node: m.Node, ID: topic.ID(m.Id)}); m.Epoch == l.epoch && slices.Contains(l.Peers(), from) {
			l.watermark.Synced(from, m.End.position())
			if m.Round == 0 || m.Round == l.round(m.Node) { // otherwise it has crossed our last answer
				l.fetches[m.Node] = m
			}
		}
	case *topic.Resign:
		l.resigning = true
	case *topic.Lead, *topic.Changed, tick:
		if l.disk.busy() && now-l.disk.since > maxStall {
			l.Fail(fmt.Errorf("the disk has not answered for %v", maxStall))
			return
		}
		l.alarm.Stop()
		for _, node := range l.awaited() {
			send(ctx, l.PID(node), &Poll{Epoch: l.epoch, Round: l.round(node)})
		}
	}
	l.serveFollowers(ctx)
	l.appendQueued(ctx)
	high, known := l.watermark.Advance(now)
	l.acknowledge(ctx, high)
	if !known || len(l.written) > 0 {
		l.alarm.Set(ctx, now+quickPoll, tick{})
	} else if l.disk.busy() || len(l.awaited()) > 0 {
		l.alarm.Set(ctx, now+slowPoll, tick{})
	}
}

func (l *leader) round(node uint64) uint64 { return l.answered[node] + 1 }

// awaited returns the followers that owe us a Fetch, or must be heard again to return to the in-sync set.
func (l *leader) awaited() (nodes []uint64) {
	required, _ := l.Required()
	for _, p := range l.Peers() {
		if l.fetches[p.Node] == nil || !slices.Contains(required, p) {
			nodes = append(nodes, p.Node)
		}
	}
	return nodes
}

func (l *leader) onAppend(ctx actor.Context, m *Append) {
	_, enough := l.Required()
	switch size, invalid := proto.Size(m), m.check(l.Key()); {
	case invalid != nil:
		ctx.Respond(invalid)
	case l.resigning:
		ctx.Respond(failure(partition.CodeNoLeader, l.Key(), "its leader is handing over"))
	case l.isolated:
		ctx.Respond(failure(partition.CodeNoLeader, l.Key(), "its leader is cut off from the other nodes"))
	case !enough:
		ctx.Respond(failure(partition.CodeUnavailable, l.Key(), "fewer replicas than the minimum are in sync"))
	case len(l.queued)+len(l.written) >= maxWrites || l.writeBytes+size > maxWriteBytes:
		ctx.Respond(failure(partition.CodeBusy, l.Key(), "too many writes are waiting"))
	default:
		l.queued = append(l.queued, &write{record: &Record{Events: m.Events, Origin: m.Origin}, size: size, producer: ctx.Sender()})
		l.writeBytes += size
	}
}

// appendQueued stores all writes that have arrived during the previous sync, with one sync.
func (l *leader) appendQueued(ctx actor.Context) {
	if l.appending || len(l.queued) == 0 {
		return
	}
	writes := l.queued
	l.appending, l.written, l.unsynced, l.queued = true, append(l.written, writes...), len(writes), nil
	l.disk.do(ctx, func(ctx context.Context, log *log) error { return store(ctx, log, l.epoch, writes) }, l.onAppended)
}

// store gives each write its offsets. A repeat gets those of its original, and like that waits for the watermark.
func store(ctx context.Context, log *log, epoch uint64, writes []*write) error {
	var records []*Record
	offset := log.last().end.Offset
	for _, w := range writes {
		var repeated bool
		if w.span, repeated = log.origins[originOf(w.record)]; !repeated {
			offset += uint64(len(w.record.Events))
			w.record.End = &Mark{Epoch: epoch, Offset: offset}
			w.span, records = spanOf(w.record), append(records, w.record)
			log.remember(w.record) // its repeat may be among these writes
		}
	}
	if len(records) == 0 {
		return nil
	}
	return log.append(ctx, records...)
}

func (l *leader) onAppended() {
	l.appending, l.unsynced = false, 0
	l.watermark.Synced(l.Self(), l.disk.end)
}

func (l *leader) serveFollowers(ctx actor.Context) {
	for _, p := range l.Peers() {
		fetch := l.fetches[p.Node]
		if fetch == nil || fetch.End.position() == l.disk.end || l.serving[p.Node] {
			continue
		}
		l.fetches[p.Node], l.serving[p.Node] = nil, true
		var answer *Fetched
		l.disk.do(ctx, func(ctx context.Context, log *log) (err error) {
			answer, err = log.fetch(ctx, fetch)
			return err
		}, func() {
			l.serving[p.Node] = false
			l.answered[p.Node]++
			if again := l.fetches[p.Node]; again != nil && again.End.position() == fetch.End.position() {
				l.fetches[p.Node] = nil // it was repeated while we were reading
			}
			send(ctx, l.PID(p.Node), answer)
		})
	}
}

func (l *leader) acknowledge(ctx actor.Context, high uint64) {
	done := 0
	for ; done < len(l.written)-l.unsynced && l.written[done].end <= high; done++ {
		w := l.written[done]
		send(ctx, w.producer, &Appended{Offset: w.first})
		l.writeBytes -= w.size
	}
	l.written = slices.Delete(l.written, 0, done)
	if l.resigning && !l.resigned && l.writeBytes == 0 {
		l.resigned = true
		l.Resigned()
	}
}

// onRead shows only what is below the watermark, because the next leader may lack the rest.
func (l *leader) onRead(ctx actor.Context, m *Read, now time.Duration) {
	high, known := l.watermark.Advance(now)
	page := &Page{HighWatermark: high}
	switch {
	case !known || l.resigned:
		ctx.Respond(failure(partition.CodeUnavailable, l.Key(), "its leader doesn't know the high watermark"))
	case m.Offset >= high && l.isolated: // the log may go on elsewhere
		ctx.Respond(failure(partition.CodeNoLeader, l.Key(), "its leader is cut off from the other nodes"))
	case m.Offset >= high:
		ctx.Respond(page)
	case len(l.readers) >= maxReads:
		ctx.Respond(failure(partition.CodeBusy, l.Key(), "too many reads are waiting"))
	default:
		l.readers = append(l.readers, ctx.Sender())
		l.disk.do(ctx, func(ctx context.Context, log *log) (err error) {
			page.Events, err = log.events(ctx, m.Offset, high)
			return err
		}, func() {
			send(ctx, l.readers[0], page)
			l.readers = l.readers[1:]
		})
	}
}

// end answers all open requests. The next leader may or may not have what was written.
func (l *leader) end(ctx actor.Context) {
	l.alarm.Stop()
	for _, w := range l.written {
		send(ctx, w.producer, failure(partition.CodeUnknownOutcome, l.Key(), "its leader has changed, and the events may be stored"))
	}
	noEffect := failure(partition.CodeNoLeader, l.Key(), "its leader has changed")
	for _, w := range l.queued {
		send(ctx, w.producer, noEffect)
	}
	for _, reader := range l.readers {
		send(ctx, reader, noEffect)
	}
}

func send(ctx actor.Context, to *actor.PID, m proto.Message) {
	if to != nil {
		ctx.Send(to, m)
	}
}

func failure(code partition.Code, key topic.Key, why string) *partition.Failed {
	return &partition.Failed{Code: code, Message: key.String() + ": " + why}
}
