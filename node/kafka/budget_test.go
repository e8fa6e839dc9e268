package kafka

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/hupe1980/rivven-cluster/actors"
)

func TestPoolOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPool("test", 1600, actors.NoMetrics)
		p.adjust(1500)
		granted := make(chan int, 10)
		for _, bytes := range []int{700, 160, 150, 140, 170} {
			go func() {
				p.take(t.Context(), bytes)
				granted <- bytes
			}()
			synctest.Wait()
		}
		if p.tryTake(50) || !p.tryTake(5) || !p.isContended() {
			t.Error("only a small newcomer should get past the waiters")
		}
		var order []int
		for _, freed := range []int{145, 150, 160, 700, 170} {
			p.adjust(-freed)
			order = append(order, <-granted)
		}
		// The smallest go first, until they have overtaken the oldest by a quarter of the pool.
		if want := []int{140, 150, 160, 700, 170}; !slices.Equal(order, want) {
			t.Errorf("the order is %v, want %v", order, want)
		}
	})
}

func TestSmallClaimsStarveNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPool("test", 1600, actors.NoMetrics)
		p.adjust(1000)
		go p.take(t.Context(), 700)
		synctest.Wait()
		passed := 0
		for ; passed < 1600 && p.tryTake(5); passed += 5 {
			p.adjust(-5)
		}
		if passed != 800 {
			t.Errorf("%d bytes have passed the waiter, want half of the pool", passed)
		}
	})
}

func TestWaiterThatLeavesBlocksNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPool("test", 100, actors.NoMetrics)
		p.adjust(50)
		p.overtaken = 100
		ctx, cancel := context.WithCancel(t.Context())
		large, small := make(chan error), make(chan error)
		go func() { large <- p.take(ctx, 90) }()
		synctest.Wait()
		go func() { small <- p.take(t.Context(), 10) }()
		synctest.Wait()
		cancel()
		if err, other := <-large, <-small; !errors.Is(err, context.Canceled) || other != nil || p.used != 60 {
			t.Errorf("got %v and %v, with %d bytes in use", err, other, p.used)
		}
	})
}

func TestClaimNeverWaitsWhileItHolds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // which fails on a deadlock
		a := &account{pool: newPool("test", 100, actors.NoMetrics)}
		done := make(chan struct{})
		for range 2 {
			c := &claim{account: a}
			c.set(50)
			go func() {
				c.await(t.Context(), 150)
				c.set(0)
				done <- struct{}{}
			}()
		}
		<-done
		<-done
		if a.pool.used != 0 || a.held.Load() != 0 {
			t.Errorf("%d bytes are left", a.pool.used)
		}
	})
}
