package load

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
)

// CallsKind is the name of the kind that [Calls] use.
const CallsKind = "calls"

const (
	// maxPayload is the largest value whose BytesValue fits a state or a message.
	maxPayload = durable.MaxMessage - 4
	// maxTurn bounds all that one turn stores.
	maxTurn = 3 << 20
	// turnMark comes before the number of a turn in its answer or error.
	turnMark = "turn#"
	// refusalReason is that of all refusals.
	refusalReason = "closed"
)

// value is a state or a message: a text, and zeros up to a size.
type value struct {
	text string
	size int // 0 without zeros
}

func (v value) encode() []byte {
	b := make([]byte, max(v.size, len(v.text)))
	copy(b, v.text)
	return b
}

func decode(b []byte) value {
	if text, _, padded := bytes.Cut(b, []byte{0}); padded {
		return value{string(text), len(b)}
	}
	return value{text: string(b)}
}

func (v value) String() string {
	if v.size > 0 {
		return fmt.Sprintf("%q (%d bytes)", v.text, v.size)
	}
	return strconv.Quote(v.text)
}

// action is what a message makes the handler do. It fills in the effect of a turn.
type action struct {
	name string
	do   func(*turn)
}

// message is a request or a reminder. Only its number travels through the cluster.
type message struct {
	action
	number int
	key    *key
	size   int

	call *call // nil for a reminder

	setBy *turn
	after time.Duration
	at    time.Time // instead of after, unless zero
}

func (m *message) payload() value { return value{strconv.Itoa(m.number), m.size} }

// turn is one call of the handler, whether it took effect or not.
type turn struct {
	effect
	number  int // rises with each turn in the world, from 1
	message *message
	before  value
	seen    items
	time    time.Time     // Turn.Time
	now     time.Duration // of the world
	step    uint64
	// counts is set once a client or a log has its answer.
	counts bool
}

// effect is all that a handler can ask for. [Calls.perform] asks the product for it, and
// [state.after] says what must come of it.
type effect struct {
	next        value
	items       items        // after itemChanges
	itemChanges []itemChange // before it deletes
	deletes     bool
	cancels     bool
	revoked     []*message // reminders that it sets before it cancels or deletes
	reminders   []*message
	answerSize  int
	silent      bool // the answer is nil
	ending      ending
}

// ending is how a handler ends, after it has asked for the rest of its effect.
type ending int

const (
	answers ending = iota
	refuses
	fails
	panics
)

// code returns the code of the failure that the caller must receive, CodeUnspecified for none.
func (e *effect) code() partition.Code {
	sizes := []int{e.next.size, e.answerSize}
	total := e.next.size + e.answerSize
	for _, r := range e.reminders {
		sizes = append(sizes, r.size)
		total += r.size
	}
	switch {
	case e.ending == panics:
		return partition.CodePanicked
	case e.ending != answers:
		return partition.CodeRefused
	case slices.Max(sizes) > maxPayload || total > maxTurn:
		return partition.CodeTooLarge
	}
	return partition.CodeUnspecified
}

func (e *effect) succeeds() bool { return e.code() == partition.CodeUnspecified }

func (t *turn) mark() string { return turnMark + strconv.Itoa(t.number) }

// Kind returns the kind that all nodes must run. It answers an Int64Value with itself.
func (c *Calls) Kind() ringactor.Kind {
	return ringactor.Durable(CallsKind, c.handle, ringactor.Partitions(c.partitions), ringactor.RequestIDRetention(c.retention))
}

func (c *Calls) handle(api *ringactor.Turn, stored *wrapperspb.BytesValue, received proto.Message) (proto.Message, error) {
	var payload value
	switch m := received.(type) {
	case *wrapperspb.BytesValue:
		payload = decode(m.GetValue())
	case *wrapperspb.StringValue:
		payload = decode([]byte(m.GetValue()))
	case *wrapperspb.Int64Value:
		return m, nil
	}
	n, err := strconv.ParseUint(payload.text, 10, 31)
	if err != nil || int(n) >= len(c.messages) || c.messages[n].payload() != payload || c.messages[n].key.name != api.Key() {
		c.world.Fail(asAnswered, "key %.40q received %v, which nobody has sent to it", api.Key(), payload)
		return nil, ringactor.Unhandled(received)
	}
	m := c.messages[n]
	t := &turn{number: len(c.turns) + 1, message: m, before: decode(stored.GetValue()), time: api.Time(), now: c.world.Now(), step: c.world.Steps()}
	t.seen = c.readItems(api)
	t.next, t.items = t.before, t.seen
	m.do(t)
	c.turns = append(c.turns, t)
	m.key.turns = append(m.key.turns, t)
	return c.perform(t, api, stored)
}

// perform asks the product for the effect of a turn.
func (c *Calls) perform(t *turn, api *ringactor.Turn, stored *wrapperspb.BytesValue) (proto.Message, error) {
	if t.next != t.before {
		stored.Value = t.next.encode()
	}
	c.changeItems(api, t)
	c.setReminders(t, api, t.revoked)
	if t.cancels {
		api.CancelReminders()
	}
	if t.deletes {
		api.Delete()
	}
	c.setReminders(t, api, t.reminders)
	switch {
	case t.ending == refuses:
		return nil, ringactor.Refuse(refusalReason, "%s", t.mark())
	case t.ending == fails:
		return nil, errors.New("caf\xe9 " + t.mark())
	case t.ending == panics:
		panic(t.mark())
	case t.silent:
		return nil, nil
	}
	return wrapperspb.Bytes(value{t.mark(), t.answerSize}.encode()), nil
}

func (c *Calls) setReminders(t *turn, api *ringactor.Turn, reminders []*message) {
	for _, r := range reminders {
		r.setBy = t
		c.register(r, t.message.key)
		if content := wrapperspb.Bytes(r.payload().encode()); r.at.IsZero() {
			api.After(r.after, content)
		} else {
			api.At(r.at, content)
		}
	}
}

func (c *Calls) register(m *message, k *key) {
	m.number, m.key = len(c.messages), k
	c.messages = append(c.messages, m)
}

// turnIn returns the turn that the text of an answer or an error names, nil if there is none.
func (c *Calls) turnIn(text string) *turn {
	_, number, _ := strings.Cut(text, turnMark)
	if n, err := strconv.Atoi(number); err == nil && n >= 1 && n <= len(c.turns) {
		return c.turns[n-1]
	}
	return nil
}
