//go:build long

package e2e

import (
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/fortests/freeport"
	"github.com/hupe1980/rivven-cluster/node/client"
)

var backfillMegabytes = flag.Int64("e2e.backfill", 2000, "the size of the partition in TestSeekReadsLittle, in MB")

// newStockKafka prepares nodes of rivven-node, and names the first to Kafka's clients.
func newStockKafka(t testing.TB, count int) recordedKafka {
	c, ports := newAppCluster(t, count), freeport.Ports(t, count)
	c.programs.app = ""
	for i, m := range c.members {
		m.moreYAML = fmt.Sprintf("  kafka:\n    bind_address: 127.0.0.1:%d\n", ports[i])
	}
	return recordedKafka{c, fmt.Sprint("127.0.0.1:", ports[0])}
}

func (k recordedKafka) startAndWait(members ...*member) {
	k.start(members...)
	k.ready(members...)
	k.wait(k.members[0], len(k.members))
}

// wipeAll stops the nodes, and leaves them only their certificates.
func (k recordedKafka) wipeAll() {
	for _, m := range k.members {
		m.kill()
		k.must(os.RemoveAll(m.dataDir()))
		k.certify(k.ca, uint64(m.id), m.dataDir())
	}
}

func (k recordedKafka) restoreAll(backup string) {
	first := k.members[0]
	k.command(first, "backup", "restore", backup, "--config", first.config)
	for _, m := range k.members {
		k.start(m)
		k.ready(m)
	}
	k.until("the restored log has a leader", patience, func(ctx context.Context) error {
		out, _ := k.try(first, "topics", "elect", "--all", "--accept-loss") // it fails until all nodes have answered
		topic, err := k.api.Topic(ctx, recordedKafkaTopic)
		if err == nil && slices.ContainsFunc(topic.Partitions, func(p client.Partition) bool { return p.Leader == 0 }) {
			return errors.New(string(out))
		}
		return err
	})
	k.wait(first, len(k.members))
}

func TestSeekReadsLittle(t *testing.T) {
	k := newStockKafka(t, 3)
	first, count := k.members[0], *backfillMegabytes*1000
	k.startAndWait(k.members...)
	k.command(first, "topics", "create", recordedKafkaTopic, "--partitions", "1", "--replication-factor", "1", "--set", "log.compression=producer", "--set", "log.backup=true")
	timeAt := func(offset int64) int64 { return 1_600_000_000_000 + offset*1000 - offset%2*3_600_000 } // every other record is an hour late
	producer := k.client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	for offset := range count {
		value := make([]byte, 1000)
		rand.Read(value)
		producer.Produce(t.Context(), &kgo.Record{Topic: recordedKafkaTopic, Value: value, Timestamp: time.UnixMilli(timeAt(offset))}, nil)
	}
	k.must(producer.Flush(t.Context()))
	seek := func(when string) {
		for _, s := range [][2]int64{{timeAt(count/10*9) - 1, count / 10 * 9}, {-3, count - 2}, {timeAt(count), -1}} {
			before := k.bytesRead()
			got := k.offsetAt(s[0])
			read := k.bytesRead() - before
			t.Logf("%s, the seek to offset %d reads %.1f MB", when, s[1], float64(read)/1e6)
			if got != s[1] || read > count*1000/10 {
				t.Errorf("it finds offset %d in a log of %d MB", got, *backfillMegabytes)
			}
		}
	}
	seek("at first")

	for _, m := range k.members {
		m.kill()
	}
	k.startAndWait(k.members...)
	seek("after a restart")

	topic, err := k.api.Topic(t.Context(), recordedKafkaTopic)
	k.must(err)
	target := topic.Partitions[0].Leader%3 + 1
	k.command(first, "topics", "reassign", recordedKafkaTopic, "0", "--to", fmt.Sprint(target))
	k.until("the move ends", 3*patience, func(ctx context.Context) error {
		topic, err := k.api.Topic(ctx, recordedKafkaTopic)
		if err == nil && !slices.Equal(topic.Partitions[0].Replicas, []uint64{target}) {
			return fmt.Errorf("the partition is %+v", topic.Partitions[0])
		}
		return err
	})
	seek("after a move")

	backup := filepath.Join(t.TempDir(), "backup")
	k.command(first, "backup", "save", backup)
	k.wipeAll()
	k.restoreAll(backup)
	seek("after a restore")
}

// bytesRead counts what all nodes have read from their files.
func (k recordedKafka) bytesRead() (sum int64) {
	for _, m := range k.members {
		var bytes int64
		_, err := fmt.Sscanf(textOf(k.t.(*testing.T), fmt.Sprintf("/proc/%d/io", m.process.Process.Pid)), "rchar: %d", &bytes)
		k.must(err)
		sum += bytes
	}
	return sum
}

func (k recordedKafka) offsetAt(millis int64) int64 {
	asked := kmsg.ListOffsetsRequestTopic{Topic: recordedKafkaTopic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: millis}}}
	answer, err := (&kmsg.ListOffsetsRequest{ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{asked}}).RequestWith(k.t.Context(), k.client())
	k.must(err)
	k.must(kerr.ErrorForCode(answer.Topics[0].Partitions[0].ErrorCode))
	return answer.Topics[0].Partitions[0].Offset
}
