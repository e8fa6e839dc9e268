package exchange

import (
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
)

const (
	// window limits the batches of a lane that are on their way, or wait for the peer's disk.
	window = 12 << 20
	// Small notes may exceed the window by so much, because the peer's disk may be waiting for none of them.
	smallWindow = 1 << 20
	// maxQueued limits what waits for the window. Beyond it the leaders read the batches from their disks later.
	maxQueued = 64 << 20
	// A frame of the live lane takes no further note once it has this size.
	frameBytes = 256 << 10
	// The live lane grants so many bytes at once, and up to four times as many ahead.
	liveGrant = 1 << 20

	// After so long without a receipt, all that is open counts as lost. The replicas that still need the peer ask again.
	giveUpAfter = time.Minute
)

var probePauses = backoff.Policy{Min: 250 * time.Millisecond, Max: 2 * time.Second}

// link is the exchange with one other node.
type link struct {
	Peer
	pid      *actor.PID
	exchange *exchange
	out      [lanes]outgoing
	in       [lanes]incoming
	// telling has the shares with a small note.
	telling []*share
	// receiptAt is when the peer gets its receipts, unless a frame takes them along earlier.
	receiptAt time.Duration
	losses    uint64
	replies   replyQueue
}

// outgoing is the sender's side of a lane.
type outgoing struct {
	urgent, others line
	queue          []parcel
	flights        []flight
	number         uint64
	// These count bytes. held is what the last receipt said.
	granted, queued, flying, held int

	// heardAt is the time of the last receipt, or since when one is awaited. probeAt is 0 while none is.
	heardAt, probeAt, probePause time.Duration

	// Only the paced lanes use these. unsent is the rest of a frame that travels in pieces, and unsentOf lists its senders.
	pace     pace
	unsent   []byte
	unsentOf []*share
}

type parcel struct {
	from *share
	note *logpb.Note
	size int
}

// flight is a frame without a receipt.
type flight struct {
	number uint64
	size   int
	sentAt time.Duration
	from   []*share
}

func newLink(e *exchange) *link {
	return &link{exchange: e, receiptAt: never, out: [lanes]outgoing{Bulk: {pace: newPace(bulkTarget)}, pages: {pace: newPace(pagesTarget)}}}
}

// flush sends what the windows allow, and returns when it has to be called again.
func (l *link) flush(ctx actor.Context, now time.Duration) time.Duration {
	for l.sendLive(ctx, now) {
	}
	for l.sendPiece(ctx, Bulk, now) {
	}
	for l.sendPiece(ctx, pages, now) {
	}
	l.grant(ctx, Live, liveGrant, 4*liveGrant)
	l.grant(ctx, Bulk, l.out[Bulk].pace.grant(), 4*l.out[Bulk].pace.grant())
	wakeAt := min(l.probe(ctx, Live, now), l.probe(ctx, Bulk, now), l.probe(ctx, pages, now))
	if l.receiptAt <= now {
		l.post(ctx, Live, &logpb.Frame{})
	}
	return min(wakeAt, l.receiptAt)
}

func (o *outgoing) hasRoom() bool { return o.flying+o.held < window }

// bundle gathers the notes of one frame.
type bundle struct {
	notes []*logpb.Note
	from  []*share
	size  int
}

func (b *bundle) add(p parcel) {
	b.notes, b.from, b.size = append(b.notes, p.note), append(b.from, p.from), b.size+p.size
}

// fill moves notes from the queue into a bundle until that has a size.
func (o *outgoing) fill(b *bundle, size int) {
	for len(o.queue) > 0 && b.size < size {
		p := o.queue[0]
		o.queue[0] = parcel{}
		o.queue, o.queued = o.queue[1:], o.queued-p.size
		b.add(p)
	}
}

func (l *link) sendLive(ctx actor.Context, now time.Duration) bool {
	var b bundle
	out := &l.out[Live]
	for len(l.telling) > 0 && b.size < frameBytes && out.flying < window+smallWindow {
		s := l.telling[0]
		l.telling[0], l.telling = nil, l.telling[1:]
		if !s.closed {
			b.add(parcel{s, s.told, s.told.SizeVT()})
		}
		s.told = nil
	}
	if out.hasRoom() {
		out.fill(&b, frameBytes)
	}
	if len(b.notes) > 0 {
		l.launch(ctx, Live, &logpb.Frame{Notes: b.notes}, flight{size: b.size, sentAt: now, from: b.from})
	}
	return len(b.notes) > 0
}

// sendPiece cuts large content into pieces, because a whole batch could fill the queue of a slow link for all other traffic.
func (l *link) sendPiece(ctx actor.Context, lane Lane, now time.Duration) bool {
	out, piece, wholeSize := &l.out[lane], l.out[lane].pace.piece(), 0
	if out.flying >= out.pace.window {
		return false
	}
	if len(out.unsent) == 0 {
		var b bundle
		var replies []*logpb.Reply
		if lane == pages {
			replies = l.takeReplies(now, piece)
		} else if out.hasRoom() {
			out.fill(&b, piece)
		}
		if len(b.notes)+len(replies) == 0 {
			return false
		}
		whole := &logpb.Frame{Notes: b.notes, Replies: replies}
		// If all pieces of a page would leave at once, cutting it would only copy it three more times.
		if lane == pages {
			if size := whole.SizeVT(); size > piece && out.flying+size <= out.pace.window {
				l.launch(ctx, lane, whole, flight{size: size, sentAt: now})
				return true
			}
		}
		out.unsent, _ = whole.MarshalVT() // numbers and bytes can't fail
		out.unsentOf, wholeSize = b.from, len(out.unsent)
	}
	size := min(piece, len(out.unsent))
	l.launch(ctx, lane, &logpb.Frame{Piece: out.unsent[:size], WholeSize: uint32(wholeSize)}, flight{size: size, sentAt: now, from: out.unsentOf})
	if out.unsent = out.unsent[size:]; len(out.unsent) == 0 {
		out.unsent, out.unsentOf = nil, nil
	}
	return true
}

func (l *link) launch(ctx actor.Context, lane Lane, frame *logpb.Frame, f flight) {
	out := &l.out[lane]
	out.number++
	frame.Number, f.number = out.number, out.number
	out.flights, out.flying = append(out.flights, f), out.flying+f.size
	l.exchange.sentBytes[lane].Add(uint64(f.size))
	l.post(ctx, lane, frame)
}

// post sends a frame. Each frame of the live lane takes the receipts along.
func (l *link) post(ctx actor.Context, lane Lane, frame *logpb.Frame) {
	frame.Node, frame.Session = l.exchange.node, l.exchange.session
	class := actors.Default
	switch lane {
	case Bulk:
		class, frame.Bulk = actors.Bulk, true
	case pages: // an operator's limit for the bulk class doesn't apply to readers
		frame.Pages = true
	default:
		l.receiptAt = never
		frame.LiveReceipt, frame.BulkReceipt, frame.PagesReceipt = l.in[Live].receipt(), l.in[Bulk].receipt(), l.in[pages].receipt()
	}
	actors.Request(class, ctx, l.pid, frame)
}

// grant lets replicas read ahead of the window, the urgent ones first.
func (l *link) grant(ctx actor.Context, lane Lane, bytes, ahead int) {
	for out := &l.out[lane]; out.granted+out.queued < ahead; {
		s := out.urgent.next()
		if s == nil {
			s = out.others.next()
		}
		if s == nil {
			return
		}
		s.granted[lane] += bytes
		out.granted += bytes
		ctx.Send(s.port.PID, &Granted{Port: s.port, To: l.Peer, Lane: lane, Bytes: bytes})
	}
}

// probe asks for a receipt while a lane waits for one, and returns when it will ask next.
func (l *link) probe(ctx actor.Context, lane Lane, now time.Duration) time.Duration {
	out := &l.out[lane]
	switch {
	case len(out.flights)+len(out.queue) == 0:
		out.probeAt = 0
		return never
	case out.probeAt == 0:
		out.heardAt, out.probePause = now, probePauses.Min
	case now < out.probeAt:
		return out.probeAt
	case now-out.heardAt > giveUpAfter:
		l.lose(ctx, lane, len(out.flights))
		out.held, out.probeAt = 0, 0
		return now // small notes may fit now
	default:
		l.post(ctx, lane, &logpb.Frame{Number: out.number, Probe: true})
		out.probePause = probePauses.After(out.probePause)
	}
	out.probeAt = now + out.probePause
	return out.probeAt
}

func (l *link) onReceipt(ctx actor.Context, lane Lane, r *logpb.Receipt, now time.Duration) {
	if r.GetSession() != l.exchange.session {
		return
	}
	out := &l.out[lane]
	out.heardAt, out.held = now, int(min(r.Held, window))
	if lost := out.flightsBefore(r.IntactFrom); lost > 0 {
		l.lose(ctx, lane, lost)
	}
	arrived := out.flightsBefore(r.Through + 1)
	if arrived == 0 {
		return
	}
	if lane != Live {
		isFull := out.flying >= out.pace.window/2
		for _, f := range out.flights[:arrived] {
			out.pace.measure(f.sentAt, now, f.size, isFull)
		}
	}
	out.land(arrived)
	out.probeAt = 0
}

// flightsBefore counts the flights with a lower number.
func (o *outgoing) flightsBefore(number uint64) (count int) {
	for count < len(o.flights) && o.flights[count].number < number {
		count++
	}
	return count
}

func (o *outgoing) land(count int) {
	for _, f := range o.flights[:count] {
		o.flying -= f.size
	}
	o.flights = slices.Delete(o.flights, 0, count)
}

// lose gives up the first flights of a lane. It also drops the queue, since much of that would no longer fit the peer's logs.
func (l *link) lose(ctx actor.Context, lane Lane, flights int) {
	l.losses++
	l.exchange.losses.Add(1)
	tell := func(s *share) {
		if !s.closed && s.loss != l.losses {
			s.loss = l.losses
			ctx.Send(s.port.PID, &Lost{Port: s.port, Node: l.Node})
		}
	}
	out := &l.out[lane]
	for _, f := range out.flights[:flights] {
		for _, s := range f.from {
			tell(s)
		}
	}
	for _, p := range out.queue {
		tell(p.from)
	}
	for _, s := range out.unsentOf {
		tell(s)
	}
	out.unsent, out.unsentOf = nil, nil
	out.land(flights)
	out.queue, out.queued = nil, 0
}
