package testkit

import (
	"io"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// appSnapshots compares the snapshots of an app's own state machines. Ours write the same bytes for the same state, but an
// app's may write a Go map in any order. So it compares how often each byte occurs, which no order changes.
type appSnapshots struct {
	world *World
	kinds map[string]bool // of ringactor.Machine
	first map[snapshotPlace]countedSnapshot
}

type snapshotPlace struct {
	group groupID
	index uint64
}

type countedSnapshot struct {
	node   int
	counts byteCounts
}

// byteCounts counts the bytes that are written to it.
type byteCounts [256]uint32

func (c *byteCounts) Write(p []byte) (int, error) {
	for _, b := range p {
		c[b]++
	}
	return len(p), nil
}

func newAppSnapshots(w *World) *appSnapshots {
	return &appSnapshots{world: w, kinds: map[string]bool{}, first: map[snapshotPlace]countedSnapshot{}}
}

func (a *appSnapshots) noteKinds(kinds []ringactor.Kind) {
	for _, k := range kinds {
		if k.Type == metadata.KindMachine {
			a.kinds[k.Name] = true
		}
	}
}

// covers reports whether a group's state machine may be the app's.
func (a *appSnapshots) covers(group string) bool {
	if g, ofKind := partition.ParseGroup(group); ofKind {
		return a.kinds[g.Kind]
	}
	return group != actors.GroupMeta
}

func (a *appSnapshots) compare(n *Node, ref logstore.SnapshotRef) {
	if a.world.machine != nil || n.files == nil { // a MachineScenario compares the restored states instead
		return
	}
	file, err := n.files.Open(ref)
	if err != nil {
		return // a fault has damaged it
	}
	now := countedSnapshot{node: n.ID()}
	_, err = io.Copy(&now.counts, file)
	if closeErr := file.Close(); err != nil || closeErr != nil {
		return
	}
	place := snapshotPlace{groupID{n.disk.ClusterID(), ref.Group}, ref.Index}
	if first, seen := a.first[place]; !seen {
		a.first[place] = now
	} else if first.counts != now.counts {
		a.world.Fail("raft: one state at an index", "group %s: the snapshots at index %d of node %d and node %d differ in more than the order of their bytes; "+
			"testkit.MachineScenario tells which method of the state machine is wrong, and a snapshot that is compressed must be sorted first",
			ref.Group, ref.Index, first.node, now.node)
	}
}
