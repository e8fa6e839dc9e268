//go:build long

package kafka_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/internal/fortests/freeport"
)

// With one of three nodes down, "kafka-topics --under-min-isr-partitions" must find the same partitions as on Kafka.
func TestAgainstKafkaWithANodeDown(t *testing.T) {
	await.Long(t)
	const quickFailover = "broker.session.timeout.ms=9000\n"
	libs, controller := kafkaLibs(t), freeport.Address(t)
	brokers := []realBroker{launchKafka(t, libs, controller, quickFailover)}
	for id := 2; id <= 3; id++ {
		brokers = append(brokers, launchKafka(t, libs, controller, fmt.Sprint(quickFailover, "process.roles=broker\nlisteners=SASL_PLAINTEXT://%[1]s\nnode.id=", id)))
	}
	for _, b := range brokers {
		if !b.isRunning() {
			t.Fatal("Kafka doesn't start")
		}
	}
	theirs := inSyncAfterAKill(t, brokers[0].address, brokers[2].kill, "")
	c := startCluster(t, nil)
	if ours := inSyncAfterAKill(t, c.address(0), func() { c.kill(2) }, theirs); ours != theirs {
		t.Errorf("Kafka shows\n%sand we show\n%s", theirs, ours)
	}
}

// inSyncAfterAKill creates a topic for each minimum, ends node 3, and returns what Metadata says about their replicas. It waits
// until that is what the caller expects, or else until no partition has node 3 in sync.
func inSyncAfterAKill(t *testing.T, address string, kill func(), expected string) (shown string) {
	s := &side{address: address, versions: map[kmsg.Key]versionRange{kmsg.CreateTopics: {7, 7}, kmsg.Metadata: {12, 12}}}
	defer func() { s.connection().Close() }()
	names := []string{"minimum-1", "minimum-2", "minimum-3"}
	for i, name := range names {
		s.until(name+" is created", func() bool {
			request := creationRequest(name, 3, 3, fmt.Sprint("min.insync.replicas=", i+1))
			return s.try(request).(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode == 0
		})
	}
	countInSync := func() (count int) {
		shown = ""
		for _, name := range names {
			for _, p := range s.try(metadataOf(name)).(*kmsg.MetadataResponse).Topics[0].Partitions {
				count += len(p.ISR)
				shown += fmt.Sprintf("%s: replicas %v, in sync %v, offline %v, led by a running node: %t\n",
					name, slices.Sorted(slices.Values(p.Replicas)), slices.Sorted(slices.Values(p.ISR)), p.OfflineReplicas, p.Leader == 1 || p.Leader == 2)
			}
		}
		return count
	}
	const partitions = 9
	s.until("all replicas are in sync", func() bool { return countInSync() == 3*partitions })
	kill()
	if !eventually(func() bool { return countInSync() == 2*partitions && (expected == "" || shown == expected) }) {
		t.Errorf("%s keeps showing\n%s", address, shown)
	}
	return shown
}
