package node_test

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/hupe1980/rivven-cluster/node/internal/access/localsecret"
	_ "github.com/hupe1980/rivven-cluster/node/kafka"
)

// The tests of package kafka that need a node are long ones, so this one keeps the protocol among the quick tests.
func TestKafkasClientsStoreAndFetchRecords(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 1)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	cfg := f.config(0)
	cfg.Kafka.Bind, cfg.Kafka.CreatePartitions, cfg.Partitioning.ReplicationFactor = "127.0.0.1:0", 1, 1
	n, err := f.tryStart(cfg)
	if err != nil {
		t.Fatal(err)
	}
	if err := n.WaitReady(ctx); err != nil {
		t.Fatal(err)
	}
	secrets, err := localsecret.Open(cfg.DataDir) // only Linux names the user of a connection
	if err != nil {
		t.Fatal(err)
	}
	connect := func(options ...kgo.Opt) *kgo.Client {
		options = append(options, kgo.SASL(plain.Auth{User: "any", Pass: secrets.Lasting}.AsMechanism()))
		client, err := kgo.NewClient(append(options, kgo.SeedBrokers(n.KafkaAddress()), kgo.MetadataMinAge(50*time.Millisecond))...)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(client.Close)
		return client
	}
	idempotent := connect(kgo.AllowAutoTopicCreation(), kgo.ProducerBatchMaxBytes(4<<20))
	sent := []struct {
		producer *kgo.Client
		value    string
	}{{idempotent, "tea"}, {idempotent, string(make([]byte, 2<<20))}, {connect(kgo.DisableIdempotentWrite()), "milk"}}
	for i, s := range sent {
		r, err := s.producer.ProduceSync(ctx, &kgo.Record{Topic: "orders", Key: []byte("anna"), Value: []byte(s.value)}).First()
		if err != nil || r.Offset != int64(i) {
			t.Fatalf("record %d gets the offset %d: %v", i, r.Offset, err)
		}
	}
	consumer := connect(kgo.ConsumeTopics("orders"))
	for i, s := range sent {
		fetches := consumer.PollRecords(ctx, 1)
		if got := fetches.Records(); len(got) != 1 || string(got[0].Key) != "anna" || string(got[0].Value) != s.value {
			t.Fatalf("record %d doesn't come back: %v", i, fetches.Err())
		}
	}
}
