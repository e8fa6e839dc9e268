package wire

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/pacing/realtime"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/meters"
)

const (
	// PauseLimit is how long the process may stand still before its clients may have given up their requests.
	PauseLimit = 2 * time.Second
	// longPauseLimit applies to the batches of idempotent producers instead, whose repeats the log recognizes. A broker of Kafka keeps
	// leading for so long, and stores them too. Some clients fail records if their connection ends, as sarama 1.38 does.
	longPauseLimit = 9 * time.Second
	// ThawGrace is how long old data may keep arriving after a pause, from the kernel's queues or from a balancer.
	ThawGrace = time.Second
)

var errAfterPause = Violate(meters.AfterPause, "the node has stood still, so the client may have given up this request")

// Pauses notices when the whole process has stood still, as after SIGSTOP or in a frozen machine.
//
// Requests queue up in the sockets meanwhile, and their clients go on through other nodes. A broker of Kafka then refuses
// them, because it no longer leads. Our nodes pass every request on, so an old write would land after newer ones. A
// socket doesn't tell whether its client has left, because a balancer or unsent data can hold back its end.
//
// Say that this node freezes for five seconds, while a commit of offset 100 waits in its socket. The client gives up, and commits
// 100 and then 200 through another node. If we served the queued commit after the thaw, the group would be back at 100.
//
// So after a pause, a request that changes something is dropped, unless its connection has proved that it holds no old data. The
// request gets no answer, and its connection is closed. Changes that were already on their way are cancelled, although
// they may still take effect. There are three exceptions:
//   - Routes that change nothing are always served. Batches with acks=0 may follow them on their connection.
//   - Batches with acks=0 are always served, because their client has neither given them up nor will it repeat them.
//   - Batches of idempotent producers are dropped only after longPauseLimit.
//
// A connection gives that proof in one of three ways: it was opened at least ThawGrace after the thaw, it has been silent (noteSilence),
// or its client has waited for a first response (noteOpening).
type Pauses struct {
	mu sync.Mutex
	// seenAt is when the process was last seen running, and seenOnWall the same without its monotonic reading.
	seenAt, seenOnWall time.Time
	// suspended is what timeSuspended returned at the start, or at the last jump of the wall clock.
	suspended time.Duration
	// sincePause counts pauses beyond PauseLimit, and sinceLongPause only those beyond longPauseLimit.
	sincePause, sinceLongPause RunningSpan
}

// A RunningSpan is the time between two pauses.
type RunningSpan struct {
	// thawedAt is when the last pause has ended, and Ctx ends with the next.
	thawedAt time.Time
	Ctx      context.Context
	end      context.CancelFunc
}

func (w *RunningSpan) begin(parent context.Context, thawedAt time.Time) {
	if w.end != nil {
		w.end()
	}
	w.thawedAt = thawedAt
	w.Ctx, w.end = context.WithCancel(parent)
}

// Check notices a pause that has just ended. The sweep calls it several times a second, but requests must call it too,
// because they may be the first to wake up.
func (p *Pauses) Check(parent context.Context) (sincePause, sinceLongPause RunningSpan) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	if p.seenAt.IsZero() {
		p.sincePause.begin(parent, time.Time{})
		p.sinceLongPause.begin(parent, time.Time{})
		p.suspended, _ = timeSuspended()
	} else if stood := max(now.Sub(p.seenAt), p.timeAsleep(now)); stood > PauseLimit {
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
func (p *Pauses) timeAsleep(now time.Time) time.Duration {
	jump := now.Sub(p.seenOnWall)
	if jump <= PauseLimit {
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
func (c *Conn) noteSilence(since time.Time) {
	if now := time.Now(); now.Sub(since) > ThawGrace {
		c.queueEmptyAt = now
	}
}

// noteOpening trusts a connection that begins with ApiVersions or SASLHandshake, and has sent nothing else. Its client needs
// the answer before it can go on, so whatever follows was sent after the last pause.
func (c *Call) noteOpening() {
	key := kmsg.Key(c.key)
	if c.previous != nil || key != kmsg.ApiVersions && key != kmsg.SASLHandshake || c.conn.in.Buffered() > 0 {
		return
	}
	awake, _ := c.server.Pauses.Check(c.server.ctx)
	c.conn.queueEmptyAt = awake.thawedAt.Add(ThawGrace)
	c.conn.awaitedFirstResponse = true
}

// awaitGrace delays the end of a connection whose request was dropped, if the client's next connection would be dropped too.
// So a pause costs one retry. Old versions of sarama begin with Produce, and would use up all three of theirs within the grace.
func (c *Conn) awaitGrace() {
	if !c.awaitedFirstResponse {
		awake, _ := c.server.Pauses.Check(c.server.ctx)
		realtime.Sleep(c.ctx, time.Until(awake.thawedAt.Add(ThawGrace)))
	}
}

// CheckFresh fails if the request may have been waiting since a pause. Its connection then ends, and a client that is
// still there repeats the request on a new one. It also sets c.Awake, which the next pause cancels.
func (c *Call) CheckFresh(isIdempotent bool) error {
	awake, sinceLongPause := c.server.Pauses.Check(c.server.ctx)
	if isIdempotent {
		awake = sinceLongPause
	}
	c.Awake = awake.Ctx
	if c.conn.queueEmptyAt.Before(awake.thawedAt.Add(ThawGrace)) {
		return errAfterPause
	}
	return nil
}
