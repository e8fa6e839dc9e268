package raftactor

import (
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/membership"
)

// standIn is an app's own membership actor, which knows no member until the test announces one.
type standIn struct {
	n           *node
	subscribers map[string]*actor.PID
}

func startWithStandIn(n *node, peers []Peer) *standIn {
	s := &standIn{n: n, subscribers: map[string]*actor.PID{}}
	n.start(peers, func(c *Config) {
		c.Membership = n.spawn(actor.PropsFromFunc(func(ctx actor.Context) {
			if _, ok := ctx.Message().(*membership.Subscribe); ok {
				s.subscribers[ctx.Sender().GetId()] = ctx.Sender()
				ctx.Respond(&membership.Snapshot{})
			}
		}, actors.Named("members")))
	})
	return s
}

func (s *standIn) announce(event any) {
	for _, pid := range s.subscribers {
		s.n.Deliver(pid, event)
	}
	s.n.w.run(0)
}

func TestReplicasShareOneSubscriptionToTheMembers(t *testing.T) {
	w := cluster(t, 57, 3)
	leader, learner := w.leader(), w.newNode()
	members := startWithStandIn(learner, nil)
	other := learner.cfg
	other.Group = "other"
	props, err := Props(other)
	if err != nil {
		t.Fatal(err)
	}
	learner.spawn(props)
	add := &consensus.Change{Kind: consensus.ChangeAddLearner, Peer: learner.peer().Proto()}
	leader.ask(&consensus.ChangeMembership{Changes: []*consensus.Change{add}})
	w.run(2 * time.Second)
	if s := learner.status(); s.GetLeader() != nil || len(members.subscribers) != 1 {
		t.Fatalf("it follows %v, which was never announced, or there isn't one subscriber: %v", s.GetLeader(), members.subscribers)
	}

	members.announce(&membership.Joined{Member: memberOf(leader)})
	leader.set("a", "1")
	w.agree(learner)

	w.quiesced()
	members.announce(&membership.Died{Member: memberOf(leader)})
	if learner.status().GetQuiesced() {
		t.Error("the death of its leader did not resume the replica")
	}
}

func TestSubscribersLearnTheNewAddressOfTheLeader(t *testing.T) {
	w := cluster(t, 58, 3)
	follower, moved := w.followers()[0], memberOf(w.leader())
	var address string
	follower.spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		switch m := ctx.Message().(type) {
		case *actor.Started:
			ctx.Request(follower.group, &consensus.Subscribe{})
		case *consensus.LeaderChanged:
			address = m.GetLeader().GetAddress()
		}
	}))
	w.until("the leader", time.Second, func() bool { return address == moved.Address })
	moved.Address = "elsewhere:9093"
	follower.Deliver(follower.group, &membership.Updated{Member: moved})
	w.until("the new address", time.Second, func() bool { return address == moved.Address })
}
