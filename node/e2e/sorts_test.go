//go:build long

package e2e

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
)

// stateSort is one sort of state that users entrust to a cluster. A row in stateSorts puts it into
// TestLifecycle, TestUpgrade and the released data of later versions.
//
// Released data contains what the rows wrote, so add rows and don't change them.
type stateSort struct {
	name  string
	level uint64 // the lowest feature level that has it
	items int64  // in each batch
	// write stores an item, and check returns an error unless it is there.
	write, check func(context.Context, *appCluster, item) error
	// resize, which is optional, gives an item the cluster's new number of replicas. Kinds need none.
	resize func(context.Context, *appCluster, item) error
	// increment, which is optional, is the load. It adds 1 to the counter item.key and returns the
	// sum. item.value is a growing id: a repeated call has no further effect.
	increment func(context.Context, *appCluster, item) (int64, error)
	// follow, which is optional, checks what the increments of a key have caused, while they go on.
	// repaired says that single partitions have just gone back in time.
	follow func(ctx context.Context, c *appCluster, key string, repaired bool) error
}

type item struct {
	key   string
	value int64 // from 1
}

var stateSorts = []stateSort{
	{name: "key", level: 1, items: 10, write: writeKey, check: checkKey, increment: incrementKey},
	{name: "topic", level: 1, items: 2, write: writeTopic, check: checkTopic, resize: resizeTopic},
	{name: "durable", level: 2, items: 64, write: addTo("counter"), check: readFrom("counter"), increment: incrementAt("counter")},
	{name: "machine", level: 2, items: 8, write: addTo("tally"), check: readFrom("tally"), increment: incrementAt("tally")},
	{name: "request-id", level: 2, items: 16, write: addTo("counter"), check: checkRequestID},
	{name: "reminder", level: 2, items: 4, write: startTicks, check: checkTicks},
	{name: "message", level: 3, items: 6, write: writeTransfers, check: checkTransfers, increment: incrementAt("transfer"), follow: followTransfers},
	{name: "inbox", level: 3, items: 3, write: writeParcel("failing", client.PlaceInbox), check: checkParcel(client.PlaceInbox)},
	{name: "dead-letter", level: 3, items: 3, write: writeParcel("refused", client.PlaceDeadLetters), check: checkParcel(client.PlaceDeadLetters)},
	{name: "activity", level: 3, items: 4, write: startActivity, check: checkActivity},
	{name: "named-reminder", level: 3, items: 2, write: writeSchedule, check: checkSchedule},
	{name: "event", level: 3, items: 4, write: writeEvents, check: readFrom("resume")},
	{name: "scan", level: 3, items: 1, write: writeScanned, check: checkScanned},
	{name: "lease", level: 3, items: 2, write: writeLease, check: checkLease, increment: incrementLocked},
	{name: "items", level: 3, items: 8, write: addTo("append"), check: checkAppended, increment: incrementAt("append")},
	{name: "deferred", level: 4, items: 2, write: deferredRequest.write, check: deferredRequest.check},
	{name: "awaited-call", level: 4, items: 2, write: awaitedCall.write, check: awaitedCall.check},
	{name: "awaited-activity", level: 4, items: 2, write: awaitedActivity.write, check: awaitedActivity.check},
	{name: "pause", level: 4, items: 2, write: pausedReceiver.write, check: pausedReceiver.check},
	{name: "history", level: 4, items: 2, write: writeHistory, check: checkHistory},
	{name: "run", level: 4, items: 2, write: waitingRun.write, check: waitingRun.check},
	{name: "index", level: 4, items: 4, write: writeIndexed, check: checkIndexed},
	{name: "expiry", level: 4, items: 2, write: writeExpiring, check: checkExpiring},
	{name: "transaction", level: 4, items: 2, write: writeTransaction, check: checkTransaction},
	{name: "unique", level: 4, items: 2, write: writeUnique, check: checkUnique},
	{name: "update", level: 5, items: 2, write: openUpdate.write, check: openUpdate.check},
	{name: "detached", level: 5, items: 2, write: detachedChild.write, check: detachedChild.check},
	{name: "delayed", level: 5, items: 2, write: delayedRun.write, check: delayedRun.check},
	{name: "paused-schedule", level: 5, items: 2, write: pausedSchedule.write, check: pausedSchedule.check},
	{name: "tracked", level: 6, items: 2, write: writeTracked, check: checkTracked, resize: resizeTracked},
	{name: "settings", level: 7, items: 1, write: writeSettings, check: checkSettings, resize: resizeSettings},
	{name: "patched", level: 7, items: 3, write: writePatched, check: readFrom("padded"), increment: incrementAt("padded")},
	{name: "consumer", level: 8, items: 1, write: writeConsumed, check: checkConsumed, resize: resizeConsumed},
	{name: "kafka-offset", level: 10, items: 2, write: writeKafkaOffset, check: checkKafkaOffset},
	{name: "compacted", level: 11, items: 1, write: writeCompacted, check: checkCompacted, resize: resizeCompacted},
	{name: "log-transaction", level: 12, items: 1, write: writeLogTransactions, check: checkLogTransactions, resize: resizeLogTransactions},
	{name: "queue", level: 14, items: 1, write: writeQueued, check: checkQueued, resize: resizeQueued},
	{name: "archived", level: 14, items: 1, write: writeArchived, check: checkArchived, resize: resizeArchived},
}

// batch is a set of items of all sorts that a feature level has.
type batch struct {
	name  string
	level uint64
}

func (c *appCluster) store(b batch) {
	c.t.Helper()
	c.eachItem([]batch{b}, func(ctx context.Context, s stateSort, i item) error {
		c.storedAt.Store(i.key, time.Now())
		return s.write(ctx, c, i)
	})
}

func (c *appCluster) has(batches ...batch) {
	c.t.Helper()
	c.eachItem(batches, func(ctx context.Context, s stateSort, i item) error { return s.check(ctx, c, i) })
}

// eachItem tries each item once, and ends the test if any fails.
func (c *appCluster) eachItem(batches []batch, do func(context.Context, stateSort, item) error) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	defer cancel()
	var running sync.WaitGroup
	slots := make(chan struct{}, 32)
	for _, s := range stateSorts {
		for _, b := range batches {
			for value := int64(1); value <= s.items && s.level <= b.level && !c.t.Failed(); value++ {
				slots <- struct{}{}
				running.Go(func() {
					defer func() { <-slots }()
					i := item{fmt.Sprintf("%s.%s.%d", s.name, b.name, value), value}
					if err := do(ctx, s, i); err != nil {
						c.t.Errorf("%s: %v", i.key, err)
					}
				})
			}
		}
	}
	running.Wait()
	if c.t.Failed() {
		c.t.FailNow()
	}
}

func (i item) is(got int64, err error) error {
	if err == nil && got != i.value {
		return fmt.Errorf("got %d, want %d", got, i.value)
	}
	return err
}

func writeKey(ctx context.Context, c *appCluster, i item) error {
	_, err := c.api.PutConfig(ctx, i.key, fmt.Append(nil, i.value))
	return err
}

func checkKey(ctx context.Context, c *appCluster, i item) error {
	entry, err := c.api.GetConfig(ctx, i.key)
	if err != nil {
		return err
	}
	var got int64
	_, err = fmt.Sscan(string(entry.Value), &got)
	return i.is(got, err)
}

func incrementKey(ctx context.Context, c *appCluster, i item) (int64, error) {
	return incrementWith(ctx, c, i, func(value []byte, revision uint64) error {
		_, err := c.api.CompareAndSetConfig(ctx, i.key, value, revision)
		return err
	})
}

func incrementWith(ctx context.Context, c *appCluster, i item, write func(value []byte, revision uint64) error) (int64, error) {
	entry, err := c.api.GetConfig(ctx, i.key)
	if failure, ok := errors.AsType[*client.Error](err); ok && failure.Code == client.CodeNotFound {
		entry = &client.ConfigEntry{Value: []byte("0 0")}
	} else if err != nil {
		return 0, err
	}
	var sum, last int64
	if _, err := fmt.Sscan(string(entry.Value), &sum, &last); err != nil || last == i.value {
		return sum, err
	}
	return sum + 1, write(fmt.Append(nil, sum+1, i.value), entry.Revision)
}

func writeTopic(ctx context.Context, c *appCluster, i item) error {
	_, err := c.api.CreateTopic(ctx, client.CreateTopic{Name: i.key, Partitions: uint32(i.value), ReplicationFactor: uint32(c.replicas)})
	return err
}

// resizeTopic creates a topic again, because its replication factor can't be changed.
func resizeTopic(ctx context.Context, c *appCluster, i item) error {
	return errors.Join(c.api.DeleteTopic(ctx, i.key), writeTopic(ctx, c, i))
}

func checkTopic(ctx context.Context, c *appCluster, i item) error {
	topic, err := c.api.Topic(ctx, i.key)
	if err != nil {
		return err
	}
	return i.is(int64(len(topic.Partitions)), nil)
}

// writeSettings creates a topic with settings, and then changes them.
func writeSettings(ctx context.Context, c *appCluster, i item) error {
	topic := client.CreateTopic{Name: i.key, Partitions: 1, ReplicationFactor: uint32(c.replicas)}
	if _, err := c.api.CreateTopicWith(ctx, topic, client.TopicOptions{Settings: &client.TopicSettings{"log.max_age": "7d", "removed": "soon"}}); err != nil {
		return err
	}
	change := &client.TopicSettingsChange{Set: map[string]string{"item": i.key}, Remove: []string{"removed"}}
	return c.api.UpdateTopic(ctx, i.key, client.UpdateTopic{Settings: change})
}

func checkSettings(ctx context.Context, c *appCluster, i item) error {
	topic, err := c.api.Topic(ctx, i.key)
	if want := map[string]string{"log.max_age": "7d", "item": i.key}; err == nil && !maps.Equal(topic.Settings, want) {
		return fmt.Errorf("got the settings %v, want %v", topic.Settings, want)
	}
	return err
}

func resizeSettings(ctx context.Context, c *appCluster, i item) error {
	return errors.Join(c.api.DeleteTopic(ctx, i.key), writeSettings(ctx, c, i))
}

// writePatched counts in steps. Only the first one puts the whole state into the log.
func writePatched(ctx context.Context, c *appCluster, i item) error {
	for step := (item{i.key, 1}); step.value <= i.value; step.value++ {
		if err := step.is(incrementAt("padded")(ctx, c, step)); err != nil {
			return err
		}
	}
	return nil
}

func addTo(route string) func(context.Context, *appCluster, item) error {
	return func(ctx context.Context, c *appCluster, i item) error {
		return i.is(c.call(ctx, route, i.key, 1, i.value))
	}
}

func readFrom(route string) func(context.Context, *appCluster, item) error {
	return func(ctx context.Context, c *appCluster, i item) error {
		return i.is(c.call(ctx, route, i.key, 0, 0))
	}
}

func incrementAt(route string) func(context.Context, *appCluster, item) (int64, error) {
	return func(ctx context.Context, c *appCluster, i item) (int64, error) {
		return c.call(ctx, route, i.key, i.value, 1)
	}
}

// checkRequestID repeats the request. It reads first, because a key that was lost together with its
// id would give the right answer.
func checkRequestID(ctx context.Context, c *appCluster, i item) error {
	return errors.Join(readFrom("counter")(ctx, c, i), c.repeatWrite(ctx, "counter", i))
}

// repeatWrite sends the request that wrote an item again, if that is still safe.
func (c *appCluster) repeatWrite(ctx context.Context, route string, i item) error {
	if c.isTooOldToRepeat(i) {
		return nil
	}
	return addTo(route)(ctx, c, i)
}

// isTooOldToRepeat reports whether the test has been so slow that the id of the item's request may have expired.
func (c *appCluster) isTooOldToRepeat(i item) bool {
	const idRetention = 10 * time.Minute
	value, _ := c.storedAt.Load(i.key)
	at, ok := value.(time.Time)
	if !ok || time.Since(at) <= idRetention-patience {
		return false
	}
	c.t.Logf("%s is too old to be repeated", i.key)
	return true
}

func startTicks(ctx context.Context, c *appCluster, i item) error {
	_, err := c.call(ctx, "tick", i.key, 1, 0)
	return err
}

// checkTicks waits for the next reminder of a counter.
func checkTicks(ctx context.Context, c *appCluster, i item) error {
	poll := time.NewTicker(100 * time.Millisecond)
	defer poll.Stop()
	first, err := c.call(ctx, "counter", i.key, 0, 0)
	ticks := first
	for err == nil && ticks == first && ticks >= 0 {
		<-poll.C
		ticks, err = c.call(ctx, "counter", i.key, 0, 0)
	}
	switch {
	case err != nil:
		return fmt.Errorf("no reminder after number %d: %w", first, err)
	case ticks < 0:
		return errors.New("a reminder took effect twice")
	}
	return nil
}
