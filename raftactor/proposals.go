package raftactor

import (
	"slices"
	"sort"
	"sync"

	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/raftactor/applier"
	"github.com/hupe1980/rivven-cluster/raftactor/internal/answers"
	"github.com/hupe1980/rivven-cluster/raftactor/internal/outbox"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
)

const (
	// batchMax is the number of proposals in one append. With more, the clients, the network and the disk mostly wait for each other.
	batchMax = 256
	// leaderWait is how long a proposal waits for an election, or for its result after leadership was lost, in election timeouts.
	leaderWait = 4
)

// proposals are the commands whose proposers wait for a result. A proposal is first in batch, then in pending; leaderless are those that wait for a
// leader. Proposals enter the log in the order of their numbers, and their results come back in that order.
type proposals struct {
	*groupState
	writes    *logWriter
	forwarder *forwarder
	programs  *programs
	checker   consensus.Checker // nil if the state machine does not check commands
	draining  bool              // the node is about to stop

	number     uint64
	term       uint64 // the term in which this replica led when pending was last appended to
	batch      []*proposal
	batchBytes int
	leaderless []*proposal // by deadline
	pending    []*proposal // in the log
	rounds     outbox.Rounds
	batchAlarm actors.Alarm
}

type proposal struct {
	request
	number    uint64
	deadline  uint64 // in ticks; 0: none, which means that this replica leads
	bytes     int
	id        *consensus.ProposalID // nil: outside a session
	command   *anypb.Any            // nil: it opens a session
	decoded   proto.Message         // command, once this replica has checked it as the leader
	forwarded bool                  // by a follower, to this replica
}

var spareProposals = sync.Pool{New: func() any { return new(proposal) }}

// release is for a proposal that has left pending, and has been answered.
func (p *proposal) release() {
	*p = proposal{}
	spareProposals.Put(p)
}

// message is the request that a follower forwards to the leader.
func (p *proposal) message() proto.Message {
	if p.command == nil {
		return &consensus.OpenSession{Forwarded: true}
	}
	return &consensus.Propose{Id: p.id, Command: p.command, Forwarded: true}
}

func (ps *proposals) reset() {
	*ps = proposals{groupState: ps.groupState, writes: ps.writes, forwarder: ps.forwarder, programs: ps.programs, checker: ps.checker, draining: ps.draining}
}

func (ps *proposals) idle() bool { return len(ps.batch)+len(ps.leaderless)+len(ps.pending) == 0 }

func (ps *proposals) propose(ctx actor.Context, r request, m *consensus.Propose) {
	id, bytes := m.GetId(), wire.CommandSize(m.GetCommand())
	switch {
	case m.GetCommand() == nil:
		ps.fail(ctx, r.from, consensus.CodeInvalid, "no command given, or it %s", answers.Unencodable)
		return
	case bytes > ps.cfg.MaxCommandBytes:
		ps.fail(ctx, r.from, consensus.CodeTooLarge, "command of %d bytes, at most %d fit", bytes, ps.cfg.MaxCommandBytes)
		return
	case (id.GetSession() == 0) != (id.GetSequence() == 0):
		ps.fail(ctx, r.from, consensus.CodeInvalid, "session %d with sequence %d: set both, sequences begin at 1", id.GetSession(), id.GetSequence())
		return
	}
	p := spareProposals.Get().(*proposal)
	*p = proposal{request: r, forwarded: m.GetForwarded(), bytes: bytes, command: m.GetCommand()}
	if id.GetSession() != 0 {
		p.id = id
	}
	ps.enqueue(ctx, p)
}

func (ps *proposals) openSession(ctx actor.Context, r request, m *consensus.OpenSession) {
	ps.enqueue(ctx, &proposal{request: r, forwarded: m.GetForwarded()})
}

func (ps *proposals) enqueue(ctx actor.Context, p *proposal) {
	if ps.draining {
		ps.refuseWhileDraining(ctx, p)
		return
	}
	if len(ps.batch)+len(ps.leaderless)+len(ps.pending) >= ps.cfg.MaxPending {
		ps.meter.Busy.Add(1)
		ps.fail(ctx, p.from, consensus.CodeBusy, "%d proposals wait", ps.cfg.MaxPending)
		return
	}
	ps.addToBatch(p)
	if !ps.holdBatch(ctx) {
		ps.scheduleFlush(ctx)
	}
}

func (ps *proposals) addToBatch(some ...*proposal) {
	ps.batch = append(ps.batch, some...)
	for _, p := range some {
		ps.batchBytes += p.bytes
	}
}

// moreToCommit reports whether the commit index of this leader is going to grow again.
func (ps *proposals) moreToCommit() bool { return ps.view.Last > ps.view.Commit || len(ps.batch) > 0 }

// holdBatch reports whether the batch waits for more proposals. A leader whose last entries are still being written gathers what is proposed
// meanwhile, until one append is full. Sent at once, a proposal would wait for the same sync, because RawNode applies only what is durable here,
// and would cost every replica a message and a write of its own.
func (ps *proposals) holdBatch(ctx actor.Context) bool {
	switch {
	case ps.writes.snapshots.throttles() && ps.isLeader():
		return true
	case ps.leadsFromBehind(): // their results would wait as long, also if a successor took over
		return true
	case len(ps.batch) >= batchMax || uint64(ps.batchBytes) >= ps.cfg.MaxSizePerMsg || !ps.isLeader():
		return false
	case ps.writes.writingEntries():
		return true
	case !ps.rounds.Gathering(len(ps.batch), len(ps.pending), ps.env.Boot):
		return false
	case len(ps.pending) == 0: // otherwise their results end the wait
		ps.batchAlarm.Set(ctx, ps.rounds.Until(), &batchDue{})
	}
	return true
}

// flush appends the batch to the log, or forwards it to the leader.
func (ps *proposals) flush(ctx actor.Context) {
	if len(ps.batch) == 0 || ps.holdBatch(ctx) {
		return
	}
	batch := ps.batch
	ps.batch, ps.batchBytes = make([]*proposal, 0, min(len(batch), batchMax)), 0
	ps.batchAlarm.Stop()
	if !ps.isLeader() {
		leaderless := ps.node.BasicStatus().Lead == raft.None
		for _, p := range batch {
			if leaderless && !p.forwarded {
				ps.awaitLeader(p)
				continue
			}
			ps.forwarder.forward(ctx, p.request, p.forwarded, p.message(), func() bool { return ps.retry(p) })
		}
		return
	}
	if term := ps.node.BasicStatus().GetTerm(); term != ps.term {
		ps.leadershipLost()
		ps.term = term
	}
	batch = slices.DeleteFunc(batch, func(p *proposal) bool { return ps.refuseCommand(ctx, p) })
	for len(batch) > 0 {
		n, size := 1, batch[0].bytes
		for n < len(batch) && n < batchMax && uint64(size+batch[n].bytes) <= ps.cfg.MaxSizePerMsg {
			size += batch[n].bytes
			n++
		}
		ps.append(ctx, batch[:n])
		batch = batch[n:]
	}
}

// append proposes a batch in one message. RawNode accepts all of it or nothing, so the proposals of a batch that it refuses are tried one by one.
func (ps *proposals) append(ctx actor.Context, some []*proposal) {
	buffer := entryBuffers.Get().(*entryBuffer)
	err := ps.node.Step(ps.encode(buffer, some))
	entryBuffers.Put(buffer)
	switch {
	case err == nil:
		ps.meter.Proposals.Add(uint64(len(some)))
		for _, p := range some {
			p.deadline = 0
			ps.traces.Propose(p.trace, p.number)
		}
		ps.rounds.Appended(len(ps.pending) == 0, ps.env.Boot())
		ps.pending = append(ps.pending, some...)
	case len(some) > 1:
		for _, p := range some {
			ps.append(ctx, []*proposal{p})
		}
	case ps.node.BasicStatus().LeadTransferee != raft.None:
		ps.awaitLeader(some[0])
	case ps.isLeader():
		ps.meter.Busy.Add(1)
		ps.fail(ctx, some[0].from, consensus.CodeBusy, "%d bytes of proposals wait for a quorum", ps.cfg.MaxUncommittedSize)
	default:
		ps.fail(ctx, some[0].from, consensus.CodeDropped, "%v", err)
	}
}

// refuseCommand answers a proposal whose command some replica couldn't apply, and reports whether it did.
func (ps *proposals) refuseCommand(ctx actor.Context, p *proposal) bool {
	if p.command == nil {
		return false
	}
	var refusal *consensus.Failed
	if p.decoded, refusal = applier.CheckCommand(ps.checker, p.command); refusal == nil {
		refusal = ps.programs.admit(ctx, p.decoded)
	}
	if refusal == nil {
		refusal = ps.budget.admit(p)
	}
	if refusal != nil {
		ps.reply(ctx, p.from, refusal)
	}
	return refusal != nil
}

// entryBuffer is the memory of a MsgProp. RawNode copies its entries with their data, so it can be used again.
type entryBuffer struct {
	message raftpb.Message
	entries []*raftpb.Entry
	data    []byte
}

var entryBuffers = sync.Pool{New: func() any {
	return &entryBuffer{message: raftpb.Message{Type: raftpb.MsgProp.Enum(), From: new(uint64)}}
}}

// encode numbers proposals and returns the message that appends them.
func (ps *proposals) encode(b *entryBuffer, some []*proposal) *raftpb.Message {
	for len(b.entries) < len(some) {
		b.entries = append(b.entries, &raftpb.Entry{}) // without a type it is a normal one
	}
	b.data = b.data[:0]
	for i, p := range some {
		ps.number++
		p.number = ps.number
		from := len(b.data)
		b.data = wire.AppendEntry(b.data, ps.instance, p.number, p.id, p.command)
		b.entries[i].Data = b.data[from:]
	}
	*b.message.From, b.message.Entries = ps.cfg.Replica, b.entries[:len(some)]
	return &b.message
}

// decodedOf returns the commands of the pending proposals that are among committed entries, so that the applier need not decode them again. It returns none unless the
// last entry is of this instance.
func (ps *proposals) decodedOf(entries []*raftpb.Entry) []applier.Decoded {
	if len(ps.pending) == 0 {
		return nil
	}
	last, err := wire.DecodeEntry(entries[len(entries)-1].GetData())
	if err != nil || last.Origin != ps.instance {
		return nil
	}
	end := sort.Search(len(ps.pending), func(i int) bool { return ps.pending[i].number > last.Number })
	decoded := make([]applier.Decoded, min(len(entries), end))
	for i, p := range ps.pending[end-len(decoded) : end] {
		decoded[i] = applier.Decoded{Number: p.number, Command: p.decoded}
	}
	return decoded
}

// take returns the pending proposal with that number. The entries of those before it were replaced by another leader's.
func (ps *proposals) take(ctx actor.Context, number uint64) *proposal {
	for len(ps.pending) > 0 && ps.pending[0].number <= number {
		p := ps.pending[0]
		ps.pending[0] = nil
		ps.pending = ps.pending[1:]
		if p.number == number {
			return p
		}
		ps.fail(ctx, p.from, consensus.CodeDropped, "another leader's entry replaced the proposal's")
	}
	return nil
}

// awaitLeader keeps a proposal until there is a leader.
func (ps *proposals) awaitLeader(p *proposal) {
	if p.deadline == 0 {
		p.deadline = ps.newDeadline()
	}
	ps.leaderless = append(ps.leaderless, p)
}

func (ps *proposals) newDeadline() uint64 {
	return ps.ticks + uint64(leaderWait*ps.cfg.electionTicks())
}

// retry keeps a proposal that was forwarded to a replica which did not lead any more. It reports whether there is time left.
func (ps *proposals) retry(p *proposal) bool {
	if ps.phase != running || p.deadline != 0 && p.deadline <= ps.ticks {
		return false
	}
	ps.awaitLeader(p)
	return true
}

// resume moves the leaderless proposals to the front of the batch, if there is a leader that is not about to transfer its leadership.
func (ps *proposals) resume(ctx actor.Context) {
	if len(ps.leaderless) == 0 {
		return
	}
	if st := ps.node.BasicStatus(); st.Lead != raft.None && st.LeadTransferee == raft.None {
		later := ps.batch
		ps.batch, ps.batchBytes = nil, 0
		ps.addToBatch(append(ps.leaderless, later...)...)
		ps.leaderless = nil
		ps.scheduleFlush(ctx)
	}
}

// expire fails the proposals whose deadline is over.
func (ps *proposals) expire(ctx actor.Context) {
	ps.resume(ctx)
	for len(ps.leaderless) > 0 && ps.leaderless[0].deadline <= ps.ticks {
		ps.fail(ctx, ps.leaderless[0].from, consensus.CodeNotLeader, "group %s has no leader", ps.cfg.Group)
		ps.leaderless = ps.leaderless[1:]
	}
	ps.failPending(ctx, "leadership was lost, and the proposal's entry was neither committed nor replaced in time",
		func(p *proposal) bool { return p.deadline != 0 && p.deadline <= ps.ticks })
}

// leadershipLost gives the pending proposals of a deposed leader a deadline: the next leader may commit their entries, and then this replica learns
// their results.
func (ps *proposals) leadershipLost() {
	for i := len(ps.pending) - 1; i >= 0 && ps.pending[i].deadline == 0; i-- {
		ps.pending[i].deadline = ps.newDeadline()
	}
}

// snapshotRestored fails all pending proposals: the snapshot contains the effects of their entries, but not their results.
func (ps *proposals) snapshotRestored(ctx actor.Context) {
	ps.failPending(ctx, "a snapshot replaced the proposal's entry", func(*proposal) bool { return true })
}

// failPending answers pending proposals with "unknown outcome", from the first one on as long as which returns true.
func (ps *proposals) failPending(ctx actor.Context, why string, which func(*proposal) bool) {
	for len(ps.pending) > 0 && which(ps.pending[0]) {
		ps.fail(ctx, ps.pending[0].from, consensus.CodeUnknownOutcome, "%s", why)
		ps.pending[0] = nil
		ps.pending = ps.pending[1:]
	}
}

func (ps *proposals) abandon(ctx actor.Context, code consensus.Code) {
	unproposed := append(ps.leaderless, ps.batch...)
	ps.leaderless, ps.batch, ps.batchBytes = nil, nil, 0
	ps.failPending(ctx, "this replica stopped before the proposal's result was known", func(*proposal) bool { return true })
	for _, p := range unproposed {
		ps.fail(ctx, p.from, code, "this replica stopped, the proposal had no effect")
	}
}

// batchDue tells a group that its batch has waited for long enough.
type batchDue struct{}

// answered notes that results were sent to clients.
func (ps *proposals) answered(count int) {
	ps.rounds.Answered(count)
	if count > 0 && len(ps.pending) == 0 {
		ps.rounds.Ended(len(ps.batch), ps.env.Boot())
	}
}
