package testkit_test

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// kiosk is an app with wallets and orders. Its value is the bug that it has.
type kiosk string

const (
	correctKiosk      kiosk = "no bug"
	notIdempotent     kiosk = "an activity is not idempotent"
	noCompensation    kiosk = "no compensation after a timeout"
	retryWithoutID    kiosk = "a retry without a request id"
	checkThenAct      kiosk = "check then act across two keys"
	rangesOverMap     kiosk = "a workflow ranges over a map"
	breakingNewerCode kiosk = "a deployment breaks open runs"
)

var (
	errKioskFunds = ringactor.Refuse("funds", "the wallet has too little")

	kioskWallets = ringactor.Define[int]("wallet")
	kioskAdd     = ringactor.Handle(kioskWallets, "Add", func(_ *ringactor.Turn, balance *int, cents int) (int, error) {
		*balance += cents
		return *balance, nil
	})
	kioskSpend = ringactor.Handle(kioskWallets, "Spend", func(_ *ringactor.Turn, balance *int, cents int) (int, error) {
		if *balance < cents {
			return 0, errKioskFunds
		}
		*balance -= cents
		return *balance, nil
	})

	kioskScreen = ringactor.DefineActivity[string, bool]("Screen")
	kioskCharge = ringactor.DefineActivity[string, bool]("Charge")
	kioskVoid   = ringactor.DefineActivity[string, bool]("Void")
	kioskShip   = ringactor.DefineActivity[string, bool]("Ship")
)

// untilAnswered repeats a request until it has succeeded or is refused.
func untilAnswered[T any](ctx context.Context, request func() (T, error)) (T, error) {
	for {
		answer, err := request()
		if err == nil || errors.Is(err, ringactor.ErrRefused) || ctx.Err() != nil {
			return answer, err
		}
		_ = testkit.Sleep(ctx, 100*time.Millisecond)
	}
}

func addToWallet(ctx context.Context, n ringactor.Node, id, user string, cents int) (int, error) {
	return untilAnswered(ctx, func() (int, error) { return kioskAdd.Request(ctx, n, user, cents, ringactor.WithRequestID(id)) })
}

func (k kiosk) topUp(ctx context.Context, n ringactor.Node, id, user string, cents int) error {
	if k == retryWithoutID {
		id = ""
	}
	_, err := addToWallet(ctx, n, id, user, cents)
	return err
}

// give moves money if the giver has enough, and returns what the giver has left.
func (k kiosk) give(ctx context.Context, n ringactor.Node, id, from, to string, cents int) (int, error) {
	if k == checkThenAct {
		balance, err := addToWallet(ctx, n, "", from, 0)
		if err != nil || balance < cents {
			return balance, err
		}
		if _, err = addToWallet(ctx, n, id, to, cents); err != nil {
			return 0, err
		}
		return addToWallet(ctx, n, id, from, -cents)
	}
	return untilAnswered(ctx, func() (int, error) {
		spent := kioskSpend.On(from, cents)
		err := ringactor.TransactWithID(ctx, n, id, spent, kioskAdd.On(to, cents))
		if errors.Is(err, errKioskFunds) {
			return 0, nil
		}
		return spent.Result(), err
	})
}

// orders returns a version of the workflow. The second one screens an order before it charges it.
func (k kiosk) orders(version int) *workflow.Workflow[map[string]int, bool] {
	return workflow.Define("order", func(w *workflow.Run, items map[string]int) (bool, error) {
		if version == 2 && (k == breakingNewerCode || w.Patched("screen")) {
			workflow.Do(w, kioskScreen, w.ID())
		}
		if k != noCompensation {
			w.Compensate(func() { workflow.Do(w, kioskVoid, w.ID()) })
		}
		if _, err := workflow.Do(w, kioskCharge, w.ID(), ringactor.Timeout(30*time.Second)).Get(); err != nil {
			return false, err
		}
		names := slices.Collect(maps.Keys(items))
		if k != rangesOverMap {
			slices.Sort(names)
		}
		for _, name := range names {
			workflow.Do(w, kioskShip, name)
		}
		return true, nil
	})
}

func (k kiosk) kinds(version int, p *fakeProvider) []ringactor.Kind {
	charge := func(ctx context.Context, id, order string) (bool, error) {
		if k == notIdempotent {
			id = ""
		}
		return p.charge(ctx, id, order)
	}
	return []ringactor.Kind{kioskWallets.Kind, k.orders(version).With(
		kioskCharge.Implement(charge), kioskVoid.Implement(p.void), kioskShip.Implement(p.accept), kioskScreen.Implement(p.accept),
	)}
}

// fakeProvider takes payments. It books an idempotency key once, and nothing for an order that was voided.
type fakeProvider struct {
	charges map[string]int
	closed  map[string]bool // keys and orders
}

func newFakeProvider() *fakeProvider { return &fakeProvider{map[string]int{}, map[string]bool{}} }

func (p *fakeProvider) charge(ctx context.Context, key, order string) (bool, error) {
	if !p.closed[key] && !p.closed[order] {
		p.charges[order]++
	}
	p.closed[key] = key != ""
	return p.accept(ctx, key, order)
}

func (p *fakeProvider) void(ctx context.Context, key, order string) (bool, error) {
	p.charges[order], p.closed[order] = 0, true
	return p.accept(ctx, key, order)
}

func (*fakeProvider) accept(ctx context.Context, _, _ string) (bool, error) {
	return true, testkit.Sleep(ctx, 100*time.Millisecond)
}
