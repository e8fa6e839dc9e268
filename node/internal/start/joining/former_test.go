package joining

import (
	"strings"
	"testing"
	"time"
)

// newSeededWorld runs a cluster of three in which all nodes name only the first ones as peers.
func newSeededWorld(t *testing.T, named int) (w *world, clusterID string) {
	w = newWorld(t, 3)
	for _, n := range w.nodes {
		n.peers, n.known = n.peers[:named], &memoryFile{}
		n.start()
	}
	w.runUntil("all ready", time.Minute, w.allReady)
	w.runFor(5 * time.Second)
	return w, w.oneCluster()
}

func (w *world) allBelongTo(clusterID string) {
	w.t.Helper()
	w.runUntil("all ready", time.Minute, w.allReady)
	if got := w.oneCluster(); got != clusterID {
		w.t.Fatalf("cluster %s, want %s", got, clusterID)
	}
}

func TestResetNodesWaitForTheirFormerCluster(t *testing.T) {
	for named := 1; named <= 2; named++ {
		w, clusterID := newSeededWorld(t, named)
		for _, n := range w.nodes {
			n.crash()
		}
		for _, n := range w.nodes[:named] {
			n.wipe()
			n.start()
		}
		w.runFor(time.Minute)
		for _, n := range w.nodes[:named] {
			if len(n.ready) > 0 || !strings.Contains(n.waiting, "n3:1: node 3 of this node's former cluster") {
				t.Fatalf("%s belongs to %v, and waits for %q", n.address, n.ready, n.waiting)
			}
		}
		for _, n := range w.nodes {
			n.start()
		}
		w.allBelongTo(clusterID)
	}
}

func TestWipedFirstNodeIsCalledByItsCluster(t *testing.T) {
	for _, peers := range [][]string{nil, {"n1:1"}} {
		w, clusterID := newSeededWorld(t, 1)
		first := w.nodes[0]
		first.crash()
		w.runFor(10 * time.Minute)
		first.wipe()
		first.peers, first.known = peers, &memoryFile{}
		first.start()
		w.allBelongTo(clusterID)
	}
}

func TestAllMembersTogetherMayBeginAgain(t *testing.T) {
	w, old := newSeededWorld(t, 3)
	for _, n := range w.nodes {
		n.crash()
		n.wipe()
	}
	w.meta = nil
	for _, n := range w.nodes {
		n.start()
	}
	w.runUntil("all ready", time.Minute, w.allReady)
	if w.oneCluster() == old {
		t.Fatal("the cluster id is the old one")
	}
}

func TestConfiguredPeersComeBeforeFormerMembers(t *testing.T) {
	w, _ := newSeededWorld(t, 1)
	moved := w.nodes[2]
	moved.crash()
	moved.wipe()
	moved.peers = []string{"elsewhere:1"}
	moved.start()
	w.runFor(time.Minute)
	if len(moved.ready) > 0 || !strings.Contains(moved.waiting, "elsewhere:1") {
		t.Fatalf("it belongs to %v, and waits for %q", moved.ready, moved.waiting)
	}
}

func TestFileOfKnownMembers(t *testing.T) {
	for content, want := range map[string]string{
		`{"format":1,"addresses":{"2":"n2:1"}}`: "n2:1: node 2", // format 1, which must stay readable
		`{"format":1,"addresses":{}}`:           "",
		`{"format":2}`:                          "format 2, this version reads 1",
		`{"format":1,"addr`:                     "can't be read",
	} {
		w := newWorld(t, 1)
		n := w.nodes[0]
		n.known = &memoryFile{[]byte(content)}
		n.start()
		w.runFor(time.Minute)
		if w.allReady() != (want == "") || !strings.Contains(n.waiting, want) {
			t.Errorf("with %s it belongs to %v and waits for %q, want %q", content, n.ready, n.waiting, want)
		}
	}
}
