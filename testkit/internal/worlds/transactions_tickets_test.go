package worlds_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// ticketKind is the market's kind whose keys expire, and are deleted by steps and by operators. A ticket has the
// handler of an account but holds no money. It loses its log with its state, so the model goes by its receipts.
const ticketKind = 2

// defineTickets draws the kind's name, which puts tickets at the beginning or in the middle of their chains.
func (m *market) defineTickets(r *rand.Rand) {
	m.lifetime = time.Duration(1000+500*r.IntN(3)) * time.Millisecond
	name := []string{"coupon", "ticket"}[r.IntN(2)]
	m.kinds[ticketKind] = m.definePurses(name, ringactor.Partitions(1), ringactor.ExpireAfter(m.lifetime))
	for i := range 1 + r.IntN(2) {
		m.tickets = append(m.tickets, purseKey{ticketKind, fmt.Sprint("t", i)})
	}
}

func (m *market) drawTicket(number int) purseChange {
	c := purseChange{purseKey: m.tickets[m.rand.IntN(len(m.tickets))], Operation: number, Remind: m.drawReminder()}
	switch m.rand.IntN(8) {
	case 0:
		c.Look = true
	case 1:
		c.Delete = true
	case 2: // with a name, its deletion is a transaction too
		c.Rename = &purseNames[m.rand.IntN(len(purseNames))]
	}
	return c
}

// planRenewal changes a ticket, prolongs its life in a transaction, and looks at it when it would otherwise have gone.
// It uses a ticket of its own, which no other operation keeps alive.
func (m *market) planRenewal() {
	if !m.clocksAgree {
		return
	}
	ticket, at, first := purseKey{ticketKind, "renewed"}, m.drawMoment(), len(m.operations)+1
	m.tickets = append(m.tickets, ticket)
	m.plan(at, purseChange{purseKey: ticket, Operation: first})
	m.plan(at+m.lifetime*7/10, purseChange{purseKey: ticket, Operation: first + 1}, purseChange{purseKey: m.accounts[0], Operation: first + 1})
	m.plan(at+m.lifetime*14/10, purseChange{purseKey: ticket, Operation: first + 2, Look: true})
}

// ticketDeletion is an operator's attempt to delete a ticket.
type ticketDeletion struct {
	ticket    purseKey
	began     time.Duration
	succeeded time.Duration // 0 if it has not, in which case it may take effect at any time
}

func (m *market) planDeletions() {
	for range 3 * m.rand.IntN(3) {
		d := &ticketDeletion{ticket: m.tickets[m.rand.IntN(len(m.tickets))]}
		m.After(m.drawMoment(), func() {
			m.onAnyNode(func(ctx context.Context, n *node.Node) { m.deleteTicket(ctx, n, d) })
		})
	}
}

func (m *market) deleteTicket(ctx context.Context, n *node.Node, d *ticketDeletion) {
	k, err := ringactor.Inspect(ctx, n, m.kinds[ticketKind].Name)
	if err != nil {
		return
	}
	d.began, m.deletions = m.Now(), append(m.deletions, d)
	err = k.Delete(ctx, d.ticket.Key)
	if err == nil {
		d.succeeded = m.Now()
	} else if !errors.Is(err, ringactor.ErrUnknownOutcome) && ctx.Err() == nil {
		m.deletions = slices.DeleteFunc(m.deletions, func(other *ticketDeletion) bool { return other == d })
	}
	m.Sometimes("transactions: an operator deletes a key", err == nil)
}

// mayBeDeleted reports whether an operator may have deleted a key between two times.
func (m *market) mayBeDeleted(key purseKey, from, to time.Duration) bool {
	return slices.ContainsFunc(m.deletions, func(d *ticketDeletion) bool {
		// A restore can bring back a deletion that was still releasing its name.
		return d.ticket == key && d.began <= to && (d.succeeded == 0 || d.succeeded >= from || m.restored)
	})
}

// awaitExpiry returns an error until all tickets have gone with their index entries and names. It runs no turn,
// because that would make them expire.
func (m *market) awaitExpiry(ctx context.Context, n *node.Node) error {
	for x, err := range m.kinds[ticketKind].Scan(ctx, n) {
		return errors.Join(err, fmt.Errorf("the ticket %q has not expired", x.Key))
	}
	return errors.Join(m.compareIndexes(ctx, n, ticketKind, nil))
}

// readTurnsOfTicket looks at a ticket and waits for the receipt of that turn, which arrives after all earlier ones.
func (m *market) readTurnsOfTicket(ctx context.Context, n *node.Node, ticket purseKey) ([]purseTurn, error) {
	m.clock++
	look := purseChange{purseKey: ticket, Operation: -m.clock, Look: true}
	_, err := m.kinds[ticketKind].change.Request(ctx, n, ticket.Key, look)
	for wait := 20 * time.Millisecond; err == nil && wait < 2*time.Second; wait *= 2 {
		turns, unread := receipt.Request(ctx, n, ticket.Key, purseTurn{})
		if slices.Contains(operationsOf(turns), look.Operation) {
			return slices.DeleteFunc(turns, func(turn purseTurn) bool { return turn.Operation < 0 }), nil
		}
		err = errors.Join(unread, testkit.Sleep(ctx, wait))
	}
	return nil, errors.Join(err, fmt.Errorf("receipts of %s are on their way", ticket.Key))
}

// checkTicket requires that each turn has found what the turn before had left, or nothing if there is a reason for that.
func (m *market) checkTicket(ticket purseKey, turns []purseTurn) {
	var last, created, changed purseTurn
	for _, turn := range turns {
		age := turn.At - changed.At
		switch {
		case len(turn.Before) > 0:
			m.Require(txSerial, slices.Equal(turn.Before, last.After), "%s has the turn %+v after %+v", ticket.Key, turn, last)
			m.checkNotDeleted(ticket, created, turn)
		case len(last.After) > 0 && m.clocksAgree && !m.mayBeDeleted(ticket, last.At, turn.At):
			m.Require(txKept, age >= m.lifetime-100*time.Millisecond, "%s has lost %v within %v of its %v", ticket.Key, last.After, age, m.lifetime)
			m.Sometimes("transactions: a key expires between two turns", true)
		}
		if len(turn.Before) == 0 {
			created = turn
		}
		if !slices.Equal(turn.Before, turn.After) {
			changed = turn
		}
		last = turn
	}
}

// checkNotDeleted is for two turns between which a ticket has always had a state. A restore may undo a deletion.
func (m *market) checkNotDeleted(ticket purseKey, first, second purseTurn) {
	for _, d := range m.deletions {
		between := d.ticket == ticket && first.At < d.began && d.succeeded != 0 && d.succeeded < second.At
		m.Require(txDeleted, !between || m.restored, "%s was deleted at %v, between the turns %+v and %+v", ticket.Key, d.succeeded, first, second)
	}
}
