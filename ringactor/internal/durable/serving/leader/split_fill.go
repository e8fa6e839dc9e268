package leader

import (
	"cmp"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/split"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/backupholds"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

const (
	fillTimeout = 10 * time.Second
	// backlogPatience is how long a splitting partition holds back requests when the new partition lags behind,
	// counted from the new partition's last answer.
	backlogPatience = 100 * time.Millisecond
	// reachedFor is how long an answer from the metadata counts as proof that they are reachable. The parent of a
	// split needs that proof before it seals itself, that is, stops serving until the metadata record the split.
	reachedFor = time.Second
	// roomCheck is the pause before the next attempt to copy, if the child had no room even for the first records.
	roomCheck = 15 * time.Second
)

var (
	// closePatience is how long requests are paused at the end of a split, while the new partition takes the last
	// changes. It grows after each timeout.
	closePatience = backoff.Policy{Min: 200 * time.Millisecond, Max: 8 * time.Second}
	// attemptPause is the backoff after a failed attempt to copy keys to the new partition of a split.
	attemptPause = backoff.Policy{Min: time.Second, Max: 5 * time.Minute}
)

// filler is a splitting partition's current attempt to copy half of its keys to the new partition, its child. It adds
// timers and retries to a split.Copy.
type filler struct {
	*split.Copy
	began *batch // records the attempt's number; nothing is sent before it is applied

	busy        bool // a Fill is in flight
	sendAt      time.Duration
	pause       time.Duration // the backoff if the last Fill has failed
	confirmedAt time.Duration

	asking       bool          // a request to the metadata is under way
	reachedUntil time.Duration // until when the metadata count as reachable
	mayClose     bool          // the child has answered since the last pause of requests timed out
	closesUntil  time.Duration // when paused requests stop waiting for the child
	patience     time.Duration
}

func (s *splits) beginFilling(began *batch, child uint64) {
	kind := s.p.Directory().Kind(s.p.Group.Kind)
	s.filler = &filler{Copy: split.NewCopy(s.p.Group, kind, child, began.Entry.Share.GetAttempt(), s.p.Low), began: began, patience: closePatience.Min}
	s.metrics.splitAttempts.Add(1)
	s.stall.follow()
}

// passOn forwards a proposed entry to the new partition while a split copies keys there. The head must already include
// the entry.
func (s *splits) passOn(e *entry.Entry) {
	if s.filler != nil && !s.filler.PassOn(e, s.head.Tx()) {
		s.abandonFilling("the new partition doesn't keep up")
	}
}

func (s *splits) abandonFilling(why string) {
	s.pause = attemptPause.After(s.pause)
	s.filler, s.beginAt, s.stall.failure = nil, s.env.Boot()+s.pause, why
	s.log.Warn("a split has to begin again", zap.String("reason", why), zap.Duration("in", s.pause))
}

// forgetInFlight abandons a split's copy, because the new partition may have received changes that never commit.
func (s *splits) forgetInFlight() {
	if s.filler != nil {
		s.log.Info("a split has to begin again", zap.String("reason", "the leader has changed, or is unsure of its entries"))
	}
	s.filler = nil
}

// holdsBack reports whether requests must wait for the new partition of a split to catch up. They never wait for long:
// if it doesn't take the last changes in time, this partition goes on serving.
func (s *splits) holdsBack(ctx actor.Context) bool {
	f := s.filler
	if f == nil || f.Step() != split.Closing && f.KeepsUp() {
		return false
	}
	now, until := s.env.Boot(), f.confirmedAt+backlogPatience
	if f.Step() == split.Closing {
		until = f.closesUntil
	}
	if now < until {
		s.wakeIn(ctx, until-now)
		return true
	}
	if f.Step() == split.Closing {
		f.Reopen()
		f.mayClose, f.patience = false, closePatience.After(f.patience)
		s.stall.failure = "the new partition doesn't take the last changes in time"
		s.endPause()
	}
	return false
}

// yieldToHold resumes the requests that are paused for the end of a split, if a backup's hold arrives. Copying goes on
// under a hold, but the split can't finish.
func (s *splits) yieldToHold() {
	if f := s.filler; f != nil && f.Step() == split.Closing && backupholds.Any(s.head.Tx()) {
		f.Reopen()
		s.endPause()
	}
}

// sendFill sends the next batch of records and changes to the new partition of a split, unless one is in flight.
func (s *splits) sendFill(ctx actor.Context, f *filler) {
	if f.busy || !f.began.applied {
		return
	}
	now, at := s.env.Boot(), f.sendAt
	if f.Step() != split.Emptying {
		at = max(at, s.copyAt)
	}
	if now < at {
		s.wakeIn(ctx, at-now)
		return
	}
	if f.Fill() == nil {
		s.makeFill(ctx, f)
	}
	if f.Fill() == nil {
		return
	}
	f.busy = true
	kind := s.p.Group.Kind
	request := &protocol.ToPartition{Kind: s.p.Directory().Kind(kind), Partition: f.Child.Partition, Request: f.Fill(), Timeout: fillTimeout}
	s.ask(ctx, actor.NewPID(actors.KindAddressPrefix+kind, ""), request, 2*fillTimeout, func(res any, _ error) {
		f.busy = false
		if s.filler == f {
			s.onFilled(f, res, now)
			s.advance(ctx)
		}
	})
}

// makeFill advances a split's copy, and builds the next message for the new partition if there is anything to send.
func (s *splits) makeFill(ctx actor.Context, f *filler) {
	if f.Step() == split.Walking && f.KeepsUp() {
		f.Walk(s.head.Tx())
		s.stall.progressAt = s.env.Boot()
	}
	if f.Step() == split.CatchingUp && f.KeepsUp() {
		s.close(ctx, f)
	}
	// Without mayClose, an empty Fill finds out whether the child answers again.
	if !f.HasBacklog() && (f.Step() == split.Closing || f.Step() == split.CatchingUp && f.mayClose) {
		return
	}
	size := f.MakeFill(&entry.Entry{TimeMs: max(s.head.TimeMs, s.clock.latest), Clock: s.clock.now().clock()})
	s.metrics.splitBytes.Add(uint64(size))
}

// close begins the end of a split: it pauses requests, and sends the child the last changes. The parent then can't
// serve again without the metadata, so close first checks that they can be reached.
func (s *splits) close(ctx actor.Context, f *filler) {
	switch now := s.env.Boot(); {
	case f.asking || !f.mayClose:
	case backupholds.Any(s.head.Tx()): // a backup could otherwise have a sealed parent, and a child that lacks records
	case now < f.reachedUntil:
		f.Close(s.head.Tx())
		f.closesUntil, s.pausedAt = now+f.patience, now
	default:
		f.asking = true
		s.ask(ctx, ctx.Parent(), &keymap.Sealed{Group: s.name}, finishTimeout, func(res any, _ error) {
			f.asking = false
			if finished, ok := res.(*keymap.Finished); ok && finished.Err == nil {
				f.reachedUntil = s.env.Boot() + max(reachedFor, f.patience)
			} else {
				f.sendAt, s.stall.failure = s.env.Boot()+finishPause, "the metadata don't answer"
			}
			s.advance(ctx)
		})
	}
}

func (s *splits) onFilled(f *filler, res any, sentAt time.Duration) {
	filled, ok := res.(*split.Filled)
	failed, _ := res.(*partition.Failed)
	now := s.env.Boot()
	switch {
	case failed.GetReason() == consensus.ReasonOverBudget:
		s.awaitRoom(f, failed.GetMessage())
	case !ok || filled.GetPosition() == f.Position() && filled.GetGroupId() == f.Group:
		s.stall.failure = cmp.Or(failed.GetMessage(), "the new partition doesn't answer, or is still being emptied")
		f.pause = deliveryPause.After(f.pause)
		f.sendAt = now + f.pause
	case filled.GetPosition() != f.Position()+1 || filled.GetGroupId() != f.Group:
		s.abandonFilling("the new partition has lost what it had")
	default:
		if f.Step() != split.Emptying { // the first Fill has no records
			s.stall.noRoom = ""
		}
		f.Confirm()
		f.pause, f.confirmedAt, f.mayClose = 0, now, true
		if f.MayRest() {
			f.sendAt = s.afterRest(sentAt, copyRest)
		}
	}
}

// awaitRoom abandons a split's copy that the new partition has refused as over budget. The next attempt begins at
// once, because that empties the new partition, but copies only after a pause. The pause is long if the copy itself
// may have filled the disk.
func (s *splits) awaitRoom(f *filler, refusal string) {
	now, pause := s.env.Boot(), roomCheck
	if f.Position() > 1 {
		pause = attemptPause.Max
	}
	if s.stall.noRoom == "" {
		s.log.Warn("a split waits for room", zap.String("reason", refusal))
	}
	s.filler, s.beginAt, s.copyAt = nil, now, now+pause
	s.stall.noRoom, s.stall.firstAttempt = refusal, s.head.Share.GetAttempt()
}
