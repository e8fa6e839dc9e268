package fairshare

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"

	"pgregory.net/rapid"
)

func TestEachGreedyUserLeavesRoomForTheNext(t *testing.T) {
	var c Counter
	var got []int
	for _, user := range []string{"a", "b", "c", "d", "a"} {
		taken := 0
		for c.TryAdd(1000, user, 1) {
			taken++
		}
		got = append(got, taken)
	}
	if want := []int{1000, 207, 35, 6, 0}; !slices.Equal(got, want) {
		t.Errorf("the users get %v, want %v", got, want)
	}
	c.Add("a", -300)
	if !c.Allows(1000, "a", 50) || c.Total() != 948 {
		t.Errorf("what was given back isn't free again, with %d in use", c.Total())
	}
}

func TestTheLargerUserIsRefusedFirst(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		limit := rapid.IntRange(4, 1<<27).Draw(t, "limit")
		total := rapid.IntRange(0, Most(limit)).Draw(t, "total")
		larger := rapid.IntRange(0, total).Draw(t, "larger")
		smaller := rapid.IntRange(0, min(larger, total-larger)).Draw(t, "smaller")
		more := rapid.IntRange(1, limit).Draw(t, "more")
		switch isAllowed := Allows(limit, total, larger, more); {
		case isAllowed && !Allows(limit, total, smaller, more):
			t.Error("the smaller user is refused first")
		case isAllowed && total+more >= Most(limit):
			t.Error("a user takes the last of the reserve")
		case !isAllowed && total+more <= limit:
			t.Error("a user is refused below the limit")
		}
	})
}

func TestUsersTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		turns, served := NewTurns(1), make(chan string, 10)
		turns.Take(t.Context())
		impatient, giveUp := context.WithCancel(t.Context())
		for _, request := range []string{"a1", "a2", "x1", "a3", "b1", "c1", "b2"} {
			ctx := t.Context()
			if request == "x1" {
				ctx = impatient
			}
			go func() {
				if turns.Take(WithUser(ctx, request[:1])) == nil {
					served <- request
				}
			}()
			synctest.Wait()
		}
		giveUp()
		synctest.Wait()
		var order []string
		for range 6 {
			turns.Release()
			order = append(order, <-served)
		}
		turns.Release()
		if want := []string{"a1", "b1", "c1", "a2", "b2", "a3"}; !slices.Equal(order, want) || turns.Taken() != 0 {
			t.Errorf("the order is %v, want %v, and %d turns are still taken", order, want, turns.Taken())
		}
	})
}
