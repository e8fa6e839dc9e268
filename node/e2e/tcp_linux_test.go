//go:build long

package e2e

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
)

// tcpEnvironment turns TCP on in the nodes that a test starts. The step "tcp" of .ci/run sets it for other tests.
const tcpEnvironment = "RIVVEN_REMOTE_TCP"

func TestNetworkWithOnlyTCPCut(t *testing.T) {
	inNamespace(t, func(n *network) {
		t.Setenv(tcpEnvironment, "true")
		n.form(hostsIPv4)
		n.awaitTCP()
		lost := n.total(lostConnections)

		n.drop("input", "meta l4proto tcp ip saddr 127.0.1.0/24 ip daddr 127.0.1.0/24")
		began := time.Now()
		n.serves(n.members...)
		t.Logf("all nodes had served again %v after the cut", time.Since(began))
		n.until("the status has a note, and the metrics show QUIC", patience, func(ctx context.Context) error {
			n.serves(n.members...)
			status := n.status(n.members[0])
			if !hasNoteOnTCP(status) || n.tcpStreams(ctx, n.members[0]) > 0 || n.total("rivven_remote_tcp_failures_total") == 0 {
				return fmt.Errorf("the notes are %+v", status.Notes)
			}
			return nil
		})

		n.shell("nft flush ruleset")
		n.awaitTCP()
		if more := n.total(lostConnections) - lost; more > 0 {
			t.Errorf("%v connections were lost", more)
		}
	})
}

// TCP must not keep a node in the cluster that QUIC can't reach.
func TestNetworkWithOnlyUDPCut(t *testing.T) {
	inNamespace(t, func(n *network) {
		t.Setenv(tcpEnvironment, "true")
		n.form(hostsIPv4)
		n.awaitTCP()
		leader := n.leader(n.members[0])
		n.drop("input", "meta l4proto udp ip saddr "+leader.host)
		n.drop("input", "meta l4proto udp ip daddr "+leader.host)
		n.serves(n.members[leader.id%3], n.members[(leader.id+1)%3])
		n.until("the TCP connections of the node have ended", patience, func(context.Context) error {
			if out, err := stdoutOf("ss", "-Htn", "state", "established", "src", leader.host); err != nil || len(out) > 0 {
				return errors.Join(err, fmt.Errorf("it has %s", out))
			}
			return nil
		})
		n.shell("nft flush ruleset")
		n.awaitTCP()
	})
}

// TestNetworkTurnsTCPOnAndOff restarts one node after the other. The last one names its port.
func TestNetworkTurnsTCPOnAndOff(t *testing.T) {
	inNamespace(t, func(n *network) {
		t.Setenv(tcpEnvironment, "false")
		n.form(hostsIPv4)
		restart := func(m *member, setting string) {
			t.Setenv(tcpEnvironment, setting)
			m.kill()
			n.start(m)
			n.ready(m)
			n.serves(n.members...)
		}
		restart(n.members[0], "true")
		n.until("the status names the nodes without TCP", patience, func(context.Context) error {
			if status := n.status(n.members[1]); !hasNoteOnTCP(status) {
				return fmt.Errorf("the notes are %+v", status.Notes)
			}
			return nil
		})
		restart(n.members[1], "true")
		restart(n.members[2], "9095")
		n.awaitTCP()
		restart(n.members[0], "false")
	})
}

func hasNoteOnTCP(status *client.Status) bool {
	return slices.ContainsFunc(status.Notes, func(note client.StatusNote) bool { return strings.HasPrefix(note.Message, "TCP to ") })
}

// tcpStreams returns how many streams a node sends over TCP.
func (n *network) tcpStreams(ctx context.Context, from *member) (sum float64) {
	for _, to := range n.members {
		sum += from.metric(ctx, fmt.Sprintf(`rivven_remote_peer_tcp_streams{node="%d"}`, to.id))
	}
	return sum
}

func (n *network) awaitTCP() {
	n.t.Helper()
	n.until("all nodes use TCP", patience, func(ctx context.Context) error {
		n.serves(n.members...)
		for _, m := range n.members {
			if n.tcpStreams(ctx, m) == 0 {
				return fmt.Errorf("node %d doesn't", m.id)
			}
		}
		if status := n.status(n.members[0]); hasNoteOnTCP(status) {
			return fmt.Errorf("the notes are %+v", status.Notes)
		}
		return nil
	})
}

// narrowLinks limits what each node sends to the others to 100 Mbit/s. Each queue holds a fifth of a second. It lies behind the
// sender's interface, as in a router, because TCP keeps local queues short. TCP uses cubic, which is the usual default and fills queues.
const narrowLinks = `ip route replace local 127.0.1.0/24 dev lo table local congctl cubic
ip link add name router up type ifb
tc qdisc add dev lo ingress
tc filter add dev lo ingress protocol ip u32 match ip src 127.0.1.0/24 action mirred egress redirect dev router
tc qdisc add dev router root handle 1: htb
for id in 1 2 3; do
	tc class add dev router parent 1: classid 1:$id htb rate 10gbit quantum 1514
	tc qdisc add dev router parent 1:$id tbf rate 100mbit burst 32k latency 200ms
	tc filter add dev router parent 1: protocol ip u32 match ip src 127.0.1.$id/32 flowid 1:$id
done`

// TestNetworkSparesAQuietTopic fills the links with the appends of greedy producers, and logs how long those of another topic take.
func TestNetworkSparesAQuietTopic(t *testing.T) {
	const producers, quietWrites = 16, 500
	inNamespaceWith(t, "node/examples/events", func(n *network) {
		e := &eventsRun{example: &example{appCluster: n.appCluster}, brokers: []string{fmt.Sprint("127.0.0.1:", n.ports[0])}}
		e.programs = programs{node: n.programs.app}
		n.shell(narrowLinks)
		for _, m := range e.members {
			m.host = fmt.Sprintf(hostsIPv4, m.id)
		}
		for _, m := range e.members {
			e.run(m)
		}
		first := e.members[0]
		e.wait(first, 3)
		e.command(first, "topics", "create", "greedy", "--partitions", "6")
		e.command(first, "topics", "create", "quiet", "--partitions", "3")
		e.awaitInSync("greedy", 3)
		e.awaitInSync("quiet", 3)

		const batchKiB = 512
		batch := strings.Repeat(strings.Repeat("x", 1023)+"\n", batchKiB)
		var batches atomic.Int64
		var isOver atomic.Bool
		var greedy sync.WaitGroup
		defer greedy.Wait()
		defer isOver.Store(true)
		for i := range producers {
			greedy.Go(func() {
				for !isOver.Load() {
					e.appendLinesAs(1+i, "greedy", i%6, batch)
					batches.Add(1)
				}
			})
		}
		e.until("the links are full", patience, func(context.Context) error {
			if batches.Load() < 2*producers {
				return errors.New("not yet")
			}
			return nil
		})

		times := make([]time.Duration, quietWrites)
		var quiet sync.WaitGroup
		tick := time.NewTicker(20 * time.Millisecond)
		defer tick.Stop()
		began, before := time.Now(), batches.Load()
		for i := range times {
			<-tick.C
			quiet.Go(func() { times[i] = e.appendLinesAs(1+i, "quiet", i%3, "tea") })
		}
		quiet.Wait()
		rate := float64(batches.Load()-before) * batchKiB / 1024 / time.Since(began).Seconds()
		slices.Sort(times)
		t.Logf("beside %.1f MiB/s, with %v streams of node 1 on TCP, the quiet topic's median was %v and its 99th percentile %v",
			rate, n.tcpStreams(t.Context(), first), times[quietWrites/2], times[quietWrites*99/100])
		if err := e.checkInSync(t.Context(), "quiet", 3); err != nil {
			t.Error(err)
		}
		if failures := n.total("rivven_remote_tcp_failures_total"); failures > 0 {
			t.Errorf("TCP was given up %v times on links that were only full", failures)
		}
		e.noPanics()
	})
}
