//go:build long

package e2e

import (
	"cmp"
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/fortests/freeport"
)

const singleBrokerProperties = `
process.roles=broker,controller
node.id=1
listeners=PLAINTEXT://127.0.0.1:%[1]d,CONTROLLER://127.0.0.1:%[2]d
controller.quorum.voters=1@127.0.0.1:%[2]d
controller.listener.names=CONTROLLER
log.dirs=%[3]s
offsets.topic.replication.factor=1
offsets.topic.num.partitions=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
transaction.state.log.num.partitions=1
remote.log.storage.system.enable=true
remote.log.storage.manager.class.name=org.apache.kafka.server.log.remote.storage.LocalTieredStorage
remote.log.metadata.manager.listener.name=PLAINTEXT
rlmm.config.remote.log.metadata.topic.replication.factor=1
rlmm.config.remote.log.metadata.topic.min.isr=1
rlmm.config.remote.log.metadata.topic.num.partitions=1
rsm.config.dir=%[3]s-remote
`

// migration follows the manual's page from a real Kafka to our nodes.
type migration struct {
	kafkaHost
	source    recordedKafka
	java      []string
	addresses *strings.Replacer
	orders    int
}

// Kafka has deleted the first records of each partition, so an offset that was copied without translation would skip some.
// The group stops where the first orders end. MirrorMaker notes only some offsets of a backlog, and can't translate any
// before the first that it has noted.
const deletedOrders, billedOrders = 100, 1000

func TestKafkaProgramMirrorMaker(t *testing.T) {
	t.Parallel()
	broker := javaWith(t, "KAFKA_LIBS")
	m := &migration{java: javaWith(t, "KAFKA_CONNECT_LIBS")}
	files := map[string]string{}
	for _, b := range blocksOf(t, filepath.Join(repositoryRoot(t), "docs", fromKafkaPage)) {
		files[b.language] = cmp.Or(files[b.language], b.text) // the later properties are for TLS
	}
	m.kafkaHost = startKafkaHost(t, strings.TrimPrefix(files["yaml"], "cluster:\n")+fmt.Sprintf("  backup: {to: %q}\n", t.TempDir()))
	m.startSource(broker)
	m.sendOrders()
	m.feed(m.source.address, "prices", 100, func(i int) string { return fmt.Sprint(i%10, ":", i) })
	m.feed(m.source.address, "erased", 100, func(i int) string { return fmt.Sprint(i%10, ":", i) })
	m.deleteAndCommit()

	const haste = "sync.topic.configs.interval.seconds = 3\n" // the retention must outlast what happens only every ten minutes
	writeFile(t, filepath.Join(m.dir, "mirror.properties"), []byte(m.addresses.Replace(files["properties"])+haste))
	log, stop := m.launch([]string{"bash", "-ec"}, m.script(t, "connect-mirror-maker.sh"))
	m.awaitOrders()
	m.throughKill("orders", m.sendOrders, m.awaitOrders)
	m.sendLastOrders()
	for _, name := range []string{"kafka.conf", "rivven.conf"} {
		writeFile(t, filepath.Join(m.dir, name), nil)
	}
	for _, step := range []struct{ block, prints string }{{"diff", ""}, {"consumers list", "billing"}} {
		m.until(step.block, kafkaPatience, func(ctx context.Context) error {
			out, err := exec.CommandContext(ctx, "bash", "-ec", m.script(t, step.block)).CombinedOutput()
			if err != nil || !strings.Contains(string(out), step.prints) {
				return fmt.Errorf("it prints %q", out)
			}
			return nil
		})
	}
	stop()

	m.awaitOrders()
	m.groupGoesOn()
	m.clean("prices")
	m.pageCatchesOtherSettings(t)
	for topic, want := range map[string]string{"orders": "604800000", "clicks": "3600000", "tiered": "31536000000"} {
		if got := m.retentionOf(topic); got != want {
			t.Errorf("%s has retention.ms=%s, want %s", topic, got, want)
		}
	}
	tiered, err := m.api.Topic(t.Context(), "tiered")
	m.must(err)
	if got := tiered.Settings["log.local_age"]; got != "1h0m0s" {
		t.Errorf("the tiered topic has log.local_age=%s, want an hour", got)
	}
	if refusals := log.lines("InvalidConfigurationException"); len(refusals) > 0 {
		t.Errorf("MirrorMaker can't copy settings: %q", refusals)
	}
	m.noPanics()
}

// pageCatchesOtherSettings has a topic whose settings we refuse. No producer may create it, and the page's comparison must
// notice when it is missing or differs.
func (m *migration) pageCatchesOtherSettings(t *testing.T) {
	const keepsAll, large = "cleanup.policy=", "max.message.bytes=2000000"
	m.must(createThroughKafka(t.Context(), m.source.client(), "ledger", 2, keepsAll, large))
	if err := createThroughKafka(t.Context(), m.client(), "ledger", 2, keepsAll, large); err == nil {
		t.Fatal("the topic isn't refused")
	}
	firstUse := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("ledger")}}, AllowAutoTopicCreation: true}
	_, err := firstUse.RequestWith(t.Context(), m.client())
	m.must(err)
	expect := func(want string) {
		out, err := exec.CommandContext(t.Context(), "bash", "-ec", m.script(t, "kafka-configs.sh")).Output()
		if err != nil || string(out) != want {
			t.Errorf("the comparison of the topics prints %q, want %q: %v", out, want, err)
		}
	}
	const differences = "ledger " + keepsAll + "\nledger " + large + "\nledger partitions=2\n"
	expect(differences + "ledger retention.bytes=-1\nledger retention.ms=604800000\n")
	m.must(createThroughKafka(t.Context(), m.client(), "ledger", 3))
	expect(differences)
}

// script returns a block of the page. Maven has MirrorMaker's class, but not the script that starts it.
func (m *migration) script(t *testing.T, text string) string {
	const frame = `cd %q
rivven-node() { %q "$@" --server 127.0.0.1:%d; }
connect-mirror-maker.sh() { exec '%s' org.apache.kafka.connect.mirror.MirrorMaker "$@"; }
kafka-configs.sh() { '%s' org.apache.kafka.tools.ConfigCommand "$@"; }
%s`
	block := m.addresses.Replace(blockWith(t, fromKafkaPage, text).text)
	return fmt.Sprintf(frame, m.dir, m.programs.node, m.members[0].admin, strings.Join(m.java, "' '"), strings.Join(javaWith(t, "KAFKA_LIBS"), "' '"), block)
}

// startTieredBroker runs one Kafka broker in a cluster's folder. The further properties win.
func startTieredBroker(c *appCluster, java []string, further string) recordedKafka {
	ports, file := freeport.Ports(c.t, 2), filepath.Join(c.dir, "server.properties")
	writeFile(c.t, file, append(fmt.Appendf(nil, singleBrokerProperties, ports[0], ports[1], filepath.Join(c.dir, "kafka")), further...))
	broker := recordedKafka{c, fmt.Sprint("127.0.0.1:", ports[0])}
	kafkaHost{recordedKafka: broker}.launch(java, "../kafka/testdata/Broker.java", file)
	c.until("Kafka starts", kafkaPatience, broker.client().Ping)
	return broker
}

func (m *migration) startSource(java []string) {
	m.source = startTieredBroker(m.appCluster, java, "")
	m.addresses = strings.NewReplacer("kafka:9092", m.source.address, "rivven:9092", m.brokers)
	admin := m.source.client()
	m.must(createThroughKafka(m.t.Context(), admin, "orders", programPartitions))
	m.must(createThroughKafka(m.t.Context(), admin, "prices", 1, "cleanup.policy=compact"))
	m.must(createThroughKafka(m.t.Context(), admin, "erased", 1, "cleanup.policy=compact,delete", "max.compaction.lag.ms=86400000", "retention.ms=-1"))
	m.must(createThroughKafka(m.t.Context(), admin, "clicks", 1, "retention.ms=3600000"))
	m.must(createThroughKafka(m.t.Context(), admin, "tiered", 1, "remote.storage.enable=true", "retention.ms=31536000000", "local.retention.ms=3600000"))
}

func createThroughKafka(ctx context.Context, through kmsg.Requestor, name string, partitions int32, settings ...string) error {
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: partitions, ReplicationFactor: -1}
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
	}
	answer, err := (&kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{topic}, TimeoutMillis: 30_000}).RequestWith(ctx, through)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(answer.Topics[0].ErrorCode)
}

// sendOrders gives each partition further records, whose keys are their offsets in Kafka.
func (m *migration) sendOrders() {
	m.sendOrdersThrough(m.source.client(kgo.RecordPartitioner(kgo.ManualPartitioner())))
}

// sendLastOrders uses a transaction, so that each partition in Kafka ends with a marker that isn't copied.
func (m *migration) sendLastOrders() {
	producer := m.source.client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.TransactionalID("shop"))
	m.must(producer.BeginTransaction())
	m.sendOrdersThrough(producer)
	m.must(producer.EndTransaction(m.t.Context(), kgo.TryCommit))
}

func (m *migration) sendOrdersThrough(producer *kgo.Client) {
	var records []*kgo.Record
	for range 1000 {
		for p := range int32(programPartitions) {
			records = append(records, &kgo.Record{Topic: "orders", Partition: p, Key: fmt.Append(nil, m.orders), Value: []byte("tea")})
		}
		m.orders++
	}
	m.must(producer.ProduceSync(m.t.Context(), records...).FirstErr())
}

func (m *migration) deleteAndCommit() {
	client := m.source.groupClient()
	for p := range int32(programPartitions) {
		deletion := kmsg.DeleteRecordsRequest{TimeoutMillis: 30_000, Topics: []kmsg.DeleteRecordsRequestTopic{
			{Topic: "orders", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: p, Offset: deletedOrders}}},
		}}
		deleted, err := deletion.RequestWith(m.t.Context(), client)
		m.must(err)
		m.must(kerr.ErrorForCode(deleted.Topics[0].Partitions[0].ErrorCode))
		commit := plainCommit(billedOrders)
		commit.Topics[0].Partitions[0].Partition = p
		m.until("the group commits in Kafka", patience, func(ctx context.Context) error {
			answer, err := commit.RequestWith(ctx, client)
			if err != nil {
				return err
			}
			return kerr.ErrorForCode(answer.Topics[0].Partitions[0].ErrorCode)
		})
	}
}

// awaitOrders wants each record once, in its partition and in order.
func (m *migration) awaitOrders() {
	var want []string
	for p := range programPartitions {
		for order := deletedOrders; order < m.orders; order++ {
			want = append(want, fmt.Sprint(p, order-deletedOrders, order))
		}
	}
	slices.Sort(want)
	m.awaitRecords("orders", "%p %o %k", func(got []string) error {
		slices.Sort(got)
		if !slices.Equal(got, want) {
			return fmt.Errorf("our %d records differ from Kafka's %d", len(got), len(want))
		}
		return nil
	})
}

func (m *migration) groupGoesOn() {
	ctx, cancel := context.WithTimeout(m.t.Context(), patience)
	defer cancel()
	consumer := m.client(kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"))
	var got [programPartitions][]string
	isUnfinished := func(keys []string) bool { return !slices.Contains(keys, fmt.Sprint(m.orders-1)) }
	for slices.ContainsFunc(got[:], isUnfinished) {
		fetches := consumer.PollFetches(ctx)
		m.must(fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { got[r.Partition] = append(got[r.Partition], string(r.Key)) })
	}
	for p, keys := range got {
		first := m.orders - len(keys)
		m.t.Logf("in partition %d the group has stopped at order %d, and goes on with %s", p, billedOrders, keys[0])
		if keys[0] != fmt.Sprint(first) || first > billedOrders || first <= deletedOrders {
			m.t.Errorf("it gets %d records, so it has skipped some, or has started over", len(keys))
		}
	}
}

func (m *migration) retentionOf(topic string) string {
	request := kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, ConfigNames: []string{"retention.ms"}},
	}}
	answer, err := request.RequestWith(m.t.Context(), m.client())
	m.must(err)
	m.must(kerr.ErrorForCode(answer.Resources[0].ErrorCode))
	return *answer.Resources[0].Configs[0].Value
}
