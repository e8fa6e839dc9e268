package wire

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/pacing/realtime"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
)

// A user's byte rates are enforced as on Kafka (KIP-219). No request fails. Its answer comes at once, and names a
// throttle time during which the client should send no more. We don't read its next Produce or Fetch before that time
// is over, so a client gains nothing by ignoring it.

// throttlePoll is how soon a throttled connection notices a drain.
const throttlePoll = 100 * time.Millisecond

func flowOf(key int16, user string) (_ access.Flow, hasRate bool) {
	isFetch := key == kmsg.Fetch.Int16() || key == kmsg.ShareFetch.Int16()
	return access.Flow{User: user, Consumes: isFetch}, isFetch || key == kmsg.Produce.Int16()
}

// awaitThrottle is called before the body of a request is read, so that the wait holds no memory.
func (c *Conn) awaitThrottle(key int16) {
	id := c.identity.Load()
	if id == nil {
		return
	}
	flow, hasRate := flowOf(key, id.name)
	if !hasRate || c.server.Tokens.Rate(flow) == 0 {
		return
	}
	if c.throttledUntil.Load() == 0 { // connecting again must not end a throttle
		c.charge(flow, 0)
	}
	for {
		c.mu.Lock()
		isRetired := c.isRetired
		c.mu.Unlock()
		left := c.throttleLeft()
		if left <= 0 || isRetired || !realtime.Sleep(c.ctx, min(left, throttlePoll)) {
			return
		}
	}
}

func (c *Conn) charge(flow access.Flow, bytes int) {
	c.throttledUntil.Store(int64(c.server.Now() + c.server.Tokens.Charge(flow, uint64(bytes))))
}

func (c *Conn) throttleLeft() time.Duration {
	return time.Duration(c.throttledUntil.Load()) - c.server.Now()
}

// flow reports false if the request's bytes have no limit.
func (c *Call) flow() (access.Flow, bool) {
	flow, hasRate := flowOf(c.key, c.Principal.Name)
	return flow, hasRate && c.server.Tokens.Rate(flow) != 0
}

// limitFetch keeps an answer to a quarter second's worth, where a client may ask for a minute's. The answer still has
// at least one batch.
func (c *Call) limitFetch(request kmsg.Request) {
	flow, isLimited := c.flow()
	if !isLimited {
		return
	}
	most := int64(c.server.Tokens.Rate(flow)/4) + 1
	switch fetch := request.(type) {
	case *kmsg.FetchRequest:
		fetch.MaxBytes = int32(min(int64(fetch.MaxBytes), most))
		fetch.MinBytes = min(fetch.MinBytes, fetch.MaxBytes)
	case *kmsg.ShareFetchRequest:
		fetch.MaxBytes = int32(min(int64(fetch.MaxBytes), most))
	}
}

// throttle charges the records of a fetch, and gives an answer its throttle time. A Produce was charged when it began.
func (c *Call) throttle(response kmsg.Response) {
	flow, isLimited := c.flow()
	if !isLimited {
		return
	}
	if flow.Consumes {
		bytes := 0
		for _, pieces := range c.Records {
			bytes += pieces.Size()
		}
		c.conn.charge(flow, bytes)
	}
	if fetch, isFetch := response.(*kmsg.ShareFetchResponse); isFetch {
		bytes := 0
		for _, t := range fetch.Topics {
			for i := range t.Partitions {
				bytes += len(t.Partitions[i].Records)
			}
		}
		c.conn.charge(flow, bytes)
	}
	if answer, ok := response.(kmsg.SetThrottleResponse); ok {
		answer.SetThrottle(int32(max(c.conn.throttleLeft(), 0).Milliseconds()))
	}
}
