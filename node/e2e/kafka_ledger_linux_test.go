//go:build long

package e2e

import (
	"context"
	"fmt"
	"io"
	"net"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node/client"
)

// A producer of the older protocol ends a transaction while its coordinator is cut off from the other nodes. It tries again
// through another node, and begins its next transaction. The cut then heals, and the first attempt reaches the ledger.
func TestKafkaSurvivesEndsThatACutHoldsUp(t *testing.T) {
	inNamespaceWith(t, nodeFolder, func(n *network) {
		n.programs = programs{node: n.programs.app}
		for _, m := range n.members {
			m.host = fmt.Sprintf(hostsIPv4, m.id)
			m.environment = []string{"RIVVEN_KAFKA_BIND_ADDRESS=" + kafkaAddressOf(m), "RIVVEN_GOSSIP_SUSPECT_TIMEOUT_MS=4000"}
		}
		n.start(n.members...)
		n.ready(n.members...)
		n.wait(n.members[0], len(n.members))
		_, err := n.api.CreateTopic(t.Context(), client.CreateTopic{Name: "orders", Partitions: 1})
		n.must(err)
		for _, commits := range []bool{true, false} {
			kafkaNodes{n}.holdUpEnd(commits)
		}
	})
}

func (k kafkaNodes) holdUpEnd(commits bool) {
	id, socket := "shop", k.dial(k.members[0])
	var who *kmsg.InitProducerIDResponse
	k.until("the producer starts", patience, func(context.Context) error {
		request := &kmsg.InitProducerIDRequest{TransactionalID: &id, TransactionTimeoutMillis: 600_000}
		who = k.ask(socket, request).(*kmsg.InitProducerIDResponse)
		return kerr.ErrorForCode(who.ErrorCode)
	})
	begin := func(socket net.Conn) {
		k.until("the transaction begins", patience, func(context.Context) error {
			add := &kmsg.AddOffsetsToTxnRequest{TransactionalID: id, ProducerID: who.ProducerID, ProducerEpoch: who.ProducerEpoch, Group: "g"}
			return kerr.ErrorForCode(k.ask(socket, add).(*kmsg.AddOffsetsToTxnResponse).ErrorCode)
		})
	}
	end := &kmsg.EndTxnRequest{TransactionalID: id, ProducerID: who.ProducerID, ProducerEpoch: who.ProducerEpoch, Commit: commits}

	leader := kafkaHost{recordedKafka: recordedKafka{appCluster: k.appCluster}}.ledgerLeader()
	coordinator := k.members[leader.id%len(k.members)]
	first, second := k.dial(coordinator), k.dial(leader)
	begin(first)
	k.drop("input", fmt.Sprintf("ip saddr %s meta l4proto udp", coordinator.host))
	k.send(first, end)
	<-time.After(200 * time.Millisecond) // the producer's patience
	k.until("the transaction ends", patience, func(context.Context) error {
		return kerr.ErrorForCode(k.ask(second, end).(*kmsg.EndTxnResponse).ErrorCode)
	})
	begin(second)
	k.shell("nft flush ruleset")

	first.Read(make([]byte, 1)) // the first attempt is over
	describe := &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{id}}
	client := kafkaHost{recordedKafka{appCluster: k.appCluster}, kafkaAddressOf(leader)}.clientOfAll()
	answer, err := describe.RequestWith(k.t.Context(), client.SeedBrokers()[0])
	k.must(err)
	if state := answer.TransactionStates[0].State; state != "Ongoing" {
		k.t.Errorf("after an End with commit=%t, the producer's next transaction is %s", commits, state)
	}
}

// librdkafka reads only committed records by default, and so asks for stable ends. The ledger has one replica here, whose node
// also leads some of the partitions.
func TestUpgradeKeepsTopicsApartFromTheLedger(t *testing.T) {
	last := lastRelease()
	await.Long(t)
	needKcat(t)
	k := kafkaHost{recordedKafka: newStockKafka(t, 3)}
	k.brokers = k.address
	fill := func(topic string) {
		k.command(k.members[0], "topics", "create", topic, "--partitions", "3", "--set", "log.records=true")
		for p := range 3 {
			k.kcat(strings.NewReader(strings.Repeat("tea\n", 10)), "-P", "-t", topic, "-p", fmt.Sprint(p))
		}
	}
	ours := k.programs
	k.programs = programs{node: last.build(t).node}
	k.startAndWait(k.members...)
	fill("older")
	k.createTopics("others")
	producer := k.clientOfAll(kgo.TransactionalID("shop"), kgo.TransactionTimeout(time.Hour))
	k.must(producer.BeginTransaction())
	k.must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "others", Value: []byte("open")}).FirstErr())
	k.programs = ours
	for _, m := range k.members {
		m.stop()
		k.startAndWait(m)
	}
	fill("newer")
	k.must(producer.EndTransaction(t.Context(), kgo.TryCommit))
	if got := k.kcat(nil, "-C", "-t", "others", "-e"); got != "open\n" {
		t.Errorf("the transaction that was open during the upgrade has left %q", got)
	}

	k.command(k.members[0], "kinds", "update", "rivven-transactions", "--replicas", "1")
	k.until("the ledger has one replica", 2*patience, func(ctx context.Context) error {
		kind, err := k.api.Kind(ctx, "rivven-transactions")
		if err == nil && len(kind.PartitionList[0].Replicas) != 1 {
			err = fmt.Errorf("it is %+v", kind)
		}
		return err
	})
	k.wait(k.members[0], len(k.members))
	dead := k.ledgerLeader()
	k.brokers = k.addressOf(k.members[dead.id%len(k.members)])
	dead.kill()
	for _, topic := range []string{"older", "newer"} {
		for want, args := range map[int][]string{
			30: {"-G", topic, "-X", "auto.offset.reset=earliest", topic},
			6:  {"-C", "-t", topic, "-o", "-2"},
			0:  {"-C", "-t", topic, "-o", "end"},
		} {
			if got := k.kcat(nil, append([]string{"-e"}, args...)...); strings.Count(got, "tea") != want {
				t.Errorf("kcat %s reads %q, want %d records", args, got, want)
			}
		}
		if got := k.kcat(nil, "-e", "-G", topic, "-X", "auto.offset.reset=earliest", topic); got != "" {
			t.Errorf("the group of %s hasn't committed, and reads %q again", topic, got)
		}
		if got := k.kcat(nil, "-Q", "-t", topic+":0:1"); !strings.Contains(got, "offset 0") {
			t.Errorf("a seek in %s finds %q", topic, got)
		}
	}
	k.noPanics()
}

func (kafkaHost) addressOf(m *member) string {
	_, address, _ := strings.Cut(m.moreYAML, "bind_address: ")
	return strings.TrimSpace(address)
}

func (k kafkaHost) kcat(in io.Reader, args ...string) string {
	ctx, cancel := context.WithTimeout(k.t.Context(), patience)
	defer cancel()
	var log strings.Builder
	kcat := exec.CommandContext(ctx, "kcat", append([]string{"-b", k.brokers}, args...)...)
	kcat.Stdin, kcat.Stderr = in, &log
	out, err := kcat.Output()
	if err != nil {
		k.t.Fatalf("kcat %s: %v\n%s", args, err, log.String())
	}
	return string(out)
}
