package ringactor

import (
	"cmp"
	"context"
	"reflect"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/transactions"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/plain"
)

// Step is one message of a transaction. [Method.On] and [On] return one.
type Step = transactions.Part

// StepOf is a [Step] with the type of its answer. Use it in one transaction at a time.
type StepOf[Out any] struct {
	transactions.Caller
	result Out
}

// Result returns the step's answer once its transaction has succeeded.
func (s *StepOf[Out]) Result() Out { return s.result }

func newStep[Out any](kind, key string, message proto.Message, decode func(proto.Message) (Out, bool)) *StepOf[Out] {
	s := &StepOf[Out]{}
	s.Caller = transactions.NewCaller(kind, key, message, func(answer proto.Message) (ok bool) {
		s.result, ok = decode(answer)
		return ok
	})
	return s
}

// On returns the message to a key as a step of a transaction. See [Transact].
func (m *Method[S, In, Out]) On(key string, in In) *StepOf[Out] {
	s := &StepOf[Out]{}
	m.of.initStep(&s.Caller, key, m.Message(in), m.out, &s.result)
	return s
}

// initStep makes c a step whose answer, a message of the type of, is decoded into result.
//
//go:noinline // or each instantiation of Method would get a copy
func (k *plainKind) initStep(c *transactions.Caller, key string, message proto.Message, of *plain.Type, result any) {
	*c = transactions.NewCaller(k.Name, key, message, func(answer proto.Message) bool {
		reflect.ValueOf(result).Elem().SetZero() // the step may have been in an earlier transaction
		return decodeAs(of, answer, result)
	})
	transactions.Expect(c, of.Form)
}

// On is [Method.On] for a protobuf message, whose answer is an A.
func On[A proto.Message](k Kind, key string, message proto.Message) *StepOf[A] {
	return newStep(k.Name, key, message, func(answer proto.Message) (A, bool) {
		a, ok := answer.(A)
		return a, ok
	})
}

// Transact gives up to 16 keys of durable kinds one message each, and lets all their turns take effect or none:
//
//	err := ringactor.Transact(ctx, n, withdraw.On("ann", 100), deposit.On("bob", 100))
//
// If a handler returns an error, the caller gets that error, and nothing has changed. That includes the items, reminders,
// messages, activities and events of all the turns. Transactions and requests are strictly serializable: each
// seems to happen at one moment between its call and its answer. So steps that only read give a consistent view:
//
//	ann, bob := balance.On("ann", struct{}{}), balance.On("bob", struct{}{})
//	err := ringactor.Transact(ctx, n, ann, bob)
//	total := ann.Result() + bob.Result()
//
// The turns run in no particular order, and none sees the answer of another. A transaction never fails because of
// another one: it waits for the keys that the other has locked. Its messages have at most 512 KiB together, and so
// have its answers. Each turn may change 1 MiB, and all together 1.5 MiB.
//
// The errors are those of [Request]. Use [TransactWithID] for a transaction that you may have to repeat.
func Transact(ctx context.Context, n Node, steps ...Step) error {
	return TransactWithID(ctx, n, "", steps...)
}

// TransactWithID is [Transact] with a request id, as [WithRequestID] describes it. Repeat the transaction with the
// same keys, because one of them keeps the id. After [ErrRequestIDReused], the steps have the results of the
// earlier transaction.
func TransactWithID(ctx context.Context, n Node, id string, steps ...Step) error {
	t, err := transactions.Build(steps)
	if err != nil {
		return err
	}
	first := t.GetSteps()[0]
	results, err := Request[*transactions.Results](ctx, n, Kind{Name: first.GetKind()}, first.GetKey(), t, WithRequestID(id))
	if results == nil {
		return err
	}
	return cmp.Or(t.Distribute(results, steps), err)
}
