//go:build long

package kafka_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/fortests/freeport"
	"github.com/hupe1980/rivven-cluster/node"
)

// processorTimeOf has a resolution of 10 ms.
func processorTimeOf(b *testing.B, pid int) time.Duration {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	must(b, err)
	var user, system time.Duration
	_, err = fmt.Sscan(strings.Join(strings.Fields(string(stat))[13:15], " "), &user, &system)
	must(b, err)
	return (user + system) * 10 * time.Millisecond
}

// BenchmarkConsumerProtocol sends requests one after the other to one node and to one broker of Kafka, and reports the
// processor time of each. Ours includes the client. A join is followed by its leave. Run it with -benchtime=1x.
func BenchmarkConsumerProtocol(b *testing.B) {
	const partitions, heartbeats, joins = 200, 5000, 200
	broker := launchKafka(b, kafkaLibs(b), freeport.Address(b), "group.consumer.assignment.interval.ms=1000\n") // its default
	if !broker.isRunning() {
		b.Fatal("Kafka doesn't start")
	}
	tokenFile := filepath.Join(b.TempDir(), "tokens")
	must(b, os.WriteFile(tokenFile, []byte("admin any any\n"), 0o600))
	alone := startNodes(b, 1, func(cfg *node.Config) { cfg.Partitioning.ReplicationFactor, cfg.Admin.TokenFile = 1, tokenFile })
	versions, err := offeredVersions(alone.address(0))
	must(b, err)
	for _, server := range []struct {
		name, address string
		pid           int
	}{{"kafka", broker.address, broker.pid}, {"rivven", alone.address(0), os.Getpid()}} {
		s := (&comparison{versions: versions}).newSide(server.address, 0)
		awaitGroups(s)
		orders := s.topic("orders", partitions)
		send := func(r *kmsg.ConsumerGroupHeartbeatRequest) kmsg.Response {
			answer := s.try(r)
			wantCode(b, "a heartbeat", answer.(*kmsg.ConsumerGroupHeartbeatResponse).ErrorCode, nil)
			return answer
		}
		for round, size := range []int{100, 10, 100, 1000} { // the first round warms up
			group := fmt.Sprint("group-", round)
			var members []*beater
			for i := range size - 1 {
				m := s.beater(group, fmt.Sprintf("member-%015d", i), orders)
				m.take(send(m.request()))
				members = append(members, m)
			}
			s.settle("all have joined", partitions, members...)
			measure := func(what string, count int, request func(i int)) {
				before, began := processorTimeOf(b, server.pid), time.Now()
				for i := range count {
					request(i)
				}
				if each := time.Duration(count); round > 0 {
					fmt.Printf("%s, %d members, %s: %v of processor time, %v elapsed\n", server.name, size, what, (processorTimeOf(b, server.pid)-before)/each, time.Since(began)/each)
				}
			}
			measure("heartbeat", heartbeats, func(i int) {
				m := members[i%len(members)]
				m.take(send(&kmsg.ConsumerGroupHeartbeatRequest{Group: group, MemberID: m.id, MemberEpoch: m.epoch, RebalanceTimeoutMillis: -1}))
			})
			measure("join and leave", joins, func(i int) {
				m := s.beater(group, fmt.Sprint("guest-", i), orders)
				send(m.request())
				m.epoch = -1
				send(m.request())
			})
		}
	}
}
