package turn_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/harness"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/settings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/history"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

func TestAMessageThatReachedAPausedKeyInTimeRenewsIt(t *testing.T) {
	for sentAfter, want := range map[time.Duration]string{time.Hour - time.Millisecond: "full", time.Hour: ""} {
		for _, readsFirst := range []bool{false, true} {
			c := newCarts(t)
			c.pause("k", true)
			c.pass(sentAfter)
			c.ask("other", "send k set renewed")
			c.pass(time.Hour)
			c.pause("k", false)
			if readsFirst {
				c.ask("k", "read")
			}
			c.pass(0)
			c.expectSeen("set renewed", want)
		}
	}
}

func TestAMessageIsInTimeAlthoughTheClocksWereSetBack(t *testing.T) {
	c := newCarts(t)
	c.State.TimeMs += (24 * time.Hour).Milliseconds() // so the time of turns stands still
	c.pause("k", true)
	c.ask("other", "send k set renewed")
	c.pass(2 * time.Hour)
	c.pause("k", false)
	c.ask("k", "read")
	c.expectSeen("set renewed", "full")
}

func TestAKeyOutlivesTheWorkThatItWaitsFor(t *testing.T) {
	for command, outcome := range map[string]string{"charge": "paid", "call bank defer": "paid", "send k try": "try", "in 1m try": "try"} {
		for _, isPaused := range []bool{false, true} { // when the outcome comes
			t.Run(fmt.Sprint(command, " ", isPaused), func(t *testing.T) {
				c := newCarts(t)
				c.declines = true
				c.ask("k", command)
				c.pass(3 * time.Hour)
				c.ask("k", "read")
				c.expectSeen("read", "full")

				clear(c.seen)
				c.declines = false
				c.pause("k", isPaused)
				c.ask("bank", "reply")
				c.pass(time.Hour)
				c.pause("k", false)
				c.pass(time.Minute)
				c.expectSeen(outcome, "full")
				if c.stored() != "" {
					t.Error("the key hasn't expired after its work")
				}
			})
		}
	}
}

func TestAKeyThatWaitsForEverLetsTheHarnessRest(t *testing.T) {
	c := newCarts(t)
	c.ask("k", "call bank defer")
	c.pass(365 * 24 * time.Hour)
	if c.stored() != "full" {
		t.Error("the key has expired")
	}
}

func TestOverdueRemindersComeBeforeAReadOfAnExpiredKey(t *testing.T) {
	for reminder, want := range map[string]string{"look": "", "set renewed": "renewed"} {
		c := newCarts(t)
		c.ask("k", "in 30m "+reminder)
		harness.Stall(c.Local, 2*time.Hour)
		c.ask("k", "read")
		c.expectSeen(reminder, "full")
		c.expectSeen("read", want)
	}
}

func TestAnImportDoesNotSkipAnExpiredKey(t *testing.T) {
	c := newCarts(t)
	harness.Stall(c.Local, 2*time.Hour)
	serve[*protocol.ImportedKeys](c.sums, importOf("imported", protocol.ImportKeys_EXISTING_SKIP))
	c.pass(time.Minute)
	if got := c.stored(); got != "imported" {
		t.Errorf("the key has %q", got)
	}
}

func TestTheHarnessExpiresHistories(t *testing.T) {
	c := newCarts(t)
	c.Settings.History = settings.History{Turns: 5, Time: time.Minute}
	c.ask("k", "set fuller")
	for want, wait := range slices.Backward([]time.Duration{time.Millisecond, time.Minute - time.Millisecond}) {
		c.pass(wait)
		if got := history.Table.Len(c.State.Tx()); got != want {
			t.Errorf("the history has %d turns, want %d", got, want)
		}
	}
}
