package check

import (
	"fmt"
	"maps"

	"github.com/cespare/xxhash/v2"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
)

// Raft checks one Raft group of one cluster across all its replicas.
type Raft struct {
	name          string
	fail          Fail
	leaders       map[uint64]uint64    // replica by term
	committed     map[uint64]entry     // as the first replica applied them
	contents      map[[2]uint64]uint64 // by index and term, of everything durable anywhere
	sequences     map[[2]uint64]uint64 // index by session and sequence
	commands      map[uint64][]uint64  // indexes by the hash of the command, where it was not refused
	snapshots     snapshots
	last          uint64          // index that was applied anywhere
	reads         map[string]bool // contexts of requests for a read index
	initialVoters string          // as the first replica has them
	logs          map[uint64]*replica
	metadata      *Metadata // nil but for the metadata group
	smallDisk     bool      // see SmallDisk
}

type entry struct{ term, content uint64 }

// replica is what one replica made durable.
type replica struct {
	term, vote, commit uint64
	last               uint64            // where its log ends
	reached            uint64            // the highest index that was ever in it
	durableTerm        uint64            // also of writes that are known from the disk alone
	votes              map[uint64]uint64 // by term
	checkedTerm        uint64            // the last term of its own whose log was compared with what is committed
	snapshot           uint64            // the index of the snapshot that its log starts at, 0 where it has no file
}

// Replica names a replica in a failure: the node, and its Raft id.
type Replica struct {
	Node int
	ID   uint64
}

// Log is the durable log of a replica.
type Log interface {
	State(group string) logstore.GroupState
	Term(group string, index uint64) uint64
}

// NewRaft checks a group of that name. Metadata may be nil.
func NewRaft(name string, metadata *Metadata, fail Fail) *Raft {
	return &Raft{
		name: name, fail: fail, metadata: metadata, leaders: make(map[uint64]uint64), committed: make(map[uint64]entry),
		contents: make(map[[2]uint64]uint64), sequences: make(map[[2]uint64]uint64), commands: make(map[uint64][]uint64),
		snapshots: newSnapshots(), reads: make(map[string]bool), logs: make(map[uint64]*replica),
	}
}

// Last is the highest index that any replica applied.
func (g *Raft) Last() uint64 { return g.last }

// Complete reports whether a log has all entries that any replica applied.
func (g *Raft) Complete(log Log) bool {
	s := log.State(g.name)
	return g.last > 0 && (s.FirstIndex > g.last || s.LastIndex >= g.last && log.Term(g.name, g.last) == g.committed[g.last].term)
}

// Leader returns the replica that led in the highest term that is known, and that term; both 0 for none.
func (g *Raft) Leader() (id, term uint64) {
	for t, r := range g.leaders {
		if t > term {
			term, id = t, r
		}
	}
	return id, term
}

func (g *Raft) log(id uint64) *replica {
	l := g.logs[id]
	if l == nil {
		l = &replica{votes: make(map[uint64]uint64)}
		g.logs[id] = l
	}
	return l
}

// Written checks one write that a replica made durable.
func (g *Raft) Written(r Replica, write *logstore.GroupWrite, log Log) {
	l := g.log(r.ID)
	if write.Remove { // term and vote may stay, the log does not
		l.commit, l.last, l.snapshot = 0, 0, 0
		maps.DeleteFunc(g.snapshots.asked, func(_ uint64, node int) bool { return node == r.Node })
	}
	g.checkEntries(r, l, write.Entries)
	if hs := write.HardState; hs != nil {
		g.checkHardState(r, l, hs)
	}
	if s := write.Snapshot; s != nil {
		g.checkCreation(r, s)
		l.last = max(l.last, s.Index)
		l.reached = max(l.reached, l.last)
		g.checkInstalled(r, s)
		g.checkCompaction(r, l, write)
	}
	g.checkLeader(r, l, write.Entries, log)
}

// checkCreation checks that a group is created once, with the same voters on each of them. The bootstrap of the cluster creates the metadata group, and is checked there.
func (g *Raft) checkCreation(r Replica, s *logstore.SnapshotRef) {
	if s.Index != 1 || g.metadata != nil {
		return
	}
	voters := sorted(s.ConfState.GetVoters())
	if g.initialVoters != "" && g.initialVoters != voters {
		g.fail("raft: created once", "group %s: node %d creates it with voters %s, and it was created with %s", g.name, r.Node, voters, g.initialVoters)
	}
	g.initialVoters = voters
}

// Installed is called behind a batch with a snapshot, which may have cut the log off: only the disk knows where it ends. The replica's vote must still be there.
func (g *Raft) Installed(r Replica, log Log) {
	l, s := g.log(r.ID), log.State(g.name)
	l.last = s.LastIndex
	if vote := l.votes[s.HardState.GetTerm()]; vote != 0 && s.HardState.GetVote() != vote {
		g.fail("raft: durable state", "group %s: node %d voted for %d in term %d, and behind a snapshot its disk says %d", g.name, r.Node, vote, s.HardState.GetTerm(), s.HardState.GetVote())
	}
}

// CheckLog compares a durable log with the writes to it: it ends where the last one did.
func (g *Raft) CheckLog(r Replica, log Log) {
	l := g.logs[r.ID]
	if l == nil || l.last == 0 {
		return
	}
	if s := log.State(g.name); s.LastIndex != l.last && l.last >= s.FirstIndex {
		g.fail("raft: durable state", "group %s: node %d wrote entries up to %d, and its log ends at %d", g.name, r.Node, l.last, s.LastIndex)
	}
}

// readState replaces the recorded state of a replica with what its disk contains.
func (l *replica) readState(s logstore.GroupState) {
	l.reached = max(l.reached, s.LastIndex)
	l.addVote(s.HardState)
}

func (l *replica) addVote(hs *raftpb.HardState) {
	l.durableTerm = max(l.durableTerm, hs.GetTerm())
	if hs.GetVote() != 0 {
		l.votes[hs.GetTerm()] = hs.GetVote()
	}
}

// checkEntries checks that an index and term have one content on all nodes; a leader only appends; what is committed stays.
func (g *Raft) checkEntries(r Replica, l *replica, entries []*raftpb.Entry) {
	if len(entries) == 0 {
		return
	}
	first, last := entries[0], entries[len(entries)-1]
	if first.GetTerm() == l.term && g.leaders[l.term] == r.ID && first.GetIndex() <= l.last {
		g.fail("raft: leader append-only", "group %s: node %d leads term %d and writes index %d again, its log ended at %d", g.name, r.Node, l.term, first.GetIndex(), l.last)
	}
	for _, e := range entries {
		key := [2]uint64{e.GetIndex(), e.GetTerm()}
		content := xxhash.Sum64(e.GetData()) ^ uint64(e.GetType()) //nolint:gosec // an empty command may be encoded as none
		if have, ok := g.contents[key]; ok && have != content {
			g.fail("raft: log matching", "group %s: index %d of term %d has two contents, the second on node %d: %s", g.name, key[0], key[1], r.Node, e)
		}
		g.contents[key] = content
		if e.GetType() != raftpb.EntryNormal {
			g.snapshots.changed(e.GetIndex())
		}
		if e.GetIndex() <= l.commit {
			if have, ok := g.committed[e.GetIndex()]; ok && have.term != e.GetTerm() {
				g.fail("raft: leader completeness", "group %s: node %d overwrites committed index %d of term %d with term %d", g.name, r.Node, e.GetIndex(), have.term, e.GetTerm())
			}
		}
	}
	l.last = last.GetIndex()
	l.reached = max(l.reached, l.last)
}

// checkHardState checks that terms and commits never go back, and a term has one vote.
func (g *Raft) checkHardState(r Replica, l *replica, hs *raftpb.HardState) {
	switch {
	case hs.GetTerm() < l.term:
		g.fail("raft: durable state", "group %s: node %d goes from term %d back to %d", g.name, r.Node, l.term, hs.GetTerm())
	case hs.GetTerm() == l.term && l.vote != 0 && hs.GetVote() != l.vote:
		g.fail("raft: durable state", "group %s: node %d votes for %d and for %d in term %d", g.name, r.Node, l.vote, hs.GetVote(), l.term)
	case hs.GetCommit() < l.commit:
		g.fail("raft: durable state", "group %s: node %d goes from commit %d back to %d", g.name, r.Node, l.commit, hs.GetCommit())
	}
	l.term, l.vote, l.commit = hs.GetTerm(), hs.GetVote(), hs.GetCommit()
	l.addVote(hs)
}

// checkLeader checks that before the first write of a term's leader, its log holds everything that was committed before its term. By log matching it is
// enough to look at the last such entry.
func (g *Raft) checkLeader(r Replica, l *replica, entries []*raftpb.Entry, log Log) {
	if len(entries) == 0 || l.term == l.checkedTerm || g.leaders[l.term] != r.ID || entries[0].GetTerm() != l.term {
		return
	}
	l.checkedTerm = l.term
	index := g.last
	for index > 0 && g.committed[index].term >= l.term {
		index--
	}
	want, known := g.committed[index]
	if !known || index < log.State(g.name).FirstIndex {
		return
	}
	if term := log.Term(g.name, index); term != want.term {
		g.fail("raft: leader completeness", "group %s: node %d leads term %d without index %d of term %d, which is committed (it has term %d there)",
			g.name, r.Node, l.term, index, want.term, term)
	}
}

// Received checks a message that a replica is about to handle. What the message confirms must already be durable at its sender. log is the sender's,
// nil where that has another disk meanwhile.
func (g *Raft) Received(to int, from Replica, m *raftpb.Message, log Log) {
	if m.GetFrom() != from.ID || m.GetReject() {
		return
	}
	switch m.GetType() {
	case raftpb.MsgReadIndex:
		g.checkRead(from, m)
		return
	case raftpb.MsgAppResp, raftpb.MsgVoteResp, raftpb.MsgVote:
	default:
		return
	}
	l := g.log(from.ID)
	if l.keeps(m) {
		return
	}
	if log != nil {
		l.readState(log.State(g.name))
	}
	if !l.keeps(m) {
		g.fail("raft: durable promises", "group %s: node %d gets a message of node %d that promises what its disk does not hold: %s", g.name, to, from.Node, m)
	}
}

// checkRead checks that every request for a read index has a context of its own, because otherwise a late answer to an earlier request would confirm it.
func (g *Raft) checkRead(from Replica, m *raftpb.Message) {
	for _, e := range m.GetEntries() {
		if context := string(e.GetData()); g.reads[context] {
			g.fail("raft: reads are told apart", "group %s: node %d asks for a read index with the context %x again", g.name, from.Node, context)
		} else {
			g.reads[context] = true
		}
	}
}

// keeps reports whether what a message confirms is durable, or does not matter because a later term is: a write that is overtaken before it
// began is never made.
func (l *replica) keeps(m *raftpb.Message) bool {
	switch {
	case l.durableTerm > m.GetTerm():
		return true
	case m.GetType() == raftpb.MsgAppResp:
		return m.GetIndex() <= l.reached
	case m.GetType() == raftpb.MsgVoteResp:
		return l.votes[m.GetTerm()] == m.GetTo()
	}
	return l.votes[m.GetTerm()] == m.GetFrom()
}

// Led checks a change of leadership: a term has one leader.
func (g *Raft) Led(m *consensus.LeaderChanged) {
	if m.GetLeader() == nil {
		return
	}
	id := m.GetLeader().GetReplica()
	if before, ok := g.leaders[m.GetTerm()]; ok && before != id {
		g.fail("raft: election safety", "group %s, term %d: led by replica %d and by replica %d", g.name, m.GetTerm(), before, id)
	}
	g.leaders[m.GetTerm()] = id
}

// Applied checks an entry that a node applied behind the index after: every node applies the same command at an index with the same result,
// in order and without gaps, and a session's sequence number once.
func (g *Raft) Applied(node int, after uint64, m *consensus.Applied) {
	index := m.Entry.Index
	if index <= after {
		g.fail("raft: state machine safety", "group %s: node %d applied index %d after %d", g.name, node, index, after)
	}
	for between := after + 1; between < index; between++ {
		if _, applied := g.committed[between]; applied {
			g.fail("raft: state machine safety", "group %s: node %d applied index %d after %d and left out %d", g.name, node, index, after, between)
		}
	}
	command := hash(m.Entry.Command)
	content := command
	if m.Err != nil {
		content ^= xxhash.Sum64String(m.Err.Error())
	} else if m.Result != nil {
		content ^= hash(m.Result)
	}
	if have, known := g.committed[index]; known {
		if have != (entry{m.Entry.Term, content}) {
			g.fail("raft: state machine safety", "group %s, index %d: node %d applied %s of term %d with result %s, and the first node to apply it had another command or result (term %d)",
				g.name, index, node, describe(m.Entry.Command), m.Entry.Term, outcome(m), have.term)
		}
		return
	}
	g.committed[index] = entry{m.Entry.Term, content}
	if m.Err == nil {
		g.commands[command] = append(g.commands[command], index)
	}
	g.last = max(g.last, index)
	g.checkSequence(m.Entry.ID, index)
	if g.metadata != nil {
		g.metadata.Applied(m)
	}
}

func (g *Raft) checkSequence(id *consensus.ProposalID, index uint64) {
	if id.GetSession() == 0 {
		return
	}
	key := [2]uint64{id.GetSession(), id.GetSequence()}
	if before, done := g.sequences[key]; done {
		g.fail("raft: exactly once", "group %s: number %d of session %d was applied at index %d and at index %d", g.name, key[1], key[0], before, index)
	}
	g.sequences[key] = index
}

func outcome(m *consensus.Applied) string {
	if m.Err != nil {
		return m.Err.Error()
	}
	return describe(m.Result)
}

// describe returns a message's type and content, shortened.
func describe(m proto.Message) string {
	if m == nil {
		return "nothing"
	}
	text := fmt.Sprintf("%s{%s}", m.ProtoReflect().Descriptor().Name(), m)
	if len(text) > 200 {
		text = text[:200] + "…"
	}
	return text
}

// HasCommands reports whether a command was applied after one index, up to another one. The other entries
// are those of Raft itself.
func (g *Raft) HasCommands(after, through uint64) bool {
	for index := after + 1; index <= through; index++ {
		if _, applied := g.committed[index]; applied {
			return true
		}
	}
	return false
}
