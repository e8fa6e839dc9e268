//go:build long

package kafkagroups_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// lateLimit is the longest delay of a late request.
const lateLimit = 4 * time.Second

// TestConsumerGroups runs two groups through faults: one with the consumer protocol alone, and one whose members change
// their protocol at each restart. Each request goes to a random node. Answers get lost, requests arrive again later,
// members die, stall and change their topics, and topics grow, go and come back.
func TestConsumerGroups(t *testing.T) {
	chaos := testkit.Mixed
	chaos.Transfer, chaos.Split = 10*time.Second, 40*time.Second
	testkit.Run(t, testkit.Scenario{
		Kinds: kafkagroups.CheckedKinds(t), For: worldTime, Chaos: chaos, Parallel: true,
		Setup: func(w *testkit.World) {
			r := w.Rand("consumers")
			during := func(most time.Duration, f func()) { w.After(time.Duration(r.Int64N(int64(most))), f) }
			var groups []*ownersModel
			for _, name := range []string{"pure", "mixed"} {
				g := &ownersModel{w: w, name: name, history: []*catalog{ordersWith(5)}, claims: map[partitionID][]claim{}}
				groups = append(groups, g)
				for i := range 3 + r.IntN(2) {
					instance := ""
					if r.IntN(3) == 0 {
						instance = fmt.Sprint("instance-", i)
					}
					during(worldTime/2, func() { g.start(instance, name == "mixed" && r.IntN(2) == 0) })
				}
				for range 4 {
					during(worldTime, func() { g.changeTopics(r) })
				}
			}
			w.Eventually(everyoneIsOwned, 4*kafkagroups.ConsumerSession, func(testkit.View) error {
				return errors.Join(groups[0].settled(), groups[1].settled())
			})
			awaitSilences(w, &groups[0].silence, &groups[1].silence)
		},
	})
}

// changeTopics grows "orders", or deletes or creates "stock".
func (g *ownersModel) changeTopics(r *rand.Rand) {
	old := g.topics()
	next := &catalog{old.index + 1, slices.Clone(old.topics)}
	switch {
	case r.IntN(3) == 0:
		next.topics[0] = ordersWith(old.topics[0].Partitions + 1).topics[0]
	case len(old.topics) == 2:
		next.topics = next.topics[:1]
	default:
		next.topics = append(next.topics, &groupspb.Topic{Name: "stock", Id: fmt.Sprint("stock-", next.index), Partitions: 3})
	}
	g.history = append(g.history, next)
}

// consumer is one process of an app.
type consumer struct {
	*ownersModel
	// dice has the random numbers, and picks the nodes.
	dice  *member
	who   *groupspb.Caller
	names []string
	owned []partitionID
	// isCurrent means that its last request was answered after the faults and the late requests.
	isGone, isCurrent bool
	// isDirty means that the next heartbeat has all fields. Like Kafka's clients, it otherwise sends none.
	isDirty bool
	// isStuck means that its app never gives up a partition, until the group removes it.
	isStuck    bool
	revocation revocation
}

func (g *ownersModel) start(instance string, isClassic bool) {
	id := fmt.Sprint(g.name, "-", len(g.consumers))
	c := &consumer{ownersModel: g, dice: &member{groupModel: &groupModel{w: g.w}, r: g.w.Rand(id)}, names: []string{"orders"}}
	g.consumers = append(g.consumers, c)
	step := c.classicGeneration
	c.who = &groupspb.Caller{Instance: instance}
	if !isClassic {
		step = c.heartbeat
		c.who.Member, c.names = id, []string{"orders", "stock"}
	}
	g.w.Go("consumer", func(ctx context.Context) {
		for !c.isGone && !g.isSettled && c.dice.sleep(ctx, time.Second) {
			step(ctx)
		}
	})
}

// happens is true once in so many times, until the faults end.
func (c *consumer) happens(times int) bool { return c.w.Now() < worldTime && c.dice.r.IntN(times) == 0 }

func (c *consumer) isCalm() bool { return c.w.Now() > worldTime+2*lateLimit }

func (c *consumer) restart() {
	c.isGone = true
	c.start(c.who.Instance, c.name == "mixed" && c.dice.r.IntN(2) == 0)
}

func (c *consumer) send(ctx context.Context, h *groupspb.ConsumerHeartbeat) (*groupspb.Answer, error) {
	topics := c.topics()
	if c.happens(4) { // the node's copy of the metadata lags
		topics = c.history[c.dice.r.IntN(len(c.history))]
	}
	return c.dice.client(ctx).ConsumerHeartbeat(ctx, c.name, proto.CloneOf(h), topics.resolve)
}

func (c *consumer) withEpoch(epoch int32) *groupspb.Caller {
	return &groupspb.Caller{Member: c.who.Member, Instance: c.who.Instance, Generation: epoch}
}

func (c *consumer) request() *groupspb.ConsumerHeartbeat {
	h := &groupspb.ConsumerHeartbeat{Caller: c.who}
	// After the faults it repeats its subscription, because a late request can undo a change, here as on Kafka.
	if c.isDirty || c.who.Generation == kafkagroups.JoinEpoch || c.isCalm() {
		h.Names, h.RebalanceMs = &groupspb.TopicNames{Names: c.names}, new(int32(worldRebalance.Milliseconds()))
	}
	if c.isDirty {
		h.Owned = &groupspb.PartitionList{}
		for _, p := range c.owned {
			h.Owned.Topics = append(h.Owned.Topics, &groupspb.TopicPartitions{TopicId: p.topicID, Partitions: []int32{p.number}})
		}
	}
	return h
}

func (c *consumer) heartbeat(ctx context.Context) {
	if c.misbehave(ctx); c.isGone {
		return
	}
	h, sent, isCalm := c.request(), c.now(), c.isCalm()
	if c.happens(4) {
		c.w.Go("late request", func(ctx context.Context) {
			if c.dice.sleep(ctx, lateLimit) {
				_, _ = c.send(ctx, h)
			}
		})
	}
	sentAt := c.w.Now()
	a, err := c.send(ctx, h)
	if c.happens(6) {
		err = errors.New("the answer is lost")
	}
	c.isDirty, c.isCurrent = err != nil, err == nil && isCalm
	code, _ := errors.AsType[kafkagroups.Code](err)
	c.checkRevocation(sentAt, code, err == nil)
	switch code {
	case 0:
	case kafkagroups.UnknownMember, kafkagroups.FencedEpoch:
		c.w.Sometimes("consumers: a late join fences a member", code == kafkagroups.FencedEpoch)
		c.who, c.owned, c.isStuck = c.withEpoch(kafkagroups.JoinEpoch), nil, false
	case kafkagroups.UnreleasedInstance, kafkagroups.Fenced: // the process ends, and is started again
		c.w.Require(noFatalCode, c.who.Instance != "", "%v: %v", c.who, err)
		c.who, c.owned = c.withEpoch(kafkagroups.JoinEpoch), nil
	default:
		c.w.Fail(noFatalCode, "%v: %v", c.who, err)
	}
	if err == nil {
		var assigned []partitionID
		for _, t := range a.Assigned {
			for _, number := range t.Partitions {
				assigned = append(assigned, partitionID{t.Topic, t.TopicId, number})
			}
		}
		c.noteAnswer(a.Generation, assigned)
		c.who = c.withEpoch(a.Generation)
		c.take(ctx, assigned, sent)
	}
}

// take makes an assignment the client's own. What it gives up, it would commit first.
func (c *consumer) take(ctx context.Context, assigned []partitionID, sent int) {
	before := c.owned
	c.noteClaims(c.who, slices.Concat(before, assigned))
	gained := slices.DeleteFunc(slices.Clone(assigned), func(p partitionID) bool { return slices.Contains(before, p) })
	c.owned = assigned
	if c.isStuck {
		c.owned = slices.Concat(before, gained)
	}
	c.isDirty = !slices.Equal(before, c.owned)
	for _, p := range gained {
		c.checkGain(ctx, c.dice.client(ctx), c.who, p, sent)
	}
}

func (c *consumer) misbehave(ctx context.Context) {
	switch {
	case c.happens(150): // it is killed
		c.restart()
	case c.happens(25):
		epoch := int32(kafkagroups.LeaveEpoch)
		if c.who.Instance != "" {
			epoch = kafkagroups.AwayEpoch
		}
		c.owned = nil
		_, _ = c.send(ctx, &groupspb.ConsumerHeartbeat{Caller: c.withEpoch(epoch)})
		c.restart()
	case c.happens(40):
		c.isStuck = true
	case c.happens(40):
		c.dice.sleep(ctx, 10*time.Second)
	case c.happens(20):
		c.names, c.isDirty = []string{"orders", "stock"}[:3-len(c.names)], true
	}
}

// classicGeneration joins with the eager protocol, and returns when the member has to join again.
func (c *consumer) classicGeneration(ctx context.Context) {
	c.owned, c.isCurrent = nil, false
	a, err := c.dice.client(ctx).Join(ctx, c.name, kafkagroups.Join{
		Member: c.who.Member, Instance: c.who.Instance, Session: worldSession, Rebalance: 2 * worldSession, ProtocolType: "consumer", CanSkipAssignment: true,
		Protocols: []kafkagroups.Protocol{{Name: "roundrobin", Metadata: (&kmsg.ConsumerMemberMetadata{Topics: c.names}).AppendTo(nil)}},
	})
	if c.mustRejoin(err) || err != nil {
		return
	}
	c.who = &groupspb.Caller{Member: a.Member, Instance: c.who.Instance, Generation: a.Generation}
	topics, sent := c.topics(), c.now()
	if a.SkipsAssignment { // it doesn't know which topics its predecessor has seen
		topics = &catalog{}
	}
	synced, err := c.dice.client(ctx).Sync(ctx, c.name, &groupspb.Sync{Caller: c.who, Assignments: dealOut(topics, a.Members)})
	if c.mustRejoin(err) || err != nil {
		return
	}
	var assigned []partitionID
	for name, number := range kafkagroups.Assigned(synced.Assignment) {
		assigned = append(assigned, partitionID{name, "1d", int32(number)})
	}
	c.take(ctx, assigned, sent)
	for !c.isSettled && (a.Leader != a.Member || topics == c.topics()) && c.dice.sleep(ctx, time.Second) {
		if c.happens(12) {
			_, _ = c.dice.client(ctx).Leave(ctx, c.name, c.who)
			c.restart()
			return
		}
		err := c.dice.client(ctx).Heartbeat(ctx, c.name, c.who)
		c.isCurrent = err == nil && c.isCalm()
		if c.mustRejoin(err) {
			return
		}
	}
}

func (c *consumer) mustRejoin(err error) bool {
	code, isCode := errors.AsType[kafkagroups.Code](err)
	switch code {
	case kafkagroups.UnknownMember, kafkagroups.Fenced:
		c.who = &groupspb.Caller{Instance: c.who.Instance}
	case 0, kafkagroups.Rebalancing, kafkagroups.IllegalGeneration:
	default:
		c.w.Fail(noFatalCode, "%v: %v", c.who, err)
	}
	return isCode
}

// dealOut is a classic leader's assignor. It reads and writes with Kafka's own encoding.
func dealOut(topics *catalog, members []*groupspb.MemberView) (all []*groupspb.Assignment) {
	assignments := make([]kmsg.ConsumerMemberAssignment, len(members))
	for _, t := range topics.topics {
		var wanting []int
		for i, m := range members {
			var wants kmsg.ConsumerMemberMetadata
			if wants.ReadFrom(m.Metadata) == nil && slices.Contains(wants.Topics, t.Name) {
				wanting = append(wanting, i)
			}
		}
		for p := 0; p < int(t.Partitions) && len(wanting) > 0; p++ {
			a := &assignments[wanting[p%len(wanting)]]
			a.Topics = append(a.Topics, kmsg.ConsumerMemberAssignmentTopic{Topic: t.Name, Partitions: []int32{int32(p)}})
		}
	}
	for i, m := range members {
		all = append(all, &groupspb.Assignment{Member: m.Id, Data: assignments[i].AppendTo(nil)})
	}
	return all
}
