package replica

import (
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/exchange"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// feeds is the part of a leader that brings its batches to the followers.
//
// A follower that writes wait for gets each batch from memory, on the live lane. Any other follower, and one that has
// missed something, gets batches from the storage whenever the exchange grants room for them (catchup.go).
type feeds struct {
	l      *leader
	all    []*feed
	rounds uint64
	// doubtsRoom makes all followers report, because an idle one doesn't notice that its disk has become full.
	doubtsRoom bool
}

// feed is the leader's side of one follower. It lasts for one epoch at most, and progress has its states.
type feed struct {
	topic.Peer
	progress
	to exchange.Peer
	// opening changes in the metadata whenever the follower opens its copy.
	opening [2]uint64

	// probe and room are from the last report. fullAt is where its log ended when the room last changed.
	probe  uint64
	room   logpb.Room
	fullAt uint64
	// roomLeft is nil unless the follower of a compacted log has reported.
	roomLeft       *int64
	roomWithMargin int64
	// toldSafe is the highest safe offset that was sent. startDueAt is when it must have moved its start, or 0.
	toldSafe   uint64
	startDueAt time.Duration
	// Every check from slowSince to slowAt has found it much slower than another follower.
	slowSince, slowAt time.Duration
	// isLagging is what the inSyncPolicy has last said of it. isSidelined keeps it out of the in-sync set for its slow disk.
	isLagging, isSidelined bool

	want        *exchange.Want // nil unless it stands in the exchange's line
	grant       *exchange.Granted
	pausedUntil time.Duration
	// damaged means that it waits for the leader to read its own log through, which may begin at verifyAt.
	damaged  bool
	verifyAt time.Duration
}

func (fs *feeds) nextRound() uint64 {
	fs.rounds++
	return fs.rounds
}

func (fs *feeds) onChange(ctx actor.Context, record *metadata.Partition) {
	peers := fs.l.Peers()
	fs.all = slices.DeleteFunc(fs.all, func(f *feed) bool {
		gone := !slices.Contains(peers, f.Peer)
		if gone {
			fs.endFeed(ctx, f)
		}
		return gone
	})
	for _, p := range peers {
		f, c := fs.find(p.Node), record.CopyOn(p.Node)
		if f == nil {
			f = &feed{Peer: p}
			fs.all = append(fs.all, f)
		}
		if opening := [2]uint64{c.GetGeneration(), c.GetSequence()}; opening != f.opening || f.round == 0 {
			f.opening, f.startDueAt = opening, 0
			f.becomeUnknown(fs.nextRound())
		}
		f.to = fs.l.peer(p.Node)
	}
	fs.askOutsiders(ctx)
}

// askOutsiders is needed because the watermark forgets the end of a follower that leaves the in-sync set or can't join it.
func (fs *feeds) askOutsiders(ctx actor.Context) {
	for _, f := range fs.all {
		if f.state == probing || !fs.isRequired(f) {
			fs.tell(ctx, f)
		}
	}
}

func (fs *feeds) find(node uint64) *feed {
	if i := slices.IndexFunc(fs.all, func(f *feed) bool { return f.Node == node }); i >= 0 {
		return fs.all[i]
	}
	return nil
}

// tell sends an order without batches, which the follower answers with a report.
func (fs *feeds) tell(ctx actor.Context, f *feed) { fs.tellWith(ctx, f, &logpb.Order{}) }

func (fs *feeds) tellWith(ctx actor.Context, f *feed, order *logpb.Order) {
	order.Asks, order.Probe = f.state == probing, fs.l.confirmations.probe
	if f.toldStart != (topic.Position{}) {
		order.Start = logpb.MarkOf(f.toldStart)
	}
	order.Floor = f.toldFloor
	ctx.Send(fs.l.node.exchange, &exchange.Tell{Port: fs.l.port, To: f.to, Note: fs.noteFor(f, order)})
}

func (fs *feeds) noteFor(f *feed, order *logpb.Order) *logpb.Note {
	order.Round, order.Instance = f.round, f.instance
	if f.state == copying {
		order.Safe, f.toldSafe = fs.l.safe, fs.l.safe
	}
	note := fs.l.note(fs.l.epoch)
	note.Order = order
	return note
}

// ask begins a round, in which the follower first says where its log ends.
func (fs *feeds) ask(ctx actor.Context, f *feed, order *logpb.Order) {
	f.becomeProbing(fs.nextRound())
	fs.tellWith(ctx, f, order)
}

func (fs *feeds) onLost(ctx actor.Context, node uint64) {
	for _, f := range fs.all {
		if node == 0 || node == f.Node {
			f.want = nil
			fs.ask(ctx, f, &logpb.Order{})
		}
	}
}

func (fs *feeds) onReport(ctx actor.Context, node uint64, report *logpb.Report) {
	l, f := fs.l, fs.find(node)
	if f == nil || f.ID != topic.ID(report.Id) { // the next change of the peers asks it again
		return
	}
	if !f.trusts(report) {
		if f.state != probing {
			f.becomeProbing(fs.nextRound())
		}
		fs.tell(ctx, f)
		return
	}
	if report.End.Position() != f.end {
		l.watchUntil = max(l.watchUntil, l.env.Boot()+3*slowCheck)
	}
	if report.Start.Position() != f.start || report.Floor != f.floor {
		f.startDueAt = 0
	}
	f.update(report, l.env.Boot())
	f.probe, f.damaged = report.Probe, report.Damaged
	f.roomLeft, f.roomWithMargin = report.RoomLeft, report.RoomWithMargin
	// The watermark would hold writes back to let a sidelined follower rejoin. One that rejoined without the floor
	// could be elected, and would serve deleted events.
	mayJoin := !f.isSidelined && !f.canTakeFloor(l.disk.Floor.Offset)
	if mayJoin || fs.isRequired(f) {
		l.onSynced(f.Peer, f.end)
	}
	if report.Restarts >= f.round {
		f.becomeComparing(fs.nextRound())
		f.toldSafe = 0
	}
	if f.end.Epoch == l.epoch {
		l.retention.adopt(f.start, f.floor)
	}
	if report.Room != f.room {
		f.room, f.fullAt = report.Room, f.end.Offset
		fs.askOutsiders(ctx)
	}
}

func (fs *feeds) end(ctx actor.Context) {
	for _, f := range fs.all {
		fs.endFeed(ctx, f)
	}
}

// endFeed also takes back what was read ahead. The follower would discard it, after it has taken up the link.
func (fs *feeds) endFeed(ctx actor.Context, f *feed) {
	fs.endGrant(ctx, f, nil)
	if len(f.inflight) > 0 && f.lane == exchange.Bulk {
		ctx.Send(fs.l.node.exchange, &exchange.Withdraw{Port: fs.l.port, To: f.to})
	}
}

// advance does for each follower what needs no storage. isQuiet means that no batch will soon take the safe offset along.
func (fs *feeds) advance(ctx actor.Context, now time.Duration, isQuiet bool) time.Duration {
	l, wakeAt := fs.l, never
	if l.marker == nil {
		return never
	}
	for _, f := range fs.all {
		switch {
		case f.state == probing, fs.isBeforeStart(f):
		case f.sent == l.beforeMarker && len(f.inflight) == 0: // the usual case after an election
			f.becomeCopying()
			if f.room != logpb.Room_ROOM_NONE {
				fs.sendLive(ctx, f, []*logpb.Batch{l.marker})
			}
		case f.sent.Epoch == l.epoch && f.sent.Offset <= l.tail.Offset:
			f.becomeCopying()
		}
		if f.state == copying && !fs.isBeforeStart(f) {
			fs.shareStart(ctx, f)
			fs.requestGrant(ctx, f)
			if isQuiet && f.toldSafe < l.safe || fs.doubtsRoom {
				fs.tell(ctx, f)
			}
		}
		if f.damaged && now >= f.verifyAt {
			fs.vouchFor(f)
		}
		fs.timeStart(f, now)
		wakeAt = min(wakeAt, ifFuture(f.pausedUntil, now), ifFuture(f.verifyAt, now))
	}
	fs.doubtsRoom = false
	return wakeAt
}

// isBeforeStart reports whether a follower's next batches have been removed.
func (fs *feeds) isBeforeStart(f *feed) bool {
	return f.state != probing && storage.Compare(f.sent, fs.l.disk.start) < 0
}

func (fs *feeds) shareStart(ctx actor.Context, f *feed) {
	start, floor := fs.l.disk.start, fs.l.disk.Floor.Offset
	needsStart := f.toldStart != start && storage.Compare(f.start, start) < 0 && storage.Compare(f.end, start) >= 0
	needsFloor := f.toldFloor != floor && f.canTakeFloor(floor)
	if needsStart {
		f.toldStart = start
	}
	if needsFloor {
		f.toldFloor = floor
	}
	if needsStart || needsFloor {
		fs.tell(ctx, f)
	}
}

// laneFor returns the lane on which a follower gets its next batches, and whether they may leave now.
func (fs *feeds) laneFor(f *feed) (lane exchange.Lane, isOpen bool) {
	lane = exchange.Bulk
	if fs.isRequired(f) {
		lane = exchange.Live
	}
	return lane, f.canSend(lane) && fs.mayFill(f)
}

// push sends new batches to the required followers that have been sent all before them.
func (fs *feeds) push(ctx actor.Context, before topic.Position, batches []*logpb.Batch) {
	for _, f := range fs.all {
		if lane, isOpen := fs.laneFor(f); isOpen && lane == exchange.Live && f.sent == before {
			fs.sendLive(ctx, f, batches)
		}
	}
}

func (fs *feeds) sendLive(ctx actor.Context, f *feed, batches []*logpb.Batch) {
	ctx.Send(fs.l.node.exchange, &exchange.Send{Port: fs.l.port, To: f.to, Note: fs.order(f, exchange.Live, batches)})
}

// order returns the note with a follower's next batches, and counts them as sent.
func (fs *feeds) order(f *feed, lane exchange.Lane, batches []*logpb.Batch) *exchange.Delivery {
	note := fs.deliveryFor(f, lane, &logpb.Order{After: logpb.MarkOf(f.sent), Batches: batches})
	f.onSent(lane, batches[len(batches)-1].End(), note)
	return note
}

func (fs *feeds) deliveryFor(f *feed, lane exchange.Lane, order *logpb.Order) *exchange.Delivery {
	return fs.l.node.limiter.NewDelivery(fs.noteFor(f, order), f.Node, lane)
}
