// Command franzcopier copies a topic in transactions with franz-go. kafka_transactions_linux_test.go describes its arguments
// and its output.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	protocol, brokers, topic := os.Args[1], strings.Split(os.Args[2], ","), os.Args[3]
	options := []kgo.Opt{
		kgo.SeedBrokers(brokers...), kgo.WithLogger(kgo.BasicLogger(os.Stderr, kgo.LogLevelWarn, nil)),
		kgo.ConsumerGroup(topic), kgo.InstanceID(topic), kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.TransactionalID(topic), kgo.DefaultProduceTopic(topic + "-copy"), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.FetchMaxWait(500 * time.Millisecond), // as the other clients do
	}
	if protocol == "consumer" {
		options = append(options, kgo.ServerSideBalancer())
	}
	for {
		fmt.Println("failed", copyRecords(context.Background(), options))
	}
}

func copyRecords(ctx context.Context, options []kgo.Opt) error {
	session, err := kgo.NewGroupTransactSession(options...)
	if err != nil {
		log.Fatal(err)
	}
	defer session.Close()
	// This aborts the predecessor's transaction, whose offsets would keep the consumer waiting until it times out.
	if _, _, err := session.Client().ProducerID(ctx); err != nil {
		return err
	}
	for count := 1; ; count++ {
		var records []*kgo.Record
		for len(records) == 0 {
			fetches := session.PollFetches(ctx)
			fetches.EachError(func(_ string, partition int32, err error) { log.Println(partition, err) })
			fetches.EachRecord(func(r *kgo.Record) { records = append(records, &kgo.Record{Partition: r.Partition, Value: r.Value}) })
		}
		if err := session.Begin(); err != nil {
			return err
		}
		if err := session.ProduceSync(ctx, records...).FirstErr(); err != nil {
			return err
		}
		fmt.Println("open")
		time.Sleep(100 * time.Millisecond)
		if _, err := session.End(ctx, count%5 != 0); err != nil {
			return err
		}
	}
}
