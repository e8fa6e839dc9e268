package kafka

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// pauseLimit is how long the process may stand still before its clients may have given up their requests.
	pauseLimit = 2 * time.Second
	// longPauseLimit applies to the batches of idempotent producers instead, whose repeats the log recognizes. A broker of Kafka keeps
	// leading for so long, and stores them too. Some clients fail records if their connection ends, as sarama 1.38 does.
	longPauseLimit = 9 * time.Second
	// thawGrace is how long old data may keep arriving after a pause, from the kernel's queues or from a balancer.
	thawGrace = time.Second
)

var errAfterPause = violate(afterPause, "the node has stood still, so the client may have given up this request")

// pauses notices when the whole process has stood still, as after SIGSTOP or in a frozen machine.
//
// Requests queue up in the sockets meanwhile, and their clients go on through other nodes. A broker of Kafka then refuses
// them, because it no longer leads. Our nodes pass every request on, so an old write would land after newer ones. A
// socket doesn't tell whether its client has left, because a balancer or unsent data can hold back its end.
type pauses struct {
	mu sync.Mutex
	// seenAt is when the process was last seen running, and seenOnWall the same without its monotonic reading.
	seenAt, seenOnWall time.Time
	// suspended is what timeSuspended returned at the start, or at the last jump of the wall clock.
	suspended time.Duration
	// sincePause counts pauses beyond pauseLimit, and sinceLongPause only those beyond longPauseLimit.
	sincePause, sinceLongPause wakefulness
}

// A wakefulness is the time between two pauses.
type wakefulness struct {
	// thawedAt is when the last pause has ended, and ctx ends with the next.
	thawedAt time.Time
	ctx      context.Context
	end      context.CancelFunc
}

func (w *wakefulness) begin(parent context.Context, thawedAt time.Time) {
	if w.end != nil {
		w.end()
	}
	w.thawedAt = thawedAt
	w.ctx, w.end = context.WithCancel(parent)
}

// check notices a pause that has just ended. The sweep calls it several times a second, but requests must call it too,
// because they may be the first to wake up.
func (p *pauses) check(parent context.Context) (sincePause, sinceLongPause wakefulness) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	if p.seenAt.IsZero() {
		p.sincePause.begin(parent, time.Time{})
		p.sinceLongPause.begin(parent, time.Time{})
		p.suspended, _ = timeSuspended()
	} else if stood := max(now.Sub(p.seenAt), p.timeAsleep(now)); stood > pauseLimit {
		p.sincePause.begin(parent, now)
		if stood > longPauseLimit {
			p.sinceLongPause.begin(parent, now)
		}
	}
	p.seenAt, p.seenOnWall = now, now.Round(0)
	return p.sincePause, p.sinceLongPause
}

// timeAsleep returns how long the machine has slept since the last check. The monotonic clock stops meanwhile, so only the
// wall clock jumps. It also jumps when somebody sets it, which counts as sleep only on systems that can't tell the two apart.
func (p *pauses) timeAsleep(now time.Time) time.Duration {
	jump := now.Sub(p.seenOnWall)
	if jump <= pauseLimit {
		return 0
	}
	total, isKnown := timeSuspended()
	if !isKnown {
		return jump
	}
	slept := total - p.suspended
	p.suspended = total
	return min(slept, jump)
}

// noteSilence is called when a request begins to arrive. If the running process has waited long enough for it, no
// older data can be queued for the connection.
func (c *conn) noteSilence(since time.Time) {
	if now := time.Now(); now.Sub(since) > thawGrace {
		c.emptyAt = now
	}
}

// noteOpening trusts a connection that begins with ApiVersions or SASLHandshake, and has sent nothing else. Its client needs
// the answer before it can go on, so whatever follows was sent after the last pause.
func (c *call) noteOpening() {
	key := kmsg.Key(c.key)
	if c.previous != nil || key != kmsg.ApiVersions && key != kmsg.SASLHandshake || c.conn.in.Buffered() > 0 {
		return
	}
	awake, _ := c.server.pauses.check(c.server.ctx)
	c.conn.emptyAt = awake.thawedAt.Add(thawGrace)
	c.conn.hasWaitedToBegin = true
}

// awaitGrace delays the end of a connection whose request was dropped, if the client's next connection would be dropped too.
// So a pause costs one retry. Old versions of sarama begin with Produce, and would use up all three of theirs within the grace.
func (c *conn) awaitGrace() {
	if !c.hasWaitedToBegin {
		awake, _ := c.server.pauses.check(c.server.ctx)
		sleep(c.ctx, time.Until(awake.thawedAt.Add(thawGrace)))
	}
}

// checkFresh fails if the request may have been waiting since a pause. Its connection then ends, and a client that is
// still there repeats the request on a new one.
func (c *call) checkFresh(isIdempotent bool) error {
	awake, sinceLongPause := c.server.pauses.check(c.server.ctx)
	if isIdempotent {
		awake = sinceLongPause
	}
	c.awake = awake.ctx
	if c.conn.emptyAt.Before(awake.thawedAt.Add(thawGrace)) {
		return errAfterPause
	}
	return nil
}
