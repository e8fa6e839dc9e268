package load

import (
	"errors"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// sessionClient writes ascending numbers in a client session, and retries each until it knows the outcome.
type sessionClient struct {
	world   *Cluster
	id      int
	rand    *rand.Rand
	pause   float64 // mean, in seconds
	session uint64
	number  uint64
	index   uint64 // of the number's result
	turn    uint64 // tells late answers
}

// StartSessions makes clients write in client sessions of the metadata group, perSecond times a second in total. A write whose outcome is unknown is
// sent again to another node with the same number, and sometimes to two nodes at once. The kit checks that each number is applied once and
// has one result.
func StartSessions(w *Cluster, clients int, perSecond float64) {
	for id := range clients {
		c := &sessionClient{world: w, id: id, rand: w.SeededRand("session/" + strconv.Itoa(id)), pause: float64(clients) / perSecond}
		if id == 0 {
			c.pause /= 10 // its session forgets numbers
		}
		c.later(c.open)
	}
}

func (c *sessionClient) later(f func()) {
	w := c.world
	w.After(time.Duration(c.rand.ExpFloat64()*c.pause*float64(time.Second)), func() {
		if !w.Over {
			f()
		}
	})
}

func (c *sessionClient) node() Node { return c.world.anyNode(c.rand) }

func (c *sessionClient) open() {
	c.node().Request(meta, &consensus.OpenSession{}, ClientTimeout, func(answer any, err error) {
		session, err := consensus.Reply[*consensus.Session](answer, err)
		c.world.checkType(err)
		if err != nil {
			c.later(c.open)
			return
		}
		c.session, c.number = session.GetId(), 0
		c.later(c.next)
	})
}

func (c *sessionClient) next() {
	c.number++
	c.index = 0
	c.write()
}

func (c *sessionClient) write() {
	c.turn++
	sends := 1
	if c.rand.IntN(4) == 0 {
		sends = 2
	}
	turn, number, open := c.turn, c.number, sends
	for range sends {
		command := &metadata.SetConfig{Key: "session" + strconv.Itoa(c.id), Value: []byte(strconv.FormatUint(number, 10))}
		c.node().Request(meta, consensus.NewProposeOnce(c.session, number, command), ClientTimeout, func(answer any, err error) {
			open--
			done, err := consensus.Reply[*consensus.Proposed](answer, err)
			c.world.checkType(err)
			if err == nil {
				c.judge(number, done.GetIndex())
			}
			switch {
			case turn != c.turn:
			case err == nil:
				c.turn++ // later answers are ignored
				c.later(c.next)
			case errors.Is(err, consensus.ErrSessionExpired):
				c.turn++
				c.later(c.open)
			case open == 0:
				c.later(c.write)
			}
		})
	}
}

// judge checks that a number has one result, however often it is sent and to which node.
func (c *sessionClient) judge(number, index uint64) {
	if number != c.number {
		return
	}
	if c.index != 0 && c.index != index {
		c.world.Fail("raft: exactly once", "session client %d is told that its number %d was applied at index %d, and at index %d", c.id, number, c.index, index)
	}
	c.index = index
}
