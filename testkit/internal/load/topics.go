package load

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
)

// topicClient creates a topic of its own, and deletes it again, through any node. No other client uses the name, so it knows whether the topic
// exists. After an unknown outcome, which may take effect at any later time, it continues with another name.
type topicClient struct {
	world  *Cluster
	rand   *rand.Rand
	id     int
	names  int
	exists bool
}

// StartTopics makes clients create and delete topics until the end of the run. Their answers are checked: a topic that only one client uses exists if
// and only if that client created it.
func StartTopics(w *Cluster, clients int) {
	for id := range clients {
		c := &topicClient{world: w, id: id, rand: w.SeededRand("topics/" + strconv.Itoa(id))}
		c.later()
	}
}

func (c *topicClient) name() string { return fmt.Sprintf("topic%d-%d", c.id, c.names) }

func (c *topicClient) later() {
	c.world.After(time.Duration(c.rand.ExpFloat64()*float64(2*time.Second)), func() {
		if !c.world.Over {
			c.next()
		}
	})
}

func (c *topicClient) next() {
	n := c.world.anyNode(c.rand)
	create := !c.exists
	if c.rand.IntN(8) == 0 {
		create = !create // it must be refused
	}
	var request any = &partition.DeleteTopic{Name: c.name()}
	if create {
		request = &partition.CreateTopic{Name: c.name(), Partitions: uint32(1 + c.rand.IntN(8)), ReplicationFactor: 1} //nolint:gosec // small
	}
	n.Request(actors.NameRing, request, ClientTimeout, func(answer any, err error) {
		if create {
			_, err = partition.Reply[*partition.TopicCreated](answer, err)
		} else {
			_, err = partition.Reply[*partition.TopicDeleted](answer, err)
		}
		c.world.checkType(err)
		c.judge(n, create, err)
		c.later()
	})
}

// judge updates what the client knows, and fails the seed if the answer can't be true.
func (c *topicClient) judge(n Node, create bool, err error) {
	lie := func(what string) {
		c.world.Fail("ring: true answers", "node %d %s topic %s, whose only client knows better: %v", n.ID(), what, c.name(), err)
	}
	switch {
	case err == nil && create == c.exists:
		lie("acknowledges a second change of")
	case err == nil:
		c.exists = create
	case errors.Is(err, partition.ErrAlreadyExists):
		if !c.exists {
			lie("knows a")
		}
	case errors.Is(err, partition.ErrNotFound):
		if c.exists {
			lie("does not know")
		}
	case errors.Is(err, partition.ErrNoLeader), errors.Is(err, partition.ErrBusy), errors.Is(err, partition.ErrNotEnoughNodes), errors.Is(err, partition.ErrInvalid):
	default:
		c.names, c.exists = c.names+1, false
	}
}
