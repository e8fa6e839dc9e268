//go:build long

package e2e

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A copier is a program that copies each partition of TOPIC to the same partition of TOPIC-copy, in transactions that include
// its group's offsets. Its arguments are the group's protocol, the brokers and the topic, which also names its group, its
// instance and its transactional id.
//
// Once a transaction's records are stored, it prints "open", and waits 100 ms. It aborts every fifth transaction, and then
// reads those records again. After an error it prints "failed REASON", and begins again with new clients.
type copier struct {
	topic, protocol string
	command         []string
	process         kafkaProcess
	// Each partition has the values 0, 1, 2 and so on. sent counts those of one partition.
	sent atomic.Int64
	// copied counts the committed records in each partition of the copy.
	copied [programPartitions]atomic.Int64
}

// copying is three nodes with copiers, whose topics get new records all the time.
type copying struct {
	kafkaHost
	copiers []*copier
}

func TestAllKafkaClientsCopyExactlyOnce(t *testing.T) {
	t.Parallel()
	java := compileJava(t, "Copier")
	librdkafka := []string{kafkaPython(t), filepath.Join("testdata", "copier.py")}
	franz := []string{buildClient(t, "franzcopier", func(program string) error {
		_, err := stdoutOf("go", "build", "-o", program, "./testdata/franzcopier")
		return err
	})}
	k := copying{startKafkaHost(t, ""), []*copier{
		{topic: "java-consumer", protocol: "consumer", command: java},
		{topic: "librdkafka-classic", protocol: "classic", command: librdkafka},
		{topic: "librdkafka-consumer", protocol: "consumer", command: librdkafka},
		{topic: "franz-classic", protocol: "classic", command: franz},
		{topic: "franz-consumer", protocol: "consumer", command: franz},
	}}
	for _, c := range k.copiers {
		k.createTopics(c.topic, c.topic+"-copy")
		k.follow(c)
		k.run(c)
	}
	stopFeeding := k.feedAll()
	k.awaitCopies("the start")

	k.killCopiers()
	leader := k.ledgerLeader()
	leader.kill()
	k.awaitCopies("the kill of the ledger's leader")
	k.startAndWait(leader)
	k.awaitCopies("its return")
	for _, m := range k.members {
		m.kill()
	}
	k.startAndWait(k.members...)
	k.awaitCopies("the kill of all nodes")
	k.killCopiers()

	stopFeeding()
	k.awaitCopiesOf(k.copiers[0].sent.Load(), "the last record")
	for _, c := range k.copiers {
		k.check(c)
	}
	k.noPanics()
}

func (k kafkaHost) createTopics(names ...string) {
	for _, name := range names {
		k.command(k.members[0], "topics", "create", name, "--partitions", fmt.Sprint(programPartitions))
	}
}

// ledgerLeader returns the node that decides all transactions.
func (k kafkaHost) ledgerLeader() (leader *member) {
	k.until("the ledger has a leader", patience, func(ctx context.Context) error {
		kind, err := k.api.Kind(ctx, "rivven-transactions")
		if err != nil {
			return err
		}
		if len(kind.PartitionList) == 0 || kind.PartitionList[0].Leader == 0 {
			return fmt.Errorf("it is %+v", kind)
		}
		leader = k.members[kind.PartitionList[0].Leader-1]
		return nil
	})
	return leader
}

// clientOfAll returns a client that can begin with any of the nodes, and soon finds a new leader.
func (k kafkaHost) clientOfAll(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(strings.Split(k.brokers, ",")...), kgo.MetadataMinAge(500*time.Millisecond))...)
	k.must(err)
	k.t.Cleanup(client.Close)
	return client
}

func (k copying) run(c *copier) {
	c.process = k.launchProcess(c.command, c.protocol, k.brokers, c.topic)
}

// feedAll sends 20 records a second to each partition. The producer is idempotent, and retries for as long as it takes.
func (k copying) feedAll() (stop func()) {
	producer := k.clientOfAll(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	ctx, cancel := context.WithCancel(k.t.Context())
	report := func(r *kgo.Record, err error) {
		if err != nil && k.t.Context().Err() == nil {
			k.t.Errorf("produce to %s: %v", r.Topic, err)
		}
	}
	var feeding sync.WaitGroup
	feeding.Go(func() {
		for tick := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-tick {
			for _, c := range k.copiers {
				value := fmt.Append(nil, c.sent.Add(1)-1)
				for p := range int32(programPartitions) {
					producer.Produce(k.t.Context(), &kgo.Record{Topic: c.topic, Partition: p, Value: value}, report)
				}
			}
		}
	})
	k.t.Cleanup(feeding.Wait)
	return func() {
		cancel()
		feeding.Wait()
	}
}

// follow reads a copy through all faults, so it also notices a record that is visible only for a moment.
func (k copying) follow(c *copier) {
	reader := k.clientOfAll(kgo.ConsumeTopics(c.topic+"-copy"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	var reading sync.WaitGroup
	reading.Go(func() {
		for k.t.Context().Err() == nil {
			for r := range reader.PollFetches(k.t.Context()).RecordsAll() {
				if want := fmt.Sprint(c.copied[r.Partition].Load()); string(r.Value) != want {
					k.t.Errorf("offset %d in partition %d of %s has the value %s, want %s", r.Offset, r.Partition, r.Topic, r.Value, want)
					return
				}
				c.copied[r.Partition].Add(1)
			}
		}
	})
	k.t.Cleanup(reading.Wait)
}

// awaitCopies waits until records that are sent after the call are copied and committed.
func (k copying) awaitCopies(after string) {
	k.t.Helper()
	k.awaitCopiesOf(k.copiers[0].sent.Load()+1, after)
}

func (k copying) awaitCopiesOf(sent int64, after string) {
	k.t.Helper()
	began, slowest := time.Now(), "none"
	for _, c := range k.copiers {
		k.until(c.topic+" is copied after "+after, kafkaPatience, func(context.Context) error {
			if k.t.Failed() {
				k.t.FailNow()
			}
			for p := range c.copied {
				if copied := c.copied[p].Load(); copied < sent {
					slowest = c.topic
					return fmt.Errorf("partition %d has %d of %d records", p, copied, sent)
				}
			}
			return nil
		})
	}
	k.t.Logf("after %s, the copies catch up within %.1f s, last %s", after, time.Since(began).Seconds(), slowest)
}

// killCopiers kills each copier when it has just opened a transaction, and starts a successor.
func (k copying) killCopiers() {
	for _, c := range k.copiers {
		before := len(c.process.log.lines("open\n"))
		k.until(c.topic+" opens a transaction", kafkaPatience, func(context.Context) error {
			if len(c.process.log.lines("open\n")) == before {
				return fmt.Errorf("it has had %d", before)
			}
			return nil
		})
		c.process.kill()
		k.logFailures(c)
		if c.protocol == "consumer" {
			k.removeMember(c.topic, c.topic)
		}
		k.run(c)
	}
	k.awaitCopies("the kill of the copiers")
}

func (k copying) logFailures(c *copier) {
	for _, line := range c.process.log.lines() {
		if strings.HasPrefix(line, "failed ") {
			k.t.Logf("%s has %s", c.topic, strings.TrimSpace(line))
		}
	}
}

// removeMember does what an operator's tool does. With the newer protocol, a successor would have to wait for the old session.
func (k kafkaHost) removeMember(group, instance string) {
	admin := k.clientOfAll()
	request := kmsg.LeaveGroupRequest{Group: group, Members: []kmsg.LeaveGroupRequestMember{{InstanceID: &instance}}}
	k.until("the member of "+group+" is removed", patience, func(ctx context.Context) error {
		answer, err := request.RequestWith(ctx, admin)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(answer.ErrorCode)
	})
}

// check reads a finished copy once more, with another client.
func (k copying) check(c *copier) {
	sent := c.sent.Load()
	k.awaitOffsets(c.topic, slices.Repeat([]int64{sent}, programPartitions)...)
	c.process.kill()
	k.logFailures(c)
	var want []string
	for value := range sent {
		want = append(want, fmt.Sprint(value))
	}
	for p, got := range k.valuesOf(c.topic+"-copy", "read_committed") {
		if !slices.Equal(got, want) {
			k.t.Errorf("partition %d of %s-copy should count to %d, but has %q", p, c.topic, sent-1, got)
		}
	}
	if stored := k.valuesOf(c.topic+"-copy", "read_uncommitted"); len(stored[0]) <= len(want) {
		k.t.Errorf("%s-copy has no aborted records", c.topic)
	}
}

// awaitOffsets waits until the group that is named after a topic has these offsets in its first partitions.
func (k kafkaHost) awaitOffsets(topic string, want ...int64) {
	admin := k.clientOfAll()
	request := kmsg.OffsetFetchRequest{Group: topic, RequireStable: true, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: topic, Partitions: []int32{0, 1, 2}[:len(want)]}}}
	k.until("the offsets of "+topic, patience, func(ctx context.Context) error {
		answer, err := request.RequestWith(ctx, admin)
		if err != nil {
			return err
		}
		if len(answer.Topics) != 1 || len(answer.Topics[0].Partitions) != len(want) {
			return fmt.Errorf("the answer is %+v", answer)
		}
		for _, p := range answer.Topics[0].Partitions {
			if p.Offset != want[p.Partition] {
				return fmt.Errorf("want %d, got %+v", want[p.Partition], p)
			}
		}
		return nil
	})
}

// valuesOf reads each partition of a topic to its end with kcat.
func (k kafkaHost) valuesOf(topic, isolation string) (values [programPartitions][]string) {
	ctx, cancel := context.WithTimeout(k.t.Context(), patience)
	defer cancel()
	out, err := exec.CommandContext(ctx, "kcat", "-b", k.brokers, "-C", "-t", topic, "-e", "-E", "-q", "-X", "isolation.level="+isolation, "-f", `%p%s\n`).Output()
	k.must(err)
	for _, line := range nonEmptyLines(string(out)) {
		values[line[0]-'0'] = append(values[line[0]-'0'], line[1:])
	}
	return values
}

// The last transaction is aborted, so neither its offset may count, nor may a reader wait for its records.
func TestAllKafkaClientsCommitAndAbort(t *testing.T) {
	t.Parallel()
	const script = "abort:salt\ncommit:tea\nabort:sand\ncommit:milk\nabort:soap\n"
	clients := []kafkaClient{saramaClient(t), kafkajsClient(t)}
	k := startKafkaHost(t, "")
	for _, c := range clients {
		k.createTopics(c.name)
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		var log output
		if err := c.run(ctx, kafkaJob{role: transactionalProducer, brokers: k.brokers, topic: c.name, in: strings.NewReader(script), log: &log}); err != nil {
			t.Fatalf("%s: %v\n%s", c.name, err, log.tail(8000))
		}
		for isolation, want := range map[string][]string{"read_committed": {"tea", "milk"}, "read_uncommitted": {"salt", "tea", "sand", "milk", "soap"}} {
			for p, got := range k.valuesOf(c.name, isolation) {
				if !slices.Equal(got, want) {
					t.Errorf("with %s, partition %d of %s has %q, want %q", isolation, p, c.name, got, want)
				}
			}
		}
		k.awaitOffsets(c.name, 4)

		var out output
		var consumer sync.WaitGroup
		consumer.Go(func() {
			c.run(ctx, kafkaJob{role: committedConsumer, brokers: k.brokers, topic: c.name, out: &out, log: &log})
		})
		t.Cleanup(consumer.Wait)
		k.until(c.name+" reads the committed records", patience, func(context.Context) error {
			if got := out.lines(); len(out.lines("milk")) < programPartitions {
				return fmt.Errorf("it has read %q\n%s", got, log.tail(2000))
			}
			return nil
		})
		if got := out.lines(); len(got) != 2*programPartitions || len(out.lines("tea")) != programPartitions {
			t.Errorf("%s reads %q", c.name, got)
		}
	}
	k.noPanics()
}

// librdkafka hangs if its group's coordinator leaves the metadata without having sent it away. Kafka's orderly stop avoids that.
func TestAllKafkaClientsKeepTheirTransactionsThroughRestarts(t *testing.T) {
	t.Parallel()
	k := copying{kafkaHost: startKafkaHost(t, "")}
	for i := range 6 {
		c := &copier{topic: fmt.Sprint("librdkafka-", i), protocol: "classic", command: []string{kafkaPython(t), filepath.Join("testdata", "copier.py")}}
		k.copiers = append(k.copiers, c)
		k.createTopics(c.topic, c.topic+"-copy")
		k.follow(c)
		k.run(c)
	}
	stopFeeding := k.feedAll()
	k.awaitCopies("the start")
	for _, m := range k.members {
		m.stop()
		k.awaitCopies("an orderly stop")
		k.startAndWait(m)
	}
	stopFeeding()
	k.awaitCopiesOf(k.copiers[0].sent.Load(), "the last record")
	for _, c := range k.copiers {
		if failures := c.process.log.lines("failed "); len(failures) > 0 {
			t.Errorf("%s has had %q", c.topic, failures)
		}
	}
	k.noPanics()
}
