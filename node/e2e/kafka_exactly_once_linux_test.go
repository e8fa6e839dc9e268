//go:build long

package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// These tests kill a node under the exactly-once modes of Streams and Connect, and then the program itself.

// steadily does some work ten times a second, and counts the rounds. stop returns their final number.
func (k kafkaHost) steadily(work func(round int)) (rounds *atomic.Int64, stop func() int) {
	rounds = &atomic.Int64{}
	ctx, cancel := context.WithCancel(k.t.Context())
	var working sync.WaitGroup
	working.Go(func() {
		for tick := time.Tick(100 * time.Millisecond); ctx.Err() == nil; <-tick {
			work(int(rounds.Load()))
			rounds.Add(1)
		}
	})
	k.t.Cleanup(working.Wait)
	return rounds, func() int {
		cancel()
		working.Wait()
		return int(rounds.Load())
	}
}

// awaitExactly waits for so many committed records. One that is wrong fails the test at once, because it can't become right.
func (k kafkaHost) awaitExactly(topic, format string, count int, check func(lines []string) error) {
	k.t.Helper()
	began := time.Now()
	k.awaitRecords(topic, format, func(lines []string) error {
		k.must(check(lines))
		if len(lines) < count {
			return fmt.Errorf("there are %d of %d", len(lines), count)
		}
		return nil
	})
	k.t.Logf("%s has %d records after %.1f s", topic, count, time.Since(began).Seconds())
}

// awaitOpenTransaction waits until a transaction has stored records in the first partition of a topic.
func (k kafkaHost) awaitOpenTransaction(topic string) {
	k.t.Helper()
	k.awaitEnds("an open transaction in "+topic, topic, func(stable, stored int64) bool { return stable < stored })
}

// awaitEnds waits for a relation between the stable and the stored end of a topic's first partition.
func (k kafkaHost) awaitEnds(what, topic string, holds func(stable, stored int64) bool) {
	k.t.Helper()
	client := k.clientOfAll()
	end := func(ctx context.Context, isolation int8) int64 {
		request := kmsg.ListOffsetsRequest{ReplicaID: -1, IsolationLevel: isolation, Topics: []kmsg.ListOffsetsRequestTopic{
			{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: -1}}},
		}}
		answer, err := request.RequestWith(ctx, client)
		if err != nil {
			return -1
		}
		return answer.Topics[0].Partitions[0].Offset
	}
	k.until(what, patience, func(ctx context.Context) error {
		stored := end(ctx, 0)
		if stable := end(ctx, 1); min(stable, stored) < 0 || !holds(stable, stored) {
			return fmt.Errorf("the end is %d, and the stable end %d", stored, stable)
		}
		return nil
	})
}

// throughKillsInTransactions kills the ledger's leader and then the program, each while a transaction is open.
func (k kafkaHost) throughKillsInTransactions(output string, start func() kafkaProcess, awaitResult func()) {
	k.t.Helper()
	program := start()
	awaitResult()
	leader := k.ledgerLeader()
	k.awaitOpenTransaction(output)
	leader.kill()
	awaitResult()
	awaitResult() // these records were all written without the node
	k.startAndWait(leader)
	k.awaitOpenTransaction(output)
	program.kill()
	start()
	awaitResult()
}

// freezeBeyondTimeout stops a program in a transaction, as a long pause of its machine would, until that has timed out.
func (k kafkaHost) freezeBeyondTimeout(program kafkaProcess, output string) {
	k.t.Helper()
	k.awaitOpenTransaction(output)
	k.must(program.process.Signal(syscall.SIGSTOP))
	k.awaitEnds("the end of the transaction", output, func(stable, stored int64) bool { return stable >= stored })
	k.must(program.process.Signal(syscall.SIGCONT))
}

// Each word's counts must be 1, 2, 3 and so on. They pass a topic for repartitioning, a store and its changelog.
func TestKafkaProgramStreamsExactlyOnce(t *testing.T) {
	t.Parallel()
	const words = 20
	java := javaWith(t, "KAFKA_STREAMS_LIBS")
	k := startKafkaHost(t, "")
	k.createTopics("words", "counts")
	producer := k.clientOfAll(kgo.DefaultProduceTopic("words"))
	rounds, stop := k.steadily(func(int) {
		for i := range words {
			producer.Produce(t.Context(), &kgo.Record{Key: fmt.Append(nil, i), Value: fmt.Append(nil, "word", i)}, nil)
		}
	})
	awaitCounts := func() {
		k.awaitExactly("counts", "%k %s", words*int(rounds.Load()), func(lines []string) error {
			counts := map[string]int{}
			for _, line := range lines {
				word, count, _ := strings.Cut(line, " ")
				counts[word]++
				if count != fmt.Sprint(counts[word]) || int64(counts[word]) > rounds.Load()+1 {
					return fmt.Errorf("result %d for %s is %s, after %d rounds", counts[word], word, count, rounds.Load())
				}
			}
			return nil
		})
	}
	folder := t.TempDir()
	var app kafkaProcess
	k.throughKillsInTransactions("counts", func() kafkaProcess {
		// With an instance id, the successor needn't wait for the old session. The interval keeps transactions open for the kills.
		app = k.launchProcess(java, "testdata/WordCount.java", k.brokers, folder,
			"processing.guarantee=exactly_once_v2", "group.instance.id=only", "commit.interval.ms=500")
		return app
	}, awaitCounts)
	k.freezeBeyondTimeout(app, "counts")
	awaitCounts()
	total := stop()
	awaitCounts()
	if got := slices.Concat(new(k.valuesOf("counts", "read_committed"))[:]...); len(got) != words*total {
		t.Errorf("%d words have %d results", words*total, len(got))
	}
	k.noPanics()
}

// The worker copies a growing file into a topic, which must have each line once and in order.
func TestKafkaProgramConnectExactlyOnce(t *testing.T) {
	t.Parallel()
	const perRound = 10
	java := javaWith(t, "KAFKA_CONNECT_LIBS")
	k := startKafkaHost(t, "")
	k.command(k.members[0], "topics", "create", "lines", "--partitions", "1")
	in, err := os.Create(filepath.Join(k.dir, "in"))
	k.must(err)
	t.Cleanup(func() { in.Close() })
	rounds, stop := k.steadily(func(round int) {
		for i := range perRound {
			fmt.Fprintln(in, round*perRound+i)
		}
	})
	awaitLines := func() {
		k.awaitExactly("lines", "%s", perRound*int(rounds.Load()), func(lines []string) error {
			for i, line := range lines {
				if line != fmt.Sprint(i) {
					return fmt.Errorf("record %d has the line %s", i, line)
				}
			}
			return nil
		})
	}
	file, api := k.configureWorker()
	// By default, the tasks of a worker that has died wait five minutes for its return.
	writeFile(t, file, []byte(textOf(t, file)+"exactly.once.source.support=enabled\nscheduled.rebalance.max.delay.ms=0\n"))
	k.throughKillsInTransactions("lines", func() kafkaProcess {
		worker := k.launchProcess(java, workerClass, file)
		k.putConnector(api, "source", map[string]string{
			"connector.class": "FileStreamSource", "file": in.Name(), "topic": "lines", "exactly.once.support": "required",
			"value.converter":      "org.apache.kafka.connect.storage.StringConverter",
			"transaction.boundary": "interval", "transaction.boundary.interval.ms": "1500",
		})
		return worker
	}, awaitLines)
	stop()
	awaitLines()
	k.noPanics()
}
