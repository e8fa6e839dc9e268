//go:build long

package kafka_test

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/kafkasettings"
	"github.com/hupe1980/rivven-cluster/node/kafka"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

func init() {
	scripts["create-topics"] = createTopicsScript
	scripts["delete-topics"] = deleteTopicsScript
	scripts["create-partitions"] = createPartitionsScript
	scripts["describe-settings"] = describeSettingsScript
	scripts["alter-settings"] = alterSettingsScript
	scripts["default-retention"] = defaultRetentionScript
	scripts["reassignments"] = reassignmentsScript
	scripts["values"] = valuesScript
	scripts["timestamp-settings"] = timestampSettingsScript
	scripts["cluster"] = clusterScript
}

func createTopicsScript(s *side) {
	orders, other := s.name("orders"), s.name("other")
	onlyCheck := func(r *kmsg.CreateTopicsRequest) { r.ValidateOnly = true }
	s.ask("a topic", creationRequest(orders, 2, 1, "retention.ms=3600000", "max.message.bytes=2097152", "compression.type=lz4", "min.insync.replicas=1"))
	s.awaitTopic(orders, 2)
	s.ask("its id", metadataOf(orders))
	s.ask("only a check", edited(creationRequest(other, -1, -1, "segment.ms=5"), onlyCheck))
	s.ask("again, with all else wrong", creationRequest(orders, 0, 5, "unknown=1"))
	s.ask("again, as a check", edited(creationRequest(orders, 1, 1), onlyCheck))
	s.ask("an invalid name", creationRequest("no name", 0, 0, "unknown=1"))
	s.ask("an unknown setting", creationRequest(other, 0, 0, "unknown=1"))
	for _, size := range [][2]int16{{0, 1}, {-2, 1}, {1, 0}, {1, -2}, {1, 2}, {0, 0}, {0, 2}} {
		s.ask(fmt.Sprint("partitions and replicas ", size), creationRequest(other, int32(size[0]), size[1]))
	}
	s.ask("twice", edited(creationRequest(other, 1, 1), func(r *kmsg.CreateTopicsRequest) { r.Topics = slices.Repeat(r.Topics, 2) }))
	s.ask("a null value", edited(creationRequest(other, 1, 1, "retention.ms"), onlyCheck))
	s.ask("contradicting settings", edited(creationRequest(other, 1, 1, "min.compaction.lag.ms=2", "max.compaction.lag.ms=1"), onlyCheck))
	s.ask("tiering without a destination", edited(creationRequest(other, 1, 1, "remote.storage.enable=true"), onlyCheck))
	s.ask("an assignment", edited(creationRequest(other, -1, -1), func(r *kmsg.CreateTopicsRequest) {
		r.Topics[0].ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{1}}}
	}))
	s.topic("a.b", 1)
	s.ask("a similar name", edited(creationRequest(s.name("a_b"), 1, 1), onlyCheck))
}

func deleteTopicsScript(s *side) {
	type named = kmsg.DeleteTopicsRequestTopic
	remove := func(label string, topics ...named) {
		r := &kmsg.DeleteTopicsRequest{TimeoutMillis: 60_000, Topics: topics}
		for _, t := range topics {
			if t.Topic != nil {
				r.TopicNames = append(r.TopicNames, *t.Topic)
			}
		}
		s.ask(label, r)
	}
	orders := s.topic("orders", 1)
	remove("twice", named{Topic: &orders}, named{Topic: &orders})
	remove("known, unknown and invalid names", named{Topic: &orders}, named{Topic: new(s.name("nil"))}, named{Topic: new("no name")})
	remove("again", named{Topic: &orders})
	if s.version(kmsg.DeleteTopics) < 6 {
		return
	}
	other := s.topic("other", 1)
	id := s.ask("the id", metadataOf(other)).(*kmsg.MetadataResponse).Topics[0].TopicID
	remove("neither name nor id", named{})
	remove("both", named{Topic: &other, TopicID: id})
	remove("an id twice", named{TopicID: id}, named{TopicID: id})
	remove("by id", named{TopicID: id})
	remove("by id again", named{TopicID: id})
}

func createPartitionsScript(s *side) {
	type growth = kmsg.CreatePartitionsRequestTopic
	grow := func(topics ...growth) *kmsg.CreatePartitionsRequest {
		return &kmsg.CreatePartitionsRequest{TimeoutMillis: 60_000, Topics: topics}
	}
	orders := s.topic("orders", 2)
	s.ask("only a check", edited(grow(growth{Topic: orders, Count: 5}), func(r *kmsg.CreatePartitionsRequest) { r.ValidateOnly = true }))
	s.ask("twice", grow(growth{Topic: orders, Count: 4}, growth{Topic: orders, Count: 5}))
	s.ask("unknown and invalid names", grow(growth{Topic: s.name("nil"), Count: 2}, growth{Topic: "no name", Count: 2}))
	for count := int32(-1); count <= 3; count++ {
		s.ask(fmt.Sprint(count, " partitions"), grow(growth{Topic: orders, Count: count}))
	}
	s.awaitTopic(orders, 3)
	s.ask("the result", metadataOf(orders))
	s.ask("an assignment", grow(growth{Topic: orders, Count: 4, Assignment: []kmsg.CreatePartitionsRequestTopicAssignment{{Replicas: []int32{1}}}}))
}

func describeSettingsScript(s *side) {
	orders := s.topic("orders", 1, "retention.ms= 03600000", "preallocate=TRUE", "min.cleanable.dirty.ratio=1", "cleanup.policy=delete , delete", "retention.bytes=-1")
	s.ask("all", settingsRequest(orders))
	s.ask("synonyms", edited(settingsRequest(orders), func(r *kmsg.DescribeConfigsRequest) { r.IncludeSynonyms = true }))
	s.ask("documentation", edited(settingsRequest(orders, "flush.ms"), func(r *kmsg.DescribeConfigsRequest) { r.IncludeDocumentation = true }))
	s.ask("some", settingsRequest(orders, "segment.ms", "unknown", "segment.ms"))
	s.ask("an empty list", settingsRequest(orders, []string{}...))
	s.ask("an unknown topic", settingsRequest(s.name("nil")))
	s.ask("an invalid name", settingsRequest("no name"))
	for _, broker := range []string{"1", "", "one"} {
		r := settingsRequest(broker, "auto.create.topics.enable", "message.max.bytes", "log.cleanup.policy")
		r.Resources[0].ResourceType = kmsg.ConfigResourceTypeBroker
		s.ask("the broker "+broker, r)
	}
	s.ask("a group", groupSettingsRequest("any", "share.delivery.count.limit"))
}

// compareSettingsAt waits for the change that has given segment.ms a value, since Kafka's broker hears of it after the answer.
func (s *side) compareSettingsAt(name, segmentMillis string) {
	s.until("the settings have changed", func() bool {
		return *s.try(settingsRequest(name, "segment.ms")).(*kmsg.DescribeConfigsResponse).Resources[0].Configs[0].Value == segmentMillis
	})
	s.ask("the settings at "+segmentMillis, settingsRequest(name))
}

func alterSettingsScript(s *side) {
	const list = "leader.replication.throttled.replicas"
	orders := s.topic("orders", 1, "retention.bytes=5000", "flush.ms=7", "compression.type=uncompressed")
	s.ask("set, delete and append", alterRequest(orders, "segment.ms=1", "retention.ms=10", "retention.bytes", "flush.messages", list+"+=0:1,1:1", "cleanup.policy+=delete"))
	s.compareSettingsAt(orders, "1")
	s.ask("only a check", edited(alterRequest(orders, "flush.ms=8"), func(r *kmsg.IncrementalAlterConfigsRequest) { r.ValidateOnly = true }))
	s.ask("only a check of all", edited(replaceRequest(orders), func(r *kmsg.AlterConfigsRequest) { r.ValidateOnly = true }))
	for _, edits := range [][]string{{"flush.ms=8", "unknown=1"}, {"flush.ms=8", "flush.ms=9"}, {"flush.ms=x"}, {"unknown"}} {
		s.ask(fmt.Sprint("alter ", edits), alterRequest(orders, edits...))
		s.ask(fmt.Sprint("replace ", edits), replaceRequest(orders, edits...))
	}
	s.ask("append to a number", alterRequest(orders, "flush.ms+=1"))
	s.ask("nothing", alterRequest(orders))
	s.ask("a null value", edited(alterRequest(orders, "flush.ms=8"), func(r *kmsg.IncrementalAlterConfigsRequest) { r.Resources[0].Configs[0].Value = nil }))
	s.ask("twice", edited(alterRequest(orders, "flush.ms=8"), func(r *kmsg.IncrementalAlterConfigsRequest) { r.Resources = slices.Repeat(r.Resources, 2) }))
	s.ask("an unknown topic", alterRequest(s.name("nil"), "flush.ms=8"))
	s.ask("an invalid name", replaceRequest("no name", "flush.ms=8"))
	s.ask("subtract", alterRequest(orders, "segment.ms=2", list+"-=0:1,5:5"))
	s.compareSettingsAt(orders, "2")
	s.ask("replace", replaceRequest(orders, "segment.ms=3", "unclean.leader.election.enable=false"))
	s.compareSettingsAt(orders, "3")
	s.ask("a broker", edited(alterRequest("1", "message.max.bytes=5000"), func(r *kmsg.IncrementalAlterConfigsRequest) {
		r.Resources[0].ResourceType, r.ValidateOnly = kmsg.ConfigResourceTypeBroker, true
	}))
}

// defaultRetentionScript needs a default of seven days on both servers.
func defaultRetentionScript(s *side) {
	orders := s.topic("orders", 1)
	s.ask("inherited", edited(settingsRequest(orders, "retention.ms"), func(r *kmsg.DescribeConfigsRequest) { r.IncludeSynonyms = true }))
	s.ask("the same value, but given", settingsRequest(s.topic("given", 1, "retention.ms=604800000"), "retention.ms"))
	s.ask("a purge", alterRequest(orders, "segment.ms=1", "retention.ms=1000"))
	s.compareSettingsAt(orders, "1")
	s.ask("the end of the purge", alterRequest(orders, "segment.ms=2", "retention.ms"))
	s.compareSettingsAt(orders, "2")
}

func reassignmentsScript(s *side) {
	orders := s.topic("orders", 1)
	s.ask("all moves", &kmsg.ListPartitionReassignmentsRequest{TimeoutMillis: 60_000})
	s.ask("some moves", &kmsg.ListPartitionReassignmentsRequest{TimeoutMillis: 60_000, Topics: []kmsg.ListPartitionReassignmentsRequestTopic{
		{Topic: orders, Partitions: []int32{0, 7}}, {Topic: s.name("nil"), Partitions: []int32{0}},
	}})
	s.ask("a change", reassignmentOf(orders, 1))
}

// valuesScript tries the edges of all ranges on each setting.
func valuesScript(s *side) {
	orders := s.topic("orders", 1)
	s.atLeast(kmsg.IncrementalAlterConfigs, 1)
	values := map[kafkasettings.Type][]string{
		kafkasettings.Boolean: {"true", "False", "1"},
		kafkasettings.String:  {"zstd", "ZSTD", "LogAppendTime"},
		kafkasettings.Int:     {"-1", "0", "1", "3", "4", "9", "10", "17", "18", "22", "23", "1048575", "1048576", "2147483647", "2147483648"},
		kafkasettings.Long:    {"-3", "-2", "-1", "0", "1", "9223372036854775807"},
		kafkasettings.Double:  {"-0.1", "0", "1e-2", "1.1"},
		kafkasettings.List:    {"*", "0:1", "0:1,*", "0", "delete", "compact"},
	}
	for _, setting := range kafkasettings.All {
		for _, value := range append(values[setting.Type()], "") {
			r := alterRequest(orders, setting.Name+"="+value)
			r.ValidateOnly = true
			s.ask(setting.Name+"="+value, r)
		}
	}
}

func timestampSettingsScript(s *side) {
	s.atLeast(kmsg.Produce, 12)
	s.atLeast(kmsg.Fetch, 12)
	const before, after = "message.timestamp.before.max.ms=3600000", "message.timestamp.after.max.ms=60000"
	for _, sort := range []string{"LogAppendTime", "CreateTime"} {
		name := s.topic(sort, 1, "message.timestamp.type="+sort, before, after)
		for _, shift := range []time.Duration{-2 * time.Hour, 0, 10 * time.Minute} {
			s.produce(fmt.Sprint(sort, " ", shift), name, 0, kafka.BatchOf(nil, topiclog.Event{Key: []byte("k"), ProducedAt: time.Now().Add(shift)}))
		}
		s.ask(sort, fetchOf(name, 0))
	}
}

func clusterScript(s *side) {
	for endpoint := range int8(3) {
		s.ask(fmt.Sprint("endpoint ", endpoint), &kmsg.DescribeClusterRequest{EndpointType: endpoint})
	}
	s.ask("operations", &kmsg.DescribeClusterRequest{EndpointType: 1, IncludeClusterAuthorizedOperations: true, IncludeFencedBrokers: true})
	orders := s.topic("orders", 2)
	s.until("the disk and both replicas are measured", func() bool {
		both := []kmsg.DescribeLogDirsRequestTopic{{Topic: orders, Partitions: []int32{0, 1}}}
		dir := s.try(&kmsg.DescribeLogDirsRequest{Topics: both}).(*kmsg.DescribeLogDirsResponse).Dirs[0]
		return dir.TotalBytes > 0 && len(dir.Topics) == 1 && len(dir.Topics[0].Partitions) == 2
	})
	s.ask("all folders", &kmsg.DescribeLogDirsRequest{})
	s.ask("no topics", &kmsg.DescribeLogDirsRequest{Topics: []kmsg.DescribeLogDirsRequestTopic{}})
	s.ask("some partitions", &kmsg.DescribeLogDirsRequest{Topics: []kmsg.DescribeLogDirsRequestTopic{
		{Topic: orders, Partitions: []int32{1, 2}}, {Topic: s.name("nil"), Partitions: []int32{0}},
	}})
}
