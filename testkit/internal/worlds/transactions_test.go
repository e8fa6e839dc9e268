package worlds_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
	"github.com/hupe1980/rivven-cluster/testkit/internal/load"
)

// The invariants of TestTransactions.
const (
	txSerial  = "transactions: histories are strictly serializable"
	txAtomic  = "transactions: all steps take effect once, or none"
	txTotal   = "transactions: a read of all accounts sees the exact total"
	txUnique  = "transactions: no unique value has two owners"
	txIndexed = "transactions: each index equals a scan"
	txSettle  = "transactions: all end, and no key stays locked"
	txRemind  = "transactions: a step sets and cancels reminders only if it commits"
	txPaused  = "transactions: a paused key has no turn and doesn't change"
	txDeleted = "transactions: a deleted state doesn't return"
	txKept    = "transactions: a key keeps its state until it is deleted or expires"
)

// TestTransactions runs transfers, reads and changes of unique names under the faults of TestSplits. They come as
// transactions, as single requests, as messages and reminders, and as steps of workflows. Each account keeps the
// list of its changes, and each answer has that list, so the order of all operations can be checked. Meanwhile
// keys are paused, deleted and expire, and nodes stall in the middle of a chain.
func TestTransactions(t *testing.T) {
	testkit.Run(t, testkit.Scenario{Vary: varyTransactions, Parallel: true})
}

func varyTransactions(r *rand.Rand, s *testkit.Scenario) {
	varySums(r, s)
	varyTiming(r, &s.Chaos)
	shorten(r, s)
	s.Workload = testkit.Workload{Backups: time.Duration(r.IntN(3)) * time.Second, Restore: r.IntN(2) == 0}
	s.Chaos.Split = s.For / time.Duration(2+r.IntN(4))
	m := &market{period: s.For, count: 20 + r.IntN(30)}
	for i, name := range []string{"purse", "vault"} {
		m.kinds[i] = m.definePurses(name, ringactor.Partitions(1+r.Uint32N(3)), ringactor.History(r.IntN(2)+1, time.Minute))
	}
	for i := range 2 + r.IntN(7) {
		m.accounts = append(m.accounts, purseKey{Kind: i / 2 % 2, Key: fmt.Sprint("k", i)})
	}
	m.defineTickets(r)
	m.flow = workflow.Define("transfer", func(w *workflow.Run, changes []purseChange) ([]purse, error) {
		steps, results := m.stepsOf(changes)
		_, err := workflow.Transact(w, steps...).Get()
		return results(), err
	})
	s.Kinds = []ringactor.Kind{m.kinds[0].Kind, m.kinds[1].Kind, m.kinds[ticketKind].Kind, m.flow.Kind, receipts.Kind}
	m.varyStalls(r, s)
	m.clocksAgree = s.Chaos.Jump == 0 && s.Chaos.Skew == 0
	s.Setup = m.start
}

// purse is the state of an account.
type purse struct {
	Balance  int
	Name     string
	Log      []int  // the operations that have changed it
	Reminded []int  // those whose reminders have come
	Notes    string `json:",omitempty"`
}

type purseKey struct {
	Kind int
	Key  string
}

// purseChange is one step of an operation. Without a number it only reads.
type purseChange struct {
	purseKey
	Operation int
	Amount    int
	Rename    *string
	// Remind, unless it is 0, makes the turn set a reminder with that delay.
	Remind time.Duration
	// Look and Delete are for tickets. A look leaves a receipt and changes nothing.
	Look, Delete bool
	// Later makes the turn send the change to its own key, as a "message" or as a "reminder".
	Later string
	// Until ends a reminder, which would come again for as long as its name is taken. It is a time of the
	// world, because that of turns stands still after a clock was ahead.
	Until time.Duration
}

const overdraft = -10

type purses struct {
	*ringactor.Typed[purse]
	market    *market
	change    *ringactor.Method[purse, purseChange, purse]
	remind    *ringactor.Method[purse, purseChange, bool]
	byBalance *ringactor.DeclaredIndex[purse]
	byName    *ringactor.UniqueIndex
	items     ringactor.TypedItems[uint64, int]
}

// purseTurn is the receipt for a turn. It is a message, so it arrives only if the turn commits, and outlives its key.
type purseTurn struct {
	Operation     int
	At            time.Duration // when the handler ran, by the time of the world
	Before, After []int         // the key's log
}

// Each change sends a receipt to the key of the same name in this kind, and stores its number as an item.
var (
	receipts = ringactor.Define[[]purseTurn]("receipts")
	receipt  = ringactor.Handle(receipts, "Add", func(_ *ringactor.Turn, all *[]purseTurn, turn purseTurn) ([]purseTurn, error) {
		if turn.Operation == 0 {
			return *all, nil
		}
		*all = append(*all, turn)
		return nil, nil
	})
)

func operationsOf(turns []purseTurn) (numbers []int) {
	for _, turn := range turns {
		numbers = append(numbers, turn.Operation)
	}
	return numbers
}

func (m *market) definePurses(name string, options ...ringactor.KindOption) *purses {
	p := &purses{Typed: ringactor.Define[purse](name, options...), market: m}
	p.items = ringactor.DefineItems[uint64, int](p.Typed, "changes")
	p.change = ringactor.Handle(p.Typed, "Change", p.handle)
	p.remind = ringactor.Handle(p.Typed, "Remind", p.handleReminder)
	ringactor.OnResult(p.Typed, p.change, func(*ringactor.Turn, *purse, purse, *ringactor.Failure) error { return nil })
	p.byBalance = ringactor.Index(p, "balance", func(x *purse) ringactor.Tuple { return ringactor.Values(x.Balance, x.Name) })
	p.byName = ringactor.Unique(p, "name", func(x *purse) string { return x.Name })
	return p
}

func (p *purses) handle(t *ringactor.Turn, x *purse, c purseChange) (purse, error) {
	p.checkWhole(t, x)
	p.market.stalls.noteStep(c)
	later := c.Later
	c.Later = ""
	switch {
	case later == "message":
		p.change.Call(t, t.Key(), c) // a violation would make a dead letter of a Send
	case later == "reminder":
		c.Until = p.market.Now() + 2*time.Second
		t.After(50*time.Millisecond, p.change.Message(c))
	case c.Until != 0 && p.market.Now() > c.Until:
	case c.Operation != 0:
		turn := purseTurn{Operation: c.Operation, At: p.market.Now(), Before: x.Log}
		p.apply(t, x, c)
		turn.After = x.Log
		receipt.Send(t, t.Key(), turn)
		if x.Balance < overdraft {
			return purse{}, ringactor.Refuse("overdraft", "the balance would be %d", x.Balance)
		}
	}
	return *x, nil
}

func (p *purses) apply(t *ringactor.Turn, x *purse, c purseChange) {
	switch {
	case c.Look:
	case c.Delete:
		*x = purse{}
		t.Delete()
	default:
		p.setReminders(t, x, c)
		x.Balance, x.Log, x.Notes = x.Balance+c.Amount, append(x.Log, c.Operation), load.Ballast(t.Key())
		if c.Rename != nil {
			x.Name = *c.Rename
		}
		p.items.Put(t, uint64(c.Operation), c.Amount)
	}
}

// checkWhole notices a step whose key has lost its items between the turn and the commit.
func (p *purses) checkWhole(t *ringactor.Turn, x *purse) {
	items := p.items.Len(t)
	p.market.Require(txAtomic, items == len(x.Log), "%s has %d items for the changes %v", t.Key(), items, x.Log)
}

// marketOperation is what a client has done and seen.
type marketOperation struct {
	number  int
	changes []purseChange
	// began and ended count the events of all clients. ended is 0 unless it has succeeded.
	began, ended int
	beganAt      time.Duration
	seen         []purse
	uncertain    int // attempts that may have had an effect
	done         bool
}

// market is the workload of TestTransactions.
type market struct {
	*testkit.World
	rand     *rand.Rand
	kinds    [3]*purses // two of accounts, and ticketKind
	flow     *workflow.Workflow[[]purseChange, []purse]
	accounts []purseKey
	period   time.Duration
	count    int

	tickets     []purseKey
	lifetime    time.Duration // of a ticket
	clocksAgree bool
	deletions   []*ticketDeletion
	pauses      []*pursePause
	stalls      chainStalls

	clock      int
	operations []*marketOperation
	restored   bool
}

var purseNames = []string{"ann", "bob", "cy", "di", ""}

func (m *market) stepsOf(changes []purseChange) (steps []ringactor.Step, results func() []purse) {
	var typed []*ringactor.StepOf[purse]
	for _, c := range changes {
		typed = append(typed, m.kinds[c.Kind].change.On(c.Key, c))
		steps = append(steps, typed[len(typed)-1])
	}
	return steps, func() (all []purse) {
		for _, s := range typed {
			all = append(all, s.Result())
		}
		return all
	}
}

func (m *market) allKeys() []purseKey { return slices.Concat(m.accounts, m.tickets) }

func (m *market) readAll() (changes []purseChange) {
	for _, a := range m.accounts {
		changes = append(changes, purseChange{purseKey: a})
	}
	return changes
}

func (m *market) draw(number int) (changes []purseChange) {
	sort, size := m.rand.IntN(10), min(2+m.rand.IntN(3), len(m.accounts))
	if sort < 2 {
		return m.readAll()
	}
	if sort < 6 {
		size = 1
	}
	rest := 0
	for i, at := range m.rand.Perm(len(m.accounts))[:size] {
		c := purseChange{purseKey: m.accounts[at], Operation: number, Amount: m.rand.IntN(17) - 8}
		if i == size-1 {
			c.Amount = -rest
		}
		if m.rand.IntN(3) == 0 || sort == 3 {
			c.Rename = &purseNames[m.rand.IntN(len(purseNames))]
		}
		c.Remind = m.drawReminder()
		rest, changes = rest+c.Amount, append(changes, c)
	}
	if size > 1 && m.rand.IntN(3) > 0 {
		changes = append(changes, m.drawTicket(number))
	} else if sort > 2 && size == 1 && m.rand.IntN(3) == 0 {
		changes[0] = m.drawTicket(number)
	}
	switch sort {
	case 2:
		changes[0] = purseChange{purseKey: changes[0].purseKey}
	case 4:
		changes[0].Later = []string{"message", "reminder"}[m.rand.IntN(2)]
	}
	return changes
}

func (m *market) start(w *testkit.World) {
	m.World, m.rand = w, w.Rand("market")
	inside.Of(w).LowerLimits(0)
	for number := 1; number <= m.count; number++ {
		m.plan(m.drawMoment(), m.draw(number)...)
	}
	m.planDeletions()
	m.planPauses()
	m.planRenewal()
	m.stalls.start(w, m.period)
	m.expectRest(txSettle)
	w.On(testkit.Match{Kind: "restore"}, func(testkit.Event) {
		m.restored = true
		m.expectRest(txSettle + " after a restore")
	})
}

// plan adds the operation with the next number.
func (m *market) plan(at time.Duration, changes ...purseChange) {
	op := &marketOperation{number: len(m.operations) + 1, changes: changes}
	m.operations = append(m.operations, op)
	m.After(at, func() { m.launch(op, m.rand.IntN(8)) })
}

// drawMoment returns a time within one of a few bursts, so that operations meet.
func (m *market) drawMoment() time.Duration {
	return time.Second + m.period*time.Duration(m.rand.IntN(12))/12 + time.Duration(m.rand.IntN(20))*time.Millisecond
}

// onAnyNode runs a task, which a crash of its node may take with it.
func (m *market) onAnyNode(task func(context.Context, *node.Node)) {
	m.Nodes()[m.rand.IntN(len(m.Nodes()))].Go("client", func(ctx context.Context, n *node.Node) error {
		task(ctx, n)
		return nil
	})
}

// launch runs an operation: once if way is 0 or 1, otherwise with an id until it has an outcome, and as a workflow if way is 2.
func (m *market) launch(op *marketOperation, way int) {
	m.clock++
	op.began, op.beganAt = cmp.Or(op.began, m.clock), cmp.Or(op.beganAt, m.Now())
	m.onAnyNode(func(ctx context.Context, n *node.Node) {
		op.uncertain++
		seen, err := m.attempt(ctx, n, op, way)
		reason := ringactor.RefusalReason(err)
		m.Require(txAtomic, reason != "results_lost" && !errors.Is(err, ringactor.ErrInvalid), "operation %d doesn't get its own answers: %v", op.number, err)
		m.Sometimes("transactions: a unique value is taken", reason == "duplicate_name")
		if err != nil && (reason != "" || way != 2) && !errors.Is(err, ringactor.ErrUnknownOutcome) && ctx.Err() == nil {
			op.uncertain--
		}
		if err == nil && op.ended == 0 && !m.restored {
			m.clock++
			op.ended, op.seen = m.clock, seen
			m.checkView(op.changes, seen)
			for _, c := range op.changes {
				m.checkNotPaused(c.purseKey, op.number, op.beganAt, m.Now())
			}
		}
		op.done = op.done || err == nil || reason != ""
	})
	m.After(2*time.Second, func() {
		op.done = op.done || way < 2
		if !op.done {
			m.launch(op, way)
		}
	})
}

func (m *market) attempt(ctx context.Context, n *node.Node, op *marketOperation, way int) ([]purse, error) {
	id, first := "", op.changes[0]
	if way >= 2 {
		id = fmt.Sprint(op.number)
	}
	switch {
	case way == 2:
		run, err := m.flow.Start(ctx, n, id, op.changes)
		if err != nil {
			return nil, err
		}
		return run.Result(ctx)
	case len(op.changes) == 1 && way != 3:
		seen, err := m.kinds[first.Kind].change.Request(ctx, n, first.Key, first, ringactor.WithRequestID(id))
		return []purse{seen}, err
	}
	steps, results := m.stepsOf(op.changes)
	err := ringactor.TransactWithID(ctx, n, id, steps...)
	return results(), err
}

// checkView checks the states that one transaction has seen.
func (m *market) checkView(changes []purseChange, seen []purse) {
	total, accounts, owners := 0, 0, map[purseKey]string{}
	for i, x := range seen {
		if changes[i].Kind != ticketKind {
			total, accounts = total+x.Balance, accounts+1
		}
		name := purseKey{changes[i].Kind, x.Name}
		m.Require(txUnique, x.Name == "" || owners[name] == "", "%s and %s have the name %q", owners[name], changes[i].Key, x.Name)
		owners[name] = changes[i].Key
	}
	m.Require(txTotal, accounts < len(m.accounts) || total == 0, "the total is %d: %+v", total, seen)
}
