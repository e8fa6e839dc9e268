//go:build long

package node_test

import (
	"bytes"
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
	"github.com/hupe1980/rivven-cluster/remote/certs"
)

// command runs rivven-node and returns its output and exit code.
func command(args ...string) (string, int) {
	var out bytes.Buffer
	exit := cli.Main(context.Background(), args, &out, &out)
	return out.String(), exit
}

// diagnosed waits until "rivven-node status" ends with the exit code of a cause, and has a line with the cause, these words and a next step.
func diagnosed(t *testing.T, n *node.Node, cause client.Cause, words ...string) {
	t.Helper()
	until(t, "status reports "+string(cause), 60*time.Second, func() error {
		out, exit := command("status", "--server", n.AdminAddress())
		for line := range strings.Lines(out) {
			if !strings.HasPrefix(line, string(cause)+": ") || !strings.Contains(line, "Next step: ") {
				continue
			}
			for _, w := range words {
				if !strings.Contains(line, w) {
					return fmt.Errorf("%q does not say %q", line, w)
				}
			}
			if exit != cause.ExitCode() {
				return fmt.Errorf("exit code %d, want %d: %s", exit, cause.ExitCode(), out)
			}
			t.Log(strings.TrimSpace(line))
			return nil
		}
		return fmt.Errorf("exit code %d: %s", exit, out)
	})
}

func healthy(t *testing.T, n *node.Node) {
	t.Helper()
	until(t, "the cluster is healthy", 60*time.Second, func() error {
		if out, exit := command("status", "--server", n.AdminAddress()); exit != 0 || !strings.Contains(out, "the cluster is healthy") {
			return fmt.Errorf("exit code %d: %s", exit, out)
		}
		return nil
	})
}

// wrongClock is a real environment with another wall clock.
type wrongClock struct {
	*live.Env
	offset atomic.Int64
}

func (c *wrongClock) Now() time.Time { return c.Env.Now().Add(time.Duration(c.offset.Load())) }

// A cluster gets one fault after the other, the least urgent first. The command status reports each with its exit code, and with a remedy
// that works.
func TestStatusNamesTheFaultsOfACluster(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 3)
	expiring, err := f.ca.IssueNode(1, time.Now(), 5*time.Minute, "127.0.0.1", "localhost")
	if err != nil {
		t.Fatal(err)
	}
	writeCertificate(t, filepath.Join(f.dataDir(0), "tls"), f.ca, expiring)
	f.start(0)
	other := f.config(1)
	other.Tags = map[string]string{"version": "v0.0.1"}
	if f.nodes[1], err = f.tryStart(other); err != nil {
		t.Fatal(err)
	}
	system := actor.NewActorSystem()
	clock := &wrongClock{Env: live.New(system)}
	actors.Install(system, clock, actors.WithLogger(zap.NewNop()))
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	if f.nodes[2], err = node.Start(ctx, system, f.config(2)); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.nodes[2].Shutdown(ctx) }()
	f.ready(f.nodes...)
	first := f.nodes[0]

	clock.offset.Store(int64(10 * time.Minute))
	diagnosed(t, first, client.CauseCertificateExpires, "expires at", "tls cert")
	f.certify(1, f.dataDir(0))
	diagnosed(t, first, client.CauseClockSkew, "clock of node 3 is 10m0s ahead")
	clock.offset.Store(0)
	diagnosed(t, first, client.CauseVersionSkew, "node 2 runs v0.0.1")
	if err := f.nodes[1].Shutdown(ctx); err != nil {
		t.Fatal(err)
	}
	diagnosed(t, first, client.CauseNodeDown, "node 2 at", "was stopped", "members remove 2")
	f.ready(f.start(1))
	healthy(t, first)

	if out, exit := command("topics", "create", "orders", "--replication-factor", "3", "--server", first.AdminAddress()); exit != 0 {
		t.Fatal(out)
	}
	out, exit := command("members", "drain", "2", "--server", first.AdminAddress())
	if exit != cli.ExitConflict || !strings.Contains(out, "leads nothing any more") || !strings.Contains(out, "undrain 2") {
		t.Errorf("exit code %d: %s", exit, out)
	}
	diagnosed(t, first, client.CauseMoveBlocked, "can't leave node 2", "members undrain 2")
	if out, exit := command("members", "undrain", "2", "--server", first.AdminAddress()); exit != 0 {
		t.Fatal(out)
	}
	healthy(t, first)

	if out, exit := command("topics", "create", "single", "--partitions", "3", "--replication-factor", "1", "--server", first.AdminAddress()); exit != 0 {
		t.Fatal(out)
	}
	ended, end := context.WithCancel(ctx)
	end()
	_ = f.nodes[2].Shutdown(ended) // without a drain, like a process that is killed
	diagnosed(t, first, client.CausePartitionDown, "single/", "start node 3")
	_ = f.nodes[1].Shutdown(ended)
	diagnosed(t, first, client.CauseLostQuorum, "1 of 3 voters are up", "start the missing nodes")
}

// A node that can't join says why, and what to do.
func TestStatusNamesWhyANodeCannotJoin(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 2)
	waiting := f.start(0)
	diagnosed(t, waiting, client.CauseNotJoined, fmt.Sprintf("cluster yet: 127.0.0.1:%d: ", f.ports[1]), "start that node")

	foreign, err := certs.NewCA("rivven", time.Now(), time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	certificate, err := foreign.IssueNode(2, time.Now(), time.Hour, "127.0.0.1")
	if err != nil {
		t.Fatal(err)
	}
	writeCertificate(t, filepath.Join(f.dataDir(1), "tls"), foreign, certificate)
	diagnosed(t, f.start(1), client.CauseNotJoined, "(certificate)", "signed by the CA of this cluster")
}

// hangingDisk is a store whose writes take until release is called.
type hangingDisk struct {
	logstore.Store
	mu      sync.Mutex
	hangs   bool
	waiting []func()
}

func (d *hangingDisk) Submit(batch []logstore.GroupWrite, seq uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	submit := func() { d.Store.Submit(batch, seq) }
	if d.hangs {
		d.waiting = append(d.waiting, submit)
		return
	}
	submit()
}

func (d *hangingDisk) hang(hangs bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.hangs = hangs
	if !hangs {
		for _, submit := range d.waiting {
			submit()
		}
		d.waiting = nil
	}
}

func TestStatusNamesASlowDisk(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 1)
	disk := &hangingDisk{hangs: true}
	n := f.start(0, node.WithStorage(func(cfg node.Config, env actors.Env) (node.Storage, error) {
		disk.Store = logstore.NewMemory(logstore.Identity{NodeID: cfg.ID, DirectoryID: env.NewID(), Generation: 1})
		return node.Storage{Store: disk, Files: snapshots.NewMemory()}, nil
	}))
	defer disk.hang(false)
	diagnosed(t, n, client.CauseNoLeader, "node 1 knows no leader") // it can't store its vote
	disk.hang(false)
	healthy(t, n)
	disk.hang(true)
	go func() { _ = put(n, "k", "v") }()
	diagnosed(t, n, client.CauseDiskSlow, "node 1 has waited for its disk", "check perf")
}
