package load

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/lowered"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/router"
	"github.com/hupe1980/rivven-cluster/testkit/check"
)

// The invariants of a [Bank].
const (
	bankOnce        = "bank: once"
	bankInOrder     = "bank: in order"
	bankAfterCommit = "bank: after the commit"
	bankAsSent      = "bank: as sent"
	bankExact       = "bank: no money is lost or doubled"
	bankCut         = "bank: a backup is a consistent cut"
	bankActivityID  = "bank: an activity has one id"
	bankReminders   = "bank: reminders come as set"
	bankEvents      = "bank: each event once and in order"
	bankScan        = "bank: a scan has all keys"
	bankExport      = "bank: an export has all keys"
	bankReads       = "bank: a read is linearizable"
	bankPunctual    = "bank: reminders are punctual"
	bankSettles     = "bank: all transfers end"
)

// The kinds of a [Bank].
const (
	checkingKind = "checking"
	savingsKind  = "savings"
	lateKind     = "loans"   // nodes get it with an upgrade
	missingKind  = "nowhere" // no node has it
)

// Bank is a workload of accounts that move money with messages and activities, set named reminders
// and publish events. Each turn and each message has a number, and only numbers travel through the
// cluster. The state of an account names its last turn, so applied entries tell which turns count.
type Bank struct {
	Ended [3]int // orders by outcome

	world *Cluster
	rand  *rand.Rand
	habits

	kinds     map[string]ringactor.Kind
	accounts  []*account // those of the first two kinds come first
	customers int        // how many these are
	transfers []*transfer
	turns     []*bankTurn
	events    []*event
	watchers  []*watcher

	ledger     *ledger
	states     partitionStates      // the newest that any replica has applied
	entries    map[uint64]bool      // that a replica has applied, by id
	indexes    map[string]uint64    // of the last of them, by group
	activities map[string]*transfer // by id

	upgraded bool // nodes that start have lateKind
	over     bool // clients have stopped
	released bool // no message is stuck any more
}

// habits are what a seed draws for its bank. Each is missing from some seeds.
type habits struct {
	outboxLimit int           // 0 for the default
	eventTime   time.Duration // likewise
	eventBytes  int
	concurrency int
	replicas    uint32 // with 2, the loss of one disk needs a repair

	// Shares of the messages and activities.
	calls    float64
	refusals float64
	failures float64
	stuck    float64
	// The share of the requests that only read.
	inquiries float64
	// Shares of the turns.
	runs      float64
	reminders float64
}

// account is a key.
type account struct {
	kind string
	key  string
}

func (a *account) String() string { return a.kind + "/" + a.key }

// NewBank draws the kinds, the accounts and the habits of a world.
func NewBank(w *Cluster, accounts int) *Bank {
	r := w.SeededRand("bank")
	b := &Bank{
		world: w, rand: r, ledger: newLedger(), kinds: map[string]ringactor.Kind{}, states: partitionStates{},
		entries: map[uint64]bool{}, indexes: map[string]uint64{}, activities: map[string]*transfer{},
	}
	b.habits = habits{
		outboxLimit: oneOf(r, 0, 0, 0, 2, 4),
		eventTime:   oneOf(r, 0, 0, 0, 0, 0, time.Second),
		eventBytes:  oneOf(r, 0, 0, 0, 2<<10),
		concurrency: oneOf(r, 0, 1, 2),
		replicas:    oneOf[uint32](r, 2, 3, 3),
		calls:       oneOf(r, 0, 0.3, 0.6),
		refusals:    oneOf(r, 0, 0.1, 0.2),
		failures:    oneOf(r, 0, 0.05, 0.15),
		runs:        oneOf(r, 0, 0.1, 0.3),
		reminders:   oneOf(r, 0, 0.1, 0.3),
		inquiries:   oneOf(r, 0.4, 0.6, 0.8),
	}
	for _, kind := range []string{checkingKind, savingsKind} {
		b.addKind(kind, oneOf[uint32](r, 1, 1, 1, 2))
		for i := range accounts {
			b.accounts = append(b.accounts, &account{kind, oneOf(r, "eu/", "us/") + strconv.Itoa(i)})
		}
	}
	b.customers = len(b.accounts)
	switch r.IntN(12) { // each takes long to settle
	case 0:
		b.accounts = append(b.accounts, &account{missingKind, "0"})
	case 1:
		b.addKind(lateKind, 1)
		b.accounts = append(b.accounts, &account{lateKind, "0"})
	case 2, 3:
		if !w.lowers(lowered.Inbox) { // a full inbox holds up all senders
			b.stuck = 0.02
		}
	}
	return b
}

// Kinds returns the kinds of a node that starts now.
func (b *Bank) Kinds() []ringactor.Kind {
	kinds := []ringactor.Kind{b.kinds[checkingKind], b.kinds[savingsKind]}
	if b.upgraded {
		kinds = append(kinds, b.kinds[lateKind])
	}
	return kinds
}

// Upgrade adds a kind to [Bank.Kinds], and reports whether the seed has one to add. The caller must
// then restart all nodes.
func (b *Bank) Upgrade() bool {
	_, b.upgraded = b.kinds[lateKind]
	return b.upgraded
}

// Start starts the watchers, and clients that together give perSecond orders through every node.
func (b *Bank) Start(perSecond float64) {
	b.orderLater(perSecond)
	b.startWatchers()
	b.scanLater()
	b.auditLater()
	b.world.Eventually(bankSettles, 3*time.Minute, b.Settled())
}

func (b *Bank) orderLater(perSecond float64) {
	b.world.After(time.Duration(b.rand.ExpFloat64()/perSecond*float64(time.Second)), func() {
		if !b.over {
			b.orderBurst()
			b.orderLater(perSecond)
		}
	})
}

// orderBurst sends orders and inquiries at once. They share messages and entries, so a burst costs
// little more to simulate than a single request.
func (b *Bank) orderBurst() {
	n, to := b.world.anyNode(b.rand), b.anyCustomer()
	for range oneOf(b.rand, 1, 2, 4, 8, 12) {
		if b.chance(0.5) {
			to = b.anyCustomer()
		}
		if b.chance(b.inquiries) {
			b.inquire(n, to)
		} else {
			b.order(n, to)
		}
	}
}

func (b *Bank) anyCustomer() *account { return b.accounts[b.rand.IntN(b.customers)] }

func (b *Bank) exportsInParts() bool { return b.world.lowers(lowered.ExportRecordBytes) }

// order asks an account to begin some transfers.
func (b *Bank) order(n Node, to *account) {
	m := b.register(&transfer{sort: ordered, from: to, to: to, hops: oneOf(b.rand, 0, 0, 1, 1, 1, 2, 3)})
	b.request(n, to.kind, to.key, m.payload(), KeyTimeout, func(res any, err error) {
		_, err = partition.Reply[*wrapperspb.UInt64Value](res, err)
		b.world.checkType(err)
		outcome := sumOutcome(err)
		b.Ended[outcome]++
		if m.took == nil && outcome == check.OK || m.took != nil && outcome == check.Failed {
			b.fail(bankAsSent, to, "%v is answered with the error %v, and its committed turn is %v", m, err, m.took)
		}
	})
}

// request sends a message to a key through a node, and reports whether the node could take it.
func (b *Bank) request(n Node, kind, key string, message any, limit time.Duration, end func(any, error)) bool {
	if !n.Up() {
		return false
	}
	pid := router.PID(kind, key)
	process, ok := n.System().ProcessRegistry.Get(pid)
	if ok {
		n.RequestTo(process, pid, message, limit, end)
	}
	return ok
}

// Settled returns a check that stops the clients. It holds once all transfers have ended or are
// dead letters, the watchers have all events, and a scan has the right balances.
func (b *Bank) Settled() func() error {
	var waits error
	began := false
	var poll func()
	poll = func() {
		if waits = b.unsettled(); waits != nil {
			b.world.After(200*time.Millisecond, poll)
			return
		}
		waits = errors.New("no scan has succeeded")
		b.scan(func(err error) {
			if err != nil {
				waits = fmt.Errorf("the scan fails: %w", err)
				b.world.After(200*time.Millisecond, poll)
			} else if waits = b.unsettled(); waits != nil {
				poll()
			}
		})
	}
	return func() error {
		if !began {
			began, b.over = true, true
			poll()
		}
		return waits
	}
}

// unsettled says what has not come to rest. Messages that are stuck are released once all others
// have ended, except those that wait for them.
func (b *Bank) unsettled() error {
	for _, m := range b.transfers {
		if f := b.ledger.fates[m]; f != open && f != bounced {
			continue
		}
		if b.released || !b.ledger.isHeldUp(m) {
			return unended{b, m}
		}
	}
	if !b.released {
		b.released = true
		return b.unsettled()
	}
	for _, p := range b.states.sorted() {
		if b.states[p].Share().GetFilledBy() != 0 {
			continue // it only has copies, and stays so if its split was cancelled
		}
		for range b.states[p].Effects().Outgoing(0) {
			return fmt.Errorf("partition %v keeps messages that have arrived", p)
		}
	}
	b.audit(bankExact, b.ledger, b.states)
	for _, w := range b.watchers {
		if err := w.behind(); err != nil {
			return err
		}
	}
	return nil
}

// unended is an error whose text is made only if it is reported.
type unended struct {
	bank     *Bank
	transfer *transfer
}

func (u unended) Error() string {
	m := u.transfer
	return fmt.Sprintf("%v is %v, and in %v\n%s", m, u.bank.ledger.fates[m], u.bank.places(u.bank.states)[m], u.bank.history(m.to))
}

// scan compares the keys of the first two kinds with the ledger, through any node.
func (b *Bank) scan(done func(error)) {
	n := b.world.anyNode(b.rand)
	if !n.Up() {
		done(errors.New("its node is down"))
		return
	}
	prefix, after := oneOf(b.rand, "", "", "eu/"), oneOf(b.rand, "", "", b.accounts[0].key)
	committed := len(b.ledger.turns)
	n.Host().Go("scan", func(ctx context.Context) {
		for _, kind := range []string{checkingKind, savingsKind} {
			var got, want []string
			for s, err := range ringactor.Scan[*wrapperspb.StringValue](ctx, n, b.kinds[kind], ringactor.Prefix(prefix), ringactor.AfterKey(after)) {
				if err != nil {
					done(err)
					return
				}
				got = append(got, s.Key+" "+s.State.GetValue())
			}
			for _, a := range b.accounts {
				if t := b.ledger.last[a]; t != nil && a.kind == kind && strings.HasPrefix(a.key, prefix) && a.key > after {
					want = append(want, a.key+" "+t.state())
				}
			}
			if len(b.ledger.turns) != committed {
				done(errors.New("a late order has taken effect"))
				return
			}
			if slices.Sort(want); !slices.Equal(got, want) {
				b.world.Fail(bankScan, "kind %s has %q with the prefix %q after %q, want %q", kind, got, prefix, after, want)
			}
		}
		done(nil)
	})
}

func (b *Bank) account(kind, key string) *account {
	for _, a := range b.accounts {
		if a.kind == kind && a.key == key {
			return a
		}
	}
	return nil
}

func (b *Bank) chance(share float64) bool { return b.rand.Float64() < share }

// reached counts what has happened, for the summary of a run.
func (b *Bank) reached(what string) { b.world.Count("bank: " + what) }

func (b *Bank) fail(invariant string, a *account, format string, args ...any) {
	b.world.Fail(invariant, "%s\n%s", fmt.Sprintf(format, args...), b.history(a))
}

// history describes the last turns of an account.
func (b *Bank) history(a *account) string {
	var h history
	for _, t := range b.turns {
		if t.account == a {
			h.add(t.now, "%v after %v, committed: %v, for %v, asks for %v", t, t.before, b.ledger.has(t), t.cause, t.asks)
		}
	}
	return h.format(a.String(), forever)
}
