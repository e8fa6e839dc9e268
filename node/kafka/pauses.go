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
	// seenAt is when the process was last seen running, and thawedAt when its last pause has ended.
	seenAt, thawedAt time.Time
	// seenOnWall is seenAt without its monotonic reading.
	seenOnWall time.Time
	// suspended is what timeSuspended returned at the start, or at the last jump of the wall clock.
	suspended time.Duration
	// awake ends with the next pause.
	awake context.Context
	end   context.CancelFunc
}

// check returns a context that the next pause ends, and the end of the last pause. The sweep calls it several times a
// second, but requests must call it too, because they may be the first to wake up.
func (p *pauses) check(parent context.Context) (awake context.Context, thawedAt time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	if p.awake != nil && (now.Sub(p.seenAt) > pauseLimit || p.wasSuspended(now)) {
		p.end()
		p.awake = nil
		p.thawedAt = now
	}
	if p.awake == nil {
		p.awake, p.end = context.WithCancel(parent)
		p.suspended, _ = timeSuspended()
	}
	p.seenAt, p.seenOnWall = now, now.Round(0)
	return p.awake, p.thawedAt
}

// wasSuspended reports whether the machine has slept since the last check. The monotonic clock stops meanwhile, so only the
// wall clock jumps. It also jumps when somebody sets it, which counts as a pause only on systems that can't tell the two apart.
func (p *pauses) wasSuspended(now time.Time) bool {
	if now.Sub(p.seenOnWall) <= pauseLimit {
		return false
	}
	total, isKnown := timeSuspended()
	slept := total - p.suspended
	p.suspended = total
	return !isKnown || slept > pauseLimit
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
	_, thawedAt := c.pauses.check(c.server.ctx)
	c.conn.emptyAt = thawedAt.Add(thawGrace)
	c.conn.hasWaitedToBegin = true
}

// awaitGrace delays the end of a connection whose request was dropped, if the client's next connection would be dropped too.
// So a pause costs one retry. Old versions of sarama begin with Produce, and would use up all three of theirs within the grace.
func (c *conn) awaitGrace() {
	if !c.hasWaitedToBegin {
		_, thawedAt := c.server.pauses.check(c.server.ctx)
		sleep(c.ctx, time.Until(thawedAt.Add(thawGrace)))
	}
}

// checkFresh fails if the request may have been waiting since a pause. Its connection then ends, and a client that is
// still there repeats the request on a new one.
func (c *call) checkFresh() error {
	var thawedAt time.Time
	c.awake, thawedAt = c.pauses.check(c.server.ctx)
	if c.conn.emptyAt.Before(thawedAt.Add(thawGrace)) {
		return errAfterPause
	}
	return nil
}

// isHarmlessWhenLate lists the requests that change nothing. They are served after a pause, because batches without
// acknowledgements may follow on their connection, and nobody would repeat those. Heartbeat isn't among them: a late one
// would give a member that has died meanwhile a whole new session.
func isHarmlessWhenLate(key kmsg.Key) bool {
	switch key {
	case kmsg.ApiVersions, kmsg.SASLHandshake, kmsg.SASLAuthenticate, kmsg.Metadata, kmsg.FindCoordinator, kmsg.InitProducerID,
		kmsg.Fetch, kmsg.ListOffsets, kmsg.OffsetFetch, kmsg.ListPartitionReassignments,
		kmsg.ListGroups, kmsg.DescribeGroups, kmsg.DescribeConfigs, kmsg.DescribeCluster, kmsg.DescribeLogDirs:
		return true
	}
	return false
}
