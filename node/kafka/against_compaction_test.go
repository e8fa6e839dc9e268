//go:build long

package kafka_test

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node/kafka"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

func init() {
	scripts["compacted-settings"] = compactedSettingsScript
	scripts["compacted-records"] = compactedRecordsScript
}

func compactedSettingsScript(s *side) {
	onlyCheck := func(r *kmsg.IncrementalAlterConfigsRequest) { r.ValidateOnly = true }
	table := s.topic("table", 1, "retention.ms=5000", "cleanup.policy=compact", "min.compaction.lag.ms=1500", "delete.retention.ms=0", "segment.ms=1")
	s.compareSettingsAt(table, "1")
	s.ask("a maximum below the minimum", alterRequest(table, "max.compaction.lag.ms=1499"))
	s.ask("other times", alterRequest(table, "segment.ms=2", "retention.bytes=1", "min.compaction.lag.ms",
		"max.compaction.lag.ms=9223372036854775807", "delete.retention.ms=9223372036854775807"))
	s.compareSettingsAt(table, "2")
	s.ask("replace all settings", replaceRequest(table, "segment.ms=3", "retention.ms=1", "max.compaction.lag.ms=7", "cleanup.policy=compact"))
	s.compareSettingsAt(table, "3")
	for _, edit := range []string{"cleanup.policy=delete", "cleanup.policy"} {
		s.ask("another policy by "+edit, edited(alterRequest(table, edit), onlyCheck))
	}
	s.ask("add a retention", alterRequest(table, "segment.ms=5", "cleanup.policy+=delete"))
	s.compareSettingsAt(table, "5")
	s.ask("take it away again", alterRequest(table, "segment.ms=6", "cleanup.policy-=delete"))
	s.compareSettingsAt(table, "6")
	s.compareSettingsAt(s.topic("erased", 1, "cleanup.policy=compact,delete", "max.compaction.lag.ms=60000", "retention.ms=5000", "segment.ms=7"), "7")
	windows := s.topic("windows", 1, "cleanup.policy=compact,delete", "retention.ms=5000", "segment.ms=4")
	s.compareSettingsAt(windows, "4")
	s.ask("only a retention", edited(alterRequest(windows, "cleanup.policy=delete"), onlyCheck))
	s.ask("a maximum lag with a retention", edited(alterRequest(windows, "max.compaction.lag.ms=7"), onlyCheck))
}

// compactedRecordsScript ends before either server cleans, because they do that at different times.
func compactedRecordsScript(s *side) {
	value := topiclog.Event{Key: []byte("k"), Data: []byte("v"), ProducedAt: time.UnixMilli(5000)}
	tombstone := topiclog.Event{Key: []byte{}, ProducedAt: time.UnixMilli(6000)}
	for i, policy := range []string{"compact", "compact,delete"} {
		name := s.topic(fmt.Sprint("table", i), 1, keepAll, "cleanup.policy="+policy)
		s.produce(policy+" with a value and a tombstone", name, 0, kafka.BatchOf(nil, value, tombstone))
		s.produce(policy+" without a key", name, 0, kafka.Batch(nil, "a"))
		s.produce(policy+" and gzip without a key", name, 0, kafka.Batch(compressedWith(kgo.GzipCompression()), "a"))
		for _, offset := range []int64{0, 2, 3} {
			s.ask(fmt.Sprint(policy, " from ", offset), fetchOf(name, offset))
		}
		s.ask(policy+" by time", listOffsetsOf(name, 5001, 0))
		s.ask(policy+" and a trim", deleteRecordsOf(name, 0, 2))
	}
}
