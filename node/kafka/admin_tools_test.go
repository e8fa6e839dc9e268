//go:build long

package kafka_test

import (
	"bufio"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/kafka"
)

// toolClasses has the classes that Kafka's scripts start, such as kafka-topics.sh.
var toolClasses = map[string]string{
	"topics":          "org.apache.kafka.tools.TopicCommand",
	"configs":         "org.apache.kafka.tools.ConfigCommand",
	"consumer-groups": "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand",
	"share-groups":    "org.apache.kafka.tools.consumer.group.ShareGroupCommand",
	"groups":          "org.apache.kafka.tools.GroupsCommand",
	"get-offsets":     "org.apache.kafka.tools.GetOffsetShell",
	"delete-records":  "org.apache.kafka.tools.DeleteRecordsCommand",
	"log-dirs":        "org.apache.kafka.tools.LogDirsCommand",
	"transactions":    "org.apache.kafka.tools.TransactionsCommand",
	"cluster":         "org.apache.kafka.tools.ClusterTool",
}

func TestKafkasOwnCommands(t *testing.T) {
	await.Long(t)
	java := exec.CommandContext(t.Context(), "java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", filepath.Join(kafkaLibs(t), "*"), "testdata/Tools.java")
	java.Stderr = t.Output()
	input, err := java.StdinPipe()
	must(t, err)
	output, err := java.StdoutPipe()
	must(t, err)
	must(t, java.Start())
	t.Cleanup(func() { java.Wait() })
	lines := bufio.NewScanner(output)

	t.Run("OwnAddresses", func(t *testing.T) {
		c := startCluster(t, nil)
		toolbox{c, c.address(0), input, lines}.useAll(3)
	})
	t.Run("OneAddress", func(t *testing.T) {
		front, err := net.Listen("tcp", "127.0.0.1:0")
		must(t, err)
		defer front.Close()
		c := startCluster(t, func(cfg *node.Config) { cfg.Kafka.Advertise = front.Addr().String() })
		go c.balance(front)
		toolbox{c, front.Addr().String(), input, lines}.useAll(1)
	})
	t.Run("Quotas", func(t *testing.T) {
		tokens, settings := filepath.Join(t.TempDir(), "tokens"), filepath.Join(t.TempDir(), "client.properties")
		must(t, os.WriteFile(tokens, []byte("admin root root\nkafka:produce=orders shop shop\n"), 0o600))
		must(t, os.WriteFile(settings, []byte("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config="+
			`org.apache.kafka.common.security.plain.PlainLoginModule required username="root" password="root";`), 0o600))
		c := startCluster(t, func(cfg *node.Config) { cfg.Admin.TokenFile = tokens })
		b := toolbox{c, c.address(0), input, lines}
		run := func(arguments, pattern string) {
			t.Helper()
			b.run("configs --entity-type users "+arguments, pattern, "--command-config", settings)
		}
		run("--entity-name shop --alter --add-config producer_byte_rate=1000000", "Completed updating config for user shop")
		run("--entity-name shop --describe", `user-principal 'shop' are producer_byte_rate=1000000\.0`)
		run("--describe", "user-principal 'shop'")
		run("--entity-name shop --alter --add-config request_percentage=50", "neither producer_byte_rate nor.* exit 1")
		run("--entity-name shop --alter --delete-config producer_byte_rate", "Completed updating")
		run("--describe", "^exit 0")
	})
}

// balance hands connections to the nodes in turn.
func (c *cluster) balance(front net.Listener) {
	pass := func(to, from net.Conn) {
		io.Copy(to, from)
		to.Close()
	}
	for i := 0; ; i++ {
		client, err := front.Accept()
		if err != nil {
			return
		}
		server, err := net.Dial("tcp", c.address(i%len(c.nodes)))
		if err != nil {
			client.Close()
			continue
		}
		go pass(client, server)
		go pass(server, client)
	}
}

type toolbox struct {
	*cluster
	bootstrap string
	input     io.Writer
	lines     *bufio.Scanner
}

// run checks a command's output, in which single spaces separate the words, and which ends with "exit" and the code.
func (b toolbox) run(command, pattern string, more ...string) {
	b.t.Helper()
	words := append(strings.Fields(command), more...)
	server := len(words)
	if words[0] == "transactions" { // it wants that before its verb
		server = 1
	}
	words[0] = toolClasses[words[0]]
	fmt.Fprintln(b.input, strings.Join(slices.Insert(words, server, "--bootstrap-server", b.bootstrap), "\t"))
	var output []string
	for isOver := false; !isOver && b.lines.Scan(); {
		output = append(output, strings.Fields(b.lines.Text())...)
		isOver = strings.HasPrefix(b.lines.Text(), "exit ")
	}
	if !strings.Contains(pattern, "exit") {
		pattern += ".* exit 0"
	}
	if got := strings.Join(output, " "); !regexp.MustCompile(pattern).MatchString(got) {
		b.t.Errorf("%s: got %s, want %s", command, got, pattern)
	}
}

func (b toolbox) useAll(brokers int) {
	for i := range b.nodes {
		w := b.dial(i)
		b.until("the node knows the others", func() bool {
			known := w.brokers()
			return len(known) == brokers && (brokers > 1 || known[0].NodeID == 0)
		})
	}
	b.run("cluster cluster-id", "Cluster ID: "+b.nodes[0].ClusterID())
	const create = "topics --create --topic orders --partitions 2 --replication-factor 3 --config retention.ms=3600000 --config compression.type=lz4"
	b.run(create, "Created topic orders")
	b.run(create, "already exists.* exit 1")
	b.run("topics --alter --topic orders --partitions 3", "^exit 0")
	b.run("topics --list", "^orders ready exit 0")
	id := b.idOf("orders")
	idText := base64.RawURLEncoding.EncodeToString(id[:])
	b.run("topics --describe --topic orders", idText+" PartitionCount: 3 ReplicationFactor: 3 Configs: compression.type=lz4,retention.ms=3600000 Topic")
	b.run("topics --describe --topic-id="+idText, "Topic: orders")

	b.run("configs --topic orders --alter --add-config min.insync.replicas=3,segment.ms=60000 --delete-config retention.ms,compression.type", "Completed")
	b.run("configs --topic orders --describe", `are: min.insync.replicas=3 [^}]*} segment.ms=60000 [^}]*} exit 0`)
	b.run("configs --topic orders --alter --add-config remote.storage.enable=true", "no tiered storage.*backup.to.* exit 1")
	b.run("configs --entity-type topics --describe --all", "retention.ms=-1")
	b.run("configs --entity-type brokers --describe --all", "default.replication.factor=3")

	for range 5 {
		wantCode(b.t, "produce", b.dial(0).produce("orders", 1, kafka.Batch(nil, "a")).ErrorCode, nil)
	}
	b.run("log-dirs --describe --topic-list orders", `("partition":"orders-1","size":[1-9].*){3}`)
	b.run("get-offsets --topic orders", "^orders:0:0 orders:1:5 orders:2:0")
	file := filepath.Join(b.t.TempDir(), "offsets.json")
	must(b.t, os.WriteFile(file, []byte(`{"version":1,"partitions":[{"topic":"orders","partition":1,"offset":2}]}`), 0o600))
	b.run("delete-records --offset-json-file", "low_watermark: 2", file)
	b.run("get-offsets --topic orders --time earliest", "orders:1:2")

	for _, group := range []string{"audit", "billing", "mail"} {
		b.run("consumer-groups --reset-offsets --topic orders --to-earliest --execute --group "+group, group+" orders 1 2")
	}
	b.run("consumer-groups --list", "^((audit|billing|mail) ){3}exit 0")
	b.run("groups --list", "billing Classic")
	b.run("consumer-groups --describe --group billing", "billing orders 1 2 5 3")
	b.run("consumer-groups --describe --group billing --state", "Empty 0")
	b.run("consumer-groups --delete-offsets --group billing --topic orders:1", "orders 1 Successful")
	b.run("consumer-groups --delete --group mail", "was successful")

	reader := b.client(kgo.ConsumerGroup("shipping"), kgo.ConsumeTopics("orders"), kgo.ServerSideBalancer(), kgo.ClientID("packer"), kgo.DisableAutoCommit())
	must(b.t, reader.CommitRecords(b.ctx, b.poll(reader, 3)[0]))
	b.run("groups --list", "shipping Consumer consumer")
	b.run("consumer-groups --list --type consumer", "shipping Consumer exit 0")
	b.run("consumer-groups --describe --group shipping", `shipping orders 1 3 5 2 \S+ /127.0.0.1 packer`)
	b.run("consumer-groups --describe --group shipping --state", "uniform Stable 1")
	b.run("consumer-groups --describe --group shipping --members --verbose", "packer 3 1 orders:0,1,2 1 orders:0,1,2")
	reader.Close()

	b.useShareGroups()
	b.useTransactions()

	b.run("topics --delete --topic orders", "^exit 0")
	b.run("topics --list", "^ready exit 0")
}

// useShareGroups expects the records 2 to 4 in partition 1 of orders.
func (b toolbox) useShareGroups() {
	b.run("configs --group packing --alter --add-config share.delivery.count.limit=3", "Completed")
	b.run("configs --group packing --describe", "share.delivery.count.limit=3")
	b.run("configs --group packing --alter --add-config share.delivery.count.limit=1", "from 2 to 25.* exit 1")
	worker := b.client(kgo.ShareGroup("packing"), kgo.ConsumeTopics("orders"), kgo.ClientID("packer"))
	worker.MarkAcks(kgo.AckAccept, b.poll(worker, 3)[0])
	must(b.t, worker.FlushAcks(b.ctx))
	b.run("groups --list", "packing Share share")
	b.run("share-groups --list", "^packing exit 0")
	b.run("share-groups --describe --group packing", "packing orders 1 3 2")
	b.run("share-groups --describe --group packing --state", "Stable 1")
	b.run("share-groups --describe --group packing --members --verbose", "packer 3 1 orders:0,1,2")
	b.run("share-groups --delete --group packing", "(not EMPTY|has members).* exit")
	worker.Close()
	b.run("share-groups --reset-offsets --group packing --topic orders --to-latest --execute", "packing orders 1 5")
	b.run("share-groups --describe --group packing", "packing orders 1 5 0")
	b.run("share-groups --delete-offsets --group packing --topic orders", "orders Successful")
	b.run("share-groups --delete --group packing", "was successful")
}

func (b toolbox) useTransactions() {
	w, shop, till := b.dial(0), b.transactional("shop", false), b.transactional("till", false)
	w.expect("an open record", shop.produce("orders", 1, 0, "a"), nil)
	w.expect("another", till.produce("orders", 1, 0, "b"), nil)
	b.run("transactions list", `State ((shop|till) \d \d+ Ongoing ){2}exit 0`)
	b.run("transactions describe --transactional-id shop", fmt.Sprintf(`shop %d 0 Ongoing 600000 \d+ \d+ \S*orders-1`, shop.producer))
	b.run("transactions describe-producers --topic orders --partition 1", fmt.Sprintf(`%d 0 -1 -1 \d+ 6 exit 0`, till.producer))
	b.run("transactions abort --topic orders --partition 1 --start-offset 5", "^exit 0")
	b.run("transactions describe --transactional-id shop", "CompleteAbort")
	b.run("transactions forceTerminateTransaction --transactionalId till", "^exit 0")
	w.expect("the terminated producer", till.end(true), kerr.ProducerFenced)
	b.run("transactions describe-producers --topic orders --partition 1", "StartOffset exit 0")
}
