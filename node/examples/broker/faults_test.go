//go:build long

package main

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node/examples/broker/eventlog"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// TestBrokerUnderFaults checks that each acknowledged event is read at its offset, while nodes lose power,
// pause and are cut off, and one of them loses all its logs.
func TestBrokerUnderFaults(t *testing.T) {
	s := testkit.AppScenario(func(w *testkit.World) testkit.App {
		broker := eventlog.Broker{Disk: func(h topic.Host) eventlog.Disk { return w.Node(int(h.Node)).AppDisk() }}
		var keys []topic.Key
		var acks []ack
		return testkit.App{
			Kinds: []ringactor.Kind{ringactor.Topics("*", broker.Props, broker.Stored)},
			Prepare: func(ctx context.Context, c *testkit.Caller) error {
				w.After(15*time.Second, func() {
					w.Node(1).WipeAppDisk()
					w.Node(1).Restart()
				})
				err := c.Node().Topics().Create(ctx, "orders", topic.Config{Partitions: 3})
				if err == nil {
					keys, err = eventlog.Partitions(ctx, c.Node(), "orders")
				}
				return err
			},
			Client: func(ctx context.Context, c *testkit.Caller) error {
				key, event := keys[c.Rand.IntN(len(keys))], fmt.Append(nil, "order ", c.Number)
				offset, err := eventlog.Produce(ctx, c.Node(), key, event)
				if err == nil {
					acks = append(acks, ack{key, offset, event})
				}
				return err
			},
			Check: func(ctx context.Context, c *testkit.Caller) error {
				for _, a := range acks {
					events, _, err := eventlog.Consume(ctx, c.Node(), a.key, a.offset)
					for err != nil && testkit.Sleep(ctx, time.Second) == nil { // until the partition has a leader
						events, _, err = eventlog.Consume(ctx, c.Node(), a.key, a.offset)
					}
					if len(events) == 0 || !slices.Equal(events[0], a.event) {
						return fmt.Errorf("%v has %q from offset %d, want %q first", a.key, events, a.offset, a.event)
					}
				}
				return nil
			},
		}
	})
	testkit.Run(t, s)
}

type ack struct {
	key    topic.Key
	offset uint64
	event  []byte
}
