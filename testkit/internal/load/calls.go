package load

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
	"github.com/hupe1980/rivven-cluster/ringactor/router"
	"github.com/hupe1980/rivven-cluster/testkit/check"
)

// Calls are clients that use all that durable actors offer. The handler records each of its turns
// and names it in the answer, and the turns that count must fit a sequential model of their key.
type Calls struct {
	Ended [3]int // by outcome

	world *Cluster
	rand  *rand.Rand

	partitions uint32
	retention  time.Duration // of ids
	features   []feature
	idShare    float64 // of the requests that have an id
	largeLeft  int     // bursts near the limits of size, which are slow to simulate

	itemRand  *rand.Rand
	itemShare float64 // of the requests that change items
	bulksLeft int     // changes of many items, which are slow too

	keys     []*key
	stuck    *key       // has the reminders that always fail, until it cancels them at the end
	messages []*message // by number
	turns    []*turn
	over     bool // the clients have stopped
}

// call is a request.
type call struct {
	message
	id        string
	timeout   time.Duration
	otherType bool           // it is a StringValue
	invalid   partition.Code // with which it must fail before any turn

	from    process
	began   time.Duration
	ended   time.Duration
	outcome check.Outcome
	err     error
	answer  *turn // nil if the answer names none
}

// process is one life of a node. Its requests to a key keep their order.
type process struct{ node, life int }

// NewCalls draws the kind and the keys of a world.
func NewCalls(w *Cluster, keys int) *Calls {
	r := w.SeededRand("calls")
	c := &Calls{
		world:      w,
		rand:       r,
		partitions: oneOf[uint32](r, 1, 2, 4),
		retention:  oneOf(r, 3*time.Second, durable.IDRetention, durable.IDRetention),
		features:   drawFeatures(r),
		idShare:    oneOf(r, 0, 0.2, 0.2, 0.8),
		largeLeft:  oneOf(r, 0, 0, 0, 2),
		stuck:      newKey("stuck"),
	}
	c.itemRand = w.SeededRand("items")
	c.itemShare, c.bulksLeft = oneOf(c.itemRand, 0, 0.2, 0.6), oneOf(c.itemRand, 0, 3)
	for i := range keys {
		name := "k" + strconv.Itoa(i)
		if i < len(oddKeys) {
			name = oneOf(r, name, oddKeys[i])
		}
		c.keys = append(c.keys, newKey(name))
	}
	c.keys = append(c.keys, c.stuck)
	return c
}

// Start starts clients that together send perSecond bursts of requests, through every node.
func (c *Calls) Start(clients int, perSecond float64) {
	for range clients {
		c.later(float64(clients) / perSecond)
	}
	c.world.Eventually(settles, 90*time.Second, c.Settled())
}

func (c *Calls) later(mean float64) {
	c.world.After(time.Duration(c.rand.ExpFloat64()*mean*float64(time.Second)), func() {
		if !c.over {
			c.sendAll(c.drawBurst(), func() { c.later(mean) })
		}
	})
}

func (c *Calls) newCall(k *key, a action) *call {
	q := &call{message: message{action: a, key: k}, outcome: check.Unknown}
	q.call = q
	return q
}

// sendAll sends requests through one node, at once or so that they get into several entries.
func (c *Calls) sendAll(calls []*call, done func()) {
	n, open := c.world.anyNode(c.rand), len(calls)
	ended := func() {
		if open--; open == 0 {
			done()
		}
	}
	gap := oneOf(c.rand, 0, 0, 300*time.Microsecond)
	for i, q := range calls {
		q.key.open++
		if gap == 0 {
			c.send(n, q, ended)
		} else {
			c.world.After(time.Duration(i)*gap, func() { c.send(n, q, ended) })
		}
	}
}

func (c *Calls) send(n Node, q *call, done func()) {
	c.register(&q.message, q.key)
	q.from, q.began = process{n.ID(), n.Host().Life()}, c.world.Now()
	q.key.calls = append(q.key.calls, q)
	open := true
	end := func(res any, err error) {
		if open {
			open = false
			q.key.open--
			c.receive(q, res, err)
			c.Ended[q.outcome]++
			done()
		}
	}
	pid := router.PID(CallsKind, q.key.name)
	if !n.Up() {
		end(&partition.Failed{Code: partition.CodeUnavailable, Message: "the node is down"}, nil)
		return
	}
	to, ok := n.System().ProcessRegistry.Get(pid)
	if !ok {
		end(&partition.Failed{Code: partition.CodeUnavailable, Message: "the node starts"}, nil)
		return
	}
	var content proto.Message = wrapperspb.Bytes(q.payload().encode())
	if q.otherType {
		content = wrapperspb.String(q.payload().text)
	}
	n.RequestTo(to, pid, &router.Call{Message: content, ID: q.id, Timeout: q.timeout}, q.timeout+KeyTimeout, end)
	var watch func()
	watch = func() {
		if n.Host().Life() != q.from.life {
			end(nil, errors.New("the node has crashed"))
		} else if open {
			c.world.After(time.Second, watch)
		}
	}
	watch()
}

// receive records how a request has ended, and checks what needs no history.
func (c *Calls) receive(q *call, res any, err error) {
	fits := err != nil
	switch m := res.(type) {
	case *wrapperspb.BytesValue:
		v := decode(m.GetValue())
		q.answer = c.turnIn(v.text)
		fits = q.answer != nil && q.answer.succeeds() && q.answer.answerSize == v.size
	case *emptypb.Empty:
		fits = q.name == ping.name
	case *partition.Failed:
		err = m.AsError()
		q.answer = c.turnIn(m.GetMessage())
		fits = q.mayFailWith(m)
	}
	q.ended, q.err, q.outcome = c.world.Now(), err, sumOutcome(err)
	if t := q.answer; t != nil {
		t.counts = true
		q.key.answered = max(q.key.answered, t.number)
		first := t.message.call
		repeated := first != nil && q.sharesID(first) && q.otherType == first.otherType && t.succeeds()
		fits = fits && q.invalid == partition.CodeUnspecified && (first == q || repeated)
		if first != q {
			c.world.Count("id repeated")
		}
	}
	if !fits {
		c.fail(q.key, violated(asAnswered, q.ended, "request %d can't have this answer, a %T", q.number, res))
	}
}

func (q *call) sharesID(other *call) bool {
	return q.id != "" && q.id == other.id && q.key == other.key
}

func (q *call) mayFailWith(f *partition.Failed) bool {
	code := f.GetCode()
	switch {
	case q.answer != nil:
		return code == q.answer.code() && (f.GetReason() == refusalReason) == (q.answer.ending == refuses)
	case code == q.invalid:
		return code != partition.CodeUnspecified
	case code == partition.CodeTooLarge:
		return slices.ContainsFunc(q.key.turns, func(t *turn) bool { return t.message.call == q && t.code() == code })
	case code == partition.CodeInvalid:
		return slices.ContainsFunc(q.key.calls, func(o *call) bool { return q.sharesID(o) && q.otherType != o.otherType })
	}
	return code != partition.CodeRefused && code != partition.CodePanicked
}

// Observe notes the turns of an entry that a replica has applied. That decides unknown outcomes.
func (c *Calls) Observe(e *durable.Entry) {
	if e.GetShare() != nil && c.rand.IntN(2) == 0 { // see Bank.raceSplit
		c.world.After(0, func() {
			if !c.over {
				c.sendAll(c.drawBurst(), func() {})
			}
		})
	}
	for _, a := range e.GetAnswered() {
		for _, reply := range a.GetReplies() {
			text, answer := reply.GetFailed().GetMessage(), &wrapperspb.BytesValue{}
			if reply.GetMessage().MessageIs(answer) && reply.GetMessage().UnmarshalTo(answer) == nil {
				text = decode(answer.GetValue()).text
			}
			if t := c.turnIn(text); t != nil {
				t.counts = true
			}
		}
	}
}

// Settled returns a check that stops the clients. It holds once each key has answered, has received
// all its reminders, and fits the model.
func (c *Calls) Settled() func() error {
	var waits []error // by key
	return func() error {
		if waits == nil {
			c.over = true
			waits = make([]error, len(c.keys))
			for i, k := range c.keys {
				waits[i] = unsettled{k}
				c.settle(k, func() { waits[i] = nil })
			}
		}
		return cmp.Or(waits...)
	}
}

// unsettled is an error whose text is made only if it is reported.
type unsettled struct{ key *key }

func (u unsettled) Error() string {
	if m := u.key.overdue; m != nil {
		return fmt.Sprintf("reminder %d of turn %d has not come\n%s", m.number, m.setBy.number, u.key.history(m.setBy.now+longestDelay))
	}
	return "a key does not answer\n" + u.key.history(forever)
}

// settle repeats the first id of a key and reads it, until no reminder is left.
func (c *Calls) settle(k *key, done func()) {
	again := func() { c.world.After(500*time.Millisecond, func() { c.settle(k, done) }) }
	if k.open > 0 {
		again()
		return
	}
	var calls []*call
	if len(k.withID) > 0 && !k.repeated {
		calls = append(calls, c.repeat(k.withID[0]))
	}
	last := c.newCall(k, read)
	if k == c.stuck {
		last.action = cancel
	}
	c.sendAll(append(calls, last), func() {
		k.overdue = nil
		if last.answer == nil {
			again()
			return
		}
		k.repeated = true
		c.fail(k, k.check(rules{c.retention, c.world.ClocksWrong}, last.answer.number))
		if k.overdue != nil || len(calls) > 0 {
			again()
			return
		}
		done()
	})
}

func (c *Calls) fail(k *key, v *violation) {
	if v != nil {
		c.world.Fail(v.invariant, "%s\n%s", v.text, k.history(v.at))
	}
}
