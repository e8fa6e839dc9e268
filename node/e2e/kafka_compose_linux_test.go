//go:build long

package e2e

import (
	"context"
	"io"
	"net"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"go.yaml.in/yaml/v4"
)

// composeNetworks connects the container "broker" to the machine, which is the test's own namespace, and to the container
// "app". The folders that it needs are replaced within the test's own mounts.
const composeNetworks = `
mount -t tmpfs none /run
mount -t tmpfs none /var/lib
mkdir /var/lib/rivven
ip netns add broker
ip netns add app
up() { nsenter --net=/run/netns/$1 sh -ec "ip link set lo up; ip address add $3 dev $2; ip link set $2 up"; }
ip link add published type veth peer name eth0 netns broker
ip link add eth1 netns broker type veth peer name eth0 netns app
ip address add 10.1.0.1/24 dev published
ip link set published up
up broker eth0 10.1.0.2/24
up broker eth1 10.2.0.2/24
up app eth0 10.2.0.3/24
printf '127.0.0.1 localhost\n10.2.0.2 kafka\n' > /run/hosts
mount --bind /run/hosts /etc/hosts`

// The machine has no route to the service's name, and the app none to the published port, so neither can use the other's address.
func TestComposeFileServesKcat(t *testing.T) {
	needKcat(t)
	inNamespaceWith(t, nodeFolder, func(n *network) {
		var file struct {
			Services map[string]struct {
				Command, Ports []string
				Healthcheck    struct{ Test []string }
			}
		}
		n.must(yaml.Load([]byte(textOf(t, filepath.Join("..", "deploy", "compose.yaml"))), &file))
		service := file.Services["kafka"]
		port, isPrivate := strings.CutPrefix(service.Ports[0], "127.0.0.1:9092:")
		if len(service.Ports) != 1 || !isPrivate {
			t.Fatalf("the file publishes %q", service.Ports)
		}
		n.shell(composeNetworks)
		n.publishPort("127.0.0.1:9092", "10.1.0.2:"+port)

		const inBroker, inApp = "--net=/run/netns/broker", "nsenter --net=/run/netns/app "
		m := n.members[0]
		start := func() { // with the image's variable, and without a folder for temporary files
			m.runProgram("nsenter", []string{"TMPDIR=/none", "RIVVEN_DATA_DIR=/var/lib/rivven"}, append([]string{inBroker, n.programs.app}, service.Command...)...)
			n.until("the health check passes", patience, func(ctx context.Context) error {
				_, err := scriptOutput(ctx, "nsenter "+inBroker+" "+n.programs.app+" "+strings.Join(service.Healthcheck.Test[2:], " "))
				return err
			})
		}
		start()
		n.prints("echo anna:tea | "+inApp+"kcat -b kafka:9092 -P -t orders -K :", "")
		n.prints("echo anna:milk | kcat -b 127.0.0.1:9092 -P -t orders -K :", "")
		n.prints(inApp+"kcat -b kafka:9092 -G inside -o beginning -e -q orders", "tea\nmilk\n")
		n.prints("nsenter "+inBroker+` ss -Hlntu | awk '$5 !~ /^127/ { sub(/.*:/, "", $5); print $5 }' | sort -n`, "9092\n19092\n")
		if len(m.log.lines("warning", "can read and delete")) != 1 {
			t.Error("the command doesn't warn")
		}

		m.signal(syscall.SIGTERM)
		if exit := m.wait(patience); exit != 0 {
			t.Errorf("the container exits with %d", exit)
		}
		start()
		n.prints("kcat -b 127.0.0.1:9092 -G outside -o beginning -e -q orders", "tea\nmilk\n")
		m.kill()
		start()
		n.prints("kcat -b 127.0.0.1:9092 -C -t orders -e -q", "tea\nmilk\n")
	})
}

// publishPort passes connections on, as a container engine's proxy does.
func (n *network) publishPort(from, to string) {
	listener, err := net.Listen("tcp", from)
	n.must(err)
	n.t.Cleanup(func() { listener.Close() })
	pass := func(target, source net.Conn) {
		io.Copy(target, source)
		target.Close()
	}
	go func() {
		for {
			outside, err := listener.Accept()
			if err != nil {
				return
			}
			inside, err := net.Dial("tcp", to)
			if err != nil {
				outside.Close()
				continue
			}
			go pass(inside, outside)
			go pass(outside, inside)
		}
	}()
}
