//go:build long

package e2e

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

const (
	hostsIPv4       = "127.0.1.%d"
	unsentPackets   = "rivven_remote_unsent_packets_total"
	lostConnections = "rivven_remote_lost_connections_total"
)

func TestNetworkWithTheSmallestMTUOfIPv6(t *testing.T) {
	inNamespace(t, func(n *network) {
		n.shell("ip link set lo mtu 1280; for i in 1 2 3; do ip address add fd00::$i dev lo nodad; done")
		n.form("[fd00::%d]")
		if unsent := n.total(unsentPackets); unsent != 0 {
			t.Errorf("%v datagrams didn't fit", unsent)
		}
	})
}

// The interface has an MTU of 1500, and the path drops more than 1280 bytes without a report.
func TestNetworkDropsLargePackets(t *testing.T) {
	inNamespace(t, func(n *network) {
		n.drop("input", "meta l4proto udp meta length > 1280")
		t.Setenv("QUIC_GO_DISABLE_GSO", "true") // the filter would see several packets as one
		n.form(hostsIPv4)
	})
}

func TestNetworkRefusesToSendSomePackets(t *testing.T) {
	inNamespace(t, func(n *network) {
		n.form(hostsIPv4)
		lost := n.total(lostConnections)
		survives := func(what string) {
			before := n.total(unsentPackets)
			n.until(what+" drops packets", patience, func(context.Context) error {
				n.serves(n.members...)
				if more := n.total(lostConnections) - lost; more > 0 {
					t.Fatalf("%s ended %v connections", what, more)
				}
				if n.total(unsentPackets) == before {
					return errors.New("none yet")
				}
				return nil
			})
		}
		n.shell("tc qdisc add dev lo root tbf rate 4mbit burst 4k limit 8k")
		survives("a full queue")
		n.shell("tc qdisc del dev lo root")
		n.drop("output", "meta l4proto udp numgen inc mod 50 0")
		survives("a filter")
	})
}

func TestNetworkWithSilentNameServers(t *testing.T) {
	inNamespace(t, func(n *network) {
		firstSilent, secondSilent := n.nameServer("127.0.2.1"), n.nameServer("127.0.2.2")
		file := filepath.Join(n.dir, "resolv.conf")
		writeFile(t, file, []byte("nameserver 127.0.2.1\nnameserver 127.0.2.2\nsearch .\noptions timeout:4\n"))
		n.shell("mount --bind '" + file + "' /etc/resolv.conf")
		t.Setenv("GODEBUG", "netdns=go") // the C library might ask a daemon outside of the namespace
		for _, m := range n.members {
			m.bind = fmt.Sprintf(hostsIPv4+":%d", m.id, m.main)
		}
		firstSilent.Store(true)
		n.form("node%d.test")

		secondSilent.Store(true)
		leader := n.leader(n.members[0])
		leader.kill()
		n.serves(n.members[leader.id%3])
		n.start(leader) // it learns the addresses from the nodes that connect
		n.ready(leader)
		n.serves(leader)
	})
}

func TestNetworkWithOneLinkCut(t *testing.T) {
	inNamespace(t, func(n *network) {
		n.form(hostsIPv4)
		leader := n.leader(n.members[0])
		// Requests need a relay only if one end of the link leads their partition. In a new cluster, the
		// third node may still lead all of them.
		other, third := n.members[leader.id%3], n.members[(leader.id+1)%3]
		if n.countersLedBy(third) > n.countersLedBy(other) {
			other = third
		}
		pair := fmt.Sprintf("{ %s, %s }", leader.host, other.host)
		n.drop("input", "ip saddr "+pair+" ip daddr "+pair)
		n.serves(n.members...)
		other.kill()
		n.start(other)
		n.serves(other)
		if n.total("rivven_router_relayed_total") == 0 {
			t.Error("no message was relayed")
		}
	})
}

// countersLedBy returns how many partitions of the kind "counter" a node leads.
func (n *network) countersLedBy(m *member) (led int) {
	api := m.client()
	n.until("the node says what it leads", patience, func(ctx context.Context) error {
		node, err := api.Raft(ctx)
		if err != nil {
			return err
		}
		led = 0
		for _, name := range node.Groups {
			if !strings.HasPrefix(name, "counter.") {
				continue
			}
			group, err := api.Group(name).Status(ctx)
			if err != nil {
				return err
			}
			if int(group.Leader) == m.id {
				led++
			}
		}
		return nil
	})
	return led
}

// The connections have found an MTU of 1500 when a tunnel takes the route over.
func TestNetworkLowersItsMTU(t *testing.T) {
	inNamespace(t, func(n *network) {
		n.form(hostsIPv4)
		n.shell("ip link set lo mtu 1280")
		n.serves(n.members...)
	})
}
