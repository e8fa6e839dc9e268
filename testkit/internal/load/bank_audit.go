package load

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/ringactor/durable"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/router"
)

const auditInterval = 500 * time.Millisecond

// The names of places in stored items.
const (
	inbox       = "PLACE_INBOX"
	activities  = "PLACE_ACTIVITIES"
	deadLetters = "PLACE_DEAD_LETTERS"
)

type partitionID struct {
	kind  string
	index uint32
}

// partitionStates has one state of each partition that has any.
type partitionStates map[partitionID]durable.State

func (s partitionStates) sorted() []partitionID {
	return slices.SortedFunc(maps.Keys(s), func(a, b partitionID) int {
		return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.index, b.index))
	})
}

// partitionOf returns the partition that has a key. A child has it once either half says so.
func (b *Bank) partitionOf(states partitionStates, kind, key string) partitionID {
	modulus := max(b.kinds[kind].Partitions, 1)
	p := partitionID{kind, router.PartitionOf(key, modulus)}
	for modulus *= 2; modulus <= metadata.MaxKindPartitions; modulus *= 2 {
		next := partitionID{kind, router.PartitionOf(key, modulus)}
		if next != p && states[p].Share().GetModulus() < modulus && (states[next].Share().GetModulus() == 0 || states[next].Share().GetFilledBy() != 0) {
			break
		}
		p = next
	}
	return p
}

// item is a message, an activity or a dead letter in the state of a partition.
type item struct {
	place    string
	transfer *transfer // nil if it is of none
	failure  bool      // it is the Failure of the transfer
}

// storedItem and storedFailure are types that are internal to package ringactor.
type (
	storedItem interface {
		GetMessage() *anypb.Any
		GetError() string
	}
	storedFailure interface {
		GetMessage() *anypb.Any
		GetReason() string
	}
)

// readItem fails on the report of a gap, too: no repair of a bank may lose anything.
func (b *Bank) readItem(place fmt.Stringer, stored storedItem) item {
	it := item{place: place.String()}
	message, _ := stored.GetMessage().UnmarshalNew() // after an error it is of no transfer
	if failure, ok := message.(storedFailure); ok {
		it.failure = true
		message, _ = failure.GetMessage().UnmarshalNew()
	}
	name := stored.GetMessage().MessageName()
	isInquiry := name == "rivven.effects.v1.Inquiry" || name == "rivven.effects.v1.InquiryReply" // a split causes those
	if it.transfer = b.transferOf(message); it.transfer == nil && (!isInquiry || it.place == deadLetters) {
		b.world.Fail(bankAsSent, "%v has a %s that no turn has asked for: %s", place, name, stored.GetError())
	}
	return it
}

func (b *Bank) decodeState(a *account, encoded []byte) *bankTurn {
	state := &wrapperspb.StringValue{}
	if err := proto.Unmarshal(encoded, state); err != nil {
		b.fail(bankAsSent, a, "the state can't be decoded: %v", err)
	}
	return b.turnOf(a, state.GetValue())
}

// places returns where the money of each transfer is. A message in an outbox doesn't count once
// its stream has passed it at the receiver.
func (b *Bank) places(states partitionStates) map[*transfer][]item {
	places := map[*transfer][]item{}
	add := func(it item) { places[it.transfer] = append(places[it.transfer], it) }
	for _, p := range states.sorted() {
		has := func(key string) bool { return key == "" || b.partitionOf(states, p.kind, key) == p }
		for it := range states[p].Effects().Outgoing(0) {
			receiver := states[b.partitionOf(states, it.GetOtherKind(), it.GetOtherKey())]
			if has(it.GetKey()) && (it.GetKindId() == 0 || it.GetNumber() > receiver.Effects().Received(it.GetEpoch()).GetNumber()) {
				add(b.readItem(it.GetPlace(), it))
			}
		}
		for it := range states[p].Effects().Items(0) {
			if has(it.GetKey()) {
				add(b.readItem(it.GetPlace(), it))
			}
		}
	}
	return places
}

// inboxed returns the number of messages in the inbox of a partition.
func inboxed(state durable.State) (count int64) {
	for it := range state.Effects().Items(0) {
		if it.GetPlace().String() == inbox {
			count++
		}
	}
	return count
}

// audit checks that each transfer that has begun and not ended is in one place, that no other is in
// any, and that all money adds up to none.
func (b *Bank) audit(invariant string, l *ledger, states partitionStates) {
	places := b.places(states)
	var money int64
	reminders := 0
	for _, m := range b.transfers {
		want := 0
		switch f := l.fates[m]; {
		case f == ended && m.by != nil && !l.has(m.by):
			b.fail(invariant, m.from, "%v has taken effect without %v, which asked for it", m, m.by)
		case f == "" || f == ended:
		case m.sort == reminded:
			reminders++
		default:
			want = 1
		}
		if len(places[m]) != want {
			b.fail(invariant, m.to, "%v of %v is %q, and in the places %v", m, m.by, l.fates[m], places[m])
		}
		money += int64(len(places[m])) * m.amount
	}
	for _, a := range b.accounts {
		if t := b.decodeState(a, states[b.partitionOf(states, a.kind, a.key)].Get(a.key)); t != nil {
			money += t.balance
		}
	}
	if money != 0 {
		b.world.Fail(invariant, "balances and transfers add up to %d", money)
	}
	for _, a := range b.accounts {
		reminders -= states[b.partitionOf(states, a.kind, a.key)].RemindersOf(a.key)
	}
	if reminders != 0 {
		b.world.Fail(bankReminders, "the partitions have %d reminders more than are set", -reminders)
	}
}

// auditLater audits the newest states again and again. They fit together at any moment, because
// each partition acts only on what is applied.
func (b *Bank) auditLater() {
	b.world.After(auditInterval, func() {
		if !b.world.Over {
			b.audit(bankExact, b.ledger, b.states)
			b.auditLater()
		}
	})
}

// HasDeadLetters reports whether a transfer has become a dead letter.
func (b *Bank) HasDeadLetters() bool {
	return slices.ContainsFunc(b.transfers, func(m *transfer) bool { return b.ledger.fates[m] == dead })
}

// SavedBank is what a backup has of a [Bank].
type SavedBank struct {
	bank    *Bank
	before  int      // turns that were committed when it began
	watcher *watcher // a copy of one as it was then
	states  partitionStates
	ledger  *ledger
}

// BeginBackup notes what a backup must contain that begins now. Orders follow, because few
// transfers would be on their way in the moments in which the partitions are saved.
func (b *Bank) BeginBackup() *SavedBank {
	for range b.rand.IntN(3) {
		b.world.After(time.Duration(b.rand.ExpFloat64()*float64(10*time.Millisecond)), b.orderBurst)
	}
	w := b.watchers[b.rand.IntN(len(b.watchers))]
	return &SavedBank{bank: b, before: len(b.ledger.turns), watcher: w.clone(), states: partitionStates{}}
}

// Has reports whether a kind is one of the bank.
func (s *SavedBank) Has(kind string) bool {
	_, ok := s.bank.kinds[kind]
	return ok
}

// Add adds a partition of the backup, after its parent. A restore fills a child again if its parent
// still has its keys. A partition needs no hold if it is idle, which means unchanged since the backup began.
func (s *SavedBank) Add(saved SavedPartition, idle bool) {
	p := saved.Partition
	// The copies are mostly too close in time for the audit to show that a hold has lapsed.
	if effects := saved.Effects(); effects.HasMessages() && effects.HoldCount() == 0 && !idle {
		s.bank.world.Fail(bankCut, "the copy of %s/%d has messages, and was taken under no hold", p.GetKind(), p.GetPartition())
	}
	parent := partitionID{p.GetKind(), p.GetPartition() - p.GetModulus()/2}
	if p.GetFilling() && s.states[parent].Share().GetModulus() < p.GetModulus() {
		return
	}
	s.states[partitionID{p.GetKind(), p.GetPartition()}] = saved.State
}

// Check builds the ledger of the turns that the backup has, and audits the backup with it.
func (s *SavedBank) Check() {
	b := s.bank
	last := map[*account]*bankTurn{}
	for _, a := range b.accounts {
		last[a] = b.decodeState(a, s.states[b.partitionOf(s.states, a.kind, a.key)].Get(a.key))
		if t := last[a]; t != nil && !b.ledger.has(t) {
			b.fail(bankCut, a, "it has %v, which no replica has applied", t)
		}
	}
	s.ledger = newLedger()
	for i, t := range b.ledger.turns {
		if saved := last[t.account]; saved != nil && t.number <= saved.number {
			s.ledger.add(t)
		} else if i < s.before {
			b.fail("backup: whole", t.account, "it lacks %v, which was committed before it began", t)
		}
	}
	places, moving := b.places(s.states), false
	for _, m := range b.transfers {
		for _, it := range places[m] {
			s.ledger.note(it)
			moving = moving || it.place != deadLetters
		}
	}
	if moving {
		b.reached("backup with transfers on their way")
	}
	b.audit(bankCut, s.ledger, s.states)
}

// Restore takes the model back to the backup. The watchers go on from their cursors, and may lose
// them. One more goes on from before the backup, and must not.
func (s *SavedBank) Restore() {
	b := s.bank
	b.ledger, b.states = s.ledger, s.states
	for _, w := range b.watchers {
		w.outrun = true
	}
	b.watchers = append(b.watchers, s.watcher)
	s.watcher.move(0)
}
