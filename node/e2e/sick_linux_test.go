package e2e

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

var sickFlag = flag.Bool("e2e.sick", false, "run the tests of sick nodes, which need a machine that is not busy")

func newSickCluster(t *testing.T) *appCluster {
	if !*sickFlag {
		t.Skip("compares the speed of processes: run it with -e2e.sick on a machine that is not busy")
	}
	return newAppCluster(t, 3)
}

// Each sync takes 90 ms on one node. The journal syncs with io_submit where it can.
func TestSickDisk(t *testing.T) {
	c := newSickCluster(t)
	if _, err := exec.LookPath("strace"); err != nil {
		t.Skip(err)
	}
	c.start(c.members[1:]...)
	script := "#!/bin/sh\nexec strace -D -f --seccomp-bpf -o /dev/null -e trace=io_submit,fdatasync -e inject=io_submit,fdatasync:delay_enter=90ms '" + c.programs.app + "' \"$@\"\n"
	c.programs.app = filepath.Join(c.dir, "slow-app")
	if err := os.WriteFile(c.programs.app, []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	c.start(c.members[0])
	c.awaitRelief(func() {}, "its disk is slow")
}

// The nodes are 60 ms apart, and the links of one lose 5 % of their packets.
func TestSickLinks(t *testing.T) {
	c := newSickCluster(t)
	var lossy atomic.Bool
	for _, m := range c.members {
		m.host, m.bind = fmt.Sprintf("127.0.1.%d", m.id), fmt.Sprintf("127.0.2.%d:%d", m.id, m.main)
		for _, port := range []int{m.main, m.gossip} {
			relayFromAfar(t, byte(m.id), port, func(from byte) bool { return lossy.Load() && (from == 1 || m.id == 1) && rand.IntN(20) == 0 })
		}
	}
	c.start(c.members...)
	c.awaitRelief(func() { lossy.Store(true) }, "its links lose packets")
}

// awaitRelief writes through the other nodes until the first one, which infect makes sick, leads nothing.
func (c *appCluster) awaitRelief(infect func(), cause string) {
	const leading = "rivven_raft_hosted_groups_leading"
	patient := c.members[0]
	c.ready(c.members...)
	c.wait(c.members[1], 3)
	c.until("the first node leads", patience, func(ctx context.Context) error {
		if patient.metric(ctx, leading) == 0 {
			return fmt.Errorf("%s is 0", leading)
		}
		return nil
	})
	c.writeSteadily()
	infect()
	for began := time.Now(); ; {
		failed, led := c.writeSteadily(), patient.metric(c.t.Context(), leading)
		status, _ := c.try(c.members[1], "status")
		if failed == 0 && led == 0 && strings.Contains(string(status), "node 1: "+cause) && c.leader(c.members[1]) != patient {
			c.t.Logf("after %v:\n%s", time.Since(began).Round(time.Second), status)
			break
		}
		if time.Since(began) > patience {
			c.t.Fatalf("%d writes have failed, and the sick node leads %v groups:\n%s", failed, led, status)
		}
	}
	if failed := c.writeSteadily(); failed > 0 {
		c.t.Errorf("%d writes have failed after the leaders had moved", failed)
	}
}

// writeSteadily begins 200 writes a second for five seconds, on all nodes but the first.
func (c *appCluster) writeSteadily() int32 {
	var failed atomic.Int32
	var calls sync.WaitGroup
	took, pace := make([]time.Duration, 1000), time.Tick(5*time.Millisecond)
	for i := range took {
		began := <-pace
		calls.Go(func() {
			ctx, cancel := context.WithTimeout(c.t.Context(), 2*time.Second)
			defer cancel()
			if _, err := c.callFrom(ctx, 1+i%2, "counter", fmt.Sprint("key", i), int64(c.calls.Add(1)), 1); err != nil {
				failed.Add(1)
			}
			took[i] = time.Since(began).Round(time.Millisecond)
		})
	}
	calls.Wait()
	slices.Sort(took)
	c.t.Logf("median %v, 90th percentile %v, %d failed", took[500], took[900], failed.Load())
	return failed.Load()
}

// relayFromAfar passes packets between a port of 127.0.1.node and the same port of 127.0.2.node.
func relayFromAfar(t *testing.T, node byte, port int, loses func(otherNode byte) bool) {
	front, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 1, node), Port: port})
	if err != nil {
		t.Fatal(err)
	}
	backs := map[string]*net.UDPConn{}
	go readLate(t.Context(), front, func(packet []byte, from *net.UDPAddr) {
		other := from.IP.To4()[3]
		if backs[from.String()] == nil {
			back, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 3, other)})
			if err != nil {
				return
			}
			backs[from.String()] = back
			go readLate(t.Context(), back, func(packet []byte, _ *net.UDPAddr) {
				if !loses(other) {
					front.WriteToUDP(packet, from)
				}
			})
		}
		if !loses(other) {
			backs[from.String()].WriteToUDP(packet, &net.UDPAddr{IP: net.IPv4(127, 0, 2, node), Port: port})
		}
	})
}

// readLate handles the packets of a socket in order, each 30 ms after its arrival. It closes the socket when ctx ends.
func readLate(ctx context.Context, conn *net.UDPConn, handle func([]byte, *net.UDPAddr)) {
	context.AfterFunc(ctx, func() { conn.Close() })
	queue := make(chan func(), 4096)
	defer close(queue)
	go func() {
		for deliver := range queue {
			deliver()
		}
	}()
	for buffer := make([]byte, 2048); ; {
		size, from, err := conn.ReadFromUDP(buffer)
		if err != nil {
			return
		}
		packet, due := slices.Clone(buffer[:size]), time.After(30*time.Millisecond)
		queue <- func() {
			<-due
			handle(packet, from)
		}
	}
}
