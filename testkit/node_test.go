package testkit

import (
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/testkit/world"
)

func TestRestartIsAnotherLife(t *testing.T) {
	w := newWorld(t, Scenario{Nodes: 1}, world.Config{Seed: 1})
	world.WithSeededCrypto(1, func() {
		w.start()
		n := w.Node(1)
		w.RunFor(time.Second)
		system, generation, directory := n.System(), n.disk.Generation(), n.disk.Identity().DirectoryID
		n.Restart()
		if w.RunFor(time.Second); !n.Up() || n.System() == system || n.disk.Generation() <= generation || n.disk.Identity().DirectoryID != directory {
			t.Fatalf("up %v, generation %d after %d", n.Up(), n.disk.Generation(), generation)
		}
		if n.Running() == nil || n.Running().ClusterID() == "" {
			t.Fatal("the node does not run again")
		}
		n.Wipe()
		if n.Up() || n.disk.Identity().DirectoryID == directory || n.disk.Identity().ClusterID != "" {
			t.Fatalf("a wiped disk says %+v", n.disk.Identity())
		}
	})
	if w.Failure() != nil {
		t.Fatal(w.Failure())
	}
}

func TestCloneHasTheCertificateAndADiskOfItsOwn(t *testing.T) {
	w := newWorld(t, Scenario{Nodes: 2}, world.Config{Seed: 1})
	c := w.Node(2).Clone()
	if c.Up() || c.ID() != 3 || c.NodeID() != 2 || c.Address() == w.Node(2).Address() || c.Replica() == w.Node(2).Replica() || len(w.Nodes()) != 3 {
		t.Fatalf("clone %+v", c)
	}
}

// TestReadyIsToldInEachLife, after the node's parts can be had.
func TestReadyIsToldInEachLife(t *testing.T) {
	var ready []int
	r := runSeed(t, 1, Scenario{
		Nodes: 3, For: 10 * time.Second,
		OnReady: func(_ *World, n *Node) {
			ready = append(ready, n.ID())
			if len(n.Running().Peers()) != 3 || n.Running().Store().Writer == nil {
				t.Errorf("node %d is ready with %v", n.ID(), n.Running().Peers())
			}
		},
		Setup: func(w *World) {
			w.At(5*time.Second, func() { w.Node(2).Crash(LoseUnsynced) })
			w.At(6*time.Second, func() { w.Node(2).Restart() })
		},
	}, runOptions{})
	slices.Sort(ready)
	if r.failure != nil || !slices.Equal(ready, []int{1, 2, 2, 3}) {
		t.Fatalf("ready: %v; %v", ready, r.failure)
	}
}

func TestDamagedDiskKeepsANodeDown(t *testing.T) {
	r := runSeed(t, 1, Scenario{Nodes: 3, For: 10 * time.Second, Setup: func(w *World) {
		n := w.Node(2)
		w.At(4*time.Second, func() {
			n.Crash(KeepPageCache)
			n.Disk().DamageHardState(actors.GroupMeta)
			n.Restart()
		})
		w.At(6*time.Second, func() {
			if n.Running() != nil {
				t.Error("the node runs on a damaged disk")
			}
			n.Wipe()
			n.Restart()
		})
		w.At(8*time.Second, func() {
			if n.Running() == nil {
				t.Error("the node does not run on an empty disk")
			}
		})
	}}, runOptions{})
	if r.failure != nil || r.faults["damage found"] != 1 {
		t.Fatalf("%v, counted %v", r.failure, r.faults)
	}
}
