package raftactor

import (
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/messages/handover"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/internal/messages/wiping"
	"github.com/hupe1980/rivven-cluster/raftactor/applier"
	"github.com/hupe1980/rivven-cluster/raftactor/internal/outbox"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
	"github.com/hupe1980/rivven-cluster/raftactor/ticker"
)

const (
	reopenAfter        = time.Second // the pause before the log is opened again
	maxWaitingRequests = 1024        // requests that wait while the replica starts, and requests that wait for one snapshot
)

// group is the actor of one replica of a Raft group. It dispatches each message to the part that handles it, and drives RawNode: the parts
// never call it.
type group struct {
	groupState
	random           interface{ Uint64() uint64 }
	waitingForStart  []request         // received while the replica starts
	confirmedMembers []*consensus.Peer // from the last ConfirmMembers
	appendsAlarm     actors.Alarm
	notMember        string     // why this replica waits to be added, although it is an initial voter
	shortage         string     // what keeps it from loading its state
	drainWaiter      *actor.PID // waits for handover.Drained
	removedAt        uint64     // from the last handover.Removed

	clock      raftClock
	proposals  proposals
	forwarder  forwarder
	reads      reads
	writes     logWriter
	snapshots  snapshotter
	changes    membershipChanges
	leadership leadership
	slowDisk   slowDisk
	pacer      pacer
	successor  successor
	quiescence quiescence
	failover   failover
	network    network
	appends    outbox.Appends
	senders    senders
	programs   programs
	conflict   conflictCheck
	rebuild    rebuild
}

// request is a message of package consensus, and the actor that waits for the answer.
type request struct {
	message any
	from    *actor.PID
	trace   actors.TraceContext // of the client's request
}

// reopen opens the log again, unless another instance has begun meanwhile.
type reopen struct{ instance uint64 }

func newGroup(cfg Config, events *subscribers) *group {
	g := &group{groupState: groupState{cfg: cfg, events: events}}
	r := &g.groupState
	g.clock = raftClock{groupState: r, turns: &g.failover.turns}
	g.forwarder = forwarder{groupState: r}
	g.proposals = proposals{groupState: r, writes: &g.writes, forwarder: &g.forwarder, programs: &g.programs}
	g.reads = reads{groupState: r}
	g.writes = logWriter{groupState: r, network: &g.network, pacer: &g.pacer, snapshots: &g.snapshots, reads: &g.reads, senders: &g.senders}
	g.snapshots = snapshotter{groupState: r, network: &g.network, writes: &g.writes, proposals: &g.proposals, senders: &g.senders}
	g.changes = membershipChanges{groupState: r, forwarder: &g.forwarder, proposals: &g.proposals, senders: &g.senders}
	g.leadership = leadership{groupState: r, forwarder: &g.forwarder}
	g.slowDisk = slowDisk{groupState: r, network: &g.network, writes: &g.writes, leadership: &g.leadership}
	g.pacer = pacer{groupState: r, network: &g.network}
	g.successor = successor{groupState: r, leadership: &g.leadership}
	g.quiescence = quiescence{groupState: r, network: &g.network, clock: &g.clock, reads: &g.reads}
	g.failover = failover{groupState: r, network: &g.network, quiescence: &g.quiescence, clock: &g.clock}
	g.network = network{groupState: r, reads: &g.reads, leadership: &g.leadership, quiescence: &g.quiescence, programs: &g.programs}
	g.senders = senders{groupState: r}
	g.programs = programs{groupState: r, network: &g.network}
	return g
}

// Receive handles one message. If the log turns out to be damaged while it does, etcd raft panics, and the replica halts with the reason.
func (g *group) Receive(ctx actor.Context) {
	g.haltOnDamage(ctx, func() {
		g.receiving = true
		g.dispatch(ctx, request{message: ctx.Message(), from: ctx.Sender(), trace: actors.TraceOf(ctx)})
		g.receiving = false
		g.flushIfDue(ctx)
		g.reportDrained(ctx)
	})
}

func (g *group) restarting(ctx actor.Context) {
	g.stop(ctx, consensus.CodeDropped)
	g.leadership.publishNoLeader(ctx)
}

func (g *group) confirmMembers(m *ConfirmMembers) {
	g.confirmedMembers = m.Peers
	g.senders.roster.Confirm(m.Peers)
}

// dispatchTransfer handles the steps of a transfer, which [handover.Yield] describes.
func (g *group) dispatchTransfer(ctx actor.Context, r request) {
	switch m := r.message.(type) {
	case *handover.AskFirst:
		g.events.asksFirst = r.from
	case *consensus.TransferLeadership:
		g.serve(ctx, r, func() { g.leadership.transferTo(ctx, r, m, g.events.asksFirst) })
	case *handover.Yielded:
		g.serve(ctx, r, func() { g.leadership.transferTo(ctx, r, &consensus.TransferLeadership{ToReplica: m.ToReplica}, nil) })
	}
}

// dispatch shows every message that a group handles, and which part handles it.
func (g *group) dispatch(ctx actor.Context, r request) {
	switch m := r.message.(type) {
	// The lifecycle of this actor and of others.
	case *actor.Started:
		g.start(ctx)
	case *actor.Stopping:
		g.stop(ctx, consensus.CodeShuttingDown)
	case *actor.Restarting:
		g.restarting(ctx)
	case *actor.Terminated:
		g.events.onStopped(m.Who)
	case *actor.DeadLetterResponse:
		g.handleDeadLetter(ctx, m.Target)

	// This node: the group itself, the timer, the log store and the state machine.
	case *flush:
		g.flushArrived(ctx)
	case *appendsDue:
		g.flushAtAlarm(ctx, &g.appendsAlarm)
	case *batchDue:
		g.flushAtAlarm(ctx, &g.proposals.batchAlarm)
	case *budgetDue:
		g.budgetDue(ctx)
	case *storeChanged:
		ctx.Send(g.applier, &applier.Settle{Instance: g.instance, Running: true})
	case *reopen:
		g.reopen(ctx, m)
	case *ticker.Tick:
		g.tick(ctx, m)
	case *ticker.PeerSilent:
		g.quiescence.peerSilent(ctx, m.Replica)
	case *ticker.PeerExited:
		g.failover.peerExited(ctx, m.Replica)
	case *leaderChecked:
		g.failover.leaderChecked(ctx, m)
	case *voterProgress:
		g.successor.consider(ctx, m)
	case *ticker.QuiesceRefused:
		g.quiescence.unquiesce(ctx, raft.None)
	case *logstore.Opened:
		g.opened(ctx, m)
	case *logstore.Written:
		g.written(ctx, m)
	case *snapshots.Saved:
		g.snapshots.saved(ctx, m)
	case *snapshots.Sent:
		g.snapshots.sent(ctx, m)
	case *wiping.Replica:
		g.snapshots.wipe(ctx, r.from, m)
	case *applier.QueriesAnswered:
		g.reads.answered(m)
	case applier.Answer:
		g.handleApplier(ctx, m)

	// Other nodes: Raft messages and requests.
	case *actors.Inbound:
		g.receive(ctx, m, r)

	// Requests, from this node and from others.
	case *consensus.GetStatus:
		g.reply(ctx, r.from, g.status(m))
	case *ReportConflict:
		g.markConflict(ctx)
	case *ConfirmMembers:
		g.confirmMembers(m)
	case *consensus.Subscribe:
		g.subscribe(ctx, r.from, m)
	case *consensus.Propose:
		g.serve(ctx, r, func() { g.proposals.propose(ctx, r, m) })
	case *consensus.OpenSession:
		g.serve(ctx, r, func() { g.proposals.openSession(ctx, r, m) })
	case *consensus.Query:
		g.serve(ctx, r, func() { g.reads.query(ctx, r, m) })
	case *consensus.ReadIndex:
		g.serve(ctx, r, func() { g.reads.readIndex(ctx, r) })
	case *consensus.TransferLeadership, *handover.AskFirst, *handover.Yielded:
		g.dispatchTransfer(ctx, r)
	case *consensus.ChangeMembership:
		g.serve(ctx, r, func() { g.changes.request(ctx, r, m) })
	case *consensus.TakeSnapshot:
		g.serve(ctx, r, func() { g.snapshots.request(ctx, r) })

	default:
		g.handleNodeView(ctx, r)
	}
}

// handleNodeView takes the news of the node and the members, and the question for the state, and ignores any other message. That
// question doesn't resume a quiesced group.
func (g *group) handleNodeView(ctx actor.Context, r request) {
	switch m := r.message.(type) {
	case *nodeview.GetState:
		if g.phase == running {
			ctx.Forward(g.applier)
		}
	case *handover.Drain:
		g.drain(r.from)
	case *handover.Removed:
		g.noteRemoval(ctx, m)
	default:
		g.peers.Update(r.message)
		g.quiescence.memberChanged(ctx, r.message)
	}
}

func (g *group) flushArrived(ctx actor.Context) {
	g.flushSent = false
	g.flush(ctx)
}

func (g *group) flushAtAlarm(ctx actor.Context, alarm *actors.Alarm) {
	alarm.Stop()
	g.scheduleFlush(ctx)
}

func (g *group) budgetDue(ctx actor.Context) {
	g.snapshots.forBudget.alarm.Stop()
	g.budget.announceRoom(ctx, &g.network)
	g.scheduleFlush(ctx)
}

func (g *group) reopen(ctx actor.Context, m *reopen) {
	if m.instance == g.instance && g.phase == opening {
		g.open(ctx)
	}
}

// serve calls handle if the replica is running. While it starts the request is queued and dispatched again later; a halted replica refuses it.
func (g *group) serve(ctx actor.Context, r request, handle func()) {
	if q, ok := r.message.(*consensus.Query); !ok || !q.GetStale() {
		g.quiescence.unquiesce(ctx, raft.None)
	}
	switch {
	case g.phase == running && g.isRemoved() && needsLeader(r):
		g.fail(ctx, r.from, consensus.CodeNotLeader, removedProblem)
	case g.phase == running:
		handle()
	case g.phase == halted:
		g.fail(ctx, r.from, consensus.CodeHalted, "replica halted: %s", g.reason)
	case len(g.waitingForStart) >= maxWaitingRequests:
		g.meter.Busy.Add(1)
		g.fail(ctx, r.from, consensus.CodeBusy, "replica is starting and %d requests wait", maxWaitingRequests)
	default:
		g.waitingForStart = append(g.waitingForStart, r)
	}
}

// haltOnDamage runs f and halts the replica if a read of the log failed in it. Any other panic is a defect, and left to supervision.
func (g *group) haltOnDamage(ctx actor.Context, f func()) {
	if g.phase != halted {
		defer func() {
			if g.storage == nil || g.storage.Failed == nil {
				return
			}
			_ = recover()
			g.haltOrRebuild(ctx, g.storage.Failed.Error(), g.storage.Failed)
		}()
	}
	f()
}

// halt stops this replica. Without it the others elect a leader if they need one; the node's other groups are not affected.
func (g *group) halt(ctx actor.Context, reason string) {
	if g.phase == halted {
		return
	}
	g.quiescence.end(ctx)
	g.releaseAppends(ctx) // the others halt, too, if they can't apply the last entries either
	g.phase, g.reason = halted, reason
	g.log.Error("replica halted, it takes no further part in the group", zap.String("reason", reason))
	g.meter.Halted.Set(1)
	g.abandon(ctx, consensus.CodeHalted)
	g.leadership.publishNoLeader(ctx)
}

// abandon answers all requests that wait in this actor: with "unknown outcome" if they may still take effect, otherwise with the code.
func (g *group) abandon(ctx actor.Context, code consensus.Code) {
	g.proposals.abandon(ctx, code)
	g.reads.abandon(ctx, code)
	g.changes.abandon(ctx, code, "this replica stopped before the change was applied")
	g.changes.abandonHandover(ctx)
	g.leadership.abandonTransfer(ctx)
	g.snapshots.abandon(ctx, code)
	g.budget.abandon()
	for _, r := range g.waitingForStart {
		g.fail(ctx, r.from, code, "this replica did not start")
	}
	g.waitingForStart = nil
}

// stop answers all requests when this actor ends, also those that wait for the leader or for the state machine, because no other actor answers them. If these
// answer at the same moment, the first answer counts.
func (g *group) stop(ctx actor.Context, code consensus.Code) {
	g.quiescence.end(ctx)
	g.releaseAppends(ctx)
	g.abandon(ctx, code)
	g.reads.abandonQueries(ctx, code)
	g.forwarder.abandon(ctx)
	g.budget.stop()
}

// storeFailed decides what a failed write means; nothing of it was acknowledged. After a failure that can pass, the replica starts again from
// what is durable. After any other it halts.
func (g *group) storeFailed(ctx actor.Context, err error) {
	if !errors.Is(err, logstore.ErrNoSpace) && !errors.Is(err, logstore.ErrBusy) && !errors.Is(err, logstore.ErrInterrupted) {
		g.halt(ctx, fmt.Sprintf("log store: %v", err))
		return
	}
	g.log.Warn("log store refused a write, the replica starts again from what is durable", zap.Error(err), zap.Duration("after", reopenAfter))
	g.meter.Reopened.Add(1)
	if errors.Is(err, logstore.ErrNoSpace) {
		g.diskFull, g.lacksSpace = true, true
		g.snapshots.limitLogBytes()
		g.budget.ledger.CompactAll() // the logs share one file
	}
	g.startAgain(ctx)
}

// startAgain ends this instance, and opens the log after a pause.
func (g *group) startAgain(ctx actor.Context) {
	g.abandon(ctx, consensus.CodeDropped)
	g.reset(ctx)
	g.env.After(reopenAfter, ctx.Self(), &reopen{instance: g.instance})
}
