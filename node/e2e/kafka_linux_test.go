//go:build long

package e2e

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
)

// These tests take Kafka's clients through faults of rivven-node, all at once and each on its own topic. Every acknowledged
// record must be in the log and reach the group. An idempotent producer's records must be there once and in order.

func TestKafkaSurvivesFaults(t *testing.T)                { kafkaInShort(t, false) }
func TestKafkaSurvivesFaultsBehindABalancer(t *testing.T) { kafkaInShort(t, true) }

func TestAllKafkaClientsSurviveFaults(t *testing.T)                { kafkaInFull(t, false) }
func TestAllKafkaClientsSurviveFaultsBehindABalancer(t *testing.T) { kafkaInFull(t, true) }

// kafkaInShort has two clients, and one fault for each node.
func kafkaInShort(t *testing.T, isBalanced bool) {
	needKcat(t)
	inNamespaceWith(t, nodeFolder, func(n *network) {
		k := startKafkaCluster(t, n, isBalanced, kcatClient, franzClient)
		k.restartInTurn()
		k.pause(k.members[0])
		k.kill(k.members[0])
		k.freeze(k.members[1])
		k.cut(k.members[2])
		k.check()
	})
}

// kafkaInFull has all clients, and each fault for each node.
func kafkaInFull(t *testing.T, isBalanced bool) {
	needKcat(t)
	clients := append(pythonClients(t), kcatClient, franzClient, saramaClient(t), javaClient(t), kafkajsClient(t))
	inNamespaceWith(t, nodeFolder, func(n *network) {
		k := startKafkaCluster(t, n, isBalanced, clients...)
		k.causeAllFaults()
		k.check()
	})
}

func (k *kafkaCluster) causeAllFaults() {
	k.restartInTurn()
	for _, fault := range []func(*member){k.pause, k.kill, k.freeze, k.cut} {
		for _, m := range k.members {
			fault(m)
		}
	}
	k.freezeUntilClientsLeave(k.members[0])
}

// kafkaCluster is three processes of rivven-node, with clients that produce and consume all the time.
type kafkaCluster struct {
	*network
	brokers string
	traffic []*kafkaTraffic
}

func kafkaAddressOf(m *member) string { return m.host + ":9092" }

func startKafkaCluster(t *testing.T, n *network, isBalanced bool, clients ...kafkaClient) *kafkaCluster {
	k := &kafkaCluster{network: n}
	n.programs = programs{node: n.programs.app}
	var addresses []string
	for _, m := range n.members {
		m.host = fmt.Sprintf(hostsIPv4, m.id)
		m.environment = []string{"RIVVEN_KAFKA_BIND_ADDRESS=" + kafkaAddressOf(m)}
		addresses = append(addresses, kafkaAddressOf(m))
	}
	k.brokers = strings.Join(addresses, ",")
	if isBalanced {
		k.brokers = startBalancer(t, n.members, kafkaAddressOf)
		for _, m := range n.members {
			m.environment = append(m.environment, "RIVVEN_KAFKA_ADVERTISE_ADDRESS="+k.brokers)
		}
	}
	n.start(n.members...)
	n.ready(n.members...)
	for _, c := range clients {
		other := idempotentProducer
		if c.isIdempotentByDefault {
			other = plainProducer
		}
		roles := []kafkaRole{defaultProducer, other}
		if c.hasOneTopic {
			roles = roles[:1]
		}
		for _, role := range roles {
			topic := c.name + strings.TrimPrefix(string(role), string(defaultProducer))
			n.until("create "+topic, patience, func(ctx context.Context) error {
				if _, err := n.api.Topic(ctx, topic); err == nil { // an attempt whose outcome was unknown has created it
					return nil
				}
				_, err := n.api.CreateTopic(ctx, client.CreateTopic{Name: topic, Partitions: kafkaPartitions})
				return err
			})
			k.traffic = append(k.traffic, startKafkaTraffic(t, c, role, k.brokers, topic))
		}
	}
	k.awaitHealth("the start")
	return k
}

// restartInTurn must fail no record, and neither must pause. They come before the other faults, which may.
func (k *kafkaCluster) restartInTurn() {
	for _, m := range k.members {
		k.stop(m)
		k.start(m)
		k.ready(m)
		k.awaitInSync()
	}
	k.awaitFlow("the rolling restart")
	k.expectNoFailures("a rolling restart")
}

// pause stops a node for just long enough that it drops the requests that have queued up. The clients' default retries must cover that.
func (k *kafkaCluster) pause(m *member) {
	m.signal(syscall.SIGSTOP)
	<-time.After(2500 * time.Millisecond)
	m.signal(syscall.SIGCONT)
	k.awaitHealth(fmt.Sprintf("the pause of node %d", m.id))
	k.expectNoFailures("a short pause")
}

func (k *kafkaCluster) expectNoFailures(during string) {
	for _, traffic := range k.traffic {
		if failures := traffic.failures(); len(failures) > 0 {
			k.t.Errorf("%s: %d records have failed in %s, first: %s", traffic.topic, len(failures), during, failures[0])
		}
	}
}

func (k *kafkaCluster) kill(m *member) {
	m.kill()
	k.awaitFlow(fmt.Sprintf("the kill of node %d", m.id))
	k.start(m)
	k.awaitHealth(fmt.Sprintf("the return of node %d", m.id))
}

// freeze lets a node wake up with requests for partitions that it no longer leads, while its clients still wait for the answers.
func (k *kafkaCluster) freeze(m *member) {
	m.signal(syscall.SIGSTOP)
	k.awaitFailover(m)
	m.signal(syscall.SIGCONT)
	k.awaitHealth(fmt.Sprintf("the freeze of node %d", m.id))
}

// freezeUntilClientsLeave lets a node wake up with requests that its clients have given up, and have repeated elsewhere.
func (k *kafkaCluster) freezeUntilClientsLeave(m *member) {
	m.signal(syscall.SIGSTOP)
	leaving := slices.DeleteFunc(slices.Clone(k.traffic), func(t *kafkaTraffic) bool { return t.client.waitsForMinutes })
	k.awaitFlowOf(leaving, fmt.Sprintf("the stop of node %d", m.id))
	m.signal(syscall.SIGCONT)
	k.awaitHealth(fmt.Sprintf("the long freeze of node %d", m.id))
}

// cut separates a node from the others. Clients still reach it, so the node has to send them away.
func (k *kafkaCluster) cut(m *member) {
	for _, other := range k.members {
		if other != m {
			k.drop("input", fmt.Sprintf("ip saddr %s ip daddr %s", m.host, other.host))
			k.drop("input", fmt.Sprintf("ip saddr %s ip daddr %s", other.host, m.host))
		}
	}
	k.awaitFailover(m)
	k.awaitFlow(fmt.Sprintf("the cut of node %d", m.id))
	k.shell("nft delete table inet t")
	k.awaitHealth(fmt.Sprintf("the reconnection of node %d", m.id))
}

func (k *kafkaCluster) awaitHealth(after string) {
	k.t.Helper()
	k.ready(k.members...)
	k.awaitInSync()
	k.awaitFlow(after)
}

// awaitFlow waits until new records get from each producer to its consumer, through all partitions.
func (k *kafkaCluster) awaitFlow(after string) {
	k.t.Helper()
	k.awaitFlowOf(k.traffic, after)
}

func (k *kafkaCluster) awaitFlowOf(some []*kafkaTraffic, after string) {
	k.t.Helper()
	began := time.Now()
	var checks []func(context.Context) error
	for _, traffic := range some {
		checks = append(checks, traffic.flows())
	}
	slowest := some[0].topic
	for i, flows := range checks {
		topic := some[i].topic
		k.until(topic+" flows after "+after, kafkaPatience, func(ctx context.Context) error {
			err := flows(ctx)
			if err != nil {
				slowest = topic
			}
			return err
		})
	}
	k.t.Logf("%s: after %s, records flow within %.1f s, last for %s", began.Format(time.TimeOnly), after, time.Since(began).Seconds(), slowest)
}

// kafkaPatience covers several of the clients' own timeouts in a row, which are up to a minute.
const kafkaPatience = 2 * patience

func (k *kafkaCluster) awaitInSync() {
	k.t.Helper()
	for _, m := range k.members {
		k.awaitPartitions("all replicas are in sync", m, func(leader uint64, inSync []uint64) bool { return leader != 0 && len(inSync) == len(k.members) })
	}
}

func (k *kafkaCluster) awaitFailover(from *member) {
	k.t.Helper()
	k.awaitPartitions("the others have taken over", k.members[from.id%len(k.members)], func(leader uint64, inSync []uint64) bool {
		return leader != 0 && !slices.Contains(inSync, uint64(from.id))
	})
}

func (k *kafkaCluster) awaitPartitions(what string, seenBy *member, ok func(leader uint64, inSync []uint64) bool) {
	k.t.Helper()
	api := seenBy.client()
	for _, traffic := range k.traffic {
		k.until(what, patience, func(ctx context.Context) error {
			described, err := api.Topic(ctx, traffic.topic)
			if err != nil {
				return err
			}
			for _, p := range described.Partitions {
				if !ok(p.Leader, p.ISR) {
					return fmt.Errorf("%s has %+v", traffic.topic, p)
				}
			}
			return nil
		})
	}
}

// check ends the producers, and compares each log with what its clients have seen.
func (k *kafkaCluster) check() {
	for _, traffic := range k.traffic {
		traffic.stopFeeding()
	}
	for _, traffic := range k.traffic {
		select {
		case <-traffic.produced:
		case <-time.After(patience):
			k.t.Fatalf("%s: the producer doesn't end", traffic.topic)
		}
		ctx, cancel := context.WithTimeout(k.t.Context(), patience)
		log, err := readKafkaLog(ctx, k.brokers, traffic.topic)
		cancel()
		if err != nil {
			k.t.Fatalf("read %s: %v", traffic.topic, err)
		}
		traffic.checkProducer(log)
		k.until("the group of "+traffic.topic+" gets the log", patience, func(context.Context) error { return traffic.checkConsumer(log) })
	}
	isBehind := func(p client.KafkaGroupPartition) bool { return p.Lag == nil || *p.Lag > 0 }
	for _, traffic := range k.traffic {
		k.until("the group of "+traffic.topic+" commits", patience, func(ctx context.Context) error {
			group, err := k.api.KafkaGroup(ctx, traffic.topic)
			if err == nil && (len(group.Partitions) != kafkaPartitions || slices.ContainsFunc(group.Partitions, isBehind)) {
				return fmt.Errorf("%+v", group)
			}
			return err
		})
	}
	k.noPanics()
}
