//go:build long

package kafka_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node/kafka"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// These scripts continue those in against_shares_test.go, with repeated deliveries and with changes to a running group.
func init() {
	scripts["share-subscriptions"] = shareSubscriptionsScript
	scripts["share-contents"] = shareContentsScript
	scripts["share-crowds"] = shareCrowdsScript
	scripts["share-attempts"] = shareAttemptsScript
	scripts["share-changed-limits"] = shareChangedLimitsScript
	scripts["share-changed-isolation"] = shareChangedIsolationScript
	scripts["share-letter-topics"] = shareLetterTopicsScript
	scripts["share-no-letters"] = shareNoLettersScript
}

// eagerGroup is like shareGroup, but released records return at once. Its script runs only in the newest versions.
func (s *side) eagerGroup(short string, settings ...string) string {
	for _, key := range []kmsg.Key{kmsg.ShareFetch, kmsg.ShareAcknowledge, kmsg.DescribeShareGroupOffsets} {
		s.atLeast(key, s.versions[key].most)
	}
	group := s.shareGroup(short, settings...)
	s.try(groupAlteration(group, "share.release.backoff.ms=0")) // Kafka refuses it, and has no backoff
	return group
}

// reconfigure waits until the member's session has some settings. It sees that from a new lock duration, which it sets with them.
func (m *sharer) reconfigure(settings ...string) {
	m.changes++
	lock := 40_000 + m.changes
	m.configure(m.group, append([]string{fmt.Sprint("share.record.lock.duration.ms=", lock)}, settings...)...)
	m.until("the session has the settings", func() bool {
		return m.call(m.acknowledge()).(*kmsg.ShareAcknowledgeResponse).AcquisitionLockTimeoutMillis == lock
	})
}

// settle gives some records of partition 0 the same outcome.
func (m *sharer) settle(outcome int8, records []sharedRecord) {
	var batches []shareAcks
	for _, r := range records {
		batches = append(batches, acks(r.Offset, r.Offset, outcome))
	}
	slices.SortFunc(batches, func(a, b shareAcks) int { return int(a.FirstOffset - b.FirstOffset) })
	for _, t := range m.call(m.acknowledge(batches...)).(*kmsg.ShareAcknowledgeResponse).Topics {
		if code := t.Partitions[0].ErrorCode; code != 0 {
			panic(fmt.Sprint("an acknowledgement has the error ", code))
		}
	}
}

func shareSubscriptionsScript(s *side) {
	orders, mails, group := s.topic("orders", 1, keepAll), s.topic("mails", 1, keepAll), s.eagerGroup("billing")
	s.fill(orders, 0, "a")
	s.fill(mails, 0, "b")
	ann := s.sharer(group, "ann", orders, 1)
	subscribe := func(label string, assigned int, topics ...string) {
		s.until(label, func() bool {
			beat := edited(ann.heartbeat(), func(r *kmsg.ShareGroupHeartbeatRequest) { r.SubscribedTopicNames = append([]string{}, topics...) })
			ann.memberEpoch = s.try(beat).(*kmsg.ShareGroupHeartbeatResponse).MemberEpoch
			member := s.try(&kmsg.ShareGroupDescribeRequest{GroupIDs: []string{group}}).(*kmsg.ShareGroupDescribeResponse).Groups[0].Members[0]
			return len(member.Assignment.TopicPartitions) == assigned && len(member.SubscribedTopicNames) == len(topics)
		})
		member := s.try(&kmsg.ShareGroupDescribeRequest{GroupIDs: []string{group}}).(*kmsg.ShareGroupDescribeResponse).Groups[0].Members[0]
		var names []string
		for _, t := range member.Assignment.TopicPartitions {
			names = append(names, t.Topic)
		}
		s.note(label, kmsg.ShareGroupDescribe, slices.Sorted(slices.Values(names)))
	}
	ann.take("the first topic", 1)
	subscribe("a second topic", 2, orders, mails)
	ordersID, mailsID := ann.topicID, s.try(metadataOf(mails)).(*kmsg.MetadataResponse).Topics[0].TopicID
	ann.call(edited(ann.fetch(0), func(r *kmsg.ShareFetchRequest) {
		r.Topics = nil
		r.ForgottenTopicsData = []kmsg.ShareFetchRequestForgottenTopicsData{{TopicID: ordersID, Partitions: []int32{0}}}
	}))
	ann.compare("acknowledging in a forgotten partition", ann.acknowledge(acks(0, 0, ackAccept)))
	s.fill(orders, 0, "c")
	ann.topicID = mailsID
	ann.take("the second topic", 1)
	ann.takeRest("nothing from the forgotten partition")

	ann.topicID = ordersID
	ann.take("the first topic again", 1)
	s.try(&kmsg.DeleteTopicsRequest{TimeoutMillis: 60_000, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: &mails}}})
	subscribe("one topic is deleted", 1, orders, mails)
	s.fill(orders, 0, "d")
	ann.take("beside a deleted topic", 1)
	subscribe("no topics", 0)
	subscribe("an invalid name", 1, orders, "no such name")
}

func shareContentsScript(s *side) {
	orders, now := s.topic("orders", 1, keepAll), time.Now()
	headers := []topiclog.Header{{Key: "z", Value: []byte("1")}, {Key: "a", Value: []byte{}}, {Key: "z"}}
	for _, e := range []topiclog.Event{
		{Key: []byte("k"), Data: []byte("old"), ProducedAt: now.Add(-2 * time.Hour), Headers: headers},
		{Data: []byte("recent"), ProducedAt: now.Add(-30 * time.Minute)},
		{Key: []byte{}, Data: []byte("new"), ProducedAt: now},
	} {
		s.try(kafka.Produce(orders, 0, kafka.BatchOf(nil, e)))
	}
	for _, r := range s.sharer(s.eagerGroup("all", "share.auto.offset.reset=by_duration:PT3H"), "ann", orders, 1).take("three hours", 3) {
		r.Timestamp -= now.UnixMilli()
		s.note(string(r.Value), kmsg.ShareFetch, fmt.Sprintf("%#v", r))
	}
	bob := s.sharer(s.eagerGroup("some", "share.auto.offset.reset=by_duration:PT1H"), "bob", orders, 1)
	bob.take("one hour", 2)
	bob.takeRest("the rest of one hour")
}

// In each of two groups, one member closes without acknowledging, and three others take turns until all records are accepted.
func shareCrowdsScript(s *side) {
	const count = 300
	orders := s.topic("orders", 1, keepAll)
	for values := range slices.Chunk(jobNames("", count), 10) {
		s.fill(orders, 0, values...)
	}
	for _, name := range []string{"billing", "audit"} {
		group := s.eagerGroup(name)
		var members []*sharer
		for _, id := range []string{"quitter", "ann", "bob", "eve"} {
			members = append(members, s.sharer(group, id, orders, 1))
		}
		members[0].take(name+": before a close", 10)
		members[0].compare(name+": closing", closing(members[0].acknowledge()))
		var all []sharedRecord
		s.until("all have come", func() bool {
			for _, m := range members[1:] {
				records := sharedRecordsOf(m.call(m.fetch(50)))
				m.settle(ackAccept, records)
				all = append(all, records...)
			}
			return len(all) >= count
		})
		members[1].noteRecords(name+": all deliveries", all)
		members[1].awaitLag(name+": at the end", 0)
	}
}

func shareAttemptsScript(s *side) {
	const count = 8
	orders := s.topic("orders", 1, keepAll)
	s.fill(orders, 0, jobNames("", count)...)
	for _, limit := range []int{2, 5, 10} {
		ann := s.sharer(s.eagerGroup(fmt.Sprint("limit-", limit), fmt.Sprint("share.delivery.count.limit=", limit)), "ann", orders, 1)
		var all []sharedRecord
		largest := map[int16]int{} // the records of one answer, by their delivery count
		s.until("all attempts are used", func() bool {
			for records := sharedRecordsOf(ann.call(ann.fetch(500))); len(records) > 0; records = sharedRecordsOf(ann.call(ann.fetch(500))) {
				ann.settle(ackRelease, records)
				all = append(all, records...)
				largest[records[0].DeliveryCount] = max(largest[records[0].DeliveryCount], len(records))
			}
			return len(all) >= count*limit
		})
		ann.noteRecords(fmt.Sprint("all of ", limit, " attempts"), all)
		var sizes []int
		for _, attempt := range slices.Sorted(maps.Keys(largest)) {
			sizes = append(sizes, largest[attempt])
		}
		s.note(fmt.Sprint("the largest answers of ", limit, " attempts"), kmsg.ShareFetch, sizes)
	}

	group := s.eagerGroup("mixed", "share.delivery.count.limit=4")
	ann, bob := s.sharer(group, "ann", orders, 1), s.sharer(group, "bob", orders, 1)
	ann.isStrict, bob.isStrict = true, true
	ann.take("half of a batch", 4)
	ann.compare("every other one", ann.acknowledge(acks(0, 3, ackAccept, ackRelease, ackAccept, ackRelease)))
	ann.settle(ackAccept, ann.take("released ones come first", 4)[1:])
	ann.compare("closing with a record", closing(ann.acknowledge()))
	bob.take("a release and a close both count", 3)
}

func shareChangedLimitsScript(s *side) {
	orders := s.topic("orders", 1, keepAll)
	s.fill(orders, 0, "a")
	for _, limits := range [][2]int{{5, 3}, {3, 5}} {
		name := fmt.Sprint("from-", limits[0], "-to-", limits[1])
		ann := s.sharer(s.eagerGroup(name, fmt.Sprint("share.delivery.count.limit=", limits[0])), "ann", orders, 1)
		for attempt := 1; attempt <= limits[1]; attempt++ {
			if attempt == 3 {
				ann.reconfigure(fmt.Sprint("share.delivery.count.limit=", limits[1]))
			}
			ann.settle(ackRelease, ann.take(name, 1))
		}
		ann.takeRest(name + ": after the last attempt")
	}

	s.fill(orders, 0, jobNames("", 149)...)
	bob := s.sharer(s.eagerGroup("locks", "share.partition.max.record.locks=100"), "bob", orders, 1)
	bob.isStrict = true
	bob.take("up to the limit", 100)
	bob.reconfigure("share.partition.max.record.locks=200")
	bob.take("with a higher limit", 50)
	bob.compare("a renewal with a changed lock", edited(bob.acknowledge(acks(0, 0, ackRenew)), func(r *kmsg.ShareAcknowledgeRequest) {
		r.IsRenewAck = true
	}))
}

func shareChangedIsolationScript(s *side) {
	s.withGeneration(false)
	s.atLeast(kmsg.EndTxn, s.versions[kmsg.EndTxn].most)
	orders, p := s.topic("orders", 1, keepAll), s.transactional("shop", 600_000, false)
	write := func(committed, aborted string) {
		s.try(p.produce(orders, 0, 0, aborted))
		p = s.finish(aborted, p, false)
		s.try(p.produce(orders, 0, 0, committed))
		p = s.finish(committed, p, true)
	}
	strict := s.sharer(s.eagerGroup("billing", "share.isolation.level=read_uncommitted"), "ann", orders, 1)
	lax := s.sharer(s.eagerGroup("audit", "share.isolation.level=read_committed"), "bob", orders, 1)
	write("a", "aborted1")
	write("b", "aborted2")
	strict.settle(ackRelease, strict.take("uncommitted", 4))
	records := lax.take("committed", 2)
	lax.settle(ackReject, records[:1])
	lax.settle(ackRelease, records[1:])
	strict.reconfigure("share.isolation.level=read_committed")
	lax.reconfigure("share.isolation.level=read_uncommitted")
	write("c", "aborted3")
	strict.take("released aborted records stay away", 3)
	strict.takeRest("the rest, committed")
	lax.take("skipped aborted records stay away", 3)
	lax.takeRest("the rest, uncommitted")
}

// letters waits for so many dead letters in a partition, and returns where each comes from and the size of its value.
func (s *side) letters(topic string, partition int32, count int) (texts []string) {
	s.until("the dead letters have come", func() bool {
		request := fetchOf(topic, int64(len(texts)))
		request.Topics[0].Partitions[0].Partition = partition
		fetched := s.try(request).(*kmsg.FetchResponse).Topics[0].Partitions[0]
		found, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: int64(len(texts))}, &fetched, kgo.DefaultDecompressor(), nil)
		for _, r := range found.Records {
			headers := map[string]string{}
			for _, h := range r.Headers {
				headers[strings.TrimPrefix(h.Key, "__dlq.errors.")] = string(h.Value)
			}
			texts = append(texts, fmt.Sprint(headers["partition"], "/", headers["offset"], ":", len(r.Value)))
		}
		return len(texts) >= count
	})
	return slices.Sorted(slices.Values(texts))
}

const takesLetters = "errors.deadletterqueue.group.enable=true"

func (s *side) letterGroup(short, letters string) string {
	return s.eagerGroup(short, "errors.deadletterqueue.topic.name="+letters, "errors.deadletterqueue.copy.record.enable=true")
}

func shareLetterTopicsScript(s *side) {
	orders, letters := s.topic("orders", 3, keepAll), s.topic("letters", 2, keepAll, takesLetters)
	s.fill(orders, 0, jobNames("", 500)...)
	s.fill(orders, 1, "a")
	s.fill(orders, 2, "b")
	ann := s.sharer(s.letterGroup("billing", letters), "ann", orders, 3)
	ann.take("three partitions", 502)
	ann.compare("rejecting all", edited(ann.acknowledge(acks(0, 499, ackReject)), func(r *kmsg.ShareAcknowledgeRequest) {
		for _, partition := range []int32{1, 2} {
			p := ann.acknowledge(acks(0, 0, ackReject)).Topics[0].Partitions[0]
			p.Partition = partition
			r.Topics[0].Partitions = append(r.Topics[0].Partitions, p)
		}
	}))
	s.note("the first partition", kmsg.ShareFetch, s.letters(letters, 0, 501))
	s.note("the second partition", kmsg.ShareFetch, s.letters(letters, 1, 1))

	large, small := s.topic("large", 1, keepAll), s.topic("small", 1, keepAll, takesLetters, "max.message.bytes=10000")
	s.fill(large, 0, slices.Repeat([]string{strings.Repeat("x", 8000)}, 3)...)
	bob := s.sharer(s.letterGroup("audit", small), "bob", large, 1)
	bob.settle(ackReject, bob.take("large records", 3))
	s.note("too large for one batch", kmsg.ShareFetch, s.letters(small, 0, 3))
	s.try(kafka.Produce(large, 0, kafka.Batch(compressedWith(kgo.GzipCompression()), strings.Repeat("y", 20_000))))
	bob.settle(ackReject, bob.take("a larger record", 1))
	s.note("too large for the topic", kmsg.ShareFetch, s.letters(small, 0, 4)[3])
}

// A rejected record doesn't come again, whatever becomes of its dead letter.
func shareNoLettersScript(s *side) {
	orders, letters := s.topic("orders", 1, keepAll), s.topic("letters", 1, keepAll, takesLetters)
	s.fill(orders, 0, "a")
	reject := func(label string, m *sharer) {
		m.settle(ackReject, m.take(label, 1))
		m.awaitLag(label+": at the end", 0)
		m.takeRest(label + ": the rest")
	}
	reject("a missing topic", s.sharer(s.letterGroup("missing", s.name("nil")), "ann", orders, 1))
	reject("an ordinary topic", s.sharer(s.letterGroup("ordinary", s.topic("mails", 1)), "ann", orders, 1))
	ann := s.sharer(s.letterGroup("billing", letters), "ann", orders, 1)
	reject("with a topic", ann)
	s.letters(letters, 0, 1)
	ann.reconfigure("errors.deadletterqueue.topic.name=")
	s.fill(orders, 0, "b")
	reject("without a topic", ann)
	s.note("the letters", kmsg.ShareFetch, s.letters(letters, 0, 1))
}
