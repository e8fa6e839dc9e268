//go:build long

package kafka_test

import (
	"fmt"
	"net"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/fortests/freeport"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/kafka"
)

// The first listeners stand behind a balancer, and the second have their own addresses. Node 3 has none yet.
func TestEachListenerNamesItsOwnBrokers(t *testing.T) {
	c := startCluster(t, func(cfg *node.Config) {
		cfg.Kafka.Advertise = "balancer.test:9092"
		if cfg.ID == 3 {
			return
		}
		cfg.Kafka.SecondBind, cfg.Kafka.SecondAdvertise = freeport.Address(t), fmt.Sprintf("node%d.test:9092", cfg.ID)
	})
	socket, err := net.Dial("tcp", c.configs[0].Kafka.SecondBind)
	must(t, err)
	defer socket.Close()
	balanced, direct := c.dial(0), wire{t, socket}
	awaitBrokers := func(w wire, want string) {
		t.Helper()
		c.until("the brokers are "+want, func() bool {
			var listed, described []any
			for _, b := range w.brokers() {
				listed = append(listed, b.NodeID, b.Host)
			}
			for _, b := range w.ask(&kmsg.DescribeClusterRequest{}).(*kmsg.DescribeClusterResponse).Brokers {
				described = append(described, b.NodeID, b.Host)
			}
			return fmt.Sprint(listed) == want && fmt.Sprint(described) == want
		})
	}
	awaitBrokers(balanced, "[0 balancer.test]")
	awaitBrokers(direct, "[1 node1.test 2 node2.test]")

	c.create("orders", 3)
	for _, p := range direct.metadata("orders", false).Partitions {
		if p.Leader != 1 && p.Leader != 2 {
			t.Errorf("partition %d has the leader %d, which the client can't reach", p.Partition, p.Leader)
		}
		wantCode(t, "a write", direct.produce("orders", p.Partition, kafka.Batch(nil, "a")).ErrorCode, nil)
	}

	must(t, c.nodes[1].Shutdown(c.ctx))
	if late, err := net.Dial("tcp", c.configs[1].Kafka.SecondBind); err == nil {
		late.Close()
		t.Error("the second listener outlives its node")
	}
	awaitBrokers(direct, "[1 node1.test]")
	for want, w := range map[string]wire{"balancer.test": balanced, "node1.test": direct} {
		if got := w.ask(&kmsg.FindCoordinatorRequest{CoordinatorKey: "billing"}).(*kmsg.FindCoordinatorResponse).Host; got != want {
			t.Errorf("the coordinator is at %s, want %s", got, want)
		}
	}
}
