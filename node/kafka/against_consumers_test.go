//go:build long

package kafka_test

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	scripts["consumer-handover"] = consumerHandoverScript
	scripts["consumer-refusals"] = consumerRefusalsScript
	scripts["consumer-static"] = consumerStaticScript
	scripts["consumer-topics"] = consumerTopicsScript
}

type ownedTopic = kmsg.ConsumerGroupHeartbeatRequestTopic

// A beater is one client of the consumer protocol. Servers choose epochs and partitions freely, and Kafka assigns in the
// background. So scripts compare the codes, and how many partitions each member has once the group has come to rest.
type beater struct {
	*side
	group, id                   string
	instance, pattern, assignor *string
	topics                      []string

	epoch           int32
	assigned, owned []ownedTopic
}

func (s *side) beater(group, id string, topics ...string) *beater {
	s.atLeast(kmsg.OffsetCommit, 9)
	return &beater{side: s, group: group, id: id, topics: append([]string{}, topics...)}
}

func (b *beater) request() *kmsg.ConsumerGroupHeartbeatRequest {
	return &kmsg.ConsumerGroupHeartbeatRequest{
		Group: b.group, MemberID: b.id, MemberEpoch: b.epoch, InstanceID: b.instance, RebalanceTimeoutMillis: 600_000,
		SubscribedTopicNames: b.topics, SubscribedTopicRegex: b.pattern, ServerAssignor: b.assignor, Topics: append([]ownedTopic{}, b.owned...),
	}
}

func (b *beater) take(answer kmsg.Response) {
	a := answer.(*kmsg.ConsumerGroupHeartbeatResponse)
	if a.ErrorCode != 0 {
		return
	}
	b.epoch = a.MemberEpoch
	if a.Assignment != nil {
		b.assigned = nil
		for _, t := range a.Assignment.Topics {
			b.assigned = append(b.assigned, ownedTopic{TopicID: t.TopicID, Partitions: t.Partitions})
		}
	}
}

func (b *beater) beat(label string) { b.take(b.ask(label, b.request())) }

func (b *beater) beatWith(label string, epoch int32) {
	b.ask(label, edited(b.request(), func(r *kmsg.ConsumerGroupHeartbeatRequest) { r.MemberEpoch = epoch }))
}

func (b *beater) commit(label string, epoch int32, topic string, partitions ...int32) {
	j := &joiner{side: b.side, group: b.group, id: b.id, instance: b.instance, generation: epoch}
	j.commit(label, topic, 5, nil, partitions...)
}

func (b *beater) count() (partitions int) {
	for _, t := range b.assigned {
		partitions += len(t.Partitions)
	}
	return partitions
}

// settle lets members follow their assignments until they share so many partitions, and compares their loads.
func (s *side) settle(label string, partitions int, members ...*beater) {
	var loads []int
	s.until(label+": the group is at rest", func() bool {
		loads = nil
		total := 0
		for _, b := range members {
			b.owned = b.assigned
			b.take(s.try(b.request()))
			b.owned = b.assigned
			loads = append(loads, b.count())
			total += b.count()
		}
		g := s.try(&kmsg.ConsumerGroupDescribeRequest{Groups: []string{members[0].group}}).(*kmsg.ConsumerGroupDescribeResponse).Groups[0]
		return total == partitions && g.State == "Stable"
	})
	slices.Sort(loads)
	s.steps = append(s.steps, step{label, kmsg.ConsumerGroupHeartbeat.Int16(), 1, fieldTree{text: fmt.Sprint(loads)}})
}

func (s *side) describeConsumers(label string, groups ...string) {
	s.ask(label, &kmsg.ConsumerGroupDescribeRequest{Groups: groups, IncludeAuthorizedOperations: true})
}

func consumerHandoverScript(s *side) {
	orders, group := s.topic("orders", 2), s.name("billing")
	ann, bob := s.beater(group, "ann", orders), s.beater(group, "bob", orders)
	ann.beat("the first member")
	s.settle("alone", 2, ann)
	s.describeConsumers("alone", group, s.name("nil"))
	s.ask("the list", &kmsg.ListGroupsRequest{})
	s.ask("the type", &kmsg.ListGroupsRequest{TypesFilter: []string{"Consumer"}})
	s.describe("the classic request", group)
	first := ann.epoch

	bob.beat("a second member")
	s.until("the first is told to revoke", func() bool {
		ann.take(s.try(ann.request()))
		return ann.count() == 1
	})
	kept := ann.assigned[0].Partitions[0]
	ann.commit("while it revokes", ann.epoch, orders, 0, 1)
	s.ask("while it revokes", &kmsg.ListGroupsRequest{})
	bob.beat("the second waits")
	s.settle("shared", 2, ann, bob)
	asBoth := func(label string, epoch, partition int32) { // the servers may have moved different partitions
		j := &kmsg.OffsetCommitRequest{Group: group, MemberID: ann.id, Generation: epoch, Topics: []kmsg.OffsetCommitRequestTopic{
			{Topic: orders, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: partition}}},
		}}
		code := s.try(j).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode
		s.steps = append(s.steps, step{label, j.Key(), j.Version, fieldTree{text: fmt.Sprint(kerr.ErrorForCode(code))}})
	}
	asBoth("an old epoch commits what it has kept", first, kept)
	asBoth("an old epoch commits what it has lost", first, 1-kept)
	asBoth("the present epoch commits what it has lost", ann.epoch, 1-kept)
	ann.commit("a future epoch", ann.epoch+100, orders, 0)
	ann.beatWith("a lost answer", first)
	ann.beatWith("a future epoch", ann.epoch+100)
	s.joiner(group, "tool").commit("past the members", orders, 3, nil, 0)
	s.ask("with members", &kmsg.DeleteGroupsRequest{Groups: []string{group}})
	s.ask("with members", offsetDeleteOf(group, 0, orders))

	ann.beatWith("it leaves", -1)
	ann.beat("a former member")
	ann.commit("a former member", ann.epoch, orders, 0)
	s.settle("the other takes over", 2, bob)
	bob.beatWith("the last member leaves", -1)
	s.describeConsumers("an empty group", group)
	s.ask("an empty group", &kmsg.DeleteGroupsRequest{Groups: []string{group}})
}

func consumerRefusalsScript(s *side) {
	type request = kmsg.ConsumerGroupHeartbeatRequest
	orders, group, workers := s.topic("orders", 1), s.name("billing"), s.name("workers")
	s.atLeast(kmsg.JoinGroup, 5)
	s.ask("a group of another type", edited(s.joiner(workers, "test").joinRequest(), func(r *kmsg.JoinGroupRequest) {
		r.ProtocolType, r.InstanceID = "connect", new("worker")
	}))
	s.describeConsumers("a classic group", workers)
	join := func(label string, edit func(*request)) {
		s.ask(label, edited(s.beater(group, "ann", orders).request(), edit))
	}
	join("an unknown group", func(r *request) { r.MemberEpoch = 3 })
	join("a group of another type", func(r *request) { r.Group = workers })
	join("no group", func(r *request) { r.Group = "" })
	join("no id", func(r *request) { r.MemberID = "" })
	join("an empty instance", func(r *request) { r.InstanceID = new("") })
	join("an empty rack", func(r *request) { r.RackID = new("") })
	join("no timeout", func(r *request) { r.RebalanceTimeoutMillis = -1 })
	join("no owned partitions", func(r *request) { r.Topics = nil })
	join("owned partitions", func(r *request) { r.Topics = []ownedTopic{{Partitions: []int32{0}}} })
	join("no subscription", func(r *request) { r.SubscribedTopicNames = nil })
	join("an unknown assignor", func(r *request) { r.ServerAssignor = new("sticky") })
	join("a bad pattern", func(r *request) { r.SubscribedTopicRegex = new("(") })
	join("a costly pattern", func(r *request) { r.Group, r.SubscribedTopicRegex = s.name("costly"), new("(a?b?){1000}") })
	join("an epoch of -3", func(r *request) { r.MemberEpoch = -3 })
	join("away without an instance", func(r *request) { r.MemberEpoch = -2 })
	join("no topics", func(r *request) { r.SubscribedTopicNames = []string{} })
	join("an unknown member", func(r *request) { r.MemberID, r.MemberEpoch = "ghost", 1 })
}

func consumerStaticScript(s *side) {
	s.withInstances()
	orders, group := s.topic("orders", 4), s.name("billing")
	start := func(id, instance string) *beater {
		b := s.beater(group, id, orders)
		b.instance, b.assignor = &instance, new("range")
		return b
	}
	first, other, second := start("first", "pod-0"), start("other", "pod-1"), start("second", "pod-0")
	first.beat("the first process")
	other.beat("another instance")
	s.settle("both", 4, first, other)
	s.describeConsumers("both", group)
	second.beat("the first process still runs")
	second.beatWith("another id for the instance", first.epoch)
	first.beatWith("it goes away", -2)
	second.beat("the second process")
	s.settle("after the restart", 4, second, other)
	first.beat("its predecessor")
	s.ask("an operator removes an instance", &kmsg.LeaveGroupRequest{Group: group, Members: []kmsg.LeaveGroupRequestMember{{InstanceID: other.instance}}})
	s.settle("after the removal", 4, second)
}

func consumerTopicsScript(s *side) {
	orders, group := s.topic("orders", 1), s.name("billing")
	s.topic("stock-eu", 2)
	s.topic("old-stock-eu", 16)
	ann := s.beater(group, "ann", orders, s.name("later"))
	ann.pattern = new(regexp.QuoteMeta(s.name("stock")) + "-..")
	ann.beat("names and a pattern")
	s.settle("names and a pattern", 3, ann)
	later := s.topic("later", 4)
	s.settle("a new topic", 7, ann)
	s.try(&kmsg.CreatePartitionsRequest{TimeoutMillis: 60_000, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: orders, Count: 2}}})
	s.settle("a grown topic", 8, ann)
	s.try(&kmsg.DeleteTopicsRequest{TimeoutMillis: 60_000, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: &later}}})
	s.settle("a deleted topic", 4, ann)
	s.topic("later", 1)
	s.settle("it is back", 5, ann)
	ann.topics, ann.pattern = nil, nil
	s.settle("null changes nothing", 5, ann)
	ann.pattern = new("")
	s.settle("no pattern", 3, ann)
	ann.topics = []string{}
	s.settle("no names", 0, ann)
}

// drawnConsumers lets members come, go, restart and change their topics. Even seeds use the assignor "range".
func drawnConsumers(seed uint64) script {
	return func(s *side) {
		r := rand.New(rand.NewPCG(seed, 2))
		s.random = r
		group, topics, sizes := s.name("billing"), []string{s.topic("a", 3), s.topic("b", 2)}, []int{3, 5}
		wanted := 1 // the members want so many of the topics
		var members, former []*beater
		for i := range drawnSteps / 5 {
			label, at := fmt.Sprint("step ", i), r.IntN(max(len(members), 1))
			switch action := r.IntN(7); {
			case len(members) < 2 || action == 0 && len(members) < 6:
				b := s.beater(group, strings.ReplaceAll(label, " ", "-"), topics[:wanted]...)
				if seed%2 == 0 {
					b.assignor = new("range")
				}
				if r.IntN(2) == 0 {
					b.instance = new("pod-" + b.id)
				}
				b.beat(label)
				members = append(members, b)
			case action == 1:
				members[at].beatWith(label, -1)
				former = append(former, members[at])
				members = slices.Delete(members, at, at+1)
			case action == 2 && members[at].instance != nil:
				b := members[at]
				b.beatWith(label, -2)
				former = append(former, new(*b))
				b.id, b.epoch, b.assigned, b.owned = b.id+"+", 0, nil, nil
				b.beat(label)
			case action == 3:
				wanted = 3 - wanted
				for _, b := range members {
					b.topics = topics[:wanted]
					b.beat(label)
				}
			case action == 4 && len(former) > 0:
				former[r.IntN(len(former))].beat(label)
			case action == 5:
				members[at].beatWith(label, members[at].epoch+1000)
			default:
				members[at].commit(label, members[at].epoch+1000*r.Int32N(2), topics[0], r.Int32N(3))
			}
			s.settle(label, sizes[wanted-1], members...)
		}
	}
}
