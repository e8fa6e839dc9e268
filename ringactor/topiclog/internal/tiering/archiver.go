package tiering

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/backups/archive"
	"github.com/hupe1980/rivven-cluster/internal/backups/logcopy"
	"github.com/hupe1980/rivven-cluster/internal/disk/room"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/logsettings"
)

const (
	// lookInterval is how often the archiver looks at the node's copy of the metadata, which costs no request.
	lookInterval = 500 * time.Millisecond
	// failurePause follows a job that has failed.
	failurePause = time.Second
)

// Report is what a leader knows of its log. The zero value is that of a replica that doesn't lead.
type Report struct {
	Epoch  uint64
	Limits logsettings.Retention
	// TrimTo is the offset at which a caller wants the log to start.
	TrimTo uint64

	// The rest describes the log as it was beside the index with this revision. Without one, only Disks.Start is set.
	Revision uint64
	Disks    archive.Disks
	// PendingBytes is the size of the batches after the end of the index.
	PendingBytes int64
	// The events before Surplus have outlived the local limits, and those before Expired the whole retention.
	Surplus, Expired uint64
}

// Replica is the message with which a replica of a tiered log tells the archiver of itself.
type Replica struct {
	Report
	Log  logcopy.Key
	Disk *room.Disk
	// Wake makes the replica look at its index again.
	Wake    func()
	HasLeft bool
}

// A lane has one sort of jobs. Each has its own slots, so that a bucket that hangs keeps no trim and no expiry waiting.
type lane int

const (
	editing   lane = iota // changes an index without the bucket
	expiring              // looks into the archive for the retention
	uploading             // has a section in memory
	asking                // asks for a restore point
	lanes
)

var (
	slotsOf   = [lanes]int{editing: 16, expiring: 4, uploading: 2, asking: 1}
	timeoutOf = [lanes]time.Duration{editing: time.Minute, expiring: time.Minute, asking: time.Minute}
)

// work is the blocking part of a job. It must not use the archiver's state.
type work func(context.Context) error

// jobs has what one partition, or the node itself, does in each lane.
type jobs [lanes]struct {
	cancel    func() // nil unless a job runs
	notBefore time.Duration
	failure   error
	// isQueued means that the partition waits for a slot of the lane.
	isQueued bool
}

type jobEnded struct {
	by   *archiver
	of   *tiered
	lane lane
	err  error
}

type look struct{}

// IgnoreDeadLetterLogging keeps protoactor quiet about a node that has just stopped.
func (*Replica) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps protoactor quiet about a node that has just stopped.
func (*jobEnded) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps protoactor quiet about a node that has just stopped.
func (look) IgnoreDeadLetterLogging() {}

// tiered is a partition of which the node has a replica.
type tiered struct {
	Replica
	key  string
	jobs jobs
	// wokenFor has the revisions of the index and the state that the leader was last woken for.
	wokenFor [2]uint64
	// These are times of Env.Boot. The last small section was begun at smallAt, and the retention has last looked at
	// the disks' events at expiredAt, and at the archive's at measuredAt.
	smallAt, expiredAt, measuredAt time.Duration
	// measured is what that has seen.
	measured Report
	// stuckSince is when events began to wait for their upload or their release, or 0.
	stuckSince time.Duration
	// released is how far the index had released them then.
	released uint64
}

// archiver is the actor that works for all tiered logs of a node. It keeps nothing that matters: after each job it
// compares the leader's report with the index again.
//
// It goes through all partitions only once in a lookInterval. A report or the end of a job costs the same however many
// there are, because a partition that finds a lane full joins its queue, and gets a free slot in that order.
type archiver struct {
	*Node
	env    actors.Env
	meters archiverMeters
	alarm  actors.Alarm

	// all is sorted by key.
	all     []*tiered
	running [lanes]int
	queues  [lanes][]*tiered
	// own has the jobs of the node itself.
	own tiered
	// logs is nil until the first upload.
	logs Logs

	// askedAt is when it has last asked for a restore point, and askedFor the bytes that were waiting then.
	askedAt  time.Duration
	askedFor int64
	outlook  outlook
}

func (a *archiver) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		a.env = actors.EnvOf(ctx)
		a.meters = newArchiverMeters(actors.Of(ctx).Metrics())
	case *actor.Stopping, *actor.Restarting:
		a.alarm.Stop()
		a.own.jobs.cancel()
		for _, p := range a.all {
			p.jobs.cancel()
		}
	case *Replica:
		a.onReplica(ctx, m)
	case *jobEnded:
		if m.by == a { // and not by this actor before a restart
			a.onJobEnd(ctx, m)
		}
	case look:
		a.alarm.Stop()
		a.advanceAll(ctx)
		a.report(ctx)
		a.lookLater(ctx)
	}
}

func (a *archiver) lookLater(ctx actor.Context) {
	if len(a.all) > 0 || a.outlook.isReported {
		a.alarm.Set(ctx, a.env.Boot()+lookInterval, look{})
	}
}

func (a *archiver) onReplica(ctx actor.Context, m *Replica) {
	key := archive.IndexKey(m.Log.TopicID, m.Log.Partition)
	i, isKnown := slices.BinarySearchFunc(a.all, key, func(p *tiered, key string) int { return cmp.Compare(p.key, key) })
	if isKnown && (m.HasLeft || m.Epoch != a.all[i].Epoch) {
		a.all[i].jobs.cancel()
		a.all[i].Epoch = 0 // it may still be in a queue, or hear of the end of a job
		a.all = slices.Delete(a.all, i, i+1)
		isKnown = false
	}
	if m.HasLeft {
		return
	}
	if !isKnown {
		a.all = slices.Insert(a.all, i, &tiered{key: key})
		a.lookLater(ctx)
	}
	p := a.all[i]
	if m.Limits != p.Limits {
		p.expiredAt, p.measuredAt = 0, 0
	}
	p.Replica = *m
	a.advance(ctx, p, a.State())
}

func (js *jobs) cancel() {
	for i := range js {
		if js[i].cancel != nil {
			js[i].cancel()
		}
	}
}

func (a *archiver) advanceAll(ctx actor.Context) {
	state := a.State()
	for _, p := range a.all {
		a.advance(ctx, p, state)
	}
	if a.mayBegin(&a.own, asking) {
		a.begin(ctx, &a.own, asking, a.nextRequest(state))
	}
}

// advanceQueue fills the free slots of a lane. Partitions that turn out to have no work just leave the queue.
func (a *archiver) advanceQueue(ctx actor.Context, l lane) {
	state := a.State()
	for len(a.queues[l]) > 0 && a.running[l] < slotsOf[l] {
		p := a.queues[l][0]
		a.queues[l][0] = nil
		a.queues[l] = a.queues[l][1:]
		p.jobs[l].isQueued = false
		a.advance(ctx, p, state)
	}
}

// advance starts what a partition needs.
func (a *archiver) advance(ctx actor.Context, p *tiered, state *archive.State) {
	if p.Epoch == 0 || state.Owner == "" {
		return
	}
	x := a.IndexAt(p.key)
	if x != nil && p.wokenFor != [2]uint64{x.Revision, state.Revision} {
		p.wokenFor = [2]uint64{x.Revision, state.Revision}
		p.Wake()
	}
	if a.mayBegin(p, editing) {
		a.begin(ctx, p, editing, a.nextEdit(p, x, state))
	}
	if x == nil || x.Err != nil || x.Revision != p.Revision {
		return
	}
	if a.mayBegin(p, expiring) {
		a.begin(ctx, p, expiring, a.nextExpiry(p, x))
	}
	if a.mayBegin(p, uploading) {
		a.begin(ctx, p, uploading, a.nextUpload(p, x, state))
	}
}

// mayBegin reports whether a partition can have a job in a lane now. If it only lacks a slot, it joins the lane's queue.
func (a *archiver) mayBegin(p *tiered, l lane) bool {
	j := &p.jobs[l]
	if j.cancel != nil || a.env.Boot() < j.notBefore {
		return false
	}
	isFull := a.running[l] >= slotsOf[l]
	if isFull && !j.isQueued {
		j.isQueued = true
		a.queues[l] = append(a.queues[l], p)
	}
	return !isFull
}

// begin accepts nil for no work.
func (a *archiver) begin(ctx actor.Context, p *tiered, l lane, w work) {
	if w == nil {
		return
	}
	root, self := a.system.Root, ctx.Self()
	a.running[l]++
	p.jobs[l].cancel = actors.Go(ctx, timeoutOf[l], func(ctx context.Context) {
		ended := &jobEnded{by: a, of: p, lane: l, err: errors.New("it has panicked")}
		defer root.Send(self, ended)
		ended.err = w(ctx)
	})
}

func (a *archiver) onJobEnd(ctx actor.Context, m *jobEnded) {
	j := &m.of.jobs[m.lane]
	a.running[m.lane]--
	j.cancel()
	j.cancel, j.failure = nil, m.err
	switch {
	case errors.Is(m.err, archive.ErrChanged): // a newer report is on its way
		j.failure, j.notBefore = nil, a.env.Boot()+lookInterval/2
	case m.err != nil:
		a.meters.errors.Add(1)
		j.notBefore = a.env.Boot() + failurePause
	}
	a.advanceQueue(ctx, m.lane)
	a.advance(ctx, m.of, a.State())
}

// hasPassed reports whether a pause is over that began at a time of Env.Boot, or never.
func (a *archiver) hasPassed(since, pause time.Duration) bool {
	return since == 0 || a.env.Boot()-since >= pause
}

// nowMs returns a time that isn't before the present one.
func (a *archiver) nowMs() int64 {
	if clocks := a.view.Time(); clocks.IsAgreed() {
		return clocks.ForWriting(a.env).UnixMilli()
	}
	return archive.UnknownMs
}

// askAgainAfter is how long the archiver waits before it asks for another point for the same sections.
const askAgainAfter = 30 * time.Second

// nextRequest asks for a restore point if the first upload needs one, or if a disk needs the room that one would release.
func (a *archiver) nextRequest(state *archive.State) work {
	d := a.destination()
	if d.Bucket == nil || a.PointWanted() != 0 {
		return nil
	}
	var waiting int64
	isUrgent, byDisk := false, map[*room.Disk]int64{}
	for _, p := range a.all {
		x := a.IndexAt(p.key)
		if x == nil {
			continue
		}
		waiting += x.UnreleasedBytes()
		byDisk[p.Disk] += x.UnreleasedBytes()
		isUrgent = isUrgent || state.Marker == 0
		if !isUrgent && p.Disk != nil && x.UnreleasedBytes() > 0 && state.WhyNoRemovals(d) == "" {
			disk := p.Disk.State()
			isUrgent = disk.Size > 0 && byDisk[p.Disk] > disk.Room/4
		}
	}
	if !isUrgent || waiting == a.askedFor && !a.hasPassed(a.askedAt, askAgainAfter) {
		return nil
	}
	a.askedAt, a.askedFor = a.env.Boot(), waiting
	return a.WantPoint
}
