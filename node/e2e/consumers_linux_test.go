//go:build long

package e2e

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node/client"
)

// startBilling runs node/examples/events with its default timeouts, and creates the topic "orders".
func startBilling(t *testing.T, partitions int, flags ...string) *operatedLog {
	o := &operatedLog{eventsRun: &eventsRun{example: startExample(t, "events", flags...)}, partitions: partitions}
	for _, port := range o.ports {
		o.brokers = append(o.brokers, fmt.Sprint("127.0.0.1:", port))
	}
	o.operate(fmt.Sprint("topics create orders --partitions ", partitions))
	o.awaitInSync("orders", 3)
	return o
}

// awaitBilled waits until all cursors have reached an offset.
func (o *operatedLog) awaitBilled(m *member, offset uint64) {
	api := m.client()
	o.until("the consumer catches up", patience, func(ctx context.Context) error {
		d, err := api.Consumer(ctx, "billing")
		isBehind := func(p client.ConsumerPartition) bool { return p.State != client.ConsumerRunning || p.Offset < offset }
		if err == nil && (len(d.Partitions) < o.partitions || slices.ContainsFunc(d.Partitions, isBehind)) {
			return fmt.Errorf("%.1000s", fmt.Sprintf("%+v", d))
		}
		return err
	})
}

// TestConsumerGoesOnAfterKills logs the time from each kill until a new event in each partition is handled, and its cursor stored.
func TestConsumerGoesOnAfterKills(t *testing.T) {
	o := startBilling(t, 16, "--billing")
	for i, victim := range o.members {
		survivor := o.members[(i+1)%3]
		o.brokers = slices.Repeat([]string{fmt.Sprint("127.0.0.1:", o.ports[survivor.id-1])}, 3)
		o.awaitBilled(survivor, uint64(i))
		began := time.Now()
		victim.kill()
		if _, err := o.appendToAll(); err != nil {
			t.Fatal(err)
		}
		appended := time.Since(began)
		o.awaitBilled(survivor, uint64(i+1))
		t.Logf("after the kill of node %d, appends took %v and the consumer %v", victim.id, appended, time.Since(began))
		o.run(victim)
		o.wait(victim, 3)
		o.awaitInSync("orders", 3)
	}
	o.noPanics()
}

func TestOperatorGetsAConsumerPastAPoisonousEvent(t *testing.T) {
	o := startBilling(t, 1, "--billing")
	if _, err := o.request(http.MethodPost, "orders", 0, []byte("tea\npoison\nmilk\n")); err != nil {
		t.Fatal(err)
	}
	shows := func(command, want string, lag float64) {
		o.until(command, patience, func(ctx context.Context) error {
			out, _ := o.try(o.members[0], strings.Fields(command)...)
			var got float64
			for _, m := range o.members {
				got += m.metric(ctx, `rivven_consumer_lag_events{consumer="billing"}`)
			}
			if !strings.Contains(string(out), want) || got != lag {
				return fmt.Errorf("the lag is %v, want %v and %q in:\n%s", got, lag, want, out)
			}
			return nil
		})
	}
	shows("consumers describe billing", "offset 1: we don't sell poison", 2)
	shows("consumers reset billing --to soon", "want start, end", 2)
	shows("consumers reset billing --to 4", "goes from 0 to 3", 2)
	shows("consumers reset billing --to end --dry-run", "0          1     3", 2)
	shows("consumers reset billing --to 1h --dry-run", "0          1     0", 2)
	shows("status", "consumer billing is stuck", 2)
	o.operate("consumers reset billing 0 --to 2")
	shows("consumers list", "billing   orders  0    0", 0)
	o.healthy(o.members[0])

	// The agents write their subscription again if it is lost.
	if err := o.api.Durable("rivven-consumer-billing").DeleteKey(t.Context(), "topic"); err != nil {
		t.Fatal(err)
	}
	o.awaitBilled(o.members[0], 3)
}

// TestOperatorGetsAConsumerPastACrashingEvent follows docs/cluster/consumers.md.
func TestOperatorGetsAConsumerPastACrashingEvent(t *testing.T) {
	o := startBilling(t, 1, "--billing")
	startAll := func(flags ...string) {
		o.flags = flags
		for _, m := range o.members {
			m.kill()
			o.run(m)
		}
		o.wait(o.members[0], 3)
	}
	shows := func(command, want string) {
		o.until(command, patience, func(context.Context) error {
			if out, _ := o.try(o.members[0], strings.Fields(command)...); !strings.Contains(string(out), want) {
				return fmt.Errorf("want %q in:\n%s", want, out)
			}
			return nil
		})
	}
	o.awaitBilled(o.members[0], 0)
	startAll() // without the consumer, so that the append gets its answer
	o.awaitInSync("orders", 3)
	if _, err := o.request(http.MethodPost, "orders", 0, []byte("tea\ncrash\nmilk\n")); err != nil {
		t.Fatal(err)
	}
	o.flags = []string{"--billing"}
	for _, m := range o.members {
		m.kill()
		o.run(m)
	}
	crashes := 0
	o.until("the event crashes one process after the other", patience, func(context.Context) error {
		for _, m := range o.members {
			select {
			case <-m.ended:
				crashes++
				o.run(m)
			default:
			}
		}
		if crashes < 3 {
			return fmt.Errorf("%d crashes", crashes)
		}
		return nil
	})

	startAll("--billing", "--pause-app")
	shows("consumers describe billing", "orders")
	shows("consumers reset billing --to end --dry-run", "     3\n")
	shows("consumers reset billing 0 --to 2", "     2\n")
	shows("consumers list", "billing   orders  1 ") // the consumer doesn't run

	startAll("--billing")
	o.awaitBilled(o.members[0], 3)
}

// TestIdleConsumerCost logs the processor time of three nodes with 1,000 idle partitions.
func TestIdleConsumerCost(t *testing.T) {
	await.Long(t)
	for _, flag := range []string{"--billing=false", "--billing"} {
		t.Run(flag, func(t *testing.T) {
			o := startBilling(t, 1000, flag)
			if flag == "--billing" {
				o.awaitBilled(o.members[0], 0)
			}
			after := func(d time.Duration) (ticks, failures float64) {
				<-time.After(d)
				for _, m := range o.members {
					ticks += m.procField("stat", ") ", 11) + m.procField("stat", ") ", 12)
					failures += m.metric(t.Context(), `rivven_consumer_failures_total{consumer="billing"}`)
				}
				return ticks, failures
			}
			began, failedBefore := after(20 * time.Second)
			ended, failed := after(time.Minute)
			t.Logf("the three nodes use %.1f %% of a core", (ended-began)/60)
			if failed != failedBefore {
				t.Errorf("the idle consumer has failed %v times", failed-failedBefore)
			}
		})
	}
}
