package durable

import (
	"cmp"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/lowered"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/effects"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/records"
)

const (
	// fillBytes is the size after which a Fill gets no further part.
	fillBytes   = 512 << 10
	fillTimeout = 10 * time.Second

	// Above backlogBytes of changes that the child lacks, requests wait for it, but only for
	// backlogPatience since its last answer. At maxBacklogBytes the attempt ends.
	backlogBytes    = 1 << 20
	backlogPatience = 100 * time.Millisecond
	maxBacklogBytes = 32 << 20

	// Requests wait for closePatienceMin for the child to take the last changes. Each time that it
	// doesn't, they wait twice as long, up to closePatienceMax.
	closePatienceMin = 200 * time.Millisecond
	closePatienceMax = 8 * time.Second
	// reachedFor is for how long an answer of the metadata allows the parent to seal itself.
	reachedFor = time.Second

	// The pause after an attempt that has failed doubles from attemptPauseMin to attemptPauseMax.
	attemptPauseMin = time.Second
	attemptPauseMax = 5 * time.Minute
	// roomCheck is the pause after an attempt for whose first records there was no room.
	roomCheck = 15 * time.Second
)

// handover is one attempt to fill a child. The parts that it sends are in the order of the head:
// steps of a walk, and between them the changes of each entry. They need not be committed, because
// the seal is only if they all are. The attempt ends whenever the server is unsure of its entries.
type handover struct {
	child effects.Share // has the keys that move
	group uint64        // the child's id
	began *batch        // has counted the attempt
	walk  walk

	backlog [][]byte // encoded parts
	bytes   int

	position    uint64        // that the child has confirmed
	fill        *effects.Fill // the next one, nil until it is made
	busy        bool          // it is in flight
	sendAt      time.Duration
	pause       time.Duration
	confirmedAt time.Duration

	asking       bool          // the metadata
	reachedUntil time.Duration // see reachedFor
	mayClose     bool          // the child has answered since it has last kept requests waiting in vain
	closesUntil  time.Duration // 0 unless requests wait for the last changes
	patience     time.Duration
}

func (s *server) beginHandover(began *batch, group uint64) {
	kind, index := s.around.cluster.Directory().Kind(s.cfg.Group.Kind), s.cfg.Group.Partition
	child := kind.NextChild(index)
	s.split.handover = &handover{
		child: effects.Share{Modulus: 2 * (child - index), Partition: child}, group: group, began: began, patience: closePatienceMin,
		walk: walk{low: s.around.low},
	}
	s.metrics.splitAttempts.Add(1)
	s.followSplit()
}

// isComplete reports whether the child has all that the head has for it.
func (h *handover) isComplete() bool { return h.closesUntil != 0 && h.fill == nil && h.bytes == 0 }

func (h *handover) push(parts []*Entry) {
	for _, part := range parts {
		encoded := records.Encode(part)
		h.backlog = append(h.backlog, encoded)
		h.bytes += len(encoded)
	}
}

// passOn is called with each entry that is proposed, and the state after it.
func (s *server) passOn(e *Entry, after *State) {
	h := s.split.handover
	if h == nil || !h.hasBegunToCopy() {
		return
	}
	if h.push(changesOf(e, after, &h.child, h.walk.stage == walkEnded)); h.bytes > s.around.low.Int(lowered.MaxBacklogBytes, maxBacklogBytes) {
		s.abandonHandover("the new partition doesn't keep up")
	}
}

func (h *handover) hasBegunToCopy() bool { return h.walk.size > 0 }

func (s *server) abandonHandover(why string) {
	sp := &s.split
	sp.pause = min(max(2*sp.pause, attemptPauseMin), attemptPauseMax)
	sp.handover, sp.beginAt, s.stall.failure = nil, s.env.Boot()+sp.pause, why
	s.log.Warn("a split has to begin again", zap.String("reason", why), zap.Duration("in", sp.pause))
}

// keepsUp reports whether the child lacks so little that more may be queued for it.
func (s *server) keepsUp(h *handover) bool {
	return h.bytes <= s.around.low.Int(lowered.BacklogBytes, backlogBytes)
}

// holdsBack reports whether requests must wait for the child.
func (s *server) holdsBack(ctx actor.Context) bool {
	h := s.split.handover
	if h == nil || h.closesUntil == 0 && s.keepsUp(h) {
		return false
	}
	now, until := s.env.Boot(), h.closesUntil
	if until == 0 {
		until = h.confirmedAt + backlogPatience
	}
	if now < until {
		s.tendIn(ctx, until-now)
		return true
	}
	if h.closesUntil != 0 {
		h.closesUntil, h.mayClose, h.patience = 0, false, min(2*h.patience, closePatienceMax)
		s.stall.failure = "the new partition doesn't take the last changes in time"
		s.endPause()
	}
	return false
}

// handOver sends the next Fill unless one is in flight.
func (s *server) handOver(ctx actor.Context, h *handover) {
	if h.busy || !h.began.applied {
		return
	}
	now, at := s.env.Boot(), h.sendAt
	if h.position > 0 {
		at = max(at, s.split.copyAt)
	}
	if now < at {
		s.tendIn(ctx, at-now)
		return
	}
	if h.fill == nil && !s.makeFill(ctx, h) {
		return
	}
	h.busy = true
	kind := s.cfg.Group.Kind
	request := &effects.ToPartition{Kind: s.around.cluster.Directory().Kind(kind), Partition: h.child.Partition, Request: h.fill, Timeout: fillTimeout}
	s.ask(ctx, actor.NewPID(actors.KindAddressPrefix+kind, ""), request, 2*fillTimeout, func(res any, _ error) {
		if h.busy = false; s.split.handover == h {
			s.onFilled(h, res, now)
			s.advance(ctx)
		}
	})
}

// makeFill reports whether there is something to send.
func (s *server) makeFill(ctx actor.Context, h *handover) bool {
	fill := &effects.Fill{Source: s.cfg.Group.KindID, Attempt: h.began.entry.Share.GetAttempt(), Position: h.position + 1}
	if h.position == 0 {
		h.fill = fill
		return true
	}
	if h.walk.stage < walkEnded && s.keepsUp(h) {
		h.push(h.walk.copyStep(&s.head, &h.child))
		s.stall.progressAt = s.env.Boot()
	}
	if h.walk.stage == walkEnded && h.closesUntil == 0 && s.keepsUp(h) {
		s.close(ctx, h)
	}
	if h.walk.stage == walkEnded && h.bytes == 0 && (h.mayClose || h.closesUntil != 0) {
		return false
	}
	size := 0
	for ; len(h.backlog) > 0 && size < s.around.low.Int(lowered.FillBytes, fillBytes); h.backlog = h.backlog[1:] {
		fill.Parts = append(fill.Parts, h.backlog[0])
		size += len(h.backlog[0])
		h.backlog[0] = nil
	}
	now := s.now()
	clock := &Entry{TimeMs: max(s.head.timeMs, s.clock.latest), Clock: &Clock{ElapsedMs: now.elapsedMs, MissedMs: now.missedMs, WallMs: now.wallMs}}
	fill.Parts = append(fill.Parts, records.Encode(clock))
	h.fill, h.bytes = fill, h.bytes-size
	s.metrics.splitBytes.Add(uint64(size))
	return true
}

// close lets requests wait, and sends the rest. A sealed partition needs the metadata to serve
// again, so it first asks whether they are there.
func (s *server) close(ctx actor.Context, h *handover) {
	switch now := s.env.Boot(); {
	case h.asking || !h.mayClose:
	case now < h.reachedUntil:
		var p parts
		for c := range s.head.effectState().History() {
			p.addEffect(c)
		}
		h.push(p.all)
		h.closesUntil, s.split.pausedAt = now+h.patience, now
	default:
		h.asking = true
		s.ask(ctx, ctx.Parent(), &effects.Sealed{Group: s.name}, finishTimeout, func(res any, _ error) {
			h.asking = false
			if finished, ok := res.(*effects.Finished); ok && finished.Err == nil {
				h.reachedUntil = s.env.Boot() + max(reachedFor, h.patience)
			} else {
				h.sendAt, s.stall.failure = s.env.Boot()+finishPause, "the metadata don't answer"
			}
			s.advance(ctx)
		})
	}
}

func (s *server) onFilled(h *handover, res any, sentAt time.Duration) {
	filled, ok := res.(*effects.Filled)
	failed, _ := res.(*partition.Failed)
	now := s.env.Boot()
	switch {
	case failed.GetReason() == consensus.ReasonOverBudget:
		s.awaitRoom(h, failed.GetMessage())
	case !ok || filled.GetPosition() == h.position && filled.GetGroupId() == h.group:
		s.stall.failure = cmp.Or(failed.GetMessage(), "the new partition doesn't answer, or is still being emptied")
		h.pause = min(max(2*h.pause, deliveryPauseMin), deliveryPauseMax)
		h.sendAt = now + h.pause
	case filled.GetPosition() != h.position+1 || filled.GetGroupId() != h.group:
		s.abandonHandover("the new partition has lost what it had")
	default:
		if h.position > 0 { // the first Fill has no records
			s.stall.noRoom = ""
		}
		h.position, h.fill, h.pause = filled.GetPosition(), nil, 0
		h.confirmedAt, h.mayClose = now, true
		if h.walk.stage < walkEnded && h.bytes < s.around.low.Int(lowered.FillBytes, fillBytes) {
			h.sendAt = s.afterRest(sentAt)
		}
	}
}

// awaitRoom ends an attempt that the child has refused for lack of room. The next one begins at once,
// because that empties the child, but it copies only after a pause. The pause is long if the copy
// itself may have filled the disk.
func (s *server) awaitRoom(h *handover, refusal string) {
	now, pause := s.env.Boot(), roomCheck
	if h.position > 1 {
		pause = attemptPauseMax
	}
	if s.stall.noRoom == "" {
		s.log.Warn("a split waits for room", zap.String("reason", refusal))
	}
	s.split.handover, s.split.beginAt, s.split.copyAt = nil, now, now+pause
	s.stall.noRoom, s.stall.firstAttempt = refusal, s.head.share.GetAttempt()
}
