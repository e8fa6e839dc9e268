package load

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/lowered"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
)

// fate is how far a transfer has come. It is empty until the turn that asks for it is committed.
type fate string

const (
	open    fate = "open"
	bounced fate = "on its way back as a Failure"
	dead    fate = "a dead letter"
	ended   fate = "ended"
)

// ledger is the model: what follows from the committed turns.
type ledger struct {
	turns     []*bankTurn // in the order of their commits
	committed map[*bankTurn]bool
	last      map[*account]*bankTurn
	fates     map[*transfer]fate
	open      map[transferSort]int // how many have that fate
	// queues has the messages between two accounts that come after the last one that took effect.
	queues    map[[2]*account][]*transfer
	reminders map[reminderName]*transfer
	repeats   map[*transfer]int // how often a reminder has come
}

type reminderName struct {
	account *account
	name    string
}

func newLedger() *ledger {
	return &ledger{
		committed: map[*bankTurn]bool{}, last: map[*account]*bankTurn{}, fates: map[*transfer]fate{}, open: map[transferSort]int{},
		queues: map[[2]*account][]*transfer{}, reminders: map[reminderName]*transfer{}, repeats: map[*transfer]int{},
	}
}

func (l *ledger) has(t *bankTurn) bool { return l.committed[t] }

func (l *ledger) setFate(m *transfer, f fate) {
	if l.fates[m] == open {
		l.open[m.sort]--
	}
	if l.fates[m] = f; f == open {
		l.open[m.sort]++
	}
}

func (m *transfer) pair() [2]*account { return [2]*account{m.from, m.to} }

// add adds the next turn of an account.
func (l *ledger) add(t *bankTurn) {
	l.turns = append(l.turns, t)
	l.committed[t], l.last[t.account] = true, t
	switch m := t.cause; {
	case m.repeats:
		l.repeats[m]++
	case m.sort == reminded:
		l.cancel(t.account, m.name)
	case m.betweenKeys() && !t.failure:
		queue := l.queues[m.pair()]
		l.queues[m.pair()] = queue[slices.Index(queue, m)+1:]
		fallthrough
	default:
		l.setFate(m, ended)
	}
	l.cancel(t.account, t.cancels)
	for _, m := range t.asks {
		l.setFate(m, open)
		if m.betweenKeys() {
			l.queues[m.pair()] = append(l.queues[m.pair()], m)
		} else if m.sort == reminded {
			l.cancel(t.account, m.name)
			l.reminders[reminderName{t.account, m.name}] = m
		}
	}
	t.reminders = slices.DeleteFunc(slices.Clone(reminderNames), func(name string) bool { return l.reminders[reminderName{t.account, name}] == nil })
}

func (l *ledger) cancel(a *account, name string) {
	if m := l.reminders[reminderName{a, name}]; m != nil {
		l.setFate(m, ended)
		delete(l.reminders, reminderName{a, name})
	}
}

// note follows a stored item that says that a transfer was refused.
func (l *ledger) note(it item) {
	switch {
	case l.fates[it.transfer] != open:
	case it.place == deadLetters:
		l.setFate(it.transfer, dead)
	case it.failure:
		l.setFate(it.transfer, bounced)
	}
}

// isHeldUp reports whether a message or its Failure goes the way of a message that is stuck.
func (l *ledger) isHeldUp(m *transfer) bool {
	way := m.pair()
	if l.fates[m] == bounced {
		slices.Reverse(way[:])
	}
	return m.betweenKeys() && slices.ContainsFunc(l.queues[way], func(o *transfer) bool { return o.stuck && l.fates[o] == open })
}

// partitionMachine is all that the state machine of a durable partition is.
type partitionMachine interface {
	consensus.Machine
	consensus.Checker
	consensus.Digester
	consensus.Sizer
	consensus.Budgeted
	stored.Machine
	stored.Expander
}

// observedMachine shows the bank each entry as it is applied. The group's event would come too
// late, because the server may act on the new state before it.
type observedMachine struct {
	partitionMachine
	bank      *Bank
	partition partitionID
}

func (b *Bank) observed(k ringactor.Kind) ringactor.Kind {
	openReplica := k.Open
	k.Open = func(g partition.Group) ringactor.Replica {
		r := openReplica(g)
		newMachine := r.Machine
		r.Machine = func() consensus.Machine {
			return observedMachine{newMachine().(partitionMachine), b, partitionID{g.Kind, g.Partition}}
		}
		return r
	}
	return k
}

// Apply passes on the entries that no other replica has applied.
func (m observedMachine) Apply(e consensus.Entry) (proto.Message, error) {
	result, err := m.partitionMachine.Apply(e)
	if entry, ok := e.Command.(*durable.Entry); ok && err == nil && !m.bank.entries[entry.GetId()] {
		m.bank.states[m.partition] = m.inMemory(e.Term, entry)
		m.bank.entries[entry.GetId()], m.bank.indexes[e.Group] = true, e.Index
		m.bank.observe(m.partition, entry)
	}
	return result, err
}

// inMemory returns the machine's state after an entry, as one that outlives the replica's disk.
func (m observedMachine) inMemory(term uint64, entry *durable.Entry) durable.State {
	state, err := m.bank.states[m.partition].Apply(term, entry)
	if err != nil { // after a hold, a restore or a repair
		var snapshot bytes.Buffer
		onDisk, _ := m.Snapshot() // it can't fail
		if _, err = onDisk.WriteTo(&snapshot); err == nil {
			state, err = durable.ReadState(&snapshot)
		}
	}
	if err != nil || state.Digest() != m.Digest() {
		m.bank.world.Fail(bankExact, "partition %v has another state on disk than in memory: %v", m.partition, err)
	}
	return state
}

// Applied returns the index of the last entry that a replica of a group has applied.
func (b *Bank) Applied(group string) uint64 { return b.indexes[group] }

// observe adds the refusals and the turns of an entry to the ledger.
func (b *Bank) observe(p partitionID, e *durable.Entry) {
	if e.GetShare() != nil {
		b.raceSplit(p.kind)
	}
	for _, change := range e.GetEffects() {
		// The copies of a backup are mostly too close in time for its audit to show this.
		if stream := change.GetStream(); stream != nil && b.states[p].Effects().HoldCount() > 0 {
			b.world.Fail(bankCut, "partition %v moves a stream under a hold: %v", p, stream)
		}
		if b.world.lowers(lowered.Inbox) && change.GetPut().GetPlace().String() == inbox && inboxed(b.states[p]) >= b.world.Limits[lowered.Inbox] {
			b.reached("inbox full")
		}
		if change.GetEndHold() != 0 {
			b.reached("hold lapsed")
		}
		put := change.GetPut()
		if put.GetWaits() {
			b.reached("waits in the inbox")
		}
		if put == nil || put.GetPlace().String() == activities {
			continue
		}
		it := b.readItem(put.GetPlace(), put)
		if b.ledger.note(it); it.transfer != nil && it.place == deadLetters {
			reason, _, _ := strings.Cut(put.GetError(), ":")
			b.checkReason(it.transfer, reason)
			b.reached("dead letter, " + reason)
		}
	}
	var turns []*bankTurn
	for _, k := range e.GetKeys() {
		a := b.account(p.kind, k.GetKey())
		t := b.decodeState(a, k.GetState())
		for ; t != nil && !b.ledger.has(t); t = t.before {
			turns = append(turns, t)
		}
		if t != b.ledger.last[a] {
			b.fail(bankOnce, a, "an entry continues from %v, and the last committed one is %v", t, b.ledger.last[a])
		}
	}
	slices.SortFunc(turns, func(x, y *bankTurn) int { return cmp.Compare(x.number, y.number) })
	for _, t := range turns {
		b.checkTurn(t)
		b.ledger.add(t)
		if t.cause.took = t; t.cause.repeats {
			t.cause.late = dueAfter(t, t.cause.delay)
		}
		b.reached("turn for " + string(t.cause.sort))
	}
}

// checkTurn checks that a turn may be the next one of its account.
func (b *Bank) checkTurn(t *bankTurn) {
	m, l := t.cause, b.ledger
	switch f := l.fates[m]; {
	case m.sort == reminded:
		b.checkReminder(t)
	case m.sort == ordered && f == "", m.sort == started && f == open, t.failure && f == bounced:
	case f != open || t.failure:
		b.fail(bankOnce, t.account, "%v is for %v, which is %q; the last turn for it was %v", t, m, f, m.took)
	default:
		queue := l.queues[m.pair()]
		i := slices.Index(queue, m)
		if j := slices.IndexFunc(queue, func(o *transfer) bool { return l.fates[o] == open }); i != j {
			b.fail(bankInOrder, t.account, "%v is for %v, and these were to come in this order: %v", t, m, queue)
		}
	}
}

func (b *Bank) checkReminder(t *bankTurn) {
	m := t.cause
	if set := b.ledger.reminders[reminderName{t.account, m.name}]; set != m {
		b.fail(bankReminders, t.account, "%v is for %v, which has come before or was cancelled or replaced", t, m)
	}
	// Repetitions go by elapsed time, from which the time of turns drifts.
	earliest := m.by.time.Add(m.delay + time.Duration(b.ledger.repeats[m])*m.delay/2)
	if t.time.Before(earliest) && !b.world.ClocksWrong(0, t.now) {
		b.fail(bankReminders, t.account, "%v is for %v at %v, before %v", t, m, t.time, earliest)
	}
}
