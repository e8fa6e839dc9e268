package node_test

import (
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/node"
)

// A user who starts a second node on one machine meets these errors one after the other.
func TestTakenPortNamesItsSetting(t *testing.T) {
	t.Parallel()
	udp, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.MustParseAddrPort("127.0.0.1:0")))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = udp.Close() }()
	tcp, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = tcp.Close() }()

	takenUDP, takenTCP := netip.MustParseAddrPort(udp.LocalAddr().String()), tcp.Addr().String()
	for setting, take := range map[string]func(*node.Config){
		"bind_address":         func(cfg *node.Config) { cfg.Bind = takenUDP.String() },
		"gossip.bind_port":     func(cfg *node.Config) { cfg.Gossip.BindPort = int(takenUDP.Port()) },
		"admin.bind_address":   func(cfg *node.Config) { cfg.Admin.Bind = takenTCP },
		"admin.health_address": func(cfg *node.Config) { cfg.Admin.HealthBind = takenTCP },
	} {
		f := newFleet(t, 1)
		cfg := f.config(0)
		take(&cfg)
		if _, err := f.tryStart(cfg); !strings.Contains(fmt.Sprint(err), " "+setting) {
			t.Errorf("the error doesn't name %s: %v", setting, err)
		}
	}
}
