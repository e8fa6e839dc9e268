package testkit_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// The invariants of TestTransactions.
const (
	txSerial  = "transactions: histories are strictly serializable"
	txAtomic  = "transactions: all steps take effect once, or none"
	txTotal   = "transactions: a read of all accounts sees the exact total"
	txUnique  = "transactions: no unique value has two owners"
	txIndexed = "transactions: each index equals a scan"
	txSettle  = "transactions: all end, and no key stays locked"
)

// TestTransactions runs transfers, reads and changes of unique names under the faults of TestSplits. They come as
// transactions, as single requests, as messages and reminders, and as steps of workflows. Each account keeps the
// list of its changes, and each answer has that list, so the order of all operations can be checked.
func TestTransactions(t *testing.T) {
	testkit.Run(t, testkit.Scenario{Vary: varyTransactions, Parallel: true})
}

func varyTransactions(r *rand.Rand, s *testkit.Scenario) {
	varySums(r, s)
	varyTiming(r, &s.Chaos)
	shorten(r, s)
	s.Workload = testkit.Workload{Backups: time.Duration(r.IntN(3)) * time.Second, Restore: r.IntN(2) == 0}
	s.Chaos.Split = s.For / time.Duration(2+r.IntN(4))
	m := &market{period: s.For, count: 20 + r.IntN(40)}
	for i, name := range []string{"purse", "vault"} {
		m.kinds[i] = m.definePurses(name, ringactor.Partitions(1+r.Uint32N(3)), ringactor.History(r.IntN(2)+1, time.Minute))
	}
	for i := range 2 + r.IntN(7) {
		m.accounts = append(m.accounts, purseKey{Kind: i / 2 % 2, Key: fmt.Sprint("k", i)})
	}
	m.flow = workflow.Define("transfer", func(w *workflow.Run, changes []purseChange) ([]purse, error) {
		steps, results := m.stepsOf(changes)
		_, err := workflow.Transact(w, steps...).Get()
		return results(), err
	})
	s.Kinds = []ringactor.Kind{m.kinds[0].Kind, m.kinds[1].Kind, m.flow.Kind, receipts.Kind}
	s.Setup = m.start
}

// purse is the state of an account.
type purse struct {
	Balance int
	Name    string
	Log     []int // the operations that have changed it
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
	byBalance *ringactor.DeclaredIndex[purse]
	byName    *ringactor.UniqueIndex
	items     ringactor.TypedItems[uint64, int]
}

// Each change sends its number to the receipts of its account, and stores it as an item.
var (
	receipts = ringactor.Define[[]int]("receipts")
	receipt  = ringactor.Handle(receipts, "Add", func(_ *ringactor.Turn, all *[]int, operation int) ([]int, error) {
		if operation != 0 {
			*all = append(*all, operation)
		}
		return *all, nil
	})
)

func (m *market) definePurses(name string, options ...ringactor.KindOption) *purses {
	p := &purses{Typed: ringactor.Define[purse](name, options...), market: m}
	p.items = ringactor.DefineItems[uint64, int](p.Typed, "changes")
	p.change = ringactor.Handle(p.Typed, "Change", p.handle)
	ringactor.OnResult(p.Typed, p.change, func(*ringactor.Turn, *purse, purse, *ringactor.Failure) error { return nil })
	p.byBalance = ringactor.Index(p, "balance", func(x *purse) ringactor.Tuple { return ringactor.Values(x.Balance, x.Name) })
	p.byName = ringactor.Unique(p, "name", func(x *purse) string { return x.Name })
	return p
}

func (p *purses) handle(t *ringactor.Turn, x *purse, c purseChange) (purse, error) {
	later := c.Later
	c.Later = ""
	switch {
	case p.items.Len(t) != len(x.Log):
		return purse{}, ringactor.Refuse("items", "%d items for %v", p.items.Len(t), x.Log)
	case later == "message":
		p.change.Call(t, t.Key(), c) // a violation would make a dead letter of a Send
	case later == "reminder":
		c.Until = p.market.Now() + 2*time.Second
		t.After(50*time.Millisecond, p.change.Message(c))
	case c.Until != 0 && p.market.Now() > c.Until:
	case c.Operation != 0:
		x.Balance, x.Log = x.Balance+c.Amount, append(x.Log, c.Operation)
		if c.Rename != nil {
			x.Name = *c.Rename
		}
		p.items.Put(t, uint64(c.Operation), c.Amount)
		receipt.Send(t, t.Key(), c.Operation)
		if x.Balance < overdraft {
			return purse{}, ringactor.Refuse("overdraft", "the balance would be %d", x.Balance)
		}
	}
	return *x, nil
}

// marketOperation is what a client has done and seen.
type marketOperation struct {
	number  int
	changes []purseChange
	// began and ended count the events of all clients. ended is 0 unless it has succeeded.
	began, ended int
	seen         []purse
	uncertain    int // attempts that may have had an effect
	done         bool
}

// market is the workload of TestTransactions.
type market struct {
	*testkit.World
	rand     *rand.Rand
	kinds    [2]*purses
	flow     *workflow.Workflow[[]purseChange, []purse]
	accounts []purseKey
	period   time.Duration
	count    int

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
		rest, changes = rest+c.Amount, append(changes, c)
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
	w.LowerLimits(0)
	for number := 1; number <= m.count; number++ {
		op := &marketOperation{number: number, changes: m.draw(number)}
		m.operations = append(m.operations, op)
		burst := time.Second + m.period*time.Duration(m.rand.IntN(12))/12 // so that they meet
		w.After(burst+time.Duration(m.rand.IntN(20))*time.Millisecond, func() { m.launch(op, m.rand.IntN(8)) })
	}
	m.expectRest(txSettle)
	w.On(testkit.Match{Kind: "restore"}, func(testkit.Event) {
		m.restored = true
		m.expectRest(txSettle + " after a restore")
	})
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
	op.began = cmp.Or(op.began, m.clock)
	m.onAnyNode(func(ctx context.Context, n *node.Node) {
		op.uncertain++
		seen, err := m.attempt(ctx, n, op, way)
		reason := ringactor.RefusalReason(err)
		m.Require(txAtomic, reason != "items", "operation %d: %v", op.number, err)
		m.Sometimes("transactions: a unique value is taken", reason == "duplicate_name")
		if err != nil && (reason != "" || way != 2) && !errors.Is(err, ringactor.ErrUnknownOutcome) && ctx.Err() == nil {
			op.uncertain--
		}
		if err == nil && op.ended == 0 && !m.restored {
			m.clock++
			op.ended, op.seen = m.clock, seen
			m.checkView(op.changes, seen)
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
	total, owners := 0, map[purseKey]string{}
	for i, x := range seen {
		total += x.Balance
		name := purseKey{changes[i].Kind, x.Name}
		m.Require(txUnique, x.Name == "" || owners[name] == "", "%s and %s have the name %q", owners[name], changes[i].Key, x.Name)
		owners[name] = changes[i].Key
	}
	m.Require(txTotal, len(seen) < len(m.accounts) || total == 0, "the total is %d: %+v", total, seen)
}

// expectRest lets an auditor look at everything until it has come to rest.
func (m *market) expectRest(name string) {
	pending := errors.New("nobody has looked yet")
	var next time.Duration
	m.Eventually(name, 5*time.Minute, func(testkit.View) error {
		if i := slices.IndexFunc(m.operations, func(op *marketOperation) bool { return !op.done }); i >= 0 {
			return fmt.Errorf("operation %d has no outcome: %+v", i+1, m.operations[i].changes)
		}
		if pending != nil && m.Now() >= next {
			next = m.Now() + 2*time.Second
			m.onAnyNode(func(ctx context.Context, n *node.Node) {
				if err := m.audit(ctx, n); pending != nil {
					pending = err
				}
			})
		}
		return pending
	})
}

// audit returns an error while work is still under way.
func (m *market) audit(ctx context.Context, n *node.Node) error {
	began := m.clock
	read := func() ([]purse, error) {
		steps, results := m.stepsOf(m.readAll())
		err := ringactor.Transact(ctx, n, steps...)
		return results(), err
	}
	final, err := read()
	if err != nil {
		return err
	}
	m.checkView(m.readAll(), final)
	for i, a := range m.accounts {
		if got, err := receipt.Request(ctx, n, a.Key, 0); err != nil || !slices.Equal(got, final[i].Log) {
			return fmt.Errorf("%s has the receipts %v for %v: %w", a.Key, got, final[i].Log, err)
		}
	}
	var indexed, unique []error
	for kind := range m.kinds {
		wrongEntries, wrongOwners, err := m.compareIndexes(ctx, n, kind, final)
		if err != nil {
			return err
		}
		indexed, unique = append(indexed, wrongEntries), append(unique, wrongOwners)
	}
	if again, err := read(); err != nil || !reflect.DeepEqual(again, final) {
		return errors.Join(errors.New("the accounts still change"), err)
	}
	m.Require(txIndexed, errors.Join(indexed...) == nil, "%v", errors.Join(indexed...))
	m.Require(txUnique, errors.Join(unique...) == nil, "%v", errors.Join(unique...))
	logs := map[purseKey][]int{}
	for i, a := range m.accounts {
		logs[a] = final[i].Log
	}
	var operations []*marketOperation
	for _, op := range m.operations {
		operations = append(operations, new(*op))
		if op.ended > began { // the logs may lack it
			operations[len(operations)-1].ended = 0
		}
	}
	err = checkAtomic(operations, logs, m.restored)
	m.Require(txAtomic, err == nil, "%v", err)
	if err == nil && !m.restored {
		err = checkSerial(operations, logs)
		m.Require(txSerial, err == nil, "%v", err)
	}
	return nil
}

// compareIndexes returns what is wrong with the index and with the unique values of a kind, or why it can't tell.
func (m *market) compareIndexes(ctx context.Context, n *node.Node, kind int, final []purse) (wrongEntries, wrongOwners, _ error) {
	p := m.kinds[kind]
	var scanned, found []ringactor.State[purse]
	for x, err := range p.Scan(ctx, n) {
		if err != nil {
			return nil, nil, err
		}
		scanned = append(scanned, x)
	}
	slices.SortStableFunc(scanned, func(a, b ringactor.State[purse]) int {
		return cmp.Or(cmp.Compare(a.State.Balance, b.State.Balance), cmp.Compare(a.State.Name, b.State.Name))
	})
	for x, err := range p.byBalance.Find(ctx, n) {
		if err != nil {
			return nil, nil, err
		}
		found = append(found, ringactor.State[purse]{Key: x.Key, State: *x.State})
	}
	if !reflect.DeepEqual(scanned, found) {
		wrongEntries = fmt.Errorf("%s has the states %+v, and its index %+v", p.Name, scanned, found)
	}
	for _, name := range purseNames[:len(purseNames)-1] {
		want := ""
		for i, a := range m.accounts {
			if a.Kind == kind && final[i].Name == name {
				want = a.Key
			}
		}
		owner, err := p.byName.Lookup(ctx, n, name)
		if err != nil {
			return nil, nil, err
		}
		if owner != want {
			wrongOwners = fmt.Errorf("the name %s of kind %s belongs to %q, but %q has it", name, p.Name, owner, want)
		}
	}
	return wrongEntries, wrongOwners, nil
}
