//go:build long

package kafka_test

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node/kafka"
)

func init() {
	scripts["topic-codecs"] = topicCodecsScript
	scripts["seeking"] = seekingScript
	scripts["large-batches"] = largeBatchesScript
}

func topicCodecsScript(s *side) {
	s.atLeast(kmsg.Produce, 7)
	s.atLeast(kmsg.Fetch, 10)
	for _, codec := range []string{"uncompressed", "lz4"} {
		orders := s.topic(codec, 1, keepAll, "compression.type="+codec)
		s.produce("a plain batch for "+codec, orders, 0, kafka.Batch(nil, "a", "b"))
		s.produce("gzip for "+codec, orders, 0, kafka.Batch(compressedWith(kgo.GzipCompression()), "c", "d"))
		s.ask("the records of "+codec, fetchOf(orders, 0))
	}
}

func seekingScript(s *side) {
	orders := s.topic("orders", 2, keepAll)
	for _, times := range [][]int64{{5000, 2000}, {1000}, {6000, 9000, 7000, 9000}, {9000, 3000}} {
		s.try(kafka.Produce(orders, 0, kafka.BatchOf(compressedWith(kgo.Lz4Compression()), eventsAt(times...)...)))
	}
	for _, millis := range []int64{0, 2000, 5001, 6500, 9000, 9001, -3} {
		s.ask(fmt.Sprint("at ", millis), listOffsetsOf(orders, millis, 0, 1))
	}
}

func largeBatchesScript(s *side) {
	orders := s.topic("orders", 1, keepAll)
	values, zip := slices.Repeat([]string{strings.Repeat("x", 300)}, 5000), compressedWith(kgo.GzipCompression())
	for i := range 2 {
		s.produce(fmt.Sprint("batch ", i), orders, 0, kafka.Batch(zip, values...))
	}
	s.ask("the end", listOffsetsOf(orders, -1, 0))
	s.produce("an idempotent producer", orders, 0, kafka.Batch(func(b *kmsg.RecordBatch) { zip(b); from(7, 0)(b) }, values...))
	if s.age > 0 { // the rest takes a while, and doesn't depend on the versions
		return
	}
	large := s.topic("large", 1, keepAll, tenMiB)
	s.produce("a plain record of 3 MB", large, 0, kafka.Batch(nil, strings.Repeat("x", 3_000_000)))
	s.produce("a record of 2 MB that compresses well", large, 0, kafka.Batch(zip, strings.Repeat("y", 2_000_000)))
	s.ask("the first record", fetchOf(large, 0))
	s.ask("the second record", fetchOf(large, 1))
	many := slices.Repeat(values, 10)
	s.produce("16 MB of an idempotent producer", orders, 0, kafka.Batch(func(b *kmsg.RecordBatch) { zip(b); from(8, 0)(b) }, many...))
	s.ask("the end after that", listOffsetsOf(orders, -1, 0))
	s.produce("3 MB without the setting", orders, 0, kafka.Batch(nil, strings.Repeat("x", 3_000_000)))
	limited := s.topic("limited", 1, keepAll, tenMiB, "max.decompressed.message.bytes=1500000")
	s.produce("a compressed record above the topic's limit", limited, 0, kafka.Batch(zip, strings.Repeat("y", 2_000_000)))
	s.produce("a plain record above it", limited, 0, kafka.Batch(nil, strings.Repeat("y", 2_000_000)))
	s.produce("beyond our limits as sent", large, 0, kafka.Batch(nil, strings.Repeat("x", 5_000_000)))
	s.produce("beyond our limits before compression", s.topic("huge", 1, keepAll), 0, kafka.Batch(zip, slices.Repeat(values, 12)...))
}
