//go:build long

package e2e

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/net/dns/dnsmessage"
)

// namespaceEnvironment has the path of the app, in a test process with namespaces of its own.
const namespaceEnvironment = "RIVVEN_E2E_NAMESPACE"

// network is a cluster of three apps in a network namespace that has only a loopback interface.
type network struct {
	*appCluster
	lastID int64
}

// inNamespace runs the calling test again in a process with its own network, mounts and process ids.
func inNamespace(t *testing.T, test func(*network)) {
	t.Helper()
	inNamespaceWith(t, appFolder, test)
}

// inNamespaceWith is inNamespace with the app in another folder.
func inNamespaceWith(t *testing.T, folder string, test func(*network)) {
	t.Helper()
	if app := os.Getenv(namespaceEnvironment); app != "" {
		n := &network{appCluster: &appCluster{cluster: &cluster{t: t}}}
		n.shell("ip link set lo up mtu 1500")
		// The outer process has built the app, and removes it.
		unused := filepath.Join(t.TempDir(), "rivven-node")
		builds.Store(nodeFolder, func() (string, error) { return unused, nil })
		builds.Store(appFolder, func() (string, error) { return app, nil })
		n.appCluster = newAppCluster(t, 3)
		test(n)
		return
	}
	t.Parallel()
	unshare := func(args ...string) *exec.Cmd {
		flags := []string{"--map-root-user", "--net", "--mount", "--pid", "--kill-child"}
		cmd := exec.CommandContext(t.Context(), "unshare", append(flags, args...)...)
		cmd.Env = append(os.Environ(), "PATH="+os.Getenv("PATH")+":/usr/sbin:/sbin")
		return cmd
	}
	const check = "ip link set lo up; nft add table inet t; tc qdisc add dev lo root tbf rate 1mbit burst 9k limit 9k"
	if out, err := unshare("sh", "-ec", check).CombinedOutput(); err != nil {
		report := t.Skipf
		if os.Getenv("RIVVEN_REQUIRE_PROGRAMS") != "" {
			report = t.Fatalf
		}
		report("needs unshare with user namespaces, ip, tc and nft: %v: %s", err, out)
	}
	var timeout time.Duration // the inner process times out first, so that its output is shown
	if deadline, ok := t.Deadline(); ok {
		timeout = time.Until(deadline) * 9 / 10
	}
	cmd := unshare(os.Args[0], "-test.v", fmt.Sprint("-test.timeout=", timeout), "-test.run=^"+t.Name()+"$")
	cmd.Env = append(cmd.Env, namespaceEnvironment+"="+mustBuild(t, folder))
	out, err := cmd.CombinedOutput()
	if err != nil || !strings.Contains(string(out), "--- PASS: "+t.Name()) {
		t.Fatalf("%v\n%s", err, out)
	}
	t.Logf("%s", out)
}

func (n *network) shell(script string) {
	n.t.Helper()
	if out, err := exec.Command("sh", "-ec", script).CombinedOutput(); err != nil {
		n.t.Fatalf("%s: %v\n%s", script, err, out)
	}
}

// drop discards the packets that match, at the hook input or output.
func (n *network) drop(hook, match string) {
	n.t.Helper()
	n.shell(fmt.Sprintf("nft 'add table inet t; add chain inet t on_%[1]s { type filter hook %[1]s priority 0; }; add rule inet t on_%[1]s %[2]s drop'", hook, match))
}

// form starts the cluster and waits until it serves. hosts has a %d for the id of a node.
func (n *network) form(hosts string) {
	n.t.Helper()
	for _, m := range n.members {
		m.host = fmt.Sprintf(hosts, m.id)
	}
	n.start(n.members...)
	n.ready(n.members...)
	n.serves(n.members...)
}

// serves adds 1 to keys of all partitions of both kinds through each of the nodes. Every addition
// must count once.
func (n *network) serves(members ...*member) {
	n.t.Helper()
	for _, m := range members {
		n.lastID++
		through := &appCluster{ports: n.ports[m.id-1 : m.id], http: n.http}
		n.until(fmt.Sprintf("node %d serves", m.id), patience, func(ctx context.Context) (failure error) {
			const calls = 128
			results := make(chan error)
			for i := range calls {
				go func() {
					sum, err := through.call(ctx, []string{"counter", "tally"}[i%2], fmt.Sprint("key", i), n.lastID, 1)
					if err == nil && sum != n.lastID {
						n.t.Errorf("key%d is %d, want %d", i, sum, n.lastID)
					}
					results <- err
				}()
			}
			for range calls {
				if err := <-results; err != nil {
					failure = err
				}
			}
			return failure
		})
	}
}

// total returns the sum of a counter over all nodes.
func (c *cluster) total(metric string) (sum float64) {
	for _, m := range c.members {
		sum += m.metric(c.t.Context(), metric)
	}
	return sum
}

// nameServer resolves nodeN.test to 127.0.1.N while the returned flag is false, and else is silent.
func (n *network) nameServer(ip string) *atomic.Bool {
	conn, err := net.ListenPacket("udp", ip+":53")
	if err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(func() { _ = conn.Close() })
	silent := &atomic.Bool{}
	go func() {
		for buffer := make([]byte, 1500); ; {
			size, from, err := conn.ReadFrom(buffer)
			if err != nil {
				return
			}
			var m dnsmessage.Message
			if silent.Load() || m.Unpack(buffer[:size]) != nil || len(m.Questions) != 1 {
				continue
			}
			m.Response, m.Authoritative = true, true
			var id byte
			q := m.Questions[0]
			if _, err := fmt.Sscanf(q.Name.String(), "node%d.test.", &id); err == nil && q.Type == dnsmessage.TypeA {
				header := dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class}
				m.Answers = []dnsmessage.Resource{{Header: header, Body: &dnsmessage.AResource{A: [4]byte{127, 0, 1, id}}}}
			}
			if answer, err := m.Pack(); err == nil {
				_, _ = conn.WriteTo(answer, from)
			}
		}
	}()
	return silent
}
