//go:build long

package kafka_test

import (
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node/kafka"
)

// These scripts follow the scenarios of Kafka's ShareConsumer*Test, as far as those reach a broker and need none of its insides.
func init() {
	scripts["share-members"] = shareMembersScript
	scripts["share-sessions"] = shareSessionsScript
	scripts["share-acks"] = shareAcksScript
	scripts["share-returns"] = shareReturnsScript
	scripts["share-renewals"] = shareRenewalsScript
	scripts["share-limits"] = shareLimitsScript
	scripts["share-starts"] = shareStartsScript
	scripts["share-topics"] = shareTopicsScript
	scripts["share-isolation"] = shareIsolationScript
	scripts["share-offsets"] = shareOffsetsScript
	scripts["share-settings"] = shareSettingsScript
	scripts["share-dead-letters"] = shareDeadLettersScript
}

// A sharer is one member of a share group, with a connection of its own.
type sharer struct {
	*side
	shareSession
	own   net.Conn
	topic string
	// memberEpoch is the epoch in its heartbeats.
	memberEpoch int32
	// changes counts the calls of reconfigure.
	changes int32
}

// shareGroup returns the name of a group that begins at the oldest record, unless its settings say otherwise.
func (s *side) shareGroup(short string, settings ...string) string {
	s.atLeast(kmsg.Produce, s.versions[kmsg.Produce].most) // these have scripts of their own
	s.atLeast(kmsg.Fetch, 12)
	if !slices.ContainsFunc(settings, func(s string) bool { return strings.HasPrefix(s, "share.auto.offset.reset") }) {
		settings = append(settings, "share.auto.offset.reset=earliest")
	}
	s.configure(s.name(short), settings...)
	return s.name(short)
}

func groupSettingsRequest(group string, names ...string) *kmsg.DescribeConfigsRequest {
	r := settingsRequest(group, names...)
	r.Resources[0].ResourceType = kmsg.ConfigResourceTypeGroupConfig
	return r
}

// configure waits until Kafka's broker has heard of the settings.
func (s *side) configure(group string, settings ...string) {
	s.until("the group has its settings", func() bool {
		return s.try(groupAlteration(group, settings...)).(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode == 0
	})
	name, value, _ := strings.Cut(settings[0], "=")
	s.until("the group shows its settings", func() bool {
		shown := s.try(groupSettingsRequest(group, name)).(*kmsg.DescribeConfigsResponse).Resources[0].Configs[0]
		return *shown.Value == value && shown.Source == kmsg.ConfigSourceGroupConfig
	})
}

func (s *side) fill(topic string, partition int32, values ...string) {
	s.try(kafka.Produce(topic, partition, kafka.Batch(nil, values...)))
}

func (s *side) note(label string, key kmsg.Key, value any) {
	s.steps = append(s.steps, step{label, key.Int16(), s.version(key), fieldTree{text: s.plain(fmt.Sprint(value))}})
}

// sharer returns a member that has been given all partitions of a topic, and has opened its session.
func (s *side) sharer(group, id, topic string, partitions int32) *sharer {
	m := &sharer{side: s, shareSession: shareSession{group: group, member: id}, own: s.signIn(), topic: topic}
	m.topicID = s.try(metadataOf(topic)).(*kmsg.MetadataResponse).Topics[0].TopicID
	m.awaitPartitions(partitions)
	return m
}

func (m *sharer) heartbeat() *kmsg.ShareGroupHeartbeatRequest {
	return &kmsg.ShareGroupHeartbeatRequest{GroupID: m.group, MemberID: m.member, MemberEpoch: m.memberEpoch, SubscribedTopicNames: []string{m.topic}}
}

func (m *sharer) awaitPartitions(count int32) {
	m.until("the member has its partitions", func() bool {
		a := m.try(m.heartbeat()).(*kmsg.ShareGroupHeartbeatResponse)
		if a.ErrorCode == 0 {
			m.memberEpoch = a.MemberEpoch
		}
		return a.Assignment != nil && len(a.Assignment.TopicPartitions) > 0 && len(a.Assignment.TopicPartitions[0].Partitions) == int(count)
	})
	m.partitions = count
}

func (m *sharer) leave() {
	m.memberEpoch = -1
	m.try(m.heartbeat())
}

// call sends a request of the member's session, without comparing the answer.
func (m *sharer) call(request kmsg.Request) kmsg.Response {
	request.SetVersion(m.version(kmsg.Key(request.Key())))
	answer, err := exchange(m.own, "test", request)
	if err != nil {
		panic(err)
	}
	m.advance(answer)
	return answer
}

func (m *sharer) compare(label string, request kmsg.Request) {
	m.record(label, request, m.call(request), nil)
}

// take fetches until it has got so many records, and compares their values and delivery counts. It acknowledges none.
func (m *sharer) take(label string, count int) (records []sharedRecord) {
	m.until(label+": the records have come", func() bool {
		records = append(records, sharedRecordsOf(m.call(m.fetch(int32(count-len(records)))))...)
		return len(records) >= count
	})
	m.noteRecords(label, records)
	return records
}

// takeRest compares what a short wait brings. Call it only where that doesn't depend on time.
func (m *sharer) takeRest(label string) { m.noteRecords(label, sharedRecordsOf(m.call(m.fetch(500)))) }

func (m *sharer) noteRecords(label string, records []sharedRecord) {
	var texts []string
	for _, r := range records {
		texts = append(texts, fmt.Sprintf("%.8s#%d", r.Value, r.DeliveryCount))
	}
	slices.Sort(texts)
	m.note(label, kmsg.ShareFetch, fmt.Sprint(len(texts), texts))
}

// awaitStart adds records to partition 0 until one arrives, because Kafka doesn't say when a group has begun at the end.
// It compares whether any others have arrived.
func (m *sharer) awaitStart(label string) {
	var records []sharedRecord
	m.until(label+": the group has begun", func() bool {
		m.fill(m.topic, 0, "probe")
		records = sharedRecordsOf(m.call(m.fetch(500)))
		return len(records) > 0
	})
	m.fill(m.topic, 0, "last")
	m.until(label+": the last probe has come", func() bool {
		records = append(records, sharedRecordsOf(m.call(m.fetch(500)))...)
		return string(records[len(records)-1].Value) == "last"
	})
	m.noteRecords(label, slices.DeleteFunc(records, func(r sharedRecord) bool { return string(r.Value) == "probe" }))
}

func (s *side) offsetOf(group, topic string) kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition {
	return s.try(shareOffsetsOf(group, topic, 0)).(*kmsg.DescribeShareGroupOffsetsResponse).Groups[0].Topics[0].Partitions[0]
}

// awaitLag compares the offsets once Kafka's coordinator has heard of the last acknowledgement.
func (m *sharer) awaitLag(label string, lag int64) {
	m.until(label+": the lag is stored", func() bool { return m.offsetOf(m.group, m.topic).Lag == lag })
	m.ask(label, shareOffsetsOf(m.group, m.topic, 0))
}

func shareMembersScript(s *side) {
	orders, group := s.topic("orders", 1), s.shareGroup("billing")
	ann, bob := s.sharer(group, "ann", orders, 1), s.sharer(group, "bob", orders, 1)
	describe := func(label string, groups ...string) {
		s.ask(label, &kmsg.ShareGroupDescribeRequest{GroupIDs: groups, IncludeAuthorizedOperations: true})
	}
	beat := func(label string, edit func(*kmsg.ShareGroupHeartbeatRequest)) {
		s.ask(label, edited(bob.heartbeat(), edit))
	}
	beat("a heartbeat", func(*kmsg.ShareGroupHeartbeatRequest) {})
	describe("two members", group, s.name("nil"))
	s.atLeast(kmsg.ListGroups, 5)
	s.atLeast(kmsg.DeleteGroups, 2)
	s.atLeast(kmsg.OffsetCommit, 9)
	s.ask("the share groups", &kmsg.ListGroupsRequest{TypesFilter: []string{"share"}})
	s.ask("as a consumer group", &kmsg.ConsumerGroupDescribeRequest{Groups: []string{group}})
	s.ask("a commit", commitRequest(group, orders, 1, ""))
	s.ask("deleting it too early", &kmsg.DeleteGroupsRequest{Groups: []string{group}})
	beat("no group", func(r *kmsg.ShareGroupHeartbeatRequest) { r.GroupID = "" })
	beat("no member", func(r *kmsg.ShareGroupHeartbeatRequest) { r.MemberID = "" })
	beat("an empty rack", func(r *kmsg.ShareGroupHeartbeatRequest) { r.RackID = new("") })
	beat("a negative epoch", func(r *kmsg.ShareGroupHeartbeatRequest) { r.MemberEpoch = -2 })
	beat("a join without topics", func(r *kmsg.ShareGroupHeartbeatRequest) { r.MemberEpoch, r.SubscribedTopicNames = 0, nil })
	beat("an unknown member", func(r *kmsg.ShareGroupHeartbeatRequest) { r.MemberID = "eve" })
	beat("an unknown group", func(r *kmsg.ShareGroupHeartbeatRequest) { r.GroupID = s.name("nil") })
	beat("a later epoch", func(r *kmsg.ShareGroupHeartbeatRequest) { r.MemberEpoch += 100 })
	s.try(commitRequest(s.name("classic"), orders, 1, ""))
	beat("a group of another type", func(r *kmsg.ShareGroupHeartbeatRequest) { r.GroupID, r.MemberEpoch = s.name("classic"), 0 })
	describe("a group of another type", s.name("classic"))
	beat("a leave", func(r *kmsg.ShareGroupHeartbeatRequest) { r.MemberEpoch = -1 })
	ann.leave()
	describe("an empty group", group)
	s.ask("deleting it", &kmsg.DeleteGroupsRequest{Groups: []string{group}})
	describe("a deleted group", group)
}

func shareSessionsScript(s *side) {
	orders := s.topic("orders", 1, keepAll)
	ann := s.sharer(s.shareGroup("billing"), "ann", orders, 1)
	fetch := func(label string, edit func(*kmsg.ShareFetchRequest)) {
		ann.compare(label, edited(ann.fetch(10), edit))
	}
	fetch("no session", func(r *kmsg.ShareFetchRequest) { r.ShareSessionEpoch = 5 })
	fetch("closing no session", func(r *kmsg.ShareFetchRequest) { r.ShareSessionEpoch = -1 })
	ann.compare("acknowledging first", ann.acknowledge(acks(0, 0, ackAccept)))
	ann.compare("acknowledging with the first fetch", ann.fetch(10, acks(0, 0, ackAccept)))
	fetch("no member", func(r *kmsg.ShareFetchRequest) { r.MemberID = new("") })
	fetch("no group", func(r *kmsg.ShareFetchRequest) { r.GroupID = nil })
	s.ask("a long group name", edited(ann.fetch(10), func(r *kmsg.ShareFetchRequest) {
		r.GroupID, r.Topics = new(s.name(strings.Repeat("g", 300))), nil
	}))
	ann.call(ann.fetch(10))
	fetch("a later epoch", func(r *kmsg.ShareFetchRequest) { r.ShareSessionEpoch += 5 })
	s.try(kafka.Produce(orders, 0, kafka.Batch(compressedWith(kgo.Lz4Compression()), "a", "b", strings.Repeat("c", 100))))
	fetch("records", func(r *kmsg.ShareFetchRequest) { r.MaxWaitMillis = 30_000 })
	for _, bad := range []struct {
		label   string
		batches []shareAcks
	}{
		{"backwards", []shareAcks{acks(1, 0, ackAccept)}},
		{"overlapping", []shareAcks{acks(0, 1, ackAccept), acks(0, 2, ackAccept)}},
		{"without a type", []shareAcks{acks(0, 1)}},
		{"with too few types", []shareAcks{acks(0, 2, ackAccept, ackAccept)}},
		{"with an unknown type", []shareAcks{acks(0, 0, 9)}},
		{"with a renewal that isn't announced", []shareAcks{acks(0, 0, ackRenew)}},
		{"beyond the end", []shareAcks{acks(7, 8, ackAccept)}},
	} {
		ann.compare("acknowledging "+bad.label, ann.acknowledge(bad.batches...))
	}
	ann.compare("a fetch with bad acknowledgements", ann.fetch(10, acks(1, 0, ackAccept)))
	ann.compare("an unknown partition", edited(ann.acknowledge(acks(0, 0, ackAccept)), func(r *kmsg.ShareAcknowledgeRequest) {
		r.Topics[0].Partitions[0].Partition = 7
	}))
	ann.compare("a fetch that accepts", ann.fetch(10, acks(0, 1, ackAccept)))
	ann.compare("closing", closing(ann.acknowledge(acks(2, 2, ackAccept))))
	ann.awaitLag("all are accepted", 0)
	fetch("a closed session", func(r *kmsg.ShareFetchRequest) { r.ShareSessionEpoch = 1 })
	ann.epoch = 0
	ann.call(ann.fetch(10))
	fetch("a negative partition", func(r *kmsg.ShareFetchRequest) { r.Topics[0].Partitions[0].Partition = -1 })
	fetch("a second member on the connection", func(r *kmsg.ShareFetchRequest) { r.MemberID, r.ShareSessionEpoch, r.Topics = new("bob"), 0, nil })
}

func shareAcksScript(s *side) {
	orders, group := s.topic("orders", 1, keepAll), s.shareGroup("billing", "share.delivery.count.limit=2")
	s.fill(orders, 0, "a", "b", "c", "d", "e")
	ann := s.sharer(group, "ann", orders, 1)
	ann.take("at first", 5)
	bob := s.sharer(group, "bob", orders, 1)
	bob.takeRest("all are locked")
	bob.compare("another's records", bob.acknowledge(acks(0, 0, ackAccept)))
	ann.compare("each type", ann.acknowledge(acks(0, 3, ackAccept, ackRelease, ackReject, ackGap)))
	ann.compare("twice", ann.acknowledge(acks(2, 2, ackAccept)))
	ann.compare("below the start", ann.acknowledge(acks(0, 0, ackAccept)))
	ann.compare("one is no longer held", ann.acknowledge(acks(3, 4, ackAccept)))
	ann.awaitLag("after a release", 2)
	bob.take("the released one", 1)
	bob.compare("the last release", bob.acknowledge(acks(1, 1, ackRelease)))
	bob.awaitLag("after the last release", 1)
	ann.compare("the rest", ann.acknowledge(acks(4, 4, ackAccept)))
	ann.awaitLag("at the end", 0)
	bob.takeRest("at the end")
	s.sharer(s.shareGroup("audit"), "eve", orders, 1).take("another group", 5)
}

func shareReturnsScript(s *side) {
	orders, group := s.topic("orders", 1, keepAll), s.shareGroup("billing")
	s.fill(orders, 0, "a", "b", "c")
	ann, bob, eve := s.sharer(group, "ann", orders, 1), s.sharer(group, "bob", orders, 1), s.sharer(group, "eve", orders, 1)
	ann.take("at first", 3)
	ann.compare("closing", closing(ann.acknowledge(acks(0, 0, ackAccept))))
	bob.take("after a close", 2)
	bob.own.Close()
	eve.take("after a lost connection", 2)

	slow := s.sharer(s.shareGroup("slow", "share.record.lock.duration.ms=1000"), "ann", orders, 1)
	slow.take("alone, with a short lock", 3)
	group = s.shareGroup("hasty", "share.record.lock.duration.ms=1000")
	ann, bob = s.sharer(group, "ann", orders, 1), s.sharer(group, "bob", orders, 1)
	ann.take("with a short lock", 3)
	bob.take("after the lock", 3)
	ann.compare("too late", ann.acknowledge(acks(0, 2, ackAccept)))
	slow.compare("late, but alone", slow.acknowledge(acks(0, 2, ackAccept)))
}

func shareRenewalsScript(s *side) {
	s.atLeast(kmsg.ShareFetch, 2)
	s.atLeast(kmsg.ShareAcknowledge, 2)
	orders := s.topic("orders", 1, keepAll)
	s.fill(orders, 0, "a", "b")
	ann := s.sharer(s.shareGroup("billing"), "ann", orders, 1)
	renew := func(label string, batch shareAcks) {
		ann.compare(label, edited(ann.acknowledge(batch), func(r *kmsg.ShareAcknowledgeRequest) { r.IsRenewAck = true }))
	}
	ann.take("at first", 2)
	renew("a renewal", acks(0, 1, ackRenew))
	s.fill(orders, 0, "c")
	ann.compare("with a fetch", edited(ann.fetch(0, acks(0, 1, ackRenew, ackAccept)), func(r *kmsg.ShareFetchRequest) {
		r.IsRenewAck, r.MaxBytes, r.MinBytes, r.MaxWaitMillis = true, 0, 0, 0
	}))
	renew("of an accepted record", acks(1, 1, ackRenew))
	ann.compare("with a fetch that wants records", edited(ann.fetch(5, acks(0, 0, ackRenew)), func(r *kmsg.ShareFetchRequest) { r.IsRenewAck = true }))
	ann = s.sharer(s.shareGroup("strict", "share.renew.acknowledge.enable=false"), "ann", orders, 1)
	ann.take("without renewals", 3)
	renew("without renewals", acks(0, 0, ackRenew))
}

func shareLimitsScript(s *side) {
	s.atLeast(kmsg.ShareFetch, 2)
	orders, group := s.topic("orders", 1, keepAll), s.shareGroup("billing", "share.partition.max.record.locks=100")
	for range 22 {
		s.fill(orders, 0, slices.Repeat([]string{"a"}, 10)...)
	}
	ann := s.sharer(group, "ann", orders, 1)
	ann.isStrict = true
	ann.take("one", 1)
	ann.take("up to the limit", 99)
	ann.takeRest("at the limit")
	ann.compare("room for ten", ann.acknowledge(acks(0, 9, ackAccept)))
	ann.take("room for ten", 10)
	ann.compare("behind a slow record", ann.acknowledge(acks(11, 109, ackAccept)))
	ann.takeRest("behind a slow record")

	bob := s.sharer(s.shareGroup("audit"), "bob", orders, 1)
	bob.take("a part of a batch", 5)
	large := s.topic("large", 1, keepAll)
	s.fill(large, 0, strings.Repeat("x", 100_000))
	s.fill(large, 0, strings.Repeat("y", 100_000))
	eve := s.sharer(s.shareGroup("mail"), "eve", large, 1)
	eve.maxBytes = 100
	eve.take("a record beyond max_bytes", 1)
	eve.take("the next one", 1)
}

func shareStartsScript(s *side) {
	orders := s.topic("orders", 1, keepAll)
	s.fill(orders, 0, "a", "b")
	s.fill(orders, 0, "c")
	s.fill(orders, 0, "d")
	s.sharer(s.shareGroup("aged", "share.auto.offset.reset=by_duration:P36500D"), "ann", orders, 1).take("by a long duration", 4)
	s.try(deleteRecordsOf(orders, 0, 2))
	early := s.sharer(s.shareGroup("early"), "ann", orders, 1)
	early.take("after a trim", 2)
	early.compare("accepting them", early.acknowledge(acks(2, 3, ackAccept)))
	early.compare("closing", closing(early.acknowledge()))
	s.fill(orders, 0, "e")
	s.fill(orders, 0, "f")
	s.try(deleteRecordsOf(orders, 0, 5))
	s.sharer(early.group, "bob", orders, 1).take("after a trim of unread records", 1)
	s.try(deleteRecordsOf(orders, 0, 6))
	s.sharer(s.shareGroup("empty"), "ann", orders, 1).takeRest("after a trim of all records")
	s.sharer(s.shareGroup("late", "share.auto.offset.reset=latest"), "ann", orders, 1).awaitStart("latest")
}

func shareTopicsScript(s *side) {
	group := s.shareGroup("billing", "share.auto.offset.reset=latest")
	waiting := &kmsg.ShareGroupHeartbeatRequest{GroupID: group, MemberID: "ann", SubscribedTopicNames: []string{s.name("orders")}}
	s.ask("before the topic exists", waiting)
	orders := s.topic("orders", 1, keepAll)
	ann := s.sharer(group, "ann", orders, 1)
	ann.awaitStart("a topic that was created later")
	s.try(growthRequest(orders, 3))
	s.awaitTopic(orders, 3)
	s.fill(orders, 1, "a")
	s.fill(orders, 2, "b")
	ann.awaitPartitions(3)
	ann.take("added partitions are read from their start", 2)
	s.fill(orders, 0, "c")
	ann.take("the first partition", 1)
	s.try(&kmsg.DeleteTopicsRequest{TimeoutMillis: 60_000, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: &orders}}})
	s.until("the topic is gone", func() bool { return s.try(metadataOf(orders)).(*kmsg.MetadataResponse).Topics[0].ErrorCode != 0 })
	ann.compare("acknowledging in a deleted topic", ann.acknowledge(acks(0, 0, ackAccept)))
	ann.compare("fetching from a deleted topic", ann.fetch(10))
}

func shareIsolationScript(s *side) {
	s.withGeneration(false)
	orders, p := s.topic("orders", 1, keepAll), s.transactional("shop", 600_000, false)
	committed := s.sharer(s.shareGroup("billing", "share.isolation.level=read_committed"), "ann", orders, 1)
	all := s.sharer(s.shareGroup("audit", "share.isolation.level=read_uncommitted"), "bob", orders, 1)
	s.write("a", p, orders, 0)
	s.fill(orders, 0, "b")
	all.take("open, uncommitted", 2)
	committed.takeRest("open, committed")
	p = s.finish("the commit", p, true)
	committed.take("after the commit", 2)
	s.try(p.produce(orders, 0, 0, "c")) // its offset depends on the markers
	s.finish("the abort", p, false)
	s.fill(orders, 0, "d")
	committed.take("after the abort, committed", 1)
	all.take("after the abort, uncommitted", 2)
}

func shareOffsetsScript(s *side) {
	orders, group := s.topic("orders", 1, keepAll), s.shareGroup("billing")
	s.fill(orders, 0, "a")
	s.fill(orders, 0, "b", "c")
	remove := func(group string, topics ...string) *kmsg.DeleteShareGroupOffsetsRequest {
		r := &kmsg.DeleteShareGroupOffsetsRequest{GroupID: group}
		for _, t := range topics {
			r.Topics = append(r.Topics, kmsg.DeleteShareGroupOffsetsRequestTopic{Topic: t})
		}
		return r
	}
	s.ask("an unknown group", shareOffsetsOf(s.name("nil"), orders, 0))
	s.ask("deleting in an unknown group", remove(s.name("nil"), orders))
	ann := s.sharer(group, "ann", orders, 1)
	s.ask("before a fetch", shareOffsetsOf(group, orders, 0))
	s.ask("an unknown topic", shareOffsetsOf(group, s.name("nil"), 0))
	ann.take("at first", 3)
	ann.compare("closing", closing(ann.acknowledge(acks(0, 2, ackAccept))))
	ann.own.Close() // only then does Kafka's broker forget where the group is
	ann.awaitLag("at the end", 0)
	s.ask("all topics", edited(shareOffsetsOf(group, orders), func(r *kmsg.DescribeShareGroupOffsetsRequest) { r.Groups[0].Topics = nil }))
	s.ask("moving with a member", shareMoveOf(group, orders, 0, 1))
	s.ask("deleting with a member", remove(group, orders))
	ann.leave()
	s.ask("moving an unknown topic", shareMoveOf(group, s.name("nil"), 0, 1))
	s.ask("moving an unknown partition", shareMoveOf(group, orders, 5, 1))
	s.ask("moving beyond the end", shareMoveOf(s.name("ahead"), orders, 0, 9))
	s.ask("moving back", shareMoveOf(group, orders, 0, 1))
	ann.awaitLag("after the move", 2)
	s.ask("deleting", remove(group, orders, s.name("nil")))
	s.ask("after the deletion", shareOffsetsOf(group, orders, 0))
	bob := s.sharer(group, "bob", orders, 1)
	bob.settle(ackAccept, bob.take("after the deletion, from the start", 3))
	bob.awaitLag("the lag without records", 0)
	s.fill(orders, 0, "d")
	bob.awaitLag("the lag with a new record", 1)
	locked := bob.take("the new record", 1)
	bob.awaitLag("the lag with a locked record", 1)
	bob.settle(ackReject, locked)
	bob.awaitLag("the lag with a rejected record", 0)
	s.ask("moving a new group", shareMoveOf(s.name("new"), orders, 0, 2))
	s.sharer(s.name("new"), "ann", orders, 1).take("in the new group", 1)
}

func shareSettingsScript(s *side) {
	s.atLeast(kmsg.DescribeConfigs, 4)
	s.atLeast(kmsg.IncrementalAlterConfigs, 1)
	s.ask("the defaults", groupSettingsRequest(s.name("nil")))
	group := s.shareGroup("billing", "share.delivery.count.limit=7")
	s.ask("some are set", groupSettingsRequest(group, "share.delivery.count.limit", "share.auto.offset.reset", "unknown"))
	for _, setting := range []string{
		"share.auto.offset.reset=by_duration:PT1H", "share.auto.offset.reset=by_duration:1h", "share.auto.offset.reset=by_duration:-PT1H",
		"share.auto.offset.reset=none", "share.isolation.level=serial", "share.renew.acknowledge.enable=maybe",
		"share.delivery.count.limit=1", "share.delivery.count.limit=26", "share.delivery.count.limit=x", "share.delivery.count.limit+=3",
		"share.record.lock.duration.ms=999", "share.record.lock.duration.ms=3600001",
		"share.partition.max.record.locks=99", "share.partition.max.record.locks=10001",
		"share.session.timeout.ms=50000", "share.session.timeout.ms=1", "share.heartbeat.interval.ms=1",
		"errors.deadletterqueue.topic.name=__own", "consumer.session.timeout.ms=50000", "unknown=1", "share.delivery.count.limit",
	} {
		s.ask(setting, groupAlteration(group, setting))
	}
	s.ask("no name", groupAlteration("", "share.delivery.count.limit=3"))
}

func shareDeadLettersScript(s *side) {
	orders, letters := s.topic("orders", 1, keepAll), s.topic("letters", 1, keepAll, takesLetters)
	s.fill(orders, 0, "a", "b", "c")
	count := int64(0)
	for _, copies := range []string{"true", "false"} {
		group := s.shareGroup("copies-"+copies, "errors.deadletterqueue.topic.name="+letters,
			"errors.deadletterqueue.copy.record.enable="+copies, "share.delivery.count.limit=2")
		ann := s.sharer(group, "ann", orders, 1)
		awaitLetter := func(label string) {
			s.until(label, func() bool {
				return s.try(listOffsetsOf(letters, -1, 0)).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].Offset > count
			})
			fetched := s.try(fetchOf(letters, count)).(*kmsg.FetchResponse).Topics[0].Partitions[0]
			found, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: count}, &fetched, kgo.DefaultDecompressor(), nil)
			s.note(label+", its value", kmsg.ShareFetch, string(found.Records[0].Value))
			for _, name := range []string{"topic", "partition", "offset", "group", "delivery.count", "message"} {
				i := slices.IndexFunc(found.Records[0].Headers, func(h kgo.RecordHeader) bool { return h.Key == "__dlq.errors."+name })
				s.note(label+", its "+name, kmsg.ShareFetch, string(found.Records[0].Headers[i].Value))
			}
			count++
		}
		ann.take("at first", 3)
		ann.compare("each type", ann.acknowledge(acks(0, 2, ackAccept, ackReject, ackRelease)))
		awaitLetter("a rejected record")
		ann.take("the released one", 1)
		ann.compare("the last release", ann.acknowledge(acks(2, 2, ackRelease)))
		awaitLetter("a record without attempts")
		ann.awaitLag("at the end", 0)
	}
}
