package exchange

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
)

const (
	// A receipt for the live lane waits so long for a frame to take it along, unless it is for so many notes.
	receiptDelay, receiptNotes = 100 * time.Millisecond, 1024
	// maxPieces limits the bytes of the pieces that are put together. No leader sends as much at once.
	maxPieces = 8 << 20
)

// incoming is the receiver's side of a lane.
type incoming struct {
	session, intactFrom, through uint64
	held                         int
	// pieces is nil unless all pieces since a first one have arrived. It has the capacity for the whole.
	pieces []byte
}

func (in *incoming) receipt() *logpb.Receipt {
	if in.session == 0 {
		return nil
	}
	return &logpb.Receipt{Session: in.session, IntactFrom: in.intactFrom, Through: in.through, Held: uint64(in.held)}
}

func (l *link) receive(ctx actor.Context, frame *logpb.Frame) {
	now := l.exchange.env.Boot()
	l.onReceipt(ctx, Live, frame.LiveReceipt, now)
	l.onReceipt(ctx, Bulk, frame.BulkReceipt, now)
	l.onReceipt(ctx, pages, frame.PagesReceipt, now)
	lane := Live
	if frame.Bulk {
		lane = Bulk
	} else if frame.Pages {
		lane = pages
	}
	in := &l.in[lane]
	if in.session != frame.Session {
		*in = incoming{session: frame.Session, intactFrom: 1, held: in.held}
		for lane := range l.out { // the peer has restarted, so don't wait to find out what it has missed
			l.out[lane].probeAt = min(l.out[lane].probeAt, now)
		}
	}
	if frame.Number == 0 {
		return
	}
	whole := in.take(frame)
	if l.receiptAt = min(l.receiptAt, now+receiptDelay); frame.Probe || lane != Live || len(whole.GetNotes()) >= receiptNotes {
		l.receiptAt = now
	}
	for _, note := range whole.GetNotes() {
		l.deliver(ctx, lane, note)
	}
	for _, r := range whole.GetReplies() {
		l.exchange.onReply(ctx, r)
	}
}

// take notes the number of a frame, and returns the content that is complete with it, or nil.
func (in *incoming) take(frame *logpb.Frame) *logpb.Frame {
	previous := frame.Number - 1
	if frame.Probe {
		previous = frame.Number
	}
	if previous > in.through {
		in.intactFrom, in.pieces = previous+1, nil
	}
	in.through = max(in.through, frame.Number)
	if frame.WholeSize > 0 {
		in.pieces = make([]byte, 0, min(frame.WholeSize, maxPieces))
	}
	if len(frame.Piece) == 0 {
		return frame
	}
	if in.pieces == nil { // an earlier piece is lost, even if it had its receipt before this exchange restarted
		in.intactFrom = frame.Number + 1
		return nil
	}
	if len(in.pieces)+len(frame.Piece) < cap(in.pieces) {
		in.pieces = append(in.pieces, frame.Piece...)
		return nil
	}
	whole := &logpb.Frame{}
	if whole.UnmarshalVT(append(in.pieces, frame.Piece...)) != nil {
		in.intactFrom, whole = frame.Number+1, nil
	}
	in.pieces = nil
	return whole
}

// deliver drops a note for a replica that doesn't run. That replica speaks first once it has a role.
func (l *link) deliver(ctx actor.Context, lane Lane, note *logpb.Note) {
	port := l.exchange.ports[partitionID{note.GetTopicId(), note.GetPartition()}]
	if port == nil {
		return
	}
	held := 0
	if len(note.Order.GetBatches()) > 0 {
		held = note.SizeVT()
		l.shareOf(port).held[lane] += held
		l.in[lane].held += held
	}
	ctx.Send(port.PID, &Received{Port: port, From: l.Peer, Lane: lane, Note: note, Held: held})
}
