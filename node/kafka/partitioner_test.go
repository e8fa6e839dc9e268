//go:build long

package kafka_test

import (
	"math/rand/v2"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// A key must have one partition, whether a Go app or a Kafka client produces it.
func TestMurmur2AgreesWithFranzGo(t *testing.T) {
	const partitions = 23
	c := startCluster(t, nil)
	c.create("orders", partitions)
	ours := topiclog.NewClient(c.nodes[0]).ProducerWithHash("orders", topiclog.Murmur2)
	c.until("the node knows the topic", func() bool {
		_, err := ours.PartitionFor(nil)
		return err == nil
	})
	theirs := kgo.StickyKeyPartitioner(nil).ForTopic("orders")
	random := rand.NewChaCha8([32]byte{})
	for i := range 10_000 {
		key := make([]byte, i%67)
		random.Read(key)
		got, err := ours.PartitionFor(key)
		must(t, err)
		if want := theirs.Partition(&kgo.Record{Key: key}, partitions); int(got) != want {
			t.Fatalf("key %x has partition %d, and %d in franz-go", key, got, want)
		}
	}
}
