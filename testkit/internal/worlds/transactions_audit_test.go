package worlds_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// expectRest lets an auditor look at everything until it has come to rest.
func (m *market) expectRest(name string) {
	pending := errors.New("nobody has looked yet")
	var next, nextResume time.Duration
	m.Eventually(name, 5*time.Minute, func(testkit.View) error {
		if m.Now() >= nextResume {
			nextResume = m.Now() + 4*time.Second
			m.resumeAll()
		}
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
	turns, turnsErr := m.readReceipts(ctx, n, final)
	reminders, remindersErr := m.readReminders(ctx, n)
	var indexed, unique []error
	for kind := range m.kinds[:ticketKind] {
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
	if err = errors.Join(turnsErr, remindersErr); err != nil {
		return err
	}
	logs := map[purseKey][]int{}
	for _, key := range m.allKeys() {
		logs[key] = operationsOf(turns[key])
		for _, turn := range turns[key] {
			m.checkNotPaused(key, turn.Operation, turn.At, turn.At)
		}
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
	for i, a := range m.accounts {
		m.checkReminders(a, final[i], reminders[a])
	}
	for _, ticket := range m.tickets {
		m.checkTicket(ticket, turns[ticket])
	}
	return nil
}

// readReceipts returns the turns of all keys, or an error while tickets are left or receipts are on their way.
func (m *market) readReceipts(ctx context.Context, n *node.Node, final []purse) (map[purseKey][]purseTurn, error) {
	if err := m.awaitExpiry(ctx, n); err != nil {
		return nil, err
	}
	turns := map[purseKey][]purseTurn{}
	for _, ticket := range m.tickets {
		got, err := m.readTurnsOfTicket(ctx, n, ticket)
		if err != nil {
			return nil, err
		}
		turns[ticket] = got
	}
	for i, a := range m.accounts {
		got, err := receipt.Request(ctx, n, a.Key, purseTurn{})
		if err != nil || !slices.Equal(operationsOf(got), final[i].Log) {
			return nil, fmt.Errorf("%s has the receipts %v for %v: %w", a.Key, operationsOf(got), final[i].Log, err)
		}
		turns[a] = got
	}
	return turns, nil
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
