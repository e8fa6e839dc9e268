//go:build long

package e2e

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// In these tests Java's client, librdkafka and franz-go share one group with Kafka's consumer protocol (KIP-848).

func TestAllKafkaClientsShareAGroupThroughFaults(t *testing.T)                { shareAGroup(t, false) }
func TestAllKafkaClientsShareAGroupThroughFaultsBehindABalancer(t *testing.T) { shareAGroup(t, true) }

func shareAGroup(t *testing.T, isBalanced bool) {
	g := newSharedGroup(t, consumerMember)
	inNamespaceWith(t, nodeFolder, func(n *network) {
		k := startKafkaCluster(t, n, isBalanced, g.asClient())
		g.awaitRest(n.appCluster, k.brokers, sharedTopic, "consumer")
		k.causeAllFaults()
		g.awaitRest(n.appCluster, k.brokers, sharedTopic, "consumer")
		k.check()
	})
}

// The members of a classic group change their protocol one by one, and back.
func TestAllKafkaClientsChangeTheirProtocol(t *testing.T) {
	t.Parallel()
	g, stock := newSharedGroup(t, classicMember), newStockKafka(t, 3)
	stock.startAndWait(stock.members...)
	stock.command(stock.members[0], "topics", "create", sharedTopic, "--partitions", fmt.Sprint(kafkaPartitions))
	k := &kafkaCluster{network: &network{appCluster: stock.appCluster}, brokers: stock.address}
	k.traffic = append(k.traffic, startKafkaTraffic(t, g.asClient(), defaultProducer, k.brokers, sharedTopic))
	g.awaitRest(k.appCluster, k.brokers, sharedTopic, "classic")

	for _, role := range []kafkaRole{consumerMember, classicMember} {
		for i, c := range g.clients {
			g.restarts <- memberRestart{i, role}
			<-g.stopped
			groupType := "classic"
			if role == consumerMember && i == len(g.clients)-1 {
				groupType = "consumer"
			}
			g.awaitRest(k.appCluster, k.brokers, sharedTopic, groupType)
			k.awaitFlow(fmt.Sprintf("the restart of %s as %s", c.name, role))
		}
	}
	k.check()
}

// The consumers reach the restored logs only when those have grown past their positions.
func TestAllKafkaClientsInOneGroupSkipNothingAfterARestore(t *testing.T) {
	const writerHost = "127.0.0.9"
	g := newSharedGroup(t, consumerMember)
	inNamespaceWith(t, nodeFolder, func(n *network) {
		n.programs = programs{node: n.programs.app}
		for _, m := range n.members {
			m.host = fmt.Sprintf(hostsIPv4, m.id)
			m.moreYAML = fmt.Sprintf("  kafka:\n    bind_address: %s\n", kafkaAddressOf(m))
		}
		k := recordedKafka{n.appCluster, kafkaAddressOf(n.members[0])}
		k.startAndWait(k.members...)
		k.command(k.members[0], "topics", "create", recordedKafkaTopic, "--partitions", fmt.Sprint(kafkaPartitions))
		var seen, log output
		ended := make(chan error, 1)
		go func() {
			ended <- g.consume(t.Context(), kafkaJob{brokers: k.address, topic: recordedKafkaTopic, out: &seen, log: &log})
		}()
		t.Cleanup(func() { t.Log(<-ended, log.tail(3000)) })
		g.awaitRest(n.appCluster, k.address, recordedKafkaTopic, "consumer")

		write := func(name string, count int) {
			dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(writerHost)}}
			var records []*kgo.Record
			for i := range count {
				records = append(records, &kgo.Record{Topic: recordedKafkaTopic, Partition: int32(i % kafkaPartitions), Value: fmt.Appendf(nil, "%s-%d", name, i)})
			}
			k.must(k.client(kgo.Dialer(dialer.DialContext), kgo.RecordPartitioner(kgo.ManualPartitioner())).ProduceSync(t.Context(), records...).FirstErr())
		}
		awaitAll := func(name string, count int) {
			k.until("the group gets and commits "+name, kafkaPatience, func(ctx context.Context) error {
				if got := slices.Compact(slices.Sorted(slices.Values(seen.lines(name + "-")))); len(got) < count {
					return fmt.Errorf("it has %d of %d records", len(got), count)
				}
				group, err := k.api.KafkaGroup(ctx, recordedKafkaTopic)
				if err == nil && (group.Lag > 0 || group.Unknown > 0) {
					return fmt.Errorf("the group is %+v", group)
				}
				return err
			})
		}
		write("saved", 300)
		awaitAll("saved", 300)
		backup := k.saveBackup()
		write("lost", 258)
		awaitAll("lost", 258)

		k.wipeAll()
		n.drop("input", "tcp dport 9092 ip saddr != "+writerHost)
		k.restoreAll(backup)
		write("new", 1755)
		n.shell("nft delete table inet t")
		awaitAll("new", 1755)
		g.awaitRest(n.appCluster, k.address, recordedKafkaTopic, "consumer")
	})
}

const sharedTopic = "shared"

// sharedGroup runs one consumer of each client. There are as many as a topic has partitions.
type sharedGroup struct {
	clients   []kafkaClient
	firstRole kafkaRole
	restarts  chan memberRestart
	// stopped receives when the old process of a restart has left.
	stopped chan struct{}
}

type memberRestart struct {
	client int
	role   kafkaRole
}

func newSharedGroup(t *testing.T, role kafkaRole) *sharedGroup {
	clients := []kafkaClient{javaClient(t), pythonClients(t)[0], franzClient}
	return &sharedGroup{clients: clients, firstRole: role, restarts: make(chan memberRestart), stopped: make(chan struct{})}
}

// asClient has franz-go's producer, and all the consumers.
func (g *sharedGroup) asClient() kafkaClient {
	return kafkaClient{name: sharedTopic, isIdempotentByDefault: true, hasOneTopic: true, run: func(ctx context.Context, j kafkaJob) error {
		if j.role == groupConsumer {
			return g.consume(ctx, j)
		}
		return runFranz(ctx, j)
	}}
}

// consume returns when ctx ends, or when a consumer has ended by itself.
func (g *sharedGroup) consume(ctx context.Context, j kafkaJob) error {
	crashes := make(chan error, len(g.clients))
	start := func(c kafkaClient, role kafkaRole) (stop func()) {
		ctx, cancel := context.WithCancel(ctx)
		lines, out := io.Pipe()
		ended := make(chan struct{})
		go func() {
			err := c.run(ctx, kafkaJob{role: role, brokers: j.brokers, topic: j.topic, out: out, log: j.log})
			if ctx.Err() == nil {
				crashes <- fmt.Errorf("%s has ended: %w", c.name, err)
			}
			out.Close()
		}()
		go func() { // it keeps the clients' lines apart
			defer close(ended)
			for scanner := bufio.NewScanner(lines); scanner.Scan(); {
				fmt.Fprintln(j.out, scanner.Text())
			}
		}()
		return func() {
			cancel()
			<-ended
		}
	}
	var stops []func()
	for _, c := range g.clients {
		stops = append(stops, start(c, g.firstRole))
	}
	defer func() {
		for _, stop := range stops {
			stop()
		}
	}()
	for {
		select {
		case r := <-g.restarts:
			stops[r.client]()
			stops[r.client] = start(g.clients[r.client], r.role)
			g.stopped <- struct{}{}
		case err := <-crashes:
			return err
		case <-ctx.Done():
			return nil
		}
	}
}

// awaitRest waits until the group is stable with a type, and each client owns one partition.
func (g *sharedGroup) awaitRest(c *appCluster, brokers, group, groupType string) {
	c.t.Helper()
	admin, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(brokers, ",")...))
	c.must(err)
	defer admin.Close()
	c.until("each client owns a partition in a group of the type "+groupType, kafkaPatience, func(ctx context.Context) error {
		described, err := c.api.KafkaGroup(ctx, group)
		if err != nil {
			return err
		}
		owners := map[string]bool{}
		for _, p := range described.Partitions {
			owners[p.Member] = true
		}
		if described.State != "Stable" || described.MemberCount != len(g.clients) || len(owners) != len(g.clients) || owners[""] {
			return fmt.Errorf("the group is %+v", described)
		}
		listed, err := (&kmsg.ListGroupsRequest{TypesFilter: []string{groupType}}).RequestWith(ctx, admin)
		if err == nil && len(listed.Groups) != 1 {
			return fmt.Errorf("the groups of that type are %+v", listed.Groups)
		}
		return err
	})
}
