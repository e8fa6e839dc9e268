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
	// On some systems only the wall clock goes on while the machine is suspended.
	if p.awake != nil && max(now.Sub(p.seenAt), now.Round(0).Sub(p.seenAt)) > pauseLimit {
		p.end()
		p.awake = nil
		p.thawedAt = now
	}
	if p.awake == nil {
		p.awake, p.end = context.WithCancel(parent)
	}
	p.seenAt = now
	return p.awake, p.thawedAt
}

// noteSilence is called when a request begins to arrive. If the running process has waited long enough for it, no
// older data can be queued for the connection.
func (c *conn) noteSilence(since time.Time) {
	if now := time.Now(); now.Sub(since) > thawGrace {
		c.emptyAt = now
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
// acknowledgements may follow on their connection, and nobody would repeat those.
func isHarmlessWhenLate(key kmsg.Key) bool {
	switch key {
	case kmsg.ApiVersions, kmsg.SASLHandshake, kmsg.SASLAuthenticate, kmsg.Metadata, kmsg.FindCoordinator, kmsg.InitProducerID,
		kmsg.Fetch, kmsg.ListOffsets, kmsg.OffsetFetch, kmsg.Heartbeat,
		kmsg.ListGroups, kmsg.DescribeGroups, kmsg.DescribeConfigs, kmsg.DescribeCluster, kmsg.DescribeLogDirs:
		return true
	}
	return false
}
