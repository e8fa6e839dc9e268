//go:build long

package kafka_test

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	scripts["rebalances"] = rebalancesScript
	scripts["bad-joins"] = badJoinsScript
	scripts["static-members"] = staticMembersScript
	scripts["unused-id"] = unusedIDScript
	scripts["offsets"] = offsetsScript
	scripts["group-tools"] = groupToolsScript
}

// A joiner is one client of a group. Its session outlasts the test.
type joiner struct {
	*side
	group, client string
	instance      *string
	topics        []string

	id         string
	generation int32
	// followers has the ids of all members if it leads.
	followers []string
	joining   *pending
}

func (s *side) joiner(group, client string, topics ...string) *joiner {
	return &joiner{side: s, group: group, client: client, topics: topics, generation: -1}
}

func (j *joiner) joinRequest() *kmsg.JoinGroupRequest {
	metadata := (&kmsg.ConsumerMemberMetadata{Topics: j.topics}).AppendTo(nil)
	return &kmsg.JoinGroupRequest{
		Group: j.group, MemberID: j.id, InstanceID: j.instance, SessionTimeoutMillis: 600_000, RebalanceTimeoutMillis: 600_000, Reason: new("test"),
		ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: metadata}, {Name: "sticky", Metadata: metadata}},
	}
}

// beginJoin first fetches an id, if its version needs that.
func (j *joiner) beginJoin(label string) {
	j.joining = j.begin(label, j.client, j.joinRequest())
	if j.id == "" && j.instance == nil && j.joining.request.GetVersion() >= 4 {
		j.id = j.joining.answer().(*kmsg.JoinGroupResponse).MemberID
		j.joining = j.begin(label, j.client, j.joinRequest())
	}
}

func (j *joiner) endJoin() {
	answer := j.joining.answer().(*kmsg.JoinGroupResponse)
	j.id, j.generation = answer.MemberID, answer.Generation
	j.joining, j.followers = nil, nil
	for _, m := range answer.Members {
		j.followers = append(j.followers, m.MemberID)
	}
}

func (j *joiner) join(label string) {
	j.beginJoin(label)
	j.endJoin()
}

func (j *joiner) syncRequest() *kmsg.SyncGroupRequest {
	r := &kmsg.SyncGroupRequest{Group: j.group, MemberID: j.id, InstanceID: j.instance, Generation: j.generation, ProtocolType: new("consumer"), Protocol: new("range")}
	for _, id := range j.followers {
		assignment := fmt.Appendf(nil, "for %s in %d", j.plain(id), j.generation)
		r.GroupAssignment = append(r.GroupAssignment, kmsg.SyncGroupRequestGroupAssignment{MemberID: id, MemberAssignment: assignment})
	}
	return r
}

func (j *joiner) sync(label string) { j.ask(label, j.syncRequest()) }

func (j *joiner) heartbeat(label string) {
	j.ask(label, &kmsg.HeartbeatRequest{Group: j.group, MemberID: j.id, InstanceID: j.instance, Generation: j.generation})
}

func (j *joiner) leave(label string) {
	j.ask(label, &kmsg.LeaveGroupRequest{Group: j.group, MemberID: j.id, Members: []kmsg.LeaveGroupRequestMember{{MemberID: j.id, InstanceID: j.instance}}})
}

func (j *joiner) commit(label, name string, offset int64, metadata *string, partitions ...int32) {
	t := kmsg.OffsetCommitRequestTopic{Topic: name}
	for _, p := range partitions {
		t.Partitions = append(t.Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: p, Offset: offset, Metadata: metadata, LeaderEpoch: -1})
	}
	j.ask(label, &kmsg.OffsetCommitRequest{
		Group: j.group, MemberID: j.id, InstanceID: j.instance, Generation: j.generation, RetentionTimeMillis: -1, Topics: []kmsg.OffsetCommitRequestTopic{t},
	})
}

// tryAll sends the requests of a member that the group should refuse.
func (j *joiner) tryAll(label, topic string) {
	j.heartbeat(label)
	j.sync(label)
	j.commit(label, topic, 99, nil, 0)
}

func (s *side) describe(label string, groups ...string) {
	s.ask(label, &kmsg.DescribeGroupsRequest{Groups: groups, IncludeAuthorizedOperations: true})
}

// awaitGroup shows that a request which waits has arrived.
func (s *side) awaitGroup(group, state string, members int) {
	s.until(fmt.Sprintf("the group is %s with %d members", state, members), func() bool {
		g := s.try(&kmsg.DescribeGroupsRequest{Groups: []string{group}}).(*kmsg.DescribeGroupsResponse).Groups[0]
		return g.State == state && len(g.Members) == members
	})
}

const preparing, completing = "PreparingRebalance", "CompletingRebalance"

func offsetFetchOf(group, name string, partitions ...int32) *kmsg.OffsetFetchRequest {
	r := allOffsetsOf(group)
	r.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: name, Partitions: partitions}}
	r.Groups[0].Topics = []kmsg.OffsetFetchRequestGroupTopic{{Topic: name, Partitions: partitions}}
	return r
}

func allOffsetsOf(groups ...string) *kmsg.OffsetFetchRequest {
	r := &kmsg.OffsetFetchRequest{Group: groups[0], RequireStable: true}
	for _, group := range groups {
		r.Groups = append(r.Groups, kmsg.OffsetFetchRequestGroup{Group: group, MemberEpoch: -1})
	}
	return r
}

func offsetDeleteOf(group string, partition int32, names ...string) *kmsg.OffsetDeleteRequest {
	r := &kmsg.OffsetDeleteRequest{Group: group}
	for _, name := range names {
		r.Topics = append(r.Topics, kmsg.OffsetDeleteRequestTopic{Topic: name, Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{Partition: partition}}})
	}
	return r
}

func rebalancesScript(s *side) {
	orders, group := s.topic("orders", 1), s.name("billing")
	ann, bob := s.joiner(group, "ann", orders), s.joiner(group, "bob", orders)
	ann.join("the first member")
	s.awaitGroup(group, completing, 1)
	ann.heartbeat("before the assignment")
	ann.commit("before the assignment", orders, 1, nil, 0)
	s.describe("before the assignment", group)
	ann.join("the leader repeats its join")
	ann.sync("the leader assigns")
	s.describe("stable", group)

	bob.beginJoin("a second member")
	s.awaitGroup(group, preparing, 2)
	ann.tryAll("in a rebalance", orders)
	s.describe("in a rebalance", group)
	bob.joining.stillWaits()
	earlier := *ann
	ann.join("the leader follows")
	bob.endJoin()
	waiting := s.begin("a follower's sync", "bob", bob.syncRequest())
	earlier.tryAll("an old generation", orders)
	waiting.stillWaits()
	ann.sync("the leader assigns again")
	waiting.answer()
	bob.join("a follower repeats its join")
	bob.sync("a follower repeats its sync")
	s.ask("another protocol", edited(bob.syncRequest(), func(r *kmsg.SyncGroupRequest) { r.Protocol = new("sticky") }))
	s.ask("another type", edited(bob.syncRequest(), func(r *kmsg.SyncGroupRequest) { r.ProtocolType = new("connect") }))
	s.ask("no protocol", edited(bob.syncRequest(), func(r *kmsg.SyncGroupRequest) { r.Protocol = nil }))

	ann.leave("the leader leaves")
	ann.leave("it leaves again")
	ann.tryAll("a former member", orders)
	ann.join("a former member")
	bob.join("the other takes over")
	bob.followers = nil
	bob.sync("it assigns nothing")
	bob.leave("the last member leaves")
	bob.tryAll("an empty group", orders)
	s.describe("an empty group", group)
	s.joiner(group, "cy", orders).join("an empty group")
}

func badJoinsScript(s *side) {
	orders, group := s.topic("orders", 1), s.name("billing")
	ghost := s.joiner(group, "ghost", orders)
	ghost.id, ghost.generation = "nobody", 1
	ghost.tryAll("an unknown group", orders)
	ghost.leave("an unknown group")
	ghost.join("an unknown group")
	ghost.group = ""
	ghost.heartbeat("no group")
	ghost.sync("no group")
	ghost.leave("no group")
	ghost.join("no group")

	s.joiner(group, "ann", orders).join("a good join")
	join := func(label string, edit func(*kmsg.JoinGroupRequest)) {
		s.ask(label, edited(s.joiner(group, "bob", orders).joinRequest(), edit))
	}
	join("a tiny session", func(r *kmsg.JoinGroupRequest) { r.SessionTimeoutMillis = 10 })
	join("a long session", func(r *kmsg.JoinGroupRequest) { r.SessionTimeoutMillis = 1_800_001 })
	join("no protocols", func(r *kmsg.JoinGroupRequest) { r.Protocols = nil })
	join("no type", func(r *kmsg.JoinGroupRequest) { r.ProtocolType = "" })
	join("another type", func(r *kmsg.JoinGroupRequest) { r.ProtocolType = "connect" })
	join("no shared protocol", func(r *kmsg.JoinGroupRequest) { r.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "own"}} })
	join("a session of five seconds", func(r *kmsg.JoinGroupRequest) { r.Group, r.SessionTimeoutMillis = s.name("quick"), 5000 })
	join("a long name", func(r *kmsg.JoinGroupRequest) { r.Group = s.name(strings.Repeat("x", 256)) })
}

// unusedIDScript has a client that gets an id, but never joins with it.
func unusedIDScript(s *side) {
	s.atLeast(kmsg.JoinGroup, 4)
	group := s.name("billing")
	ann, bob := s.joiner(group, "ann"), s.joiner(group, "bob")
	ann.join("the first member")
	ann.sync("the first member")
	bob.id = s.ask("an id", bob.joinRequest()).(*kmsg.JoinGroupResponse).MemberID
	bob.heartbeat("with the id")
	s.describe("with the id", group)
	ann.beginJoin("the leader joins again")
	s.until("the rebalance begins", func() bool {
		return s.try(&kmsg.DescribeGroupsRequest{Groups: []string{group}}).(*kmsg.DescribeGroupsResponse).Groups[0].State != "Stable"
	})
	s.ask("the rebalance", &kmsg.ListGroupsRequest{})
	bob.leave("the id is given back")
	ann.endJoin()
}

// withInstances leaves out the versions that have no static members.
func (s *side) withInstances() {
	s.atLeast(kmsg.JoinGroup, 5)
	s.atLeast(kmsg.SyncGroup, 3)
	s.atLeast(kmsg.Heartbeat, 3)
	s.atLeast(kmsg.LeaveGroup, 3)
	s.atLeast(kmsg.OffsetCommit, 7)
}

func staticMembersScript(s *side) {
	s.withInstances()
	orders, group := s.topic("orders", 1), s.name("billing")
	start := func(instance string) *joiner {
		j := s.joiner(group, "app", orders)
		j.instance = &instance
		return j
	}
	leader, follower := start("pod-0"), start("pod-1")
	leader.join("the first member")
	follower.beginJoin("the second")
	s.awaitGroup(group, preparing, 2)
	leader.join("the leader follows")
	follower.endJoin()
	leader.sync("the leader assigns")
	for _, old := range []*joiner{leader, follower} {
		j := start(*old.instance)
		j.join(*j.instance + " returns")
		j.sync(*j.instance + " returns")
		old.tryAll("its predecessor", orders)
		old.leave("its predecessor")
		old.join("its predecessor")
		*old = *j
	}
	s.describe("after the restarts", group)

	leader.beginJoin("the returned leader wants to assign")
	s.awaitGroup(group, preparing, 2)
	start("pod-7").leave("an operator removes an unknown instance")
	start("pod-1").leave("an operator removes the follower")
	leader.endJoin()
	leader.sync("the leader assigns again")
	follower.tryAll("a removed member", orders)

	changed := start("pod-0")
	changed.topics = nil
	changed.join("a return with other topics")
}

func offsetsScript(s *side) {
	orders, gone, group := s.topic("orders", 2), s.topic("gone", 1), s.name("billing")
	tool := s.joiner(group, "tool")
	s.ask("an unknown group", offsetFetchOf(group, orders, 0))
	tool.commit("known and unknown partitions", orders, 7, new("note"), 0, 2, -1)
	tool.commit("an unknown topic", s.name("nil"), 7, nil, 0)
	tool.commit("an invalid name", "no name", 7, nil, 0)
	tool.commit("too long a note", orders, 8, new(strings.Repeat("x", 4097)), 0)
	s.ask("with and without offsets", offsetFetchOf(group, orders, 0, 1, 2))
	s.ask("an unknown topic", offsetFetchOf(group, s.name("nil"), 0))
	tool.commit("backwards, with the longest note", orders, 3, new(strings.Repeat("x", 4096)), 0)
	tool.commit("a negative offset", orders, -5, nil, 1)
	tool.commit("a second topic", gone, 1, nil, 0)
	s.joiner(s.name("audit"), "tool").commit("a second group", orders, 9, nil, 1)
	s.ask("all offsets", allOffsetsOf(group, s.name("audit"), s.name("nil")))
	s.ask("no topics", edited(offsetFetchOf(group, orders), func(r *kmsg.OffsetFetchRequest) {
		r.Topics, r.Groups[0].Topics = r.Topics[:0], r.Groups[0].Topics[:0]
	}))
	s.try(&kmsg.DeleteTopicsRequest{TimeoutMillis: 60_000, TopicNames: []string{gone}, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: &gone}}})
	s.until("the deleted topic has no offsets", func() bool { return len(s.try(allOffsetsOf(group)).(*kmsg.OffsetFetchResponse).Groups[0].Topics) == 1 })
	s.ask("a deleted topic", offsetFetchOf(group, gone, 0))
	s.ask("no group", offsetFetchOf("", orders, 0))
}

func groupToolsScript(s *side) {
	orders, former := s.topic("orders", 1), s.topic("former", 2)
	busy, idle, workers, unknown := s.name("busy"), s.name("idle"), s.name("workers"), s.name("nil")
	s.atLeast(kmsg.JoinGroup, 5)
	s.ask("a group of another type", edited(s.joiner(workers, "test").joinRequest(), func(r *kmsg.JoinGroupRequest) {
		r.ProtocolType, r.InstanceID = "connect", new("worker")
	}))
	ann := s.joiner(busy, "ann", orders)
	ann.join("a member")
	ann.sync("a member")
	for _, j := range []*joiner{ann, s.joiner(idle, "tool")} {
		j.commit("offsets", orders, 1, nil, 0)
		j.commit("offsets", former, 2, nil, 0, 1)
	}
	s.joiner(busy, "tool").commit("past the members", orders, 3, nil, 0)
	s.describe("all sorts", busy, idle, workers, unknown)
	s.ask("without operations", &kmsg.DescribeGroupsRequest{Groups: []string{busy, busy}})
	for _, filter := range [][]string{nil, {"Stable"}, {" empty", "COMPLETINGREBALANCE"}, {"Classic"}, {"consumer", "odd"}} {
		s.ask(fmt.Sprint("the states ", filter), &kmsg.ListGroupsRequest{StatesFilter: filter})
		s.ask(fmt.Sprint("the types ", filter), &kmsg.ListGroupsRequest{TypesFilter: filter})
	}
	for _, group := range []string{busy, idle, workers, unknown, ""} {
		s.ask("offsets of "+s.plain(group), offsetDeleteOf(group, 0, orders, former, unknown))
	}
	s.ask("an unknown partition", offsetDeleteOf(idle, 1, orders))
	s.ask("a partition without an offset", offsetDeleteOf(idle, 0, orders))
	s.ask("what is left", allOffsetsOf(busy, idle))
	s.ask("all sorts", &kmsg.DeleteGroupsRequest{Groups: []string{busy, idle, unknown}})
	s.describe("a deleted group", idle)
	s.ask("a deleted group", allOffsetsOf(idle))
}
