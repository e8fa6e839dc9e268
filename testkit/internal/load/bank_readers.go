package load

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// scanInterval is the mean time between two scans or exports under load.
const scanInterval = 700 * time.Millisecond

// reading is a read of some accounts while they change. It may see each of them at another moment.
type reading struct {
	bank      *Bank
	invariant string
	before    map[*account]*bankTurn // the last committed turns when it began
	seen      map[*account]bool
}

func (b *Bank) beginReading(invariant string) reading {
	return reading{b, invariant, maps.Clone(b.ledger.last), map[*account]bool{}}
}

// take checks the state that a reading has found under a key, and returns its turn.
func (r reading) take(kind, key, state string) *bankTurn {
	b := r.bank
	a := b.account(kind, key)
	if a == nil || r.seen[a] {
		b.world.Fail(r.invariant, "it has key %q of kind %s, which it had before or which doesn't exist", key, kind)
		return nil
	}
	r.seen[a] = true
	return b.checkRead(r.invariant, a, r.before[a], state)
}

// end checks that a reading has found all accounts in its range that existed when it began.
func (r reading) end(inRange func(*account) bool) {
	for _, a := range r.bank.accounts {
		if t := r.before[a]; inRange(a) && t != nil && !r.seen[a] || !inRange(a) && r.seen[a] {
			r.bank.fail(r.invariant, a, "it has %v: %v; in its range: %v; committed before it began: %v", a, r.seen[a], inRange(a), t)
		}
	}
}

// checkRead checks that a state is committed, and not older than a turn. It returns its turn.
func (b *Bank) checkRead(invariant string, a *account, oldest *bankTurn, state string) *bankTurn {
	t := b.turnOf(a, state)
	switch {
	case t != nil && !b.ledger.has(t):
		b.fail(invariant, a, "a read of %v has %v, which no replica has applied", a, t)
	case oldest != nil && (t == nil || t.number < oldest.number):
		b.fail(invariant, a, "a read of %v has %v, and %v was committed before it began", a, t, oldest)
	}
	return t
}

// inquire asks an account for its state.
func (b *Bank) inquire(n Node, a *account) {
	oldest, began := b.ledger.last[a], b.world.Now()
	b.request(n, a.kind, a.key, &wrapperspb.BoolValue{}, KeyTimeout, func(res any, err error) {
		state, err := partition.Reply[*wrapperspb.StringValue](res, err)
		b.world.checkType(err)
		if b.Ended[sumOutcome(err)]++; err == nil {
			b.checkRead(bankReads, a, oldest, state.GetValue())
			b.checkPunctual(a, began)
		}
	})
}

// scanLater starts scans and exports through any node until the clients stop.
func (b *Bank) scanLater() {
	b.world.After(time.Duration(b.rand.ExpFloat64()*float64(scanInterval)), func() {
		if b.over {
			return
		}
		b.startReader(oneOf(b.rand, checkingKind, savingsKind))
		b.scanLater()
	})
}

func (b *Bank) startReader(kind string) {
	n, prefix, read := b.world.anyNode(b.rand), oneOf(b.rand, "", "", "eu/"), oneOf(b.rand, b.scanUnderLoad, b.export)
	if n.Up() {
		n.Host().Go("reader", func(ctx context.Context) { read(ctx, n, kind, prefix) })
	}
}

// raceSplit is called at each step of a split. These take milliseconds, so requests at random times
// would rarely fall between two of them.
func (b *Bank) raceSplit(kind string) {
	b.world.After(0, func() {
		if b.over || kind != checkingKind && kind != savingsKind {
			return
		}
		if b.chance(0.4) {
			b.startReader(kind)
		}
		if b.chance(0.4) {
			b.orderBurst()
		}
	})
}

// dawdle lets partitions split and leaders change between two pages.
func (b *Bank) dawdle(ctx context.Context) error {
	if b.chance(0.6) {
		return nil
	}
	return live.Sleep(ctx, nil, oneOf(b.rand, 20*time.Millisecond, 500*time.Millisecond))
}

// scanUnderLoad scans a kind. What it has before an error must be right, too.
func (b *Bank) scanUnderLoad(ctx context.Context, n Node, kind, prefix string) {
	r, after := b.beginReading(bankScan), oneOf(b.rand, "", "", b.accounts[0].key)
	last, complete := after, true
	for s, err := range ringactor.Scan[*wrapperspb.StringValue](ctx, n, b.kinds[kind], ringactor.Prefix(prefix), ringactor.AfterKey(after)) {
		if complete = err == nil && b.dawdle(ctx) == nil; !complete {
			break
		}
		if s.Key <= last {
			b.world.Fail(bankScan, "kind %s has key %q after %q", kind, s.Key, last)
		}
		r.take(kind, s.Key, s.State.GetValue())
		last = s.Key
	}
	r.end(func(a *account) bool {
		return a.kind == kind && strings.HasPrefix(a.key, prefix) && a.key > after && (complete || a.key <= last)
	})
	if complete {
		b.reached("scan under load")
	}
}

// export exports a kind. A line that no other continues has a state with the reminders of that turn.
func (b *Bank) export(ctx context.Context, n Node, kind, prefix string) {
	r := b.beginReading(bankExport)
	inspected, err := ringactor.Inspect(ctx, n, kind)
	if err != nil {
		return
	}
	var turns []*bankTurn
	names, continued := map[string][]string{}, map[string]bool{}
	for cursor, more := "", true; more; more = cursor != "" {
		page, err := inspected.Export(ctx, prefix, cursor)
		if err != nil || b.dawdle(ctx) != nil {
			return
		}
		for _, line := range page.Lines {
			if continued[line.Key] = line.Continues; line.Continues {
				continue
			}
			var state string
			if line.State == nil || json.Unmarshal(line.State.Value, &state) != nil {
				b.world.Fail(bankExport, "key %q of kind %s has the state %+v", line.Key, kind, line.State)
			}
			if t := r.take(kind, line.Key, state); t != nil {
				turns = append(turns, t)
			}
			for _, reminder := range line.Reminders {
				names[line.Key] = append(names[line.Key], reminder.Name)
			}
		}
		cursor = page.Next
	}
	r.end(func(a *account) bool { return a.kind == kind && strings.HasPrefix(a.key, prefix) })
	for _, t := range turns {
		key := t.account.key
		// With small records the reminders come later than the state, and may be gone by then.
		if slices.Sort(names[key]); !continued[key] && !b.exportsInParts() && !slices.Equal(names[key], t.reminders) {
			b.fail(bankExport, t.account, "it has %v with the reminders %q, want %q", t, names[key], t.reminders)
		}
	}
	b.reached("export under load")
}
