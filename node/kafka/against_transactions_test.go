//go:build long

package kafka_test

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node/kafka"
)

// Kafka's markers take offsets, so most of these scripts write to each partition in only one transaction.
func init() {
	scripts["transactional-ids"] = transactionalIDsScript
	scripts["transaction-tools"] = transactionToolsScript
	scripts["isolation"] = isolationScript
	scripts["announced"] = announcedScript
	for name, run := range map[string]func(*side, bool){
		"endings": endingsScript, "fencing": fencingScript, "timeouts": timeoutsScript, "sent-offsets": sentOffsetsScript, "sent-by-members": sentByMembersScript,
	} {
		scripts[name+"-old"] = func(s *side) { run(s.withGeneration(true), true) }
		scripts[name+"-new"] = func(s *side) { run(s.withGeneration(false), false) }
	}
}

// withGeneration keeps a script to the requests from before KIP-890, or to those after it. It also leaves out the old versions of
// requests that have scripts of their own.
func (s *side) withGeneration(isOld bool) *side {
	for key, first := range map[kmsg.Key]int16{kmsg.Produce: 12, kmsg.TxnOffsetCommit: 5, kmsg.EndTxn: 5} {
		if isOld {
			s.versions[key] = versionRange{s.versions[key].least, first - 1}
		} else {
			s.atLeast(key, first)
		}
	}
	s.atLeast(kmsg.Produce, 10)
	for _, key := range []kmsg.Key{kmsg.Fetch, kmsg.ListOffsets, kmsg.OffsetFetch, kmsg.OffsetCommit, kmsg.JoinGroup, kmsg.SyncGroup, kmsg.DeleteGroups} {
		s.atLeast(key, s.versions[key].most)
	}
	if !isOld {
		s.atLeast(kmsg.InitProducerID, 5)
	}
	return s
}

// transactional returns a new run of a producer. Kafka asks for retries while it creates its topic, or aborts a predecessor's transaction.
func (s *side) transactional(short string, timeoutMillis int32, isOld bool) txnProducer {
	var r *kmsg.InitProducerIDResponse
	s.until("the id has a producer", func() bool {
		s.try(&kmsg.FindCoordinatorRequest{CoordinatorType: 1, CoordinatorKeys: []string{s.name(short)}})
		r = s.try(initOf(s.name(short), timeoutMillis)).(*kmsg.InitProducerIDResponse)
		return r.ErrorCode == 0
	})
	return txnProducer{s.name(short), r.ProducerID, r.ProducerEpoch, isOld}
}

// write adds a record to a transaction, which an old producer announces first.
func (s *side) write(label string, p txnProducer, name string, partition int32) {
	if p.isOld {
		s.ask(label, p.addPartitions(name, partition))
	}
	s.ask(label, p.produce(name, partition, 0, label))
}

func (s *side) sendOffsets(label string, p txnProducer, r *kmsg.TxnOffsetCommitRequest) {
	if p.isOld {
		s.ask(label, p.addGroup(r.Group))
	}
	s.ask(label, r)
}

// awaitState waits until Kafka has written the markers.
func (s *side) awaitState(p txnProducer, states string) {
	s.until("the transaction is "+states, func() bool {
		return fitsPattern(states, s.try(describeOf(p.id)).(*kmsg.DescribeTransactionsResponse).TransactionStates[0].State)
	})
}

func (s *side) finish(label string, p txnProducer, commits bool) txnProducer {
	next := p.after(s.ask(label, p.end(commits)))
	s.awaitState(p, "Complete*|Empty|Ongoing")
	return next
}

func transactionalIDsScript(s *side) {
	s.transactional("any", 600_000, true)
	id := s.name("shop")
	s.ask("coordinators", &kmsg.FindCoordinatorRequest{CoordinatorType: 1, CoordinatorKey: id, CoordinatorKeys: []string{id, ""}})
	s.ask("an empty id", initOf("", 1000))
	s.ask("no timeout", initOf(id, 0))
	s.ask("a timeout of two hours", initOf(id, 7_200_000))
	s.ask("a new id", initOf(id, 600_000))
	r := s.ask("the same id", initOf(id, 600_000)).(*kmsg.InitProducerIDResponse)
	p := txnProducer{id: id, producer: r.ProducerID, epoch: r.ProducerEpoch}
	s.atLeast(kmsg.InitProducerID, 3)
	s.ask("a new epoch", p.initAgain())
	s.ask("a new epoch again", p.initAgain())
	s.ask("an older epoch", txnProducer{id: id, producer: p.producer}.initAgain())
	s.ask("another producer", txnProducer{id: id, producer: p.producer + 1<<20, epoch: p.epoch + 1}.initAgain())
	s.ask("an epoch without a producer", txnProducer{id: id, producer: -1}.initAgain())
	s.ask("an unknown id with an epoch", txnProducer{id: s.name("nil"), producer: p.producer, epoch: 7}.initAgain())
	s.ask("a long id", initOf(s.name(strings.Repeat("x", 513)), 1000))
}

func announcedScript(s *side) {
	s.withGeneration(true)
	orders, other, p := s.topic("orders", 2, keepAll), s.topic("other", 1, keepAll), s.transactional("shop", 600_000, true)
	s.ask("a batch without a transaction", p.produce(orders, 0, 0, "a"))
	s.ask("offsets without a transaction", p.offsets(s.name("billing"), orders, 1, 0))
	s.ask("an unknown partition", p.addPartitions(orders, 0, 2))
	s.ask("an unknown topic", p.addPartitions(s.name("nil"), 0))
	s.ask("nothing has begun", describeOf(p.id))
	s.ask("a partition", p.addPartitions(orders, 0))
	s.ask("the partition again", p.addPartitions(orders, 0))
	s.ask("a batch", p.produce(orders, 0, 0, "a"))
	s.ask("the batch again", p.produce(orders, 0, 0, "a"))
	s.ask("a topic that wasn't added", p.produce(other, 0, 0, "b"))
	s.ask("two topics, of which one was added", edited(p.produce(other, 0, 0, "b"), func(r *kmsg.ProduceRequest) {
		r.Topics = append(r.Topics, p.produce(orders, 0, 1, "c").Topics...)
	}))
	s.ask("a partition that wasn't added", p.produce(orders, 1, 0, "d"))
	s.ask("a group that wasn't added", p.offsets(s.name("billing"), orders, 1, 0))
	s.ask("a batch without an id", kafka.Produce(orders, 0, kafka.Batch(p.at(2), "e")))
	s.ask("a batch without the flag", p.produceBatch(orders, 0, kafka.Batch(from(p.producer, 2), "e")))
	s.finish("the end", p, false)
}

func endingsScript(s *side, isOld bool) {
	orders, p := s.topic("orders", 3, keepAll), s.transactional("shop", 600_000, isOld)
	p = s.finish("a commit of nothing", p, true)
	p = s.finish("an abort of nothing", p, false)
	s.write("the first transaction", p, orders, 0)
	next := s.finish("a commit", p, true)
	s.finish("the commit again", p, true)
	s.finish("an abort after the commit", p, false)
	if !isOld {
		s.ask("a batch after the commit", p.produce(orders, 0, 1, "late"))
		s.finish("a commit of nothing after a commit", next, true)
	}
	s.write("the second transaction", next, orders, 1)
	if !isOld {
		s.finish("a delayed commit", p, true)
	}
	s.finish("an abort", next, false)
	s.finish("the abort again", next, false)
	s.finish("a commit after the abort", next, true)
}

// tryAllOf sends each request of a producer that shouldn't get any further.
func (s *side) tryAllOf(label string, p txnProducer, name string) {
	s.ask(label+" produces", p.produce(name, 1, 0, "zombie"))
	if p.isOld {
		s.ask(label+" adds a partition", p.addPartitions(name, 1))
		s.ask(label+" adds a group", p.addGroup(s.name("billing")))
	}
	s.ask(label+" sends offsets", p.offsets(s.name("billing"), name, 1, 0))
	s.ask(label+" commits", p.end(true))
	s.ask(label+" aborts", p.end(false))
}

func fencingScript(s *side, isOld bool) {
	orders, zombie := s.topic("orders", 2, keepAll), s.transactional("shop", 600_000, isOld)
	s.write("an open transaction", zombie, orders, 0)
	p := s.transactional("shop", 600_000, isOld)
	s.tryAllOf("the zombie", zombie, orders)
	s.atLeast(kmsg.InitProducerID, 3)
	s.ask("the zombie wants a new epoch", zombie.initAgain())
	s.tryAllOf("an unknown id", txnProducer{s.name("nil"), p.producer, p.epoch, isOld}, orders)
	s.tryAllOf("another producer", txnProducer{p.id, p.producer + 1<<20, p.epoch, isOld}, orders)
}

func timeoutsScript(s *side, isOld bool) {
	s.atLeast(kmsg.InitProducerID, 3)
	for _, key := range []kmsg.Key{kmsg.AddPartitionsToTxn, kmsg.AddOffsetsToTxn, kmsg.TxnOffsetCommit, kmsg.EndTxn} {
		s.atLeast(key, 1)
	}
	orders := s.topic("orders", 2, keepAll)
	expired := func(short string) txnProducer {
		p := s.transactional(short, 1, isOld)
		if isOld {
			s.try(p.addPartitions(orders, 0))
		} else {
			s.try(p.produce(orders, 0, 0, "a"))
		}
		s.awaitState(p, "CompleteAbort")
		return p
	}
	s.tryAllOf("a slow producer", expired("slow"), orders)
	s.ask("a slow producer wants a new epoch", expired("other").initAgain())
}

func isolationScript(s *side) {
	s.atLeast(kmsg.Produce, 12)
	s.atLeast(kmsg.EndTxn, 5)
	s.atLeast(kmsg.ListOffsets, 2)
	s.atLeast(kmsg.Fetch, 9)
	orders, p := s.topic("orders", 1, keepAll), s.transactional("shop", 600_000, false)
	look := func(label string) {
		s.ask(label+", committed", committedOnly(fetchOf(orders, 0)))
		s.ask(label+", uncommitted", fetchOf(orders, 0))
		s.ask(label+", the stable end", stableOffsetsOf(orders, -1, 0))
		s.ask(label+", the end", listOffsetsOf(orders, -1, 0))
		s.ask(label+", by time", stableOffsetsOf(orders, 0, 0))
	}
	s.write("a", p, orders, 0)
	s.produce("a plain record", orders, 0, kafka.Batch(nil, "b"))
	look("open")
	waiting := s.begin("woken", "test", edited(committedOnly(fetchOf(orders, 0)), func(r *kmsg.FetchRequest) { r.MinBytes, r.MaxWaitMillis = 1, 30_000 }))
	s.ask("open, a short wait", edited(committedOnly(fetchOf(orders, 0)), func(r *kmsg.FetchRequest) { r.MinBytes, r.MaxWaitMillis = 1, 10 }))
	waiting.stillWaits()
	p = s.finish("the commit", p, true)
	waiting.answer()
	look("ended by a commit")
	orders = s.topic("other", 1, keepAll)
	s.write("c", p, orders, 0)
	s.produce("a plain record", orders, 0, kafka.Batch(nil, "d"))
	s.finish("the abort", p, false)
	look("ended by an abort")
}

func sentOffsetsScript(s *side, isOld bool) {
	orders, group, p := s.topic("orders", 3, keepAll), s.name("billing"), s.transactional("shop", 600_000, isOld)
	look := func(label string) {
		s.ask(label, offsetFetchOf(group, orders, 0, 1, 2))
		s.ask(label+", stable", requiringStable(offsetFetchOf(group, orders, 0, 1, 2)))
		s.ask(label+", all stable", requiringStable(allOffsetsOf(group)))
	}
	s.sendOffsets("for a new group", p, p.offsets(group, orders, 5, 0))
	look("open")
	p = s.finish("a commit", p, true)
	look("committed")
	s.sendOffsets("with an unknown partition", p, p.offsets(group, orders, 7, 0, 1, 3))
	s.ask("an unknown topic", p.offsets(group, s.name("nil"), 7, 0))
	s.ask("long metadata", edited(p.offsets(group, orders, 7, 2), func(r *kmsg.TxnOffsetCommitRequest) {
		r.Topics[0].Partitions[0].Metadata = new(strings.Repeat("x", 4097))
	}))
	look("open again")
	p = s.finish("an abort", p, false)
	look("aborted")
	s.sendOffsets("a first offset", p, p.offsets(group, orders, 8, 1))
	s.ask("a later offset", p.offsets(group, orders, 9, 1))
	p = s.finish("another commit", p, true)
	look("committed again")
	other := s.transactional("other", 600_000, isOld)
	s.sendOffsets("before later ones", p, p.offsets(group, orders, 5, 0, 1, 2))
	s.ask("a later plain commit", plainCommitOf(other.offsets(group, orders, 9, 0)))
	s.sendOffsets("of a later transaction", other, other.offsets(group, orders, 7, 1))
	s.finish("the later transaction", other, true)
	s.finish("the earlier transaction", p, true)
	look("overtaken")
	s.ask("the deletion", &kmsg.DeleteGroupsRequest{Groups: []string{group}})
	look("deleted")
}

func sentByMembersScript(s *side, isOld bool) {
	s.atLeast(kmsg.TxnOffsetCommit, 3)
	s.atLeast(kmsg.EndTxn, 3)
	s.atLeast(kmsg.AddOffsetsToTxn, 3)
	orders, p := s.topic("orders", 1, keepAll), s.transactional("shop", 600_000, isOld)
	send := func(label, group, member string, generation int32) {
		s.sendOffsets(label, p, asMember(p.offsets(group, orders, 5, 0), member, generation))
	}
	classic, newer := s.name("classic"), s.name("newer")
	join := &kmsg.JoinGroupRequest{
		Group: classic, SessionTimeoutMillis: 60_000, RebalanceTimeoutMillis: 60_000, InstanceID: new("pod"), ProtocolType: "any",
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "any"}},
	}
	ann := s.try(join).(*kmsg.JoinGroupResponse)
	send("before the assignment", classic, ann.MemberID, ann.Generation)
	send("without a member", classic, "", -1)
	beat := &kmsg.ConsumerGroupHeartbeatRequest{Group: newer, MemberID: "bob", RebalanceTimeoutMillis: 60_000, SubscribedTopicNames: []string{orders}, Topics: []ownedTopic{}}
	bob := s.try(beat).(*kmsg.ConsumerGroupHeartbeatResponse)
	send("a member with an epoch", newer, "bob", bob.MemberEpoch)
	send("without a member in a newer group", newer, "", -1)
	send("a wrong generation", classic, ann.MemberID, ann.Generation+1)
	send("an unknown member", classic, "nil", ann.Generation)
	s.ask("a replaced instance", edited(asMember(p.offsets(classic, orders, 5, 0), "nil", ann.Generation), func(r *kmsg.TxnOffsetCommitRequest) { r.InstanceID = join.InstanceID }))
	send("a wrong epoch", newer, "bob", bob.MemberEpoch+7)
	send("an unknown member in a newer group", newer, "nil", 1)
	send("a member of an unknown group", s.name("nil"), "nil", 1)
	s.finish("a commit after refusals", p, true)
}

func transactionToolsScript(s *side) {
	s.atLeast(kmsg.Produce, 12)
	s.atLeast(kmsg.EndTxn, 5)
	s.atLeast(kmsg.ListOffsets, 7)
	orders, other := s.topic("orders", 2, keepAll), s.topic("other", 1, keepAll)
	idle, done, open := s.transactional("idle", 600_000, false), s.transactional("done", 600_000, false), s.transactional("open", 600_000, false)
	s.write("a", done, other, 0)
	s.finish("a commit", done, true)
	s.produce("a plain record", orders, 0, kafka.Batch(nil, "b"))
	s.write("c", open, orders, 0)
	list := func(label string, edit func(*kmsg.ListTransactionsRequest)) {
		s.ask(label, edited(kmsg.NewPtrListTransactionsRequest(), edit))
	}
	list("all", func(*kmsg.ListTransactionsRequest) {})
	list("by state", func(r *kmsg.ListTransactionsRequest) {
		r.StateFilters = []string{"Ongoing", "Empty", "PrepareAbort", "ongoing"}
	})
	list("by an unknown state", func(r *kmsg.ListTransactionsRequest) { r.StateFilters = []string{"nil"} })
	list("by producer", func(r *kmsg.ListTransactionsRequest) { r.ProducerIDFilters = []int64{done.producer, 1 << 50} })
	list("by duration", func(r *kmsg.ListTransactionsRequest) { r.DurationFilterMillis = 3_600_000 })
	list("by pattern", func(r *kmsg.ListTransactionsRequest) { r.TransactionalIDPattern = new(".*-(open|don)") })
	list("by a bad pattern", func(r *kmsg.ListTransactionsRequest) { r.TransactionalIDPattern = new("(") })
	s.ask("descriptions", describeOf(idle.id, done.id, open.id, s.name("nil"), ""))
	s.ask("open producers", producersOf(orders, 0, 1, 2))
	s.ask("past producers", producersOf(other, 0))
	s.ask("producers of an unknown topic", producersOf(s.name("nil"), 0))
	s.ask("a marker for an unknown topic", open.marker(s.name("nil"), false))
	s.ask("a marker", open.marker(orders, false))
	s.until("the records are stable", func() bool {
		return s.try(stableOffsetsOf(orders, -1, 0)).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].Offset >= 2
	})
	s.ask("a marker that commits", idle.marker(other, true))
}

func plainCommitOf(r *kmsg.TxnOffsetCommitRequest) *kmsg.OffsetCommitRequest {
	t, p := r.Topics[0], r.Topics[0].Partitions[0]
	partitions := []kmsg.OffsetCommitRequestTopicPartition{{Partition: p.Partition, Offset: p.Offset, LeaderEpoch: -1}}
	return &kmsg.OffsetCommitRequest{Group: r.Group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{Topic: t.Topic, Partitions: partitions}}}
}
