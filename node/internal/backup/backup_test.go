//go:build long

package backup_test

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc64"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/internal/backup"
	"github.com/hupe1980/rivven-cluster/raftactor"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/members"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit"
)

const partitions = 6

// play runs a script on nodes with a kind, from the moment that the metadata have the kind.
func play(t *testing.T, nodes int, replicas uint32, script func(*testkit.World)) {
	t.Helper()
	kind := ringactor.Kind{Name: "store", Type: metadata.KindMachine, Partitions: partitions, ReplicationFactor: replicas}
	kind.Open = func(partition.Group) ringactor.Replica { return ringactor.Replica{Machine: metadata.New} }
	testkit.Run(t, testkit.Scenario{
		Nodes: nodes, Kinds: []ringactor.Kind{kind}, For: time.Millisecond, Limits: node.Limits{MetadataReplicas: nodes},
		Setup: func(w *testkit.World) {
			w.RunUntil(func() bool { return w.View().Table().KindCount() > 0 }, time.Minute)
			script(w)
		},
	})
}

// groupsOn waits until all groups exist, and returns those that have a replica on each of the nodes.
func groupsOn(w *testkit.World, nodes ...uint64) (groups []string) {
	w.Await("the groups exist", time.Minute, testkit.Placed)
	table := w.View().Table()
	for p := range table.KindPartitions() {
		others := slices.DeleteFunc(slices.Clone(p.Replicas), func(r *metadata.KindReplica) bool { return slices.Contains(nodes, r.NodeId) })
		if len(others) == len(p.Replicas)-len(nodes) {
			groups = append(groups, table.Kind(p.Kind).Group(p).Name())
		}
	}
	w.Require("the nodes share a group", len(groups) > 0, "nodes %v", nodes)
	return groups
}

func put(w *testkit.World, n *testkit.Node, group, key string, size int) {
	command := consensus.NewPropose(&metadata.SetConfig{Key: key, Value: make([]byte, size)})
	answer, err := n.Ask(actors.RaftName(group), command, 10*time.Second)
	_, ok := answer.(*consensus.Proposed)
	w.Require("a write succeeds", ok, "%v, %v", answer, err)
}

// read takes a backup, and returns its data by group and its last part. It calls began, if that is
// not nil, after the first part of each group.
func read(w *testkit.World, n *testkit.Node, partial bool, began func(group string)) (map[string][]byte, *backup.Part) {
	data, checksums := map[string][]byte{}, map[string]uint64{}
	group, part := "", &backup.Part{}
	for !part.Done && part.Err == nil {
		answer, err := n.Ask(backup.Name, &backup.Next{ID: part.ID, Partial: partial}, 2*time.Second)
		if err != nil {
			return nil, &backup.Part{Err: err}
		}
		part = answer.(*backup.Part)
		w.Require("parts are small", len(part.Data) <= 256<<10, "%d bytes", len(part.Data))
		if part.Snapshot != nil {
			group = part.Snapshot.Group
			checksums[group] = part.Snapshot.Checksum
			if began != nil {
				began(group)
			}
		}
		if group != "" {
			data[group] = append(data[group], part.Data...)
		}
	}
	for group, want := range checksums {
		w.Require("the data is intact", part.Err != nil || crc64.Checksum(data[group], crc64.MakeTable(crc64.ECMA)) == want, "group %s", group)
	}
	return data, part
}

func readWhole(w *testkit.World, n *testkit.Node, began func(group string)) map[string][]byte {
	data, last := read(w, n, false, began)
	w.Require("the backup is whole", last.Done && len(data) == 1+partitions, "%d groups: %v", len(data), last.Err)
	return data
}

func requireFailure(w *testkit.World, last *backup.Part, texts ...string) {
	for _, text := range texts {
		w.Require("the error says what is missing", strings.Contains(fmt.Sprint(last.Err), text), "want %q in: %v", text, last.Err)
	}
}

func TestBackupWaitsForGroupsThatAreBeingCreated(t *testing.T) {
	play(t, 5, 3, func(w *testkit.World) { readWhole(w, w.Node(2), nil) })
}

func TestBackupThroughAnObserverWhileReplicasMove(t *testing.T) {
	play(t, 3, 3, func(w *testkit.World) {
		groups, n := groupsOn(w), w.AddNode()
		n.Restart()
		for i := range 10 {
			w.RunFor(time.Second)
			key := fmt.Sprint("acknowledged", i)
			w.PutEventually(1, w.Node(1), key, "v", time.Minute)
			data := readWhole(w, n, nil)
			w.Require("it has the last write", bytes.Contains(data[actors.GroupMeta], []byte(key)), "%s, groups %v", key, groups)
		}
		w.Require("the node observes", n.Status().GetRole() == consensus.RoleObserver, "%v", n.Status())
	})
}

func TestBackupNamesGroupsWithoutAQuorum(t *testing.T) {
	play(t, 5, 3, func(w *testkit.World) {
		replicas := w.View().Table().KindPartition("store", 0).GetReplicas()
		a, b, n := replicas[0].NodeId, replicas[1].NodeId, w.Node(int(replicas[2].NodeId))
		lost := groupsOn(w, a, b)
		w.Node(int(a)).Crash(testkit.LoseUnsynced)
		readWhole(w, n, nil)
		w.Node(int(b)).Crash(testkit.LoseUnsynced)
		data, last := read(w, n, false, nil)
		requireFailure(w, last, append(lost, fmt.Sprintf("%d of 7 groups", len(lost)))...)
		w.Require("it fails before it sends data", len(data) == 0, "%d groups", len(data))
		data, last = read(w, n, true, nil)
		w.Require("a partial backup has the others", len(data)+len(lost) == 7 && slices.Equal(last.Omitted, lost) &&
			slices.Equal(last.SilentNodes, []uint64{a, b}), "%d groups, %+v", len(data), last)
	})
}

func TestBackupChangesASourceThatFails(t *testing.T) {
	play(t, 5, 3, func(w *testkit.World) {
		groupsOn(w)
		readWhole(w, w.Node(5), func(string) { w.Node(1).Crash(testkit.LoseUnsynced) })
	})
}

func TestBackupAvoidsADamagedSnapshot(t *testing.T) {
	play(t, 3, 3, func(w *testkit.World) {
		group, disk := groupsOn(w)[0], w.Node(1).Disk()
		put(w, w.Node(2), group, "acknowledged", 1)
		data := readWhole(w, w.Node(1), func(string) { disk.DamageSnapshot(group, disk.State(group).Snapshot.Index) })
		w.Require("it has the write", bytes.Contains(data[group], []byte("acknowledged")), "%q", data[group])
	})
}

func TestBackupResumesALargeGroupOrNamesIt(t *testing.T) {
	play(t, 3, 1, func(w *testkit.World) {
		large, source := groupsOn(w, 3)[0], w.Node(3)
		for i := range 15 {
			put(w, source, large, fmt.Sprint("k", i), 60_000)
		}
		during := func(do func()) func(string) {
			return func(group string) {
				if group == large {
					do()
				}
			}
		}
		readWhole(w, w.Node(1), during(func() { // until the file that is being read is removed
			for range 5 {
				put(w, source, large, "later", 1)
				_, err := source.Ask(actors.RaftName(large), &consensus.TakeSnapshot{}, time.Second)
				w.Require("a snapshot is taken", err == nil, "%v", err)
			}
		}))
		readWhole(w, w.Node(1), during(source.Restart))
		_, last := read(w, w.Node(1), true, during(func() { source.Crash(testkit.LoseUnsynced) }))
		requireFailure(w, last, "group "+large+" broke off")
	})
}

func TestBackupHasTheGroupsOfAnAppOnOtherNodes(t *testing.T) {
	play(t, 3, 3, func(w *testkit.World) {
		groupsOn(w)
		n := w.Node(3)
		peers := []raftactor.Peer{{NodeID: 3, Replica: n.Replica(), Address: n.Address()}}
		props, err := raftactor.Props(raftactor.Config{Group: "app", Machine: metadata.New, Store: n.Running().Store(), Peers: peers})
		if err == nil {
			_, err = n.Spawn(props, "app")
		}
		w.Require("the group starts", err == nil, "%v", err)
		w.RunFor(3 * time.Second)
		put(w, n, "app", "acknowledged", 1)
		data, last := read(w, w.Node(1), false, nil)
		w.Require("it has the write", last.Done && bytes.Contains(data["app"], []byte("acknowledged")), "%v", last.Err)
	})
}

func TestBackupBesideNodesThatCannotSend(t *testing.T) {
	play(t, 3, 2, func(w *testkit.World) {
		lost := groupsOn(w, 2, 3)
		w.Node(3).System().Root.Stop(w.Node(3).PID(backup.Name))
		readWhole(w, w.Node(1), nil)
		w.Node(2).System().Root.Stop(w.Node(2).PID(backup.Name))
		_, last := read(w, w.Node(1), false, nil)
		requireFailure(w, last, append(lost, "node 2", "node 3")...)
	})
}

func TestAbandonedBackupsEnd(t *testing.T) {
	play(t, 1, 1, func(w *testkit.World) {
		for range 4 {
			_, err := w.Node(1).Ask(backup.Name, &backup.Next{}, time.Second)
			w.Require("a backup begins", err == nil, "%v", err)
		}
		_, last := read(w, w.Node(1), false, nil)
		w.Require("a fifth is refused", errors.Is(last.Err, consensus.ErrBusy), "%v", last.Err)
		w.RunFor(62 * time.Second)
		readWhole(w, w.Node(1), nil)
	})
}

// A node's list of groups has several pages here, and an error can't name them all.
func TestErrorAboutManyGroupsIsBounded(t *testing.T) {
	play(t, 1, 1, func(w *testkit.World) {
		groupsOn(w)
		n := w.Node(1)
		for i := range 1100 { // stored, but not running
			write := members.InitialWrite(fmt.Sprint("app", i), []raftactor.Peer{{NodeID: 1, Replica: n.Replica()}})
			n.Request(actors.NameStore, &logstore.Write{GroupWrite: write}, time.Second, func(any, error) {})
		}
		w.RunFor(time.Second)
		_, last := read(w, n, false, nil)
		requireFailure(w, last, "1100 of 1107 groups", "group app0: node 1", "and 844 more")
	})
}
