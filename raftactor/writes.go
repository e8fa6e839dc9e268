package raftactor

import (
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/hupe1980/rivven-cluster/raftactor/applier"
	"github.com/hupe1980/rivven-cluster/raftactor/internal/outbox"
	"github.com/hupe1980/rivven-cluster/raftactor/internal/peers"
	"github.com/hupe1980/rivven-cluster/raftactor/internal/traces"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
)

// logWriter sends writes to the log store, and delivers the messages that depend on them once they are durable.
type logWriter struct {
	*groupState
	network   *network
	pacer     *pacer
	snapshots *snapshotter
	reads     *reads
	senders   *senders

	queue     []*logWrite // in the order in which the store answers
	lastToken uint64
	// notice is the index of an append without entries that raised the commit index, 0 if there was none since the last write. It isn't acknowledged: if the leader
	// misses the acknowledgement of entries, it sends another one, which doesn't raise the commit index, after the next heartbeat.
	notice   uint64
	hard     *raftpb.HardState // the last one that was written, or is being written
	appended peers.Lag
	received uint64 // bytes of the leader's appends since the last write

	durableCommit uint64        // the commit index on disk
	lastWritten   uint64        // in ticks
	held          []heldEntries // limited by what RawNode hands out before any of it is applied
	portions      portions
}

// logWrite is a MsgStorageAppend, or a change of the log's start by this replica, that is not durable yet. The messages of all writes are released
// in order.
type logWrite struct {
	token uint64 // 0: there was nothing to write, it only waits for the writes before it
	done  bool
	at    time.Duration // when it was sent to the store

	received uint64 // bytes of the leader's appends that led to it

	self    []*raftpb.Message  // responses to RawNode
	one     [1]*raftpb.Message // the array of self, which mostly has one response
	out     []outbox.Message   // responses to other replicas, and vote requests
	entries []*raftpb.Entry
	hard    *raftpb.HardState
	first   uint64                // the log's first index once it is durable; 0: unchanged
	last    uint64                // the log's last index once it is durable; 0: unchanged
	ref     *logstore.SnapshotRef // the snapshot that the log starts at once it is durable
	// own: the snapshot was taken here. install: it came from the leader, and the state machine must be restored from it before the messages
	// are released; restoring: that has begun.
	own, install, restoring bool
}

// reset forgets the writes of an earlier instance. Tokens are never used twice.
func (w *logWriter) reset() {
	w.queue, w.hard, w.notice = nil, nil, 0
	w.held, w.portions = nil, portions{machine: w.portions.machine}
	w.received = 0
}

// receive counts an append of the leader until the next write is durable. Its entries share their
// memory, so those that the log has already count, too.
func (w *logWriter) receive(m *raftpb.Message) {
	var bytes uint64
	for _, e := range m.GetEntries() {
		bytes += uint64(len(e.GetData()))
	}
	w.received += bytes
	w.budget.account.Received(bytes)
}

func (w *logWriter) nextToken() uint64 {
	w.lastToken++
	return w.lastToken
}

// writingEntries reports whether entries are on their way to the disk.
func (w *logWriter) writingEntries() bool {
	return slices.ContainsFunc(w.queue, func(a *logWrite) bool { return !a.done && a.last > 0 })
}

// append writes a MsgStorageAppend. votes are the vote requests of the same Ready: they wait until the term and the vote that they contain are
// durable. RawNode would send them at once. But a candidate can win by the votes of others alone, and if it then lost its term in a power failure,
// it could lead the same term a second time, with other entries.
func (w *logWriter) append(ctx actor.Context, m *raftpb.Message, votes []*raftpb.Message) {
	a := &logWrite{entries: m.GetEntries()}
	a.self = a.one[:0]
	a.received, w.received = w.received, 0
	var others []*raftpb.Message
	for _, r := range m.GetResponses() {
		switch {
		case r.GetTo() == w.cfg.Replica:
			a.self = append(a.self, r)
		case w.notice > 0 && r.GetType() == raftpb.MsgAppResp && !r.GetReject() && r.GetIndex() == w.notice:
			w.notice = 0
		default:
			others = append(others, r)
		}
	}
	w.notice = 0
	a.out = w.network.withInstances(append(others, votes...))

	write := logstore.GroupWrite{Group: w.cfg.Group, Entries: m.GetEntries()}
	if m.Term != nil {
		a.hard = &raftpb.HardState{Term: m.Term, Vote: m.Vote, Commit: m.Commit}
	}
	if s := m.GetSnapshot(); !raft.IsEmptySnap(s) {
		w.snapshots.install(s, a)
		write.Snapshot = a.ref
	}
	if n := len(write.Entries); n > 0 {
		a.last = write.Entries[n-1].GetIndex()
		now := w.env.Boot()
		w.appended.Note(write.Entries[0].GetIndex(), now)
		if w.view.Role == raft.StateLeader {
			w.meter.CommitTime.Start(a.last, now)
		}
		w.view.Last = a.last
		w.senders.roster.Append(write.Entries)
	}
	if w.mustWrite(a, &write) {
		write.HardState = w.hardState(a)
		w.submit(ctx, a, write)
		return
	}
	a.done = true
	if len(a.self)+len(a.out) == 0 { // no message waits for it
		w.budget.account.Stored(a.received)
		return
	}
	w.enqueue(a)
	w.release(ctx)
}

// submit sends a write to the log store.
func (w *logWriter) submit(ctx actor.Context, a *logWrite, write logstore.GroupWrite) {
	a.token = w.nextToken()
	a.hard = write.HardState
	w.enqueue(a)
	ctx.Request(w.cfg.Store.Writer, &logstore.Write{GroupWrite: write, Token: a.token})
}

func (w *logWriter) enqueue(a *logWrite) {
	a.at = w.env.Boot()
	w.queue = append(w.queue, a)
}

// mustWrite reports whether a write can't wait. A new commit index alone goes with the next write, so a proposal costs its leader one sync.
// commit_index.go has the exceptions.
func (w *logWriter) mustWrite(a *logWrite, write *logstore.GroupWrite) bool {
	if len(write.Entries) > 0 || write.Snapshot != nil {
		return true
	}
	return a.hard != nil && (a.hard.GetTerm() != w.hard.GetTerm() || a.hard.GetVote() != w.hard.GetVote())
}

// hardState returns the newest hard state for a write, nil if the last one written is still current.
func (w *logWriter) hardState(a *logWrite) *raftpb.HardState {
	if a.hard != nil {
		w.hard = a.hard
		return a.hard
	}
	if w.view.Commit > w.hard.GetCommit() {
		w.hard = &raftpb.HardState{Term: new(w.hard.GetTerm()), Vote: new(w.hard.GetVote()), Commit: new(w.view.Commit)}
		return w.hard
	}
	return nil
}

// written handles the answer of the log store. It returns the store's error.
func (w *logWriter) written(ctx actor.Context, m *logstore.Written) error {
	for _, a := range w.queue {
		if a.token != m.Token || a.done {
			continue
		}
		if m.Err == nil {
			a.done = true
			w.lastWritten = w.ticks
			w.durableCommit = max(w.durableCommit, a.hard.GetCommit())
			w.release(ctx)
		}
		return m.Err
	}
	return nil
}

// release completes the writes at the head of the queue that are durable.
func (w *logWriter) release(ctx actor.Context) {
	for len(w.queue) > 0 && w.queue[0].done {
		a := w.queue[0]
		if a.install && !a.restoring {
			a.restoring = true
			ctx.Send(w.applier, &applier.Restore{Instance: w.instance, Ref: a.ref})
			w.applying = max(w.applying, a.ref.Index)
			w.reads.entriesApplying(ctx)
		}
		if a.install {
			return
		}
		w.queue = slices.Delete(w.queue, 0, 1)
		w.complete(ctx, a)
	}
}

// complete moves the bounds of the log that RawNode sees, and delivers the messages that waited for the write: first those to RawNode itself.
func (w *logWriter) complete(ctx actor.Context, a *logWrite) {
	w.budget.account.Stored(a.received)
	if a.last != 0 || a.restoring { // entries, or the leader's snapshot
		w.lacksSpace = false
	}
	if a.last != 0 {
		w.storage.Written(a.last, a.entries)
		w.traces.Reached(traces.Append, a.last, w.view.Term)
	}
	if a.first != 0 {
		w.storage.First = max(w.storage.First, a.first)
	}
	if a.ref != nil {
		w.storage.Ref, w.snapshots.last, w.snapshots.fallback = a.ref, w.env.Boot(), nil
		ctx.Send(w.cfg.Store.Snapshots, &snapshots.Prune{Ref: *a.ref})
	}
	w.snapshots.written(ctx, a)
	for _, m := range a.self {
		w.step(m)
	}
	w.pacer.send(ctx, a.out)
	if a.own {
		w.snapshots.taken(ctx)
	}
	if a.token != 0 { // otherwise the Ready that it came from is being handled
		w.scheduleFlush(ctx)
	}
}

// restored completes the write of the leader's snapshot at that index, now that the state machine has been restored from it.
func (w *logWriter) restored(index uint64) bool {
	if len(w.queue) == 0 || !w.queue[0].restoring || w.queue[0].ref.Index != index {
		return false
	}
	w.queue[0].install = false
	return true
}

// installing is the index of the leader's snapshot that is being written, 0 if there is none.
func (w *logWriter) installing() uint64 {
	var index uint64
	for _, a := range w.queue {
		if a.install {
			index = a.ref.Index
		}
	}
	return index
}

// movesSnapshot reports whether a write is on its way after which the log has another snapshot.
func (w *logWriter) movesSnapshot() bool {
	return slices.ContainsFunc(w.queue, func(a *logWrite) bool { return a.ref != nil })
}
