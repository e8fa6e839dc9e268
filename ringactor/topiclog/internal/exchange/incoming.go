package exchange

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/buffers"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/schedule"
)

const (
	// A receipt for the live lane waits so long for a frame to take it along, unless it is for so many notes.
	receiptDelay, receiptNotes = 100 * time.Millisecond, 1024
	// maxPieces limits the bytes of the pieces that are put together. No leader sends as much at once.
	maxPieces = 8 << 20
)

// incoming is the receiver's side of a lane. The frames from intactFrom to through have arrived, and no earlier one is
// still on its way, because a lane delivers in order.
//
// Say that the frames 1 to 4 have arrived, and then 7 does. intactFrom becomes 7, so the receipt tells the sender that
// all frames before 7 that it still has in flight count as lost. That may include 3 and 4, if no receipt has confirmed
// them yet, which only costs a repeat. If the lost frames were the last, the sender's probe shows that: it has the
// number of the last frame that was sent.
type incoming struct {
	session, intactFrom, through uint64
	// held counts the bytes of received batches that the replicas have neither stored nor discarded yet.
	held  int
	slots [schedule.Slots]assembly
}

// assembly is a frame that arrives in pieces. It is zero unless all pieces since a first one have arrived.
type assembly struct {
	pieces    []byte
	wholeSize int
}

func (in *incoming) receipt() *logpb.Receipt {
	if in.session == 0 {
		return nil
	}
	return &logpb.Receipt{Session: in.session, IntactFrom: in.intactFrom, Through: in.through, Held: uint64(in.held)}
}

func (l *link) receive(ctx actor.Context, frame *logpb.Frame) {
	now := l.exchange.env.Boot()
	lane := Live
	if frame.Bulk {
		lane = Bulk
	} else if frame.Pages {
		lane = calls
	}
	in := &l.in[lane]
	isBack := now-l.heardAt > schedule.SilentAfter
	l.heardAt = now
	if in.session != frame.Session {
		*in = incoming{session: frame.Session, intactFrom: 1, held: in.held}
		isBack = true
		if lane == Live {
			l.scheduler.ForgetPath()
		}
	}
	for lane, r := range [lanes]*logpb.Receipt{Live: frame.LiveReceipt, Bulk: frame.BulkReceipt, calls: frame.PagesReceipt} {
		l.onReceipt(ctx, Lane(lane), r, time.Duration(frame.SentAt), now)
		if isBack { // don't wait to find out what the peer has missed, because that takes up the window
			l.out[lane].probeAt = min(l.out[lane].probeAt, now)
		}
	}
	if frame.Number == 0 {
		return
	}
	whole := in.take(frame)
	l.receiptAt = min(l.receiptAt, now+receiptDelay)
	if frame.Probe || frame.Prompt || lane != Live || len(whole.GetNotes()) >= receiptNotes {
		l.receiptAt = now
	}
	for _, note := range whole.GetNotes() {
		l.deliver(ctx, lane, note)
	}
	for _, r := range whole.GetReplies() {
		l.exchange.onReply(ctx, r)
	}
	if request := whole.GetRequest(); request != nil {
		l.exchange.forward(ctx, request)
	}
}

// take notes the number of a frame, and returns the content that is complete with it, or nil.
func (in *incoming) take(frame *logpb.Frame) *logpb.Frame {
	previous := frame.Number - 1
	if frame.Probe {
		previous = frame.Number
	}
	if previous > in.through {
		in.intactFrom = previous + 1
		clear(in.slots[:])
	}
	in.through = max(in.through, frame.Number)
	part := frame.Part
	if part == nil {
		part = &logpb.Part{Piece: frame.Piece, WholeSize: frame.WholeSize}
	}
	if len(part.Piece) == 0 {
		return frame
	}
	whole, ok := in.assemble(part)
	buffers.Put(part.Piece)
	if !ok {
		in.intactFrom = frame.Number + 1
	}
	return whole
}

// assemble returns a frame once its last piece has come. It fails if an earlier piece is missing, as after a restart.
func (in *incoming) assemble(part *logpb.Part) (whole *logpb.Frame, ok bool) {
	if part.Slot >= schedule.Slots {
		return nil, false
	}
	slot := &in.slots[part.Slot]
	if part.WholeSize > 0 {
		size := int(min(part.WholeSize, maxPieces))
		*slot = assembly{pieces: buffers.Get(size), wholeSize: size}
	}
	if slot.wholeSize == 0 {
		return nil, false
	}
	slot.pieces = append(slot.pieces, part.Piece...)
	if len(slot.pieces) < slot.wholeSize {
		return nil, true
	}
	whole = &logpb.Frame{}
	err := whole.UnmarshalPooled(slot.pieces)
	buffers.Put(slot.pieces)
	*slot = assembly{}
	if err != nil {
		return nil, false
	}
	return whole, true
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
