package check

import (
	"fmt"
	"maps"
	"slices"

	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
)

// snapshots are those of one group, on all its nodes.
type snapshots struct {
	byIndex map[uint64]snapshot
	changes []uint64           // the indexes of all entries that change the membership, ascending
	members map[uint64]members // by the index of the last such entry before the snapshot
	sends   map[send]started
	asked   map[uint64]int // the nodes whose replicas asked for a transfer, by token
}

type snapshot struct {
	node             int // that had it first
	term             uint64
	data, size       uint64
	voters, learners string
}

// members is the membership in a snapshot.
type members struct {
	node             int
	index            uint64
	voters, learners string
}

// send is the transfer of a snapshot from one node to another.
type send struct {
	from int
	to   string
}

type started struct{ token, term uint64 }

func newSnapshots() snapshots {
	return snapshots{byIndex: make(map[uint64]snapshot), members: make(map[uint64]members), sends: make(map[send]started), asked: make(map[uint64]int)}
}

// changed notes an entry that changes the membership, committed or not.
func (s *snapshots) changed(index uint64) {
	if at, known := slices.BinarySearch(s.changes, index); !known {
		s.changes = slices.Insert(s.changes, at, index)
	}
}

// lastChange is the index of the last change of the membership up to an index, 0 for none.
func (s *snapshots) lastChange(index uint64) uint64 {
	at, known := slices.BinarySearch(s.changes, index)
	switch {
	case known:
		return index
	case at > 0:
		return s.changes[at-1]
	}
	return 0
}

// Snapshotted checks a snapshot that a node took or received: at one index all replicas have one state and one configuration, and the configuration
// is that of the index. known are the replicas whose addresses the snapshot has.
func (g *Raft) Snapshotted(node int, ref logstore.SnapshotRef, known []uint64) {
	now := snapshot{node: node, term: ref.Term, data: ref.Checksum, size: ref.Size, voters: sorted(ref.ConfState.GetVoters()), learners: sorted(ref.ConfState.GetLearners())}
	before, seen := g.snapshots.byIndex[ref.Index]
	if !seen {
		g.snapshots.byIndex[ref.Index] = now
		g.checkMembers(node, ref.Index, now)
		g.checkAddresses(node, ref, known)
		return
	}
	if now.node = before.node; now != before {
		g.fail("raft: one state at an index", "group %s: the snapshots at index %d of node %d and node %d differ: %+v and %+v", g.name, ref.Index, before.node, node, before, now)
	}
}

// checkInstalled checks that a log begins at a snapshot with the members that the snapshot has.
func (g *Raft) checkInstalled(r Replica, ref *logstore.SnapshotRef) {
	voters, learners := sorted(ref.ConfState.GetVoters()), sorted(ref.ConfState.GetLearners())
	if s, known := g.snapshots.byIndex[ref.Index]; known && (s.voters != voters || s.learners != learners) {
		g.fail("raft: one membership at an index", "group %s: the log of node %d begins at index %d with voters %s and learners %s, the snapshot has %s and %s",
			g.name, r.Node, ref.Index, voters, learners, s.voters, s.learners)
	}
}

// checkCompaction checks that the entries after the previous snapshot stay, because the new one may turn out to be damaged. On a full disk a replica has to remove them.
func (g *Raft) checkCompaction(r Replica, l *replica, write *logstore.GroupWrite) {
	if l.snapshot != 0 && write.Compact > l.snapshot && !g.smallDisk && !write.Snapshot.IsCheckpoint() {
		g.fail("raft: a damaged snapshot can be replaced", "group %s: node %d has a snapshot at index %d and removes the entries up to %d, the snapshot before is at %d",
			g.name, r.Node, write.Snapshot.Index, write.Compact, l.snapshot)
	}
	if l.snapshot = write.Snapshot.Index; write.Snapshot.Size == 0 || write.Snapshot.IsCheckpoint() {
		l.snapshot = 0
	}
}

// SmallDisk says that the disks of this group may be full.
func (g *Raft) SmallDisk() { g.smallDisk = true }

// checkMembers checks that snapshots have the same members unless an entry between them changes these.
func (g *Raft) checkMembers(node int, index uint64, s snapshot) {
	change := g.snapshots.lastChange(index)
	before, known := g.snapshots.members[change]
	if !known {
		g.snapshots.members[change] = members{node, index, s.voters, s.learners}
		return
	}
	if s.voters != before.voters || s.learners != before.learners {
		g.fail("raft: one membership at an index", "group %s: the snapshot at index %d of node %d has voters %s and learners %s, the one at index %d of node %d has voters %s and learners %s, and no entry between them changes that",
			g.name, index, node, s.voters, s.learners, before.index, before.node, before.voters, before.learners)
	}
}

// checkAddresses checks that a snapshot has the address of each member, and no other.
func (g *Raft) checkAddresses(node int, ref logstore.SnapshotRef, known []uint64) {
	c := ref.ConfState
	members := slices.Concat(c.GetVoters(), c.GetVotersOutgoing(), c.GetLearners(), c.GetLearnersNext())
	slices.Sort(members)
	if members = slices.Compact(members); sorted(known) != sorted(members) {
		g.fail("raft: a snapshot knows its members", "group %s: the snapshot at index %d of node %d has the members %v and the addresses of %v", g.name, ref.Index, node, members, known)
	}
}

func sorted(ids []uint64) string { return fmt.Sprint(slices.Sorted(slices.Values(ids))) }

// Sending notes that a node begins to send a snapshot to another. Only the last one to each receiver counts.
func (g *Raft) Sending(node int, to string, token uint64) {
	_, term := g.Leader()
	g.snapshots.sends[send{node, to}] = started{token, term}
	g.snapshots.asked[token] = node
}

// Leaderless notes that a node knows no leader. If it has led, it has stepped down, perhaps in the same term, and keeps no entries for the receivers of its snapshots.
func (g *Raft) Leaderless(node int) {
	maps.DeleteFunc(g.snapshots.sends, func(s send, _ started) bool { return s.from == node })
}

// NotFound checks a snapshot that could not be sent because there is no file. A replica that was removed from its node takes its snapshots with it.
func (g *Raft) NotFound(node int, token uint64, ref logstore.SnapshotRef) {
	if g.snapshots.asked[token] == node {
		g.fail("raft: a snapshot that is sent exists", "group %s: node %d has no snapshot at index %d, which its replica wants to send", g.name, node, ref.Index)
	}
}

// Sent checks a snapshot that arrived: if its sender led all the time, its log still has the entries that follow. Otherwise the receiver would need
// another snapshot at once, and perhaps never catch up.
func (g *Raft) Sent(r Replica, token uint64, ref logstore.SnapshotRef, log Log) {
	leader, term := g.Leader()
	sentInTerm := false
	for _, s := range g.snapshots.sends {
		sentInTerm = sentInTerm || s == started{token, term}
	}
	if first := log.State(g.name).FirstIndex; sentInTerm && leader == r.ID && first > ref.Index+1 {
		g.fail("raft: a snapshot leads into the log", "group %s: node %d sent the snapshot at index %d, and its log now begins at %d", g.name, r.Node, ref.Index, first)
	}
}
