package ringactor_test

import (
	"context"
	"errors"
	"fmt"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

func ExampleAroundTurns() {
	counters := ringactor.Define[int]("counter", ringactor.AroundTurns(func(t *ringactor.Turn, in ringactor.Input, next func() error) error {
		if in.IsRequest && t.Principal() != "user:"+t.Key() {
			return ringactor.Refuse("forbidden", "the counter belongs to somebody else")
		}
		return next()
	}))
	add := ringactor.Handle(counters, "Add", func(_ *ringactor.Turn, sum *int, n int) (int, error) {
		*sum += n
		return *sum, nil
	})
	ctx, n := ringactor.WithPrincipal(context.Background(), "user:ann"), ringactor.NewHarness(printing{}, counters.Kind)

	fmt.Println(add.Request(ctx, n, "ann", 1))
	_, err := add.Request(ctx, n, "bob", 1)
	fmt.Println(ringactor.RefusalReason(err))
	// Output:
	// 1 <nil>
	// forbidden
}

func ExampleErrRequestIDReused() {
	counters := ringactor.Define[int]("counter")
	add := ringactor.Handle(counters, "Add", func(_ *ringactor.Turn, sum *int, n int) (int, error) {
		*sum += n
		return *sum, nil
	})
	ctx, n := context.Background(), ringactor.NewHarness(printing{}, counters.Kind)

	for _, amount := range []int{5, 5, 7} {
		sum, err := add.Request(ctx, n, "ann", amount, ringactor.WithRequestID("1"))
		fmt.Println(sum, errors.Is(err, ringactor.ErrRequestIDReused))
	}
	// Output:
	// 5 false
	// 5 false
	// 5 true
}
