package topic

import (
	"slices"
	"time"
)

// Watermark does a leader's bookkeeping for a replicated log. You tell it how far each replica has synced. It
// reports the followers that catch up or lag, and yields the high watermark: the offset below which records
// may be acknowledged and read.
//
// A replica counts only once its log ends in a record of the leader's epoch. That proves that it has truncated
// its log and has all that earlier leaders acknowledged, and it lets the right log win after a restore.
//
// It has no clock and no timer, and only the leader's actor may use it.
type Watermark struct {
	replica Replica
	epoch   uint64
	maxLag  time.Duration

	own       Position
	followers []follower
	high      uint64
	known     bool
}

// follower is what the leader knows about another replica. A follower that is behind runs laps: each lap ends
// where the leader's log ended when the lap began. So one that keeps up with a busy leader isn't taken for
// lagging, although it never reaches the end.
type follower struct {
	Peer
	end      Position
	required bool

	inLap    bool
	lapGoal  uint64
	lapStart time.Duration
	// The watermark waits for the follower until holdUntil, and not again before nextHold.
	holdUntil, nextHold time.Duration
}

// NewWatermark returns the watermark for the epoch of a [Lead]. A follower lags if it takes longer than maxLag
// to sync what the leader has synced.
func NewWatermark(r Replica, epoch uint64, maxLag time.Duration) *Watermark {
	return &Watermark{replica: r, epoch: epoch, maxLag: maxLag}
}

// Synced records where the synced log of a replica ends, be it the leader's own or a follower's. Pass on only
// what a follower has said in this epoch. Followers should repeat it every few seconds even if they have
// nothing to copy, because one that has left the in-sync set returns only when it is heard again.
func (w *Watermark) Synced(replica Peer, end Position) {
	if replica == w.replica.Self() {
		w.own = end
		return
	}
	// Within the epoch a log only grows, so a lower position is a message that was overtaken.
	if f := w.follower(replica); f.end.Epoch != w.epoch || w.reaches(end, f.end.Offset) {
		f.end = end
	}
}

func (w *Watermark) follower(p Peer) *follower {
	i := slices.IndexFunc(w.followers, func(f follower) bool { return f.Node == p.Node })
	if i < 0 {
		i, w.followers = len(w.followers), append(w.followers, follower{})
	}
	if w.followers[i].Peer != p {
		w.followers[i] = follower{Peer: p}
	}
	return &w.followers[i]
}

func (w *Watermark) reaches(end Position, offset uint64) bool {
	return end.Epoch == w.epoch && end.Offset >= offset
}

// Advance makes the reports that are due, and returns the high watermark, which never falls. known is false
// until a new leader has heard from enough replicas to tell it.
//
// Call it after Synced, after [Changed], and a few times in each maxLag while the watermark is unknown or below
// the end of the log. now is the time on a clock that never goes back, such as actors.Env.Boot.
func (w *Watermark) Advance(now time.Duration) (high uint64, known bool) {
	held := false
	for _, p := range w.replica.Peers() {
		f := w.follower(p)
		w.judge(f, now)
		held = held || !f.required && now < f.holdUntil
	}
	required, ok := w.replica.Required()
	if !ok || held {
		return w.high, w.known
	}
	lowest := w.own.Offset
	for _, p := range required {
		end := w.own
		if p != w.replica.Self() {
			end = w.follower(p).end
		}
		if end.Epoch != w.epoch {
			return w.high, w.known
		}
		lowest = min(lowest, end.Offset)
	}
	w.high, w.known = max(w.high, lowest), true
	return w.high, true
}

// judge makes the report about one follower. A stale report needs no handling, because [Changed] follows.
func (w *Watermark) judge(f *follower, now time.Duration) {
	required, _ := w.replica.Required()
	isRequired := slices.Contains(required, f.Peer)
	if f.required && !isRequired {
		*f = follower{Peer: f.Peer, nextHold: now + w.maxLag}
	}
	f.required = isRequired
	w.timeLap(f, now)
	switch {
	case f.required && f.inLap && now-f.lapStart > w.maxLag:
		_ = w.replica.Lagging(f.Peer)
	case w.reaches(f.end, w.high):
		f.holdUntil = 0
		switch err := w.replica.CaughtUp(f.Peer); {
		case f.required:
		case err == nil:
			f.required, f.lapStart = true, now
		default: // it may open again with a shorter log, so it has to say once more where that ends
			f.end = Position{}
		}
	case !f.required:
		w.replica.CatchingUp(f.Peer, f.end.Offset, w.own.Offset)
	}
}

// timeLap ends and begins a follower's laps. Under steady load, a distant follower outside the set would always
// be a round trip behind the watermark. So after a quick lap the watermark briefly waits for it.
func (w *Watermark) timeLap(f *follower, now time.Duration) {
	if f.inLap && w.reaches(f.end, f.lapGoal) {
		f.inLap = false
		if quick := w.maxLag / 4; !f.required && now-f.lapStart <= quick && now >= f.nextHold {
			f.holdUntil, f.nextHold = now+2*quick, now+2*w.maxLag
		}
	}
	if !f.inLap && w.own.Epoch == w.epoch && !w.reaches(f.end, w.own.Offset) {
		f.inLap, f.lapGoal, f.lapStart = true, w.own.Offset, now
	}
}
