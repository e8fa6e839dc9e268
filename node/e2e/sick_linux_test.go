//go:build long

package e2e

import (
	"context"
	"errors"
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
	"syscall"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/placement"
)

var sickFlag = flag.Bool("e2e.sick", false, "run TestSickDisk, which needs a machine that is not busy")

// sickCluster runs one partition of the app's kind "page". The patient is the node that falls ill.
type sickCluster struct {
	*appCluster
	group   string
	patient *member
}

func newSickCluster(c *appCluster) *sickCluster {
	c.flags = []string{"-partitions", "1"}
	for _, m := range c.members {
		m.environment = append(m.environment, "APP_PAGES=1")
	}
	return &sickCluster{appCluster: c}
}

// Each sync takes 90 ms on one node. The journal syncs with io_submit where it can.
func TestSickDisk(t *testing.T) {
	if !*sickFlag {
		t.Skip("needs other disks that are four times as fast: run it with -e2e.sick on a machine that is not busy")
	}
	c := newSickCluster(newAppCluster(t, 3))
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
	c.begin()
	c.patient = c.members[0]
	c.moveLeaderTo(c.patient)
	c.awaitRelief("its disk is slow")
}

// The nodes are 60 ms apart, and the leader's links lose 5 % of their packets.
func TestSickLinks(t *testing.T) {
	c := newSickCluster(newAppCluster(t, 3))
	var lossy atomic.Int32
	for _, m := range c.members {
		m.host, m.bind = fmt.Sprintf("127.0.1.%d", m.id), fmt.Sprintf("127.0.2.%d:%d", m.id, m.main)
		for _, port := range []int{m.main, m.gossip} {
			relayFromAfar(t, byte(m.id), port, func(from byte) bool {
				node := int(lossy.Load())
				return node != 0 && (int(from) == node || m.id == node) && rand.IntN(20) == 0
			})
		}
	}
	c.start(c.members...)
	c.begin()
	c.writeSteadily()
	lossy.Store(int32(c.patient.id))
	c.awaitRelief("its links lose packets")
}

// The leader's renames fail with EACCES, so it can't write checkpoints.
func TestLeaderWithoutAccessHandsOver(t *testing.T) {
	c := newSickCluster(newAppCluster(t, 3))
	c.start(c.members...)
	c.begin()
	deny := func(amount int64) {
		c.until("the app switches its renames", patience, func(ctx context.Context) error {
			_, err := (&appCluster{ports: c.ports[c.patient.id-1 : c.patient.id], http: c.http}).call(ctx, "deny", "", 0, amount)
			return err
		})
	}
	deny(1)
	c.outlastShortage(func() { deny(0) })
}

// Another program fills the disk of a follower.
func TestMajorityGoesOnBesideAFullDisk(t *testing.T) {
	inNamespace(t, func(n *network) {
		c := newSickCluster(n.appCluster)
		small := c.members[2]
		dir := small.dataDir()
		if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=256m"); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })
		c.certify(c.ca, uint64(small.id), dir)
		c.start(c.members...)
		c.begin()
		if c.patient == small {
			t.Fatal("the node with the small disk leads")
		}
		c.patient = small
		other := filepath.Join(dir, "other")
		if err := os.WriteFile(other, make([]byte, 256<<20), 0o600); !errors.Is(err, syscall.ENOSPC) {
			t.Fatalf("the disk is not full: %v", err)
		}
		c.outlastShortage(func() { c.must(os.Remove(other)) })
	})
}

// begin waits until the partition has three replicas and serves. The patient is its preferred leader, so that
// balancing doesn't move the leadership away.
func (c *sickCluster) begin() {
	c.ready(c.members...)
	c.until("the cluster serves", patience, func(ctx context.Context) error {
		if _, err := c.call(ctx, "page", "first", 0, 1); err != nil {
			return err
		}
		node, err := c.members[0].client().Raft(ctx)
		if err != nil {
			return err
		}
		i := slices.IndexFunc(node.Groups, func(name string) bool { return strings.HasPrefix(name, "page.") })
		if i < 0 {
			return fmt.Errorf("node 1 has the groups %v", node.Groups)
		}
		c.group = node.Groups[i]
		return c.isReplicated(ctx)
	})
	c.patient = c.members[placement.NewRotation("page").Next([]uint64{1, 2, 3})-1]
	c.moveLeaderTo(c.patient)
}

// isReplicated returns nil if all replicas of the partition vote, and have applied the same entries.
func (c *sickCluster) isReplicated(ctx context.Context) error {
	g, err := c.api.Group(c.group).Status(ctx)
	if err != nil {
		return err
	}
	for _, r := range g.Replicas {
		if len(g.Replicas) < 3 || !r.Voter || r.Applied != g.Replicas[0].Applied {
			return fmt.Errorf("the replicas are %+v", g.Replicas)
		}
	}
	return nil
}

// others returns all members but the patient.
func (c *sickCluster) others() []*member {
	return slices.DeleteFunc(slices.Clone(c.members), func(m *member) bool { return m == c.patient })
}

func (c *sickCluster) pageLeader() (leader *member) {
	api := c.clientOf(c.others()...)
	c.until("the partition has a leader", patience, func(ctx context.Context) error {
		g, err := api.Group(c.group).Status(ctx)
		if err != nil || g.Leader == 0 {
			return errors.Join(errors.New("none is known"), err)
		}
		leader = c.members[g.Leader-1]
		return nil
	})
	return leader
}

func (c *sickCluster) moveLeaderTo(m *member) {
	c.until("the leadership moves", patience, func(ctx context.Context) error {
		_, err := c.api.Group(c.group).TransferLeadership(ctx, uint64(m.id))
		return err
	})
}

// isRelieved returns nil if the patient doesn't lead the partition, and a finding about it contains a text.
func (c *sickCluster) isRelieved(ctx context.Context, text string) error {
	if c.pageLeader() == c.patient {
		return fmt.Errorf("node %d still leads", c.patient.id)
	}
	status, err := c.others()[0].client().Status(ctx)
	if err != nil {
		return err
	}
	for _, f := range status.Diagnosis.Findings {
		if slices.Contains(f.Nodes, uint64(c.patient.id)) && strings.Contains(f.Message, text) {
			return nil
		}
	}
	return fmt.Errorf("no finding about node %d says %q: %+v", c.patient.id, text, status.Diagnosis.Findings)
}

// awaitRelief writes until the patient has handed over, and nine of ten writes succeed.
func (c *sickCluster) awaitRelief(cause string) {
	c.until("the writes succeed again", patience, func(ctx context.Context) error {
		if failed := c.writeSteadily(); failed > 100 {
			return errors.Join(fmt.Errorf("%d of 1000 have failed", failed), c.isRelieved(ctx, cause))
		}
		return c.isRelieved(ctx, cause)
	})
}

// outlastShortage adds keys until the patient has noticed its shortage, and the others go on without it. It then ends
// the shortage, and waits for the patient to catch up.
func (c *sickCluster) outlastShortage(end func()) {
	through := c.others()[0].id - 1
	addKeys := func(ctx context.Context) error {
		for range 20 {
			if _, err := c.callFrom(ctx, through, "page", fmt.Sprint("key", c.calls.Add(1)), 0, 1000); err != nil {
				return err
			}
		}
		return nil
	}
	c.until("a majority with room goes on", patience, func(ctx context.Context) error {
		for range 5 { // overwrites make checkpoints due
			if _, err := c.callFrom(ctx, through, "page", "large", 0, 100_000); err != nil {
				return err
			}
		}
		return errors.Join(c.isRelieved(ctx, "falling behind"), addKeys(ctx))
	})
	end()
	c.until("the copy catches up", patience, c.isReplicated)
}

// writeSteadily begins 200 writes of 1 KB a second for five seconds, on all nodes but the patient.
func (c *sickCluster) writeSteadily() int32 {
	var failed atomic.Int32
	var calls sync.WaitGroup
	took, pace, others := make([]time.Duration, 1000), time.Tick(5*time.Millisecond), c.others()
	for i := range took {
		began := <-pace
		calls.Go(func() {
			ctx, cancel := context.WithTimeout(c.t.Context(), 2*time.Second)
			defer cancel()
			if _, err := c.callFrom(ctx, others[i%2].id-1, "page", fmt.Sprint("key", i), 0, 1000); err != nil {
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
