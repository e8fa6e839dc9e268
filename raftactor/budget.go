package raftactor

import (
	"slices"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/raftactor/applier"
	"github.com/hupe1980/rivven-cluster/raftactor/internal/budget"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
)

// Budget limits the logs and the states of all groups that have it in their [NodeStorage]. Groups
// compact their logs to stay below it, and their leaders refuse growth with
// [consensus.ErrOverBudget]. It is safe for concurrent use.
//
// Its method Used returns the bytes of logs and of states that the running replicas use. Before the
// first group starts, LimitMemory sets two further limits: for the states that are in memory, and
// for the changes that states on disk keep in memory. UsedMemory returns the use of these two.
// SetDiskFull makes the groups refuse growth unless a majority of their voters has room, or ends
// that. SetDiskFree tells them how many bytes the disk has left.
type Budget = budget.Shared

// NewBudget returns the budget of a node: the bytes of all log entries, and of all states.
// 0 is no limit.
func NewBudget(node, logBytes, stateBytes uint64, m actors.Metrics) *Budget {
	return budget.Share(budget.New(node, logBytes, stateBytes, m))
}

const (
	entryOverhead = 16 // bytes that the log store needs for an entry beside its data
	// memoryPerSnapshotByte estimates the memory of a machine that doesn't know its size.
	memoryPerSnapshotByte = 2
	// smallCommand is the size up to which a command of unknown effect may be a delete.
	smallCommand = 256
)

// budgetDue makes a group look at what its account asks for. A quiesced group stays quiesced.
type budgetDue struct{}

// IgnoreDeadLetterLogging keeps protoactor quiet about a group that has just stopped.
func (*budgetDue) IgnoreDeadLetterLogging() {}

// accounting keeps the replica's account in the budget of the node, and refuses growth.
type accounting struct {
	group   *groupState
	ledger  *budget.Ledger
	account *budget.Account

	sized    bool             // the machine is a consensus.Sizer
	budgeted bool             // the machine is consensus.Budgeted
	grower   consensus.Grower // nil: the effect of commands is unknown

	announced budget.Level // the highest that members were told since the level last fell
	room      room

	logBytes   uint64
	stateBytes uint64    // of a machine that knows its size
	files      [3]uint64 // sizes of the snapshots that are kept, newest first
	deleted    uint64    // by which the largest of them exceeds the state
	members    uint64    // index of the configuration that the account has

	usage applier.Usage // the last one
}

func (a *accounting) start(ctx actor.Context, group *groupState, machine consensus.Machine) {
	shared := group.cfg.Store.Budget
	if shared == nil {
		shared = NewBudget(group.cfg.NodeID, 0, 0, actors.NoMetrics)
	}
	root, self := ctx.ActorSystem().Root, ctx.Self()
	a.group, a.ledger = group, budget.LedgerOf(shared)
	a.account = a.ledger.Open(func() { root.Send(self, &budgetDue{}) })
	a.account.SetGroup(group.cfg.Group)
	_, a.sized = machine.(consensus.Sizer)
	a.grower, _ = machine.(consensus.Grower)
	if m, ok := machine.(consensus.Budgeted); ok {
		a.budgeted = true
		m.UseBudget(a.account)
	}
}

func (a *accounting) stop() {
	if a.account != nil { // nil if the machine's constructor panicked
		a.account.Close()
		// The actor handles messages until its children have stopped. They must not count.
		a.account = budget.New(0, 0, 0, actors.NoMetrics).Open(func() {})
	}
}

// abandon stops counting the appends of an instance that has ended.
func (a *accounting) abandon() {
	if a.account != nil {
		a.account.Abandoned()
	}
}

// recount takes the size of the log from the store. unsnapshotted is the size of the entries that
// were applied after the snapshot.
func (a *accounting) recount(unsnapshotted uint64) {
	a.logBytes = unsnapshotted
	if store, ok := a.group.cfg.Store.Reader.(logstore.Sized); ok {
		a.logBytes = store.LogBytes(a.group.cfg.Group)
	}
	if store, ok := a.group.cfg.Store.Reader.(interface{ Oversized() bool }); ok {
		a.ledger.SetCramped(store.Oversized())
	}
	a.account.Compacted(a.logBytes)
}

// snapshotChanged notes the snapshot that the log starts at.
func (a *accounting) snapshotChanged(ref *logstore.SnapshotRef, unsnapshotted uint64) {
	a.account.SetFailing(false)
	a.account.SetNoRoom(false)
	if _, spent := a.group.checkpoints.Spent(); spent { // the node would notice only within a second
		a.ledger.SetDiskFull(true)
	}
	if a.room.announced {
		a.account.Wake()
	}
	if a.files = [...]uint64{ref.Size, a.files[0], a.files[1]}; ref.IsCheckpoint() {
		clear(a.files[1:])
	}
	if !a.sized {
		a.account.SetState(ref.Size * memoryPerSnapshotByte)
		a.account.Measured(unsnapshotted)
		a.countDeleted(ref.Size)
	}
}

func (a *accounting) countDeleted(state uint64) {
	if deleted := max(slices.Max(a.files[:]), state) - state; deleted != a.deleted {
		a.deleted = deleted
		a.account.SetDeleted(deleted)
	}
}

// reclaimed notes that one snapshot has replaced the others.
func (a *accounting) reclaimed() {
	clear(a.files[1:])
	if a.sized { // a machine that understates its size must not be asked again and again
		a.files[0] = min(a.files[0], a.stateBytes)
	}
	a.deleted = 0
	a.account.Reclaimed()
}

// written counts a write that is durable.
func (a *accounting) written(w *logWrite, unsnapshotted uint64) {
	if w.ref != nil {
		a.snapshotChanged(w.ref, unsnapshotted)
	}
	if w.first != 0 {
		a.recount(unsnapshotted)
		return
	}
	var bytes uint64
	for _, e := range w.entries {
		bytes += entryOverhead + uint64(len(e.GetData()))
	}
	if bytes > 0 {
		a.logBytes += bytes
		a.account.Appended(bytes)
	}
}

// applied notes the state after entries were applied or a snapshot was restored.
func (a *accounting) applied(u applier.Usage, unsnapshotted uint64) {
	if config := &a.group.config; config.Index != a.members {
		a.members = config.Index
		a.account.SetMembers(config.Members())
		a.room.setVoters(config.Voters())
	}
	if u.Grower != nil {
		a.grower = u.Grower
	}
	if a.usage = u; u.OnDisk {
		a.account.SetChanges(u.Unwritten)
	}
	if !a.sized {
		a.account.SetUnmeasured(unsnapshotted)
		return
	}
	a.stateBytes = u.Bytes
	a.noteSize()
	a.countDeleted(u.Bytes)
	a.account.SetState(u.Bytes)
}

// announce adds to a step how full this replica and its node are.
func (a *accounting) announce(step *wire.Step, to uint64) *wire.Step {
	level := a.ledger.Level()
	if level > a.announced {
		a.announced = level
		a.account.WakeBelow(level)
	}
	step.BudgetLevel, step.Short = uint32(level), a.account.Short()
	step.Spared = a.room.short[to] != 0 && a.group.isLeader() && a.account.MajorityHasRoom()
	a.room.announced = a.room.announced || step.Short
	return step
}

// announceRoom tells the members that there is more room than this replica said. A quiesced
// group sends nothing else, and its leader would refuse the next write.
func (a *accounting) announceRoom(ctx actor.Context, n *network) {
	levelFell, shortageEnded := a.announced > budget.Below && !a.account.Waits(), a.room.announced && !a.account.Short()
	if !levelFell && !shortageEnded {
		return
	}
	a.announced, a.room.announced = budget.Below, false
	for _, id := range n.config.Members() {
		if pid := n.replica(id); pid != nil && id != n.cfg.Replica && n.phase == running {
			actors.Send(actors.Control, ctx, pid, a.announce(&wire.Step{Instance: n.instance}, id))
		}
	}
}

// hear notes how full the sender and its node are.
func (a *accounting) hear(n *network, peer *actors.PeerInfo, s *wire.Step) {
	level := budget.Level(s.GetBudgetLevel())
	if s.GetOnlyDiskFull() { // from a node of 0.13
		level = budget.Below
	}
	if level > budget.Below || a.ledger.PeersFull() {
		a.ledger.Hear(peer.Replica(), peer.NodeID, level, a.group.env.Boot())
	}
	if peer.Replica() == n.view.Leader {
		a.room.spared = s.GetSpared()
	}
	if a.room.hear(peer, s.GetShort()) {
		a.countRoom(n)
	}
}

// forgetSilent keeps a node that died at its budget from blocking the others.
func (a *accounting) forgetSilent(n *network) {
	if !a.ledger.PeersFull() || !n.isLeader() {
		return
	}
	timeout := nodeSilenceTimeouts * n.cfg.ElectionTimeoutMin
	for _, id := range n.config.Members() {
		if silence := n.silence(id); silence < 0 || silence > timeout {
			a.ledger.Forget(id, n.env.Boot()-timeout)
		}
	}
}

// admit returns the refusal of a checked command that the budget has no room for.
func (a *accounting) admit(p *proposal) *consensus.Failed {
	if a.budgeted || !a.account.Tight(0) {
		return nil
	}
	level := budget.Full
	switch {
	case a.grower != nil && !a.grows(p.decoded):
		return nil
	case a.grower == nil && len(p.command.GetValue()) <= smallCommand:
		level = budget.Exhausted
	}
	advice := budget.DeleteOrRaise
	if a.grower == nil {
		advice = budget.RaiseOrTellDeletes
	}
	if err := a.account.AdmitBelow(level, 0, advice); err != nil {
		return &consensus.Failed{Code: consensus.CodeBusy, Reason: consensus.ReasonOverBudget, Message: err.Error()}
	}
	return nil
}

// grows asks the app's code. A command on which that panics counts as growth.
func (a *accounting) grows(command proto.Message) (grows bool) {
	defer func() { grows = recover() != nil || grows }()
	return a.grower.Grows(command)
}
