package backup

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

const (
	defaultTimeout   = 10 * time.Second
	progressInterval = time.Second
	retryInterval    = 250 * time.Millisecond
)

// collector takes one backup.
type collector struct {
	cfg     Config
	id      uint64
	partial bool
	timeout time.Duration
	env     actors.Env // nil until the first request
	rand    *rand.Rand
	// forPoints says that it is no actor, and works for a scheduler (view.go).
	forPoints bool
	// allowsManyRecords is set for points once all nodes can read the format of that name.
	allowsManyRecords bool
	// withoutLogs is Next.WithoutLogs. stopLogs is nil until the logs are being read.
	withoutLogs  bool
	stopLogs     func()
	hasShortLogs bool
	// early is empty, and stopKeeping nil, unless the cluster uses transactions (compaction.go).
	early       earlyLogs
	stopKeeping func()

	caller  *actor.PID    // waits for a part
	askedAt time.Duration // when the caller asked last
	pending *Part         // waits for the caller
	resume  func()        // continues once the caller has the pending part
	ended   bool

	nodes      map[uint64]*node
	own        *group   // the node's own group, which is the first of groups
	groups     []*group // in the order of the backup
	sent       int      // groups[:sent] are in the backup, or are omitted
	progressAt time.Duration
	cut        *cut // nil unless keys exchange messages
	cursorCut  *cut // the finished cut of the consumers' cursors, whose copies wait for the second phase

	// The metadata in the backup. They are final once the caller has been sent anything.
	metadata     metadata.State
	metadataRef  *logstore.SnapshotRef
	metadataData []byte
}

// group is what the collector knows of one Raft group.
type group struct {
	name    string
	wanted  []*metadata.KindReplica // nil unless the group is a partition of a kind
	source  *node                   // has a fresh snapshot; nil until there is one
	index   uint64                  // a snapshot at this index has all acknowledged writes
	size    uint64                  // of the snapshot
	err     error                   // why there is no source
	unread  []error                 // why snapshots that were taken could not be read
	skip    int                     // the number of nodes to pass over, so that a retry asks another
	omitted bool

	durable  bool      // it is a partition of a durable kind
	stage    stage     // in which it is marked
	isLedger bool      // it is the partition of the ledger of transactions
	share    share     // of a durable partition
	answered bool      // a probe has succeeded before
	probe    *probe    // nil until it has answered one
	heldVia  *node     // nil unless it may have a hold
	direct   bool      // its server has not answered a hold, so the next ones go to the group
	pinned   *download // its snapshot in the cut, or nil
}

// share says which keys a partition has in the metadata.
type share struct {
	modulus uint32
	filling bool
}

func shareOf(p *metadata.KindPartition) share { return share{p.GetModulus(), p.GetFilling()} }

// step is a timer's message, which continues the work.
type step struct{ run func() }

func (c *collector) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *Next:
		if c.ended || c.env == nil && m.ID != 0 {
			ctx.Respond(&Part{ID: c.id, Err: errEnded})
			ctx.Stop(ctx.Self())
			return
		}
		c.caller, c.askedAt = ctx.Sender(), actors.EnvOf(ctx).Boot()
		if c.env == nil {
			c.start(ctx, m)
		}
		c.flush(ctx)
	case *step:
		m.run()
	case *logRecord:
		sender := ctx.Sender()
		c.emit(ctx, &Part{LogData: m.data}, func() { ctx.Send(sender, &jobDone{}) })
	case *startsKept:
		if !c.ended {
			c.early, c.progressAt = m.early, c.env.Boot()
			c.prepare(ctx)
		}
	case *logsSent:
		if m.err != nil {
			c.fail(ctx, m.err)
			return
		}
		c.hasShortLogs = m.areShort
		c.finish(ctx)
	case *actor.Stopping, *actor.Restarting:
		c.ended = true
		if c.stopLogs != nil {
			c.stopLogs()
		}
		if c.stopKeeping != nil {
			c.stopKeeping()
		}
		c.endBothCuts(ctx)
		c.answer(ctx, &Part{Err: fmt.Errorf("node %d stopped collecting the backup", c.cfg.NodeID)})
	}
}

func (c *collector) start(ctx actor.Context, m *Next) {
	c.partial, c.timeout = m.Partial, cmp.Or(m.Timeout, defaultTimeout)
	c.withoutLogs = m.WithoutLogs
	c.init(ctx)
	c.tick(ctx) // tells the caller the id at once, so that it can cancel
	c.prepare(ctx)
}

func (c *collector) init(ctx actor.Context) {
	c.env = actors.EnvOf(ctx)
	c.rand = c.env.Rand("backup")
	c.progressAt = c.env.Boot()
	c.nodes = map[uint64]*node{c.cfg.NodeID: {id: c.cfg.NodeID, address: ctx.Self().GetAddress()}}
	c.own = &group{name: c.cfg.Group}
	c.groups = []*group{c.own}
}

// tick reports the progress to a caller that waits, and ends a backup whose caller is gone.
func (c *collector) tick(ctx actor.Context) {
	if c.caller == nil && c.env.Boot()-c.askedAt > idleTimeout {
		c.end(ctx, "abandoned")
		return
	}
	c.answer(ctx, c.progress())
	c.after(ctx, progressInterval, func() { c.tick(ctx) })
}

func (c *collector) progress() *Part {
	p := &Part{Groups: len(c.groups)}
	for _, g := range c.groups {
		if g.source != nil {
			p.Ready++
		}
	}
	return p
}

// emit passes a part to the caller, and then continues. So a slow caller slows the backup.
func (c *collector) emit(ctx actor.Context, p *Part, then func()) {
	c.pending, c.resume = p, then
	c.flush(ctx)
}

func (c *collector) flush(ctx actor.Context) {
	if c.pending == nil || c.caller == nil {
		return
	}
	c.answer(ctx, c.pending)
	c.pending, c.progressAt = nil, c.env.Boot()
	c.resume()
}

func (c *collector) answer(ctx actor.Context, p *Part) {
	if c.caller != nil {
		p.ID = c.id
		ctx.Send(c.caller, p)
		c.caller = nil
	}
}

func (c *collector) fail(ctx actor.Context, err error) {
	c.endBothCuts(ctx)
	c.emit(ctx, &Part{Err: err}, func() { c.end(ctx, "failed") })
}

func (c *collector) finish(ctx actor.Context) {
	last, result := &Part{Done: true}, "whole"
	if c.hasShortLogs {
		result = "partial"
	}
	for _, g := range c.groups {
		if g.omitted {
			last.Omitted, result = append(last.Omitted, g.name), "partial"
		}
	}
	for _, n := range c.sortedNodes() {
		if !n.listed {
			last.SilentNodes = append(last.SilentNodes, n.id)
		}
	}
	c.emit(ctx, last, func() { c.end(ctx, result) })
}

func (c *collector) end(ctx actor.Context, result string) {
	actors.Of(ctx).Metrics().Counter("rivven_backup_collected_total", "Backups that this node collected.", "result", result).Add(1)
	c.ended = true
	ctx.Send(ctx.Parent(), &Cancel{ID: c.id})
}

// stalled reports whether the backup has waited long enough for any progress.
func (c *collector) stalled() bool { return c.env.Boot()-c.progressAt >= c.timeout }

func (c *collector) after(ctx actor.Context, d time.Duration, run func()) {
	c.env.After(d, ctx.Self(), &step{func() {
		if !c.ended {
			run()
		}
	}})
}
