package load

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit/world"
)

const (
	attemptTimeout = time.Second
	// maxAttempts is the limit of the activity that has one.
	maxAttempts = 2
	// While so many are open, turns ask for no more. A backlog would cost time after the faults
	// have ended, when there is little to find.
	maxMessages   = 40
	maxActivities = 4
)

// transferSort says how a transfer gets to its account.
type transferSort string

const (
	ordered  transferSort = "order" // of a client
	sent     transferSort = "message"
	called   transferSort = "call"
	answered transferSort = "answer"
	started  transferSort = "activity"
	reminded transferSort = "reminder"
)

// transfer is whatever causes a turn. The turn that asks for it pays its amount, and the turn that
// ends it gets the amount: that of the receiver, or that for a Failure or a result.
type transfer struct {
	number int
	sort   transferSort
	by     *bankTurn // nil for an order
	from   *account
	to     *account
	amount int64
	hops   int       // how many further transfers may follow from it, one after the other
	took   *bankTurn // the last committed turn for it

	refuses   bool          // the receiver or the activity does
	failUntil time.Duration // the handler fails on it
	stuck     bool          // the handler fails on it until all else has ended

	// Of an activity.
	id        string
	limited   bool // to maxAttempts
	toFail    int  // attempts
	attempts  int
	succeeded bool

	// Of a reminder.
	name    string
	delay   time.Duration
	repeats bool
	late    lateness
}

func (m *transfer) String() string {
	return fmt.Sprintf("%s %d (%v to %v)", m.sort, m.number, m.from, m.to)
}

func (m *transfer) betweenKeys() bool {
	return m.sort == sent || m.sort == called || m.sort == answered
}

// payload returns the message that stands for it. The type selects the activity.
func (m *transfer) payload() proto.Message {
	switch {
	case m.limited:
		return wrapperspb.Int32(int32(m.number))
	case m.sort == started:
		return wrapperspb.UInt32(uint32(m.number))
	}
	return wrapperspb.UInt64(uint64(m.number))
}

// transferOf is the inverse of payload. It returns nil for any other message.
func (b *Bank) transferOf(payload proto.Message) *transfer {
	number := -1
	switch p := payload.(type) {
	case *wrapperspb.Int32Value:
		number = int(p.GetValue())
	case *wrapperspb.UInt32Value:
		number = int(p.GetValue())
	case *wrapperspb.UInt64Value:
		number = int(p.GetValue())
	}
	if number < 0 || number >= len(b.transfers) {
		return nil
	}
	return b.transfers[number]
}

func (b *Bank) register(m *transfer) *transfer {
	m.number = len(b.transfers)
	b.transfers = append(b.transfers, m)
	return m
}

// bankTurn is a call of the handler that has returned no error, whether it took effect or not.
type bankTurn struct {
	number  int
	account *account
	before  *bankTurn // whose state it has seen, nil for the empty one
	cause   *transfer
	failure bool // it is for the Failure of its cause
	time    time.Time
	now     time.Duration // of the world

	balance   int64
	published int // events of the account so far
	cancels   string
	asks      []*transfer
	reminders []string // the names that are set after it, once it is committed
}

func (t *bankTurn) String() string {
	if t == nil {
		return "none"
	}
	return fmt.Sprintf("turn %d", t.number)
}

func (t *bankTurn) state() string {
	return fmt.Sprintf("%d %d%s", t.number, t.balance, Ballast(t.account.key))
}

// turnOf is the inverse of state. It returns nil for the empty state.
func (b *Bank) turnOf(a *account, state string) *bankTurn {
	if state == "" {
		return nil
	}
	var number uint
	if _, err := fmt.Sscan(state, &number); err == nil && number < uint(len(b.turns)) {
		if t := b.turns[number]; t.account == a && t.state() == state {
			return t
		}
	}
	b.fail(bankAsSent, a, "no turn has given %v the state %q", a, state)
	return nil
}

func (b *Bank) addKind(name string, partitions uint32) {
	handler := func(api *ringactor.Turn, state *wrapperspb.StringValue, received proto.Message) (proto.Message, error) {
		return b.handle(b.account(name, api.Key()), api, state, received)
	}
	timeout, concurrency := ringactor.AttemptTimeout(attemptTimeout), ringactor.Concurrency(b.concurrency)
	b.kinds[name] = b.observed(ringactor.Durable(name, handler,
		ringactor.Partitions(partitions), ringactor.Replicas(b.replicas),
		ringactor.OutboxLimit(b.outboxLimit), ringactor.EventRetention(b.eventTime, b.eventBytes),
		ringactor.Activity(bankActivity[*wrapperspb.UInt32Value](b), timeout, concurrency),
		ringactor.Activity(bankActivity[*wrapperspb.Int32Value](b), timeout, concurrency, ringactor.MaxAttempts(maxAttempts)),
	))
}

func (b *Bank) handle(a *account, api *ringactor.Turn, state *wrapperspb.StringValue, received proto.Message) (proto.Message, error) {
	if _, inquiry := received.(*wrapperspb.BoolValue); inquiry {
		return wrapperspb.String(state.GetValue()), nil
	}
	failure, failed := received.(*ringactor.Failure)
	m := b.transferOf(received)
	if failed {
		m = b.transferOf(failure.Message)
	}
	if m == nil || a == nil {
		b.world.Fail(bankAsSent, "key %q received %v, which nobody has sent to it", api.Key(), received)
		return nil, ringactor.Unhandled(received)
	}
	b.checkArrival(a, api, m, failure)
	if m.late.overtaken = 0; b.world.Now() < m.failUntil {
		m.late.due = forever
	}
	switch {
	case m.sort == ordered && b.over:
		return nil, ringactor.Refuse(refusalReason, "the bank has closed")
	case b.world.Now() < m.failUntil && b.chance(0.2):
		panic(m.String())
	case b.world.Now() < m.failUntil, m.stuck && !b.released && !failed:
		return nil, errors.New("not now")
	case m.refuses && m.betweenKeys() && !failed:
		api.Publish(wrapperspb.String("of a refused turn"))
		return nil, ringactor.Refuse(refusalReason, "%v", m)
	}
	t := &bankTurn{number: len(b.turns), account: a, before: b.turnOf(a, state.GetValue()), cause: m, failure: failed, time: api.Time(), now: b.world.Now()}
	b.turns = append(b.turns, t)
	m.late.tried(t)
	if t.before != nil {
		t.balance, t.published = t.before.balance, t.before.published
	}
	t.balance += m.amount
	answer := b.act(t, api)
	state.Value = t.state()
	return answer, nil
}

// checkArrival checks what must hold of each call of the handler, also of one without an effect.
func (b *Bank) checkArrival(a *account, api *ringactor.Turn, m *transfer, failure *ringactor.Failure) {
	receiver, sender := m.to, m.from
	if failure != nil {
		receiver, sender = m.from, m.to
		b.checkReason(m, failure.Reason)
	}
	if !m.betweenKeys() {
		sender = nil
	}
	switch {
	case a != receiver || b.account(api.Sender()) != sender:
		b.fail(bankAsSent, a, "%v came to %v from %v", m, a, b.account(api.Sender()))
	case failure != nil && m.sort != called && m.sort != started:
		b.fail(bankAsSent, a, "%v came back as a Failure", m)
	case m.sort == started && failure == nil && !m.succeeded:
		b.fail(bankAsSent, a, "%v has a result, and no attempt has returned one", m)
	case m.betweenKeys() && !b.ledger.has(m.by):
		b.fail(bankAfterCommit, m.from, "%v arrives, and no replica has applied %v", m, m.by)
	}
}

// checkReason checks why a transfer has become a Failure or a dead letter.
func (b *Bank) checkReason(m *transfer, reason string) {
	possible := false
	switch reason {
	case refusalReason:
		possible = m.refuses
	case "no_such_kind":
		possible = m.to.kind == missingKind || m.to.kind == lateKind
	case "attempts":
		possible = m.limited && m.attempts >= maxAttempts
	}
	if !possible {
		b.fail(bankAsSent, m.to, "%v can't end with the reason %q", m, reason)
	}
}

// act draws what a turn asks for, and returns its answer. A turn for a Failure asks for no message,
// so a full outbox never refuses it.
func (b *Bank) act(t *bankTurn, api *ringactor.Turn) proto.Message {
	m := t.cause
	for range oneOf(b.rand, 0, 0, 1, 1, 2) {
		api.Publish(wrapperspb.UInt64(uint64(len(b.events))))
		b.events = append(b.events, &event{turn: t, index: t.published})
		t.published++
	}
	if m.repeats && (b.over || b.chance(0.3)) {
		t.cancels = m.name
	} else if b.chance(b.reminders / 2) {
		t.cancels = b.reminderName()
	}
	if t.cancels != "" {
		api.Cancel(t.cancels)
	}
	if m.hops > 0 && !t.failure {
		if b.hasRoomFor(maxMessages, sent, called) {
			b.send(t, api)
		}
		if b.chance(b.runs) && b.hasRoomFor(maxActivities, started) {
			b.run(t, api)
		}
		if b.chance(b.reminders) {
			b.remind(t, api)
		}
	}
	if m.sort == called && !t.failure {
		answer := b.ask(t, answered, m.from)
		answer.hops, answer.refuses = answer.hops/2, b.chance(b.refusals/2)
		return answer.payload()
	}
	return wrapperspb.UInt64(uint64(t.number))
}

// hasRoomFor reports whether fewer transfers of some sorts are open than a limit.
func (b *Bank) hasRoomFor(limit int, sorts ...transferSort) bool {
	for _, sort := range sorts {
		limit -= b.ledger.open[sort]
	}
	return limit > 0
}

// ask adds a transfer to a turn.
func (b *Bank) ask(t *bankTurn, sort transferSort, to *account) *transfer {
	m := b.register(&transfer{sort: sort, by: t, from: t.account, to: to, hops: t.cause.hops - 1})
	if sort != reminded {
		m.amount = 1 + b.rand.Int64N(1000)
	}
	if b.chance(b.failures) {
		m.failUntil = b.world.Now() + time.Duration(b.rand.Int64N(int64(2500*time.Millisecond)))
	}
	t.balance -= m.amount
	t.asks = append(t.asks, m)
	return m
}

// send sends some messages to one account, which may be the same, or the one that it has heard from.
func (b *Bank) send(t *bankTurn, api *ringactor.Turn) {
	anyone := func() *account { return b.accounts[b.rand.IntN(len(b.accounts))] }
	to := oneOf(b.rand, t.cause.from, anyone(), anyone(), anyone())
	for i := range oneOf(b.rand, 1, 1, 2, 3) {
		sort, send := sent, api.Send
		if b.chance(b.calls) {
			sort, send = called, api.Call
		}
		m := b.ask(t, sort, to)
		m.refuses, m.stuck = b.chance(b.refusals), b.chance(b.stuck)
		if i > 0 {
			m.hops = 0
		}
		send(to.kind, to.key, m.payload())
	}
}

func (b *Bank) run(t *bankTurn, api *ringactor.Turn) {
	m := b.ask(t, started, t.account)
	m.limited, m.refuses, m.toFail = b.chance(0.3), b.chance(b.refusals), oneOf(b.rand, 0, 0, 0, 1, 2)
	api.Run(m.payload())
}

// reminderNames are sorted.
var reminderNames = []string{"fees", "interest"}

func (b *Bank) reminderName() string { return oneOf(b.rand, reminderNames...) }

func (b *Bank) remind(t *bankTurn, api *ringactor.Turn) {
	m := b.ask(t, reminded, t.account)
	m.name, m.delay = b.reminderName(), time.Duration(200+b.rand.IntN(1500))*time.Millisecond
	m.late = dueAfter(t, m.delay)
	switch b.rand.IntN(3) {
	case 0:
		api.Remind(m.name, m.delay, m.payload())
	case 1:
		from := t.time
		// After a clock has jumped, turns may have a time that no wall clock reaches in this world.
		if wall := world.Epoch.Add(t.now); from.Sub(wall) > 2*time.Minute {
			from = wall
		}
		api.RemindAt(m.name, from.Add(m.delay), m.payload())
	default:
		m.repeats, m.hops = true, 0
		api.Every(m.name, m.delay, m.payload())
	}
}

// bankActivity returns the function of an activity. Its result is the number of its transfer.
func bankActivity[In proto.Message](b *Bank) func(context.Context, string, In) (*wrapperspb.UInt64Value, error) {
	return func(ctx context.Context, id string, payload In) (*wrapperspb.UInt64Value, error) {
		m := b.transferOf(payload)
		if err := b.attempt(ctx, id, m); err != nil {
			return nil, err
		}
		m.succeeded = true
		return wrapperspb.UInt64(uint64(m.number)), nil
	}
}

func (b *Bank) attempt(ctx context.Context, id string, m *transfer) error {
	switch other := b.activities[id]; {
	case !b.ledger.has(m.by):
		b.fail(bankAfterCommit, m.from, "%v runs, and no replica has applied %v", m, m.by)
	case id == "" || m.id != "" && m.id != id:
		b.fail(bankActivityID, m.from, "%v had the id %q, and now has %q", m, m.id, id)
	case other != nil && other != m:
		b.fail(bankActivityID, m.from, "%v has the id of %v", m, other)
	}
	m.id, b.activities[id] = id, m
	m.attempts++
	failing := m.attempts <= m.toFail
	if !failing && m.attempts > m.toFail+1 {
		b.reached("activity repeated")
	}
	takes := oneOf(b.rand, 0, time.Millisecond, 300*time.Millisecond)
	if failing && b.chance(0.3) {
		takes = time.Hour
	}
	switch err := live.Sleep(ctx, nil, takes); {
	case err != nil:
		return err
	case failing && b.chance(0.2):
		panic(m.String())
	case failing:
		return errors.New("the other bank is down")
	case m.refuses:
		return ringactor.Refuse(refusalReason, "%v", m)
	}
	return nil
}
