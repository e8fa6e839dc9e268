package joining

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
)

const service = "all:1"

// Nodes that are configured with a single name for all of them form one cluster, whichever node starts late.
func TestOneNameForAllNodes(t *testing.T) {
	for late := range 3 {
		w := newWorld(t, 3)
		for _, n := range w.nodes {
			n.peers = []string{service}
			n.names = map[string][]string{service: {"n3:1", "n1:1", "n2:1"}}
		}
		w.startAllBut(late)
		if n := len(w.meta.GetVoters()); n != 3 {
			t.Fatalf("%d voters", n)
		}
	}
}

// A name may have no address at first, then one, and finally all.
func TestNameGainsAddresses(t *testing.T) {
	w := newWorld(t, 3)
	names := map[string][]string{}
	for _, n := range w.nodes {
		n.peers, n.names = []string{service}, names
		n.start()
	}
	w.runFor(10 * time.Second)
	names[service] = []string{"n1:1", "n2:1", "n3:1"}
	w.runUntil("all ready", time.Minute, w.allReady)
	w.oneCluster()
	if n := len(w.meta.GetVoters()); n != 3 {
		t.Fatalf("%d voters", n)
	}
}

func TestAddressesBehindNames(t *testing.T) {
	v := newView(1, actors.ID{1}, "10.0.0.1:1", []string{service, "2@node2:1"})
	if got := v.namesToLookUp(0); !slices.Equal(got, []string{service}) {
		t.Errorf("looks up %v: a node's own name stands for that node", got)
	}
	if got := v.namesToLookUp(lookUpInterval - 1); got != nil {
		t.Errorf("looks up %v again at once", got)
	}
	if got := v.setAddresses(service, []string{"10.0.0.3:1", "10.0.0.1:1", "[fd00::3]:1"}); !slices.Equal(got, []string{"10.0.0.3:1", "[fd00::3]:1"}) {
		t.Errorf("new are %v, want all but its own", got)
	}
	v.setContact("2@node2:1", &actors.PeerInfo{NodeID: 2, DirectoryID: actors.ID{2}}, "", 0)
	if got := v.unreachable(0); len(got) != 2 {
		t.Errorf("missing %v, want both addresses", got)
	}
	v.setContact("[fd00::3]:1", nil, "no route", 0)
	v.setContact("10.0.0.3:1", &actors.PeerInfo{NodeID: 3, DirectoryID: actors.ID{3}}, "", 0)
	if got := v.unreachable(0); len(got) != 0 {
		t.Errorf("missing %v although all of one family answer", got)
	}
	if got := v.unreachable(contactValidity); len(got) == 0 {
		t.Error("what was seen long ago still counts")
	}
	var many []string
	for i := range 2 * maxPeers {
		many = append(many, fmt.Sprintf("10.0.1.%d:1", i))
	}
	v.setAddresses(service, many)
	if got := v.configuredAddresses(); len(got) != maxPeers || !slices.IsSorted(got) || !slices.ContainsFunc(got, func(a string) bool { return strings.HasPrefix(a, "10.0.1.") }) {
		t.Errorf("%d addresses are wanted, want %d", len(got), maxPeers)
	}
	if v.setAddresses(service, []string{service}); len(v.configuredAddresses()) != 2 {
		t.Errorf("wanted %v, want the names", v.configuredAddresses())
	}
}
