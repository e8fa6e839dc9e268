package worlds_test

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// beyondTheRun is a delay that no world reaches, even if its clocks jump.
const beyondTheRun = 10000 * time.Hour

func (m *market) drawReminder() time.Duration {
	return []time.Duration{0, 0, 0, 0, 5 * time.Millisecond, 700 * time.Millisecond}[m.rand.IntN(6)]
}

// setReminders sets the reminder that a change asks for. Each change also sets one that is named after it and is
// never due, and cancels that of the change before.
func (p *purses) setReminders(t *ringactor.Turn, x *purse, c purseChange) {
	message := p.remind.Message(purseChange{purseKey: c.purseKey, Operation: c.Operation})
	if c.Remind != 0 {
		t.After(c.Remind, message)
	}
	if len(x.Log) > 0 {
		t.Cancel(strconv.Itoa(x.Log[len(x.Log)-1]))
	}
	t.Remind(strconv.Itoa(c.Operation), beyondTheRun, message)
}

// handleReminder leaves a ticket unchanged, so that only turns with a receipt prolong its life.
func (p *purses) handleReminder(t *ringactor.Turn, x *purse, c purseChange) (bool, error) {
	p.checkWhole(t, x)
	p.market.Require(txRemind, slices.Contains(x.Log, c.Operation), "%s gets the reminder of operation %d, but has the changes %v", c.Key, c.Operation, x.Log)
	if c.Kind != ticketKind {
		x.Reminded = append(x.Reminded, c.Operation)
	}
	return true, nil
}

// readReminders returns the names of the accounts' reminders, or an error while any other reminder is left.
func (m *market) readReminders(ctx context.Context, n *node.Node) (map[purseKey][]string, error) {
	names := map[purseKey][]string{}
	for kind, p := range m.kinds {
		k, err := ringactor.Inspect(ctx, n, p.Name)
		if err != nil {
			return nil, err
		}
		for after, more := "", true; more; more = after != "" {
			page, err := k.Select("", "reminders", "").Pending(ctx, false, after, 0)
			if err != nil {
				return nil, err
			}
			for _, reminder := range page.Pending {
				if reminder.Name == "" || kind == ticketKind {
					return nil, fmt.Errorf("%s still has the reminder %+v", reminder.Key, reminder)
				}
				key := purseKey{kind, reminder.Key}
				names[key] = append(names[key], reminder.Name)
			}
			after = page.Next
		}
	}
	return names, nil
}

// checkReminders compares the reminders that an account has had, and those that are left, with its changes.
func (m *market) checkReminders(account purseKey, x purse, left []string) {
	var want []int
	var wantLeft []string
	for _, number := range x.Log {
		if slices.ContainsFunc(m.operations[number-1].changes, func(c purseChange) bool { return c.purseKey == account && c.Remind != 0 }) {
			want = append(want, number)
		}
		wantLeft = []string{strconv.Itoa(number)}
	}
	slices.Sort(want)
	m.Require(txRemind, slices.Equal(slices.Sorted(slices.Values(x.Reminded)), want), "%s has had the reminders %v, want %v", account.Key, x.Reminded, want)
	m.Require(txRemind, slices.Equal(left, wantLeft), "%s is left with the reminders %v after the changes %v", account.Key, left, x.Log)
}
