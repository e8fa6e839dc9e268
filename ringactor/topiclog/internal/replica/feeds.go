package replica

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/exchange"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

const (
	// maxUnreported limits what one follower has been sent and hasn't synced, so that it can't take a lane's whole window.
	maxUnreported = 8 << 20
	// An order takes no further batch once it has this size.
	orderBytes = 1 << 20
	// damagePause is how long a follower waits whose next batches are damaged in the only complete copy.
	damagePause = 30 * time.Second
)

// feeds is the part of a leader that brings its batches to the followers.
//
// A follower that writes wait for gets each batch from memory, on the live lane. Any other follower, and one that has
// missed something, gets batches from the storage whenever the exchange grants room for them.
type feeds struct {
	l   *leader
	all []*feed
}

// feed is what the leader knows about one follower.
type feed struct {
	topic.Peer
	to       exchange.Peer
	instance uint64
	round    uint64
	phase    phase
	// start and end are from the last report. toldStart is the start that the follower was told in this round.
	start, end, toldStart topic.Position

	// sent is where the follower's log will end once all that is unreported has arrived. That is all on one lane,
	// because the other could overtake it.
	sent            topic.Position
	unreported      []sentOrder
	unreportedBytes int
	lane            exchange.Lane

	want        *exchange.Want // nil unless it stands in the exchange's line
	grant       *exchange.Granted
	pausedUntil time.Duration
}

type sentOrder struct {
	end  topic.Position
	size int
}

type phase uint8

const (
	asking    phase = iota // the leader waits for a report that restarts the round
	comparing              // it has to find out whether its own log contains the follower's end
	copying
)

func (fs *feeds) onChange(ctx actor.Context) {
	peers := fs.l.Peers()
	fs.all = slices.DeleteFunc(fs.all, func(f *feed) bool {
		gone := !slices.Contains(peers, f.Peer)
		if gone {
			fs.endGrant(ctx, f, nil)
		}
		return gone
	})
	for _, p := range peers {
		f := fs.find(p.Node)
		if f == nil {
			f = &feed{Peer: p, round: 1}
			fs.all = append(fs.all, f)
		}
		// The watermark forgets the end of a follower that leaves the in-sync set or can't join it, so it has to hear that again.
		if f.to = fs.l.peer(p.Node); f.phase == asking || !fs.isRequired(f) {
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

func (fs *feeds) isRequired(f *feed) bool {
	required, _ := fs.l.Required()
	return slices.Contains(required, f.Peer)
}

func (fs *feeds) anyMissing() bool {
	return slices.ContainsFunc(fs.all, func(f *feed) bool { return !fs.isRequired(f) })
}

// haveStart reports whether all required followers have removed what lies before a position.
func (fs *feeds) haveStart(start topic.Position) bool {
	return !slices.ContainsFunc(fs.all, func(f *feed) bool { return fs.isRequired(f) && storage.Compare(f.start, start) < 0 })
}

// tell sends an order without batches, which the follower answers with a report.
func (fs *feeds) tell(ctx actor.Context, f *feed) { fs.tellWith(ctx, f, &logpb.Order{}) }

func (fs *feeds) tellWith(ctx actor.Context, f *feed, order *logpb.Order) {
	order.Round, order.Asks = f.round, f.phase == asking
	if f.toldStart != (topic.Position{}) {
		order.Start, order.Instance = logpb.MarkOf(f.toldStart), f.instance
	}
	note := fs.l.note(fs.l.epoch)
	note.Order = order
	ctx.Send(fs.l.node.exchange, &exchange.Tell{Port: fs.l.port, To: f.to, Note: note})
}

// newRound forgets all that is on its way.
func (f *feed) newRound(next phase) {
	f.round++
	f.phase, f.toldStart, f.unreported, f.unreportedBytes = next, topic.Position{}, nil, 0
}

func (fs *feeds) ask(ctx actor.Context, f *feed, order *logpb.Order) {
	f.newRound(asking)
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
	f := fs.find(node)
	if f == nil || f.ID != topic.ID(report.Id) { // the next change of the peers asks it again
		return
	}
	if end := report.End.Position(); end != f.end {
		f.end, fs.l.watchUntil = end, max(fs.l.watchUntil, fs.l.env.Boot()+3*slowLook)
	}
	f.start = report.Start.Position()
	fs.l.onSynced(f.Peer, f.end)
	if report.Instance != f.instance || report.Restarts >= f.round {
		f.round = max(f.round, report.Restarts) // it may remember the rounds of an earlier feed
		f.instance, f.sent = report.Instance, f.end
		f.newRound(comparing)
	}
	done := 0
	for ; done < len(f.unreported) && storage.Compare(f.unreported[done].end, f.end) <= 0; done++ {
		f.unreportedBytes -= f.unreported[done].size
	}
	f.unreported = slices.Delete(f.unreported, 0, done)
}

func (fs *feeds) onGranted(ctx actor.Context, m *exchange.Granted) {
	if f := fs.find(m.To.Node); f != nil && f.grant == nil {
		f.want, f.grant = nil, m
	} else {
		fs.l.giveBack(ctx, m, nil)
	}
}

func (fs *feeds) endGrant(ctx actor.Context, f *feed, note *logpb.Note) {
	if f.grant != nil {
		fs.l.giveBack(ctx, f.grant, note)
		f.want, f.grant = nil, nil
	}
}

func (fs *feeds) end(ctx actor.Context) {
	for _, f := range fs.all {
		fs.endGrant(ctx, f, nil)
	}
}

// advance does for each follower what needs no storage.
func (fs *feeds) advance(ctx actor.Context) {
	l := fs.l
	if l.marker == nil {
		return
	}
	for _, f := range fs.all {
		switch {
		case f.phase == asking:
		case storage.Compare(f.sent, l.disk.start) < 0:
			fs.ask(ctx, f, &logpb.Order{After: logpb.MarkOf(f.sent), ResetTo: logpb.MarkOf(l.disk.start)})
		case f.sent == l.beforeMarker && len(f.unreported) == 0: // the usual case after an election
			f.phase = copying
			fs.sendLive(ctx, f, []*logpb.Batch{l.marker})
		case f.sent.Epoch == l.epoch && f.sent.Offset <= l.tail.Offset:
			f.phase = copying
		}
		if f.phase == copying {
			fs.shareStart(ctx, f)
			fs.wish(ctx, f)
		}
	}
}

func (fs *feeds) shareStart(ctx actor.Context, f *feed) {
	if start := fs.l.disk.start; f.toldStart != start && storage.Compare(f.start, start) < 0 && storage.Compare(f.end, start) >= 0 {
		f.toldStart = start
		fs.tell(ctx, f)
	}
}

// laneFor returns the lane on which a follower gets its next batches, and whether they may leave now.
func (fs *feeds) laneFor(f *feed) (lane exchange.Lane, isOpen bool) {
	if lane = exchange.Bulk; fs.isRequired(f) {
		lane = exchange.Live
	}
	return lane, f.phase == copying && (len(f.unreported) == 0 || f.lane == lane && f.unreportedBytes < maxUnreported)
}

// wish asks the exchange for room, if a follower lacks batches that only the storage has.
func (fs *feeds) wish(ctx actor.Context, f *feed) {
	if f.sent == fs.l.tail || f.grant != nil {
		return
	}
	lane, isOpen := fs.laneFor(f)
	_, canWrite := fs.l.Required()
	if isOpen && (f.want == nil || f.want.Lane != lane || f.want.Urgent == canWrite) && fs.l.env.Boot() >= f.pausedUntil {
		f.want = &exchange.Want{Port: fs.l.port, To: f.to, Lane: lane, Urgent: !canWrite, Gap: fs.l.tail.Offset - f.sent.Offset}
		ctx.Send(fs.l.node.exchange, f.want)
	}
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
func (fs *feeds) order(f *feed, lane exchange.Lane, batches []*logpb.Batch) *logpb.Note {
	note := fs.l.note(fs.l.epoch)
	note.Order = &logpb.Order{Round: f.round, After: logpb.MarkOf(f.sent), Batches: batches}
	size := note.SizeVT()
	f.sent, f.lane = batches[len(batches)-1].End(), lane
	f.unreported, f.unreportedBytes = append(f.unreported, sentOrder{f.sent, size}), f.unreportedBytes+size
	return note
}

func (fs *feeds) nextJob(ctx actor.Context) *job {
	for range fs.all {
		f := fs.all[0]
		fs.all = append(fs.all[:copy(fs.all, fs.all[1:])], f) // the followers take turns
		if f.grant != nil {
			if lane, isOpen := fs.laneFor(f); isOpen && lane == f.grant.Lane && f.sent != fs.l.tail {
				return fs.read(f)
			}
			fs.endGrant(ctx, f, nil)
			fs.wish(ctx, f)
		}
		if f.phase == comparing && fs.l.env.Boot() >= f.pausedUntil {
			return fs.compare(f)
		}
	}
	return nil
}

// compare looks for a follower's end in the leader's log. If that lacks it, the follower learns the leader's latest
// epoch that isn't after its own, and where that epoch ends (Kafka's KIP-101). The follower may in turn lack that epoch,
// so it truncates and reports again until the logs meet (KIP-279).
func (fs *feeds) compare(f *feed) *job {
	var own topic.Position
	round, end := f.round, f.sent
	return &job{
		pool: &fs.l.node.reading,
		work: func(ctx context.Context, log storage.Log) (err error) {
			own, err = log.EpochEnd(ctx, end.Epoch)
			return err
		},
		then: func(ctx actor.Context) {
			switch {
			case f.round != round || fs.find(f.Node) != f:
			case own.Epoch == end.Epoch && own.Offset >= end.Offset:
				f.phase = copying
			default:
				fs.ask(ctx, f, &logpb.Order{After: logpb.MarkOf(end), TruncateTo: logpb.MarkOf(own)})
			}
		},
		damaged: func(ctx actor.Context) { fs.pause(ctx, f) },
	}
}

// read uses a follower's grant.
func (fs *feeds) read(f *feed) *job {
	var packed []*logpb.Batch
	round, sent, grant := f.round, f.sent, f.grant
	return &job{
		pool: &fs.l.node.reading,
		work: func(ctx context.Context, log storage.Log) (err error) {
			packed, err = readAfter(ctx, log, sent, grant.Bytes)
			return err
		},
		then: func(ctx actor.Context) {
			var note *logpb.Note
			if f.round == round && f.sent == sent && f.grant == grant {
				note = fs.order(f, grant.Lane, packed)
			}
			fs.endGrant(ctx, f, note)
		},
		damaged: func(ctx actor.Context) { fs.pause(ctx, f) },
	}
}

func (fs *feeds) pause(ctx actor.Context, f *feed) {
	f.pausedUntil = fs.l.env.Boot() + damagePause
	fs.l.watchUntil, fs.l.lookAt = f.pausedUntil+slowLook, 0
	fs.endGrant(ctx, f, nil)
}

// readAfter returns at least one batch that follows a position.
func readAfter(ctx context.Context, log storage.Log, from topic.Position, maxBytes int) (packed []*logpb.Batch, err error) {
	batches, err := log.Read(ctx, from.Offset, maxBytes)
	if err != nil {
		return nil, err
	}
	size, next := 0, from.Offset
	for i := 0; i < len(batches) && size < orderBytes; i++ {
		if b := &batches[i]; storage.Compare(b.End(), from) > 0 {
			if b.Offset != next {
				return nil, fmt.Errorf("the storage has returned a batch at offset %d, want %d", b.Offset, next)
			}
			packed = append(packed, logpb.Pack(b))
			size, next = size+packed[len(packed)-1].SizeVT(), b.End().Offset
		}
	}
	if len(packed) == 0 {
		return nil, fmt.Errorf("the storage has returned nothing after offset %d of epoch %d, although the log goes on", from.Offset, from.Epoch)
	}
	return packed, nil
}
