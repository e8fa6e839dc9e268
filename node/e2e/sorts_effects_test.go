//go:build long

package e2e

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
)

// These are the rows of stateSorts for messages, activities, named reminders, events and scans.
// internal/app/effects.proto says what the counters do for them.

// scannedKeys is the number of keys of an item that Scan must find.
const scannedKeys = 12

// receiverOf returns the key to which a counter sends its messages.
func receiverOf(key string) string { return key + ".receiver" }

// eventually repeats a check until it passes, and otherwise returns its last error.
func eventually(ctx context.Context, check func() error) error {
	poll := time.NewTicker(50 * time.Millisecond)
	defer poll.Stop()
	err := check()
	for err != nil {
		<-poll.C
		next := check()
		if ctx.Err() != nil {
			return err
		}
		err = next
	}
	return nil
}

// reaches waits until a counter has at least a value, and returns the one that it has.
func (c *appCluster) reaches(ctx context.Context, key string, least int64) (got int64, err error) {
	err = eventually(ctx, func() error {
		if got, err = c.call(ctx, "counter", key, 0, 0); err == nil && got < least {
			return fmt.Errorf("%s is %d, want %d", key, got, least)
		}
		return err
	})
	return got, err
}

// pendingOf lists what a key has in a place, as an operator would.
func (c *appCluster) pendingOf(ctx context.Context, key string, place client.Place) ([]client.Pending, error) {
	page, err := c.api.Durable("counter").Pending(ctx, client.PendingOptions{Filter: client.PendingFilter{Key: key, Place: place}})
	if err != nil {
		return nil, err
	}
	return page.Pending, nil
}

// healthy requires a healthy status. It gives the findings about what was just retried or
// dropped time to go away, and also an election, because the balancer moves leaders at any time.
func (c *appCluster) healthy(m *member) {
	c.t.Helper()
	c.until("nothing is stuck", patience, func(context.Context) error {
		out, err := c.try(m, "status")
		passes := strings.Contains(string(out), "kinds pending") || strings.Contains(string(out), "follows no leader")
		if err != nil && !passes {
			c.t.Fatalf("node %d: status: %v\n%s", m.id, err, out)
		} else if err != nil {
			return errors.New(string(out))
		}
		return nil
	})
}

func writeTransfers(ctx context.Context, c *appCluster, i item) error {
	for id := int64(1); id <= i.value; id++ {
		if _, err := c.call(ctx, "transfer", i.key, id, 0); err != nil {
			return err
		}
	}
	return checkTransfers(ctx, c, i)
}

func checkTransfers(ctx context.Context, c *appCluster, i item) error {
	return errors.Join(readFrom("counter")(ctx, c, i), i.is(c.reaches(ctx, receiverOf(i.key), i.value)))
}

// followTransfers checks under load that a receiver gets just the sum that its sender has given.
// After a message that is lost, doubled or out of order it stays at -1.
func followTransfers(ctx context.Context, c *appCluster, key string, repaired bool) error {
	route := "counter"
	if repaired {
		route = "align" // one of the two may have gone back in time, but the stream must go on
	}
	sent, err := c.call(ctx, route, key, 0, 0)
	if err == nil {
		_, err = c.reaches(ctx, receiverOf(key), sent)
	}
	return err
}

// writeParcel sends a message that its receiver doesn't accept, and waits until it is in a place.
func writeParcel(route string, place client.Place) func(context.Context, *appCluster, item) error {
	return func(ctx context.Context, c *appCluster, i item) error {
		if _, err := c.call(ctx, route, i.key, 1, i.value); err != nil {
			return err
		}
		return eventually(ctx, func() error { return c.hasParcels(ctx, i, place, 1) })
	}
}

func (c *appCluster) hasParcels(ctx context.Context, i item, place client.Place, want int) error {
	items, err := c.pendingOf(ctx, receiverOf(i.key), place)
	if err == nil && (len(items) != want || want > 0 && !strings.Contains(items[0].Error, "locked")) {
		return fmt.Errorf("%s has %+v, want %d parcels that have failed", place, items, want)
	}
	return err
}

// checkParcel finds the message where it was, removes the cause, and retries it. From then on it
// must have taken effect once. So each step of a test meets the messages of the batch before it.
func checkParcel(place client.Place) func(context.Context, *appCluster, item) error {
	return func(ctx context.Context, c *appCluster, i item) error {
		want := item{receiverOf(i.key), 1 + i.value}
		got, err := c.call(ctx, "counter", want.key, 0, 0)
		if err != nil || got != 0 {
			return errors.Join(want.is(got, err), c.hasParcels(ctx, i, place, 0))
		}
		if err := c.hasParcels(ctx, i, place, 1); err != nil {
			return err
		}
		if _, err := c.call(ctx, "unlock", want.key, 0, 0); err != nil {
			return err
		}
		if _, err := c.api.Durable("counter").RetryStuck(ctx, client.PendingFilter{Key: want.key, Place: place}); err != nil {
			return err
		}
		return want.is(c.reaches(ctx, want.key, want.value))
	}
}

// activityID waits until a node runs the activity of a key, and returns a checksum of its id.
func (c *appCluster) activityID(ctx context.Context, key string) (id int64, err error) {
	err = eventually(ctx, func() error {
		for first := range c.ports {
			if id, err = c.callFrom(ctx, first, "working", key, 0, 0); err != nil || id != 0 {
				return err
			}
		}
		return errors.New("no node runs the activity")
	})
	return id, err
}

// startActivity makes the activity's id the value of its counter.
func startActivity(ctx context.Context, c *appCluster, i item) error {
	if _, err := c.call(ctx, "start", i.key, 1, 0); err != nil {
		return err
	}
	id, err := c.activityID(ctx, i.key)
	if err == nil {
		_, err = c.call(ctx, "counter", i.key, 2, id)
	}
	return err
}

func checkActivity(ctx context.Context, c *appCluster, i item) error {
	id, err := c.activityID(ctx, i.key)
	if err != nil {
		return err
	}
	return readFrom("counter")(ctx, c, item{i.key, id})
}

func writeSchedule(ctx context.Context, c *appCluster, i item) error {
	_, err := c.call(ctx, "schedule", i.key, 0, 0)
	return err
}

// checkSchedule waits for two repetitions, and replaces the reminders by their names. The next
// check would find those that were not replaced.
func checkSchedule(ctx context.Context, c *appCluster, i item) error {
	items, err := c.pendingOf(ctx, i.key, client.PlaceReminders)
	if err != nil {
		return err
	}
	var got []string
	for _, r := range items {
		got = append(got, fmt.Sprintf("%s/%d/%s", r.Name, r.EveryMs, r.Cron))
	}
	if slices.Sort(got); !slices.Equal(got, []string{"often/500/", "yearly/0/@yearly"}) {
		return fmt.Errorf("the reminders are %q", got)
	}
	ticks, err := c.call(ctx, "counter", i.key, 0, 0)
	if err == nil {
		_, err = c.reaches(ctx, i.key, ticks+2)
	}
	return errors.Join(err, writeSchedule(ctx, c, i))
}

// writeEvents publishes -value and value, and stores the cursor between them.
func writeEvents(ctx context.Context, c *appCluster, i item) error {
	if _, err := c.call(ctx, "announce", i.key, 1, -i.value); err != nil {
		return err
	}
	if _, err := c.call(ctx, "announce", i.key, 2, i.value); err != nil {
		return err
	}
	return item{i.key, -i.value}.is(c.call(ctx, "store-cursor", i.key, 1, 0))
}

func writeScanned(ctx context.Context, c *appCluster, i item) error {
	for value := int64(1); value <= scannedKeys; value++ {
		if err := addTo("counter")(ctx, c, item{fmt.Sprintf("%s/%02d", i.key, value), value}); err != nil {
			return err
		}
	}
	return nil
}

func checkScanned(ctx context.Context, c *appCluster, i item) error {
	return item{i.key, scannedKeys}.is(c.call(ctx, "scan", i.key+"/", 0, 0))
}
