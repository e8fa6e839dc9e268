// Command sarama is a producer or a group's consumer for the tests of Kafka's clients. It has a module of its own, so that the
// product doesn't depend on sarama. kafka_clients_linux_test.go describes its arguments, its input and its output.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"sync"

	"github.com/IBM/sarama"
)

func main() {
	role, brokers, topic := os.Args[1], strings.Split(os.Args[2], ","), os.Args[3]
	sarama.Logger = log.Default()
	config := sarama.NewConfig()
	switch role {
	case "consume":
		consume(brokers, topic, topic, config)
	case "consume-committed":
		config.Consumer.IsolationLevel = sarama.ReadCommitted
		consume(brokers, "committed-"+topic, topic, config)
	case "produce-idempotent":
		makeIdempotent(config)
		produce(brokers, topic, config)
	case "transact":
		makeIdempotent(config)
		transact(brokers, topic, config)
	default:
		produce(brokers, topic, config)
	}
}

func makeIdempotent(config *sarama.Config) {
	// sarama refuses idempotence without the other two settings.
	config.Producer.Idempotent = true
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Net.MaxOpenRequests = 1
}

func transact(brokers []string, topic string, config *sarama.Config) {
	must := func(err error) {
		if err != nil {
			log.Fatal(err)
		}
	}
	config.Producer.Transaction.ID = topic
	config.Producer.Return.Successes = true
	config.Producer.Partitioner = sarama.NewManualPartitioner
	producer, err := sarama.NewSyncProducer(brokers, config)
	must(err)
	lines := bufio.NewScanner(os.Stdin)
	for number := int64(1); lines.Scan(); number++ {
		end, value, _ := strings.Cut(lines.Text(), ":")
		must(producer.BeginTxn())
		for partition := range int32(3) {
			_, _, err := producer.SendMessage(&sarama.ProducerMessage{Topic: topic, Partition: partition, Value: sarama.StringEncoder(value)})
			must(err)
		}
		must(producer.AddOffsetsToTxn(map[string][]*sarama.PartitionOffsetMetadata{topic: {{Offset: number, LeaderEpoch: -1}}}, topic))
		if end == "commit" {
			must(producer.CommitTxn())
		} else {
			must(producer.AbortTxn())
		}
	}
	must(producer.Close())
}

func produce(brokers []string, topic string, config *sarama.Config) {
	config.Producer.Return.Successes = true
	producer, err := sarama.NewAsyncProducer(brokers, config)
	if err != nil {
		log.Fatal(err)
	}
	var reporting sync.WaitGroup
	reporting.Go(func() {
		for m := range producer.Successes() {
			fmt.Println("ok", m.Value, m.Partition, m.Offset)
		}
	})
	reporting.Go(func() {
		for failure := range producer.Errors() {
			fmt.Println("failed", failure.Msg.Value, failure.Err)
		}
	})
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		key, value, _ := strings.Cut(lines.Text(), ":")
		producer.Input() <- &sarama.ProducerMessage{Topic: topic, Key: sarama.StringEncoder(key), Value: sarama.StringEncoder(value)}
	}
	producer.AsyncClose()
	reporting.Wait()
}

func consume(brokers []string, groupID, topic string, config *sarama.Config) {
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	group, err := sarama.NewConsumerGroup(brokers, groupID, config)
	if err != nil {
		log.Fatal(err)
	}
	for { // Consume returns at each rebalance
		if err := group.Consume(context.Background(), []string{topic}, printer{}); err != nil {
			log.Print(err)
		}
	}
}

type printer struct{}

func (printer) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (printer) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (printer) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for m := range claim.Messages() {
		fmt.Println(string(m.Value), m.Partition, m.Offset)
		session.MarkMessage(m, "")
	}
	return nil
}
