package durable

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

const (
	// clockTolerance is by how much two wall clocks may differ and still agree.
	clockTolerance = time.Second
	// pollTimeout is how long a leader waits for the clocks of the other replicas. It asks up to
	// pollRounds times while it hears no majority.
	pollTimeout = 500 * time.Millisecond
	pollRounds  = 3
)

// leaderClock derives the times of a partition from this node's clocks during one term. An offset
// is a clock's reading less Env.Boot, in milliseconds; it stays the same unless that clock is set.
type leaderClock struct {
	started bool  // false below feature level 3, where all goes by this node's wall clock
	polling bool  // the other replicas are being asked
	elapsed int64 // the offset of Clock.ElapsedMs
	missed  int64 // Clock.MissedMs
	own     int64 // the offset of this node's wall clock when it was checked last
	trusted int64 // the offset of the wall clock that counts
	latest  int64 // the highest time of a turn
}

// instant is one moment on all clocks of a partition.
type instant struct {
	wallMs    int64
	elapsedMs int64
	missedMs  int64
}

// until returns the milliseconds until a reminder is due.
func (t instant) until(id *ReminderID) int64 {
	now := t.wallMs
	if id.GetRelative() {
		now = t.elapsedMs + t.missedMs
	}
	return max(id.GetDueMs(), math.MinInt64/2) - now
}

func distance(a, b int64) int64 { return max(a-b, b-a) }

func agree(a, b int64) bool { return distance(a, b) <= clockTolerance.Milliseconds() }

func (s *server) ownOffset() int64 { return s.env.Now().UnixMilli() - s.env.Boot().Milliseconds() }

func (s *server) now() instant {
	c, wall := &s.clock, s.env.Now().UnixMilli()
	if !c.started && s.head.clock == nil {
		return instant{wallMs: wall, elapsedMs: wall}
	}
	boot := s.env.Boot().Milliseconds()
	if !c.started { // no request has needed the clock in this term, but ids and sessions expire
		idle := boot - time.Duration(s.cfg.Replica.appliedAt.Load()).Milliseconds()
		return instant{wallMs: wall, elapsedMs: s.head.elapsedMs() + idle, missedMs: s.head.clock.GetMissedMs()}
	}
	if !agree(wall-boot, c.trusted) {
		wall = boot + c.trusted
	}
	return instant{wallMs: wall, elapsedMs: max(boot+c.elapsed, s.head.elapsedMs()), missedMs: max(c.missed, s.head.clock.GetMissedMs())}
}

// checkClock reports whether the time is known. If not, the server continues once it is.
func (s *server) checkClock(ctx actor.Context) bool {
	c := &s.clock
	if !c.started && (s.head.clock == nil && s.cfg.Replica.level.Load() < levelClock || s.course().filling) {
		return true
	}
	own := s.ownOffset()
	if c.started && agree(own, c.own) {
		return true
	}
	if c.polling {
		return false
	}
	if !c.started {
		if len(s.inFlight) > 0 {
			return false // the clock continues from an entry that is applied
		}
		applied := time.Duration(s.cfg.Replica.appliedAt.Load()).Milliseconds()
		c.elapsed = s.head.elapsedMs() - applied
		c.missed = s.head.clock.GetMissedMs()
		c.trusted = cmp.Or(s.head.clock.GetWallMs(), s.head.timeMs) - applied
		if s.head.clock != nil && agree(own, c.trusted) { // as at most elections
			s.setClock(own, own)
			return true
		}
	}
	s.pollClocks(ctx, 1)
	return false
}

// recheckClock asks the replicas again while this node's clock is overruled.
func (s *server) recheckClock(ctx actor.Context) {
	if c := &s.clock; s.serving && c.started && !c.polling && c.own != c.trusted {
		s.pollClocks(ctx, 1)
	}
}

// setClock makes a wall clock the one that counts.
func (s *server) setClock(own, trusted int64) {
	c := &s.clock
	if !agree(trusted, c.trusted) && s.head.nextDue(true) != nil {
		if !c.started { // this process has not seen all the time since the last entry
			c.missed += max(trusted-c.trusted, 0)
		}
		s.entryNeeded = true // or the next leader would take a step of the clocks for missed time
	}
	if own != trusted && (!c.started || c.own == c.trusted) {
		s.log.Warn("the clock differs from those of the other replicas, using theirs", zap.Int64("ahead_ms", own-trusted))
	}
	c.started, c.polling = true, false
	c.own, c.trusted = own, trusted
}

// clockPoll collects the offsets of the voters' wall clocks.
type clockPoll struct {
	round    int
	resets   uint64
	offsets  []int64 // this node's is the first
	majority int
	open     int // questions without an answer
	done     bool
}

// agreed returns an offset that a majority agrees with, this node's if it is one.
func (p *clockPoll) agreed() (int64, bool) {
	for _, candidate := range p.offsets {
		votes := 0
		for _, other := range p.offsets {
			if agree(candidate, other) {
				votes++
			}
		}
		if votes >= p.majority {
			return candidate, true
		}
	}
	return 0, false
}

// pollAgain is the timer for the next round.
type pollAgain struct{ after *clockPoll }

// pollClocks asks the servers of the other voters for their time, which is in every Redirect.
func (s *server) pollClocks(ctx actor.Context, round int) {
	s.clock.polling = true
	p := &clockPoll{round: round, resets: s.resets, offsets: []int64{s.ownOffset()}, majority: math.MaxInt}
	s.ask(ctx, s.group, &consensus.GetStatus{}, pollTimeout, func(res any, err error) {
		if status, err := consensus.Reply[*consensus.Status](res, err); err == nil && p.resets == s.resets {
			for _, voter := range status.GetVoters() {
				if voter.GetNodeId() != s.node {
					s.askClock(ctx, p, voter.GetAddress())
				}
			}
			p.majority = (p.open+1)/2 + 1
		}
		s.countClocks(ctx, p)
	})
}

func (s *server) askClock(ctx actor.Context, p *clockPoll, address string) {
	p.open++
	asked := s.env.Boot()
	s.ask(ctx, actor.NewPID(address, ctx.Self().GetId()), &Requests{Term: s.term}, pollTimeout, func(res any, _ error) {
		p.open--
		answer, _ := res.(*Redirect)
		if now := s.env.Boot(); answer.GetWallMs() != 0 && now-asked <= pollTimeout {
			p.offsets = append(p.offsets, answer.GetWallMs()-now.Milliseconds())
		}
		s.countClocks(ctx, p)
	})
}

// countClocks ends a poll if it can. Where no majority agrees, the clock counts that is closest to
// the partition's time so far.
func (s *server) countClocks(ctx actor.Context, p *clockPoll) {
	offset, agreed := p.agreed()
	if p.done || p.resets != s.resets || !agreed && p.open > 0 {
		return
	}
	p.done = true
	switch before, few := s.clock.trusted, len(p.offsets) < p.majority; {
	case agreed:
	case few && s.clock.started:
		offset = before
	case few && p.round < pollRounds:
		s.env.After(retryDelay, ctx.Self(), &pollAgain{p})
		return
	default:
		offset = slices.MinFunc(p.offsets, func(a, b int64) int { return cmp.Compare(distance(a, before), distance(b, before)) })
	}
	s.setClock(p.offsets[0], offset)
	s.advance(ctx)
}
