package budget

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/pacing/fairshare"
)

func TestPoolOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool("test", 1600, actors.NoMetrics)
		p.Adjust(1500)
		granted := make(chan int, 10)
		for _, bytes := range []int{700, 160, 150, 140, 170} {
			go func() {
				p.Take(t.Context(), bytes)
				granted <- bytes
			}()
			synctest.Wait()
		}
		if p.TryTake(50) || !p.TryTake(5) || !p.IsContended() {
			t.Error("only a small newcomer should get past the waiters")
		}
		var order []int
		for _, freed := range []int{145, 150, 160, 700, 170} {
			p.Adjust(-freed)
			order = append(order, <-granted)
		}
		// The smallest go first, until they have overtaken the oldest by a quarter of the pool.
		if want := []int{140, 150, 160, 700, 170}; !slices.Equal(order, want) {
			t.Errorf("the order is %v, want %v", order, want)
		}
	})
}

func TestUsersGetEqualBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool("test", 1600, actors.NoMetrics)
		p.Adjust(1500)
		granted := make(chan string, 200)
		for _, user := range []struct {
			name          string
			claims, bytes int
		}{{"a", 100, 200}, {"b", 4, 100}} {
			for range user.claims {
				go func() {
					if p.Take(fairshare.WithUser(t.Context(), user.name), user.bytes) == nil {
						granted <- user.name
					}
				}()
			}
			synctest.Wait()
		}
		order := ""
		for len(order) < 8 {
			p.Adjust(-100)
			if synctest.Wait(); len(granted) > 0 {
				order += <-granted
			}
		}
		if want := "abbabbaa"; order != want {
			t.Errorf("the order is %s, want %s", order, want)
		}
	})
}

func TestSmallClaimsStarveNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool("test", 1600, actors.NoMetrics)
		p.Adjust(1000)
		go p.Take(t.Context(), 700)
		synctest.Wait()
		passed := 0
		for ; passed < 1600 && p.TryTake(5); passed += 5 {
			p.Adjust(-5)
		}
		if passed != 800 {
			t.Errorf("%d bytes have passed the waiter, want half of the pool", passed)
		}
	})
}

func TestWaiterThatLeavesBlocksNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool("test", 100, actors.NoMetrics)
		p.Adjust(50)
		ctx, cancel := context.WithCancel(t.Context())
		large, small := make(chan error), make(chan error)
		go func() { large <- p.Take(ctx, 90) }()
		synctest.Wait()
		p.queues[0].overtaken = 100
		go func() { small <- p.Take(t.Context(), 10) }()
		synctest.Wait()
		cancel()
		if err, other := <-large, <-small; !errors.Is(err, context.Canceled) || other != nil || p.used != 60 {
			t.Errorf("got %v and %v, with %d bytes in use", err, other, p.used)
		}
	})
}

func TestClaimNeverWaitsWhileItHolds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // which fails on a deadlock
		a := &Account{Pool: NewPool("test", 100, actors.NoMetrics)}
		done := make(chan struct{})
		for range 2 {
			c := &Claim{Account: a}
			c.Set(50)
			go func() {
				c.Await(t.Context(), 150)
				c.Set(0)
				done <- struct{}{}
			}()
		}
		<-done
		<-done
		if a.Pool.used != 0 || a.Held.Load() != 0 {
			t.Errorf("%d bytes are left", a.Pool.used)
		}
	})
}
