package node_test

import (
	"bytes"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/raftnode"
)

// largeCounter has a state of 4 MiB, and counts its snapshots.
type largeCounter struct {
	counter
	snapshots *atomic.Int64
}

func (c *largeCounter) Snapshot() (io.WriterTo, error) {
	c.snapshots.Add(1)
	return bytes.NewReader(make([]byte, 4<<20)), nil
}

func TestGroupAloneTakesSnapshotsBySizeUnlessAThresholdIsSet(t *testing.T) {
	await.Medium(t)
	t.Parallel()
	type starter func(t *testing.T, f *fleet, threshold uint64, machine func() consensus.Machine) (*actor.ActorSystem, *actor.PID)
	for name, start := range map[string]starter{
		"raftnode": func(t *testing.T, f *fleet, threshold uint64, machine func() consensus.Machine) (*actor.ActorSystem, *actor.PID) {
			system, cfg := quietSystem(), f.config(0)
			n, err := raftnode.Start(t.Context(), system, raftnode.Config{
				Address: cfg.Bind, TLS: f.tlsOf(0), DataDir: cfg.DataDir, Group: "sum", Machine: machine, SnapshotThreshold: threshold,
			})
			stopAtEnd(t, n, err)
			if err := n.WaitReady(t.Context()); err != nil {
				t.Fatal(err)
			}
			return system, n.Group()
		},
		"StartRaft": func(t *testing.T, f *fleet, threshold uint64, machine func() consensus.Machine) (*actor.ActorSystem, *actor.PID) {
			cfg := f.config(0)
			cfg.Raft.SnapshotThreshold, cfg.Raft.SnapshotLogMiB = threshold, 0
			cfg.EnsureDefaults() // as loading a file does
			n, err := node.StartRaft(t.Context(), node.RaftConfig{Node: cfg, Group: "sum", Machine: machine}, node.WithLogger(f.log))
			stopAtEnd(t, n, err)
			f.ready(n)
			return n.System(), n.Group()
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for threshold, want := range map[uint64]int64{0: 1, 9_999: 2} {
				var snapshots atomic.Int64
				system, group := start(t, newFleet(t, 1), threshold, func() consensus.Machine { return &largeCounter{snapshots: &snapshots} })
				var callers sync.WaitGroup
				for range 500 {
					callers.Go(func() {
						for range 56 {
							if _, err := consensus.Reply[*consensus.Proposed](live.Ask(t.Context(), system, group, consensus.NewPropose(wrapperspb.Int64(1)))); err != nil {
								t.Error(err)
							}
						}
					})
				}
				callers.Wait()
				until(t, "the snapshots that are due", time.Minute, func() error {
					if got := snapshots.Load(); got != want {
						return fmt.Errorf("threshold %d: got %d snapshots for 28,000 commands, want %d", threshold, got, want)
					}
					return nil
				})
			}
		})
	}
}
