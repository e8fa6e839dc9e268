package worlds_test

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

const shopRenames = "deployments: a renamed field is never read as zero"

const (
	// withRenamedField shares its deployments with another change, so that rollouts stay as short as they are.
	withRenamedField = withLowerCase
	// withBothNames is the manual's way out of a rename. It is deployed last.
	withBothNames shopRelease = 1 << 7

	tillPrice = 500
)

// The versions of a payment.
type (
	paidInCents  struct{ Number, Cents int }
	paidAsAmount struct{ Number, Amount int }
	paidInBoth   struct{ Number, Cents, Amount int }
)

func (p paidInCents) read() (number, cents int)  { return p.Number, p.Cents }
func (p paidAsAmount) read() (number, cents int) { return p.Number, p.Amount }
func (p paidInBoth) read() (number, cents int)   { return p.Number, max(p.Cents, p.Amount) }

type shopTill struct {
	Total int
	Log   []int
}

// tillOrder says in which way a payment gets to a key. The other key sends the message, or joins the transaction.
type tillOrder struct {
	Number          int
	Way, Key, Other string
	Delay           time.Duration
}

// tillProgram is the kind "till" in one version, for nodes and for services.
type tillProgram struct {
	kind ringactor.Kind
	get  *ringactor.Method[shopTill, struct{}, shopTill]
	// send returns the cents in the answer.
	send func(context.Context, ringactor.Node, tillOrder) (int, error)
}

var (
	tillKeys = []string{"north", "east", "south", "west"}

	tillsInCents  = defineTills(func(number int) paidInCents { return paidInCents{number, tillPrice} })
	tillsAsAmount = defineTills(func(number int) paidAsAmount { return paidAsAmount{number, tillPrice} })
	tillsInBoth   = defineTills(func(number int) paidInBoth { return paidInBoth{number, tillPrice, tillPrice} })
)

func tillsOf(r shopRelease) *tillProgram {
	switch {
	case r.has(withBothNames):
		return tillsInBoth
	case r.has(withRenamedField):
		return tillsAsAmount
	}
	return tillsInCents
}

func defineTills[P interface{ read() (int, int) }](payment func(number int) P) *tillProgram {
	k := ringactor.Define[shopTill]("till", ringactor.Partitions(2))
	get := ringactor.Handle(k, "Get", func(_ *ringactor.Turn, till *shopTill, _ struct{}) (shopTill, error) { return *till, nil })
	pay := ringactor.Handle(k, "Pay", func(_ *ringactor.Turn, till *shopTill, p P) (P, error) {
		number, cents := p.read()
		till.Total, till.Log = till.Total+cents, append(till.Log, number)
		return payment(number), nil
	})
	order := ringactor.Handle(k, "Order", func(t *ringactor.Turn, _ *shopTill, o tillOrder) (int, error) {
		if o.Way == "message" {
			pay.Send(t, o.Key, payment(o.Number))
		} else {
			t.After(o.Delay, pay.Message(payment(o.Number)))
		}
		return tillPrice, nil
	})
	return &tillProgram{k.Kind, get, func(ctx context.Context, n ringactor.Node, o tillOrder) (_ int, err error) {
		var answer P
		switch o.Way {
		case "message":
			return order.Request(ctx, n, o.Other, o)
		case "reminder":
			return order.Request(ctx, n, o.Key, o)
		case "transaction":
			step := pay.On(o.Key, payment(o.Number))
			err = ringactor.Transact(ctx, n, step, pay.On(o.Other, payment(o.Number)))
			answer = step.Result()
		default:
			answer, err = pay.Request(ctx, n, o.Key, payment(o.Number))
		}
		_, cents := answer.read()
		return cents, err
	}}
}

// tillModel is a service that is deployed apart from the nodes, so it often has the other name for a field.
type tillModel struct {
	*shopWorld
	calls shopHistory[tillOrder]
}

func (m *tillModel) pay(ctx context.Context, n shopNode) error {
	service := n.release ^ withRenamedField*shopRelease(m.rand.IntN(2))
	keys, call := m.rand.Perm(len(tillKeys)), m.calls.begin(m.Now())
	way := []string{"request", "transaction", "message", "reminder"}[m.rand.IntN(4)]
	o := tillOrder{call.number, way, tillKeys[keys[0]], tillKeys[keys[1]], m.upTo(5 * time.Second)}
	call.changes[o.Key] = o
	if way == "transaction" {
		call.changes[o.Other] = o
	}
	cents, err := tillsOf(service).send(ctx, n, o)
	call.end(ctx, m.Now(), err)
	m.Require(shopRenames, err != nil || cents == tillPrice, "the answer to %+v has %d cents", o, cents)
	sent := "has the field Cents"
	if service.has(withRenamedField) {
		sent = "has the field Amount"
	}
	if errors.Is(err, ringactor.ErrInvalid) && strings.Contains(err.Error(), sent) {
		return nil
	}
	return err
}

// audit succeeds once the messages and reminders that were held have had their turns.
func (m *tillModel) audit(ctx context.Context, n shopNode) error {
	for _, key := range tillKeys {
		began := m.Now()
		till, err := tillsOf(n.release).get.Request(ctx, n, key, struct{}{})
		if err != nil {
			return err
		}
		m.Require(shopRenames, till.Total == tillPrice*len(till.Log), "the till %s is %+v", key, till)
		if err := m.calls.checkLog(key, till.Log, began); err != nil {
			return err
		}
	}
	return nil
}
