package testkit_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// meters is an app whose partitions count readings in memory, and save their counts in a database.
type meters struct {
	savesEachReading, savesWhenStopping, isFenced bool
	// isDeployed gives the app a next version.
	isDeployed bool
}

const meterPartitions = 6

// meterRow is what the database has for a partition.
type meterRow struct {
	count int
	token uint64
}

func (m meters) kind(w *testkit.World, rows *[meterPartitions]meterRow) ringactor.Kind {
	return ringactor.PerPartition("meter", meterPartitions, actor.PropsFromProducer(func() actor.Actor {
		var id ringactor.Identity
		count := 0
		save := func() bool {
			row := &rows[id.Partition]
			if m.isFenced && id.Token < row.token {
				return false
			}
			w.Require("readings are lost", count >= row.count, "%+v overwrites %d with %d", id, row.count, count)
			row.count = count
			return true
		}
		return receiver(func(ctx actor.Context) {
			switch ctx.Message().(type) {
			case *actor.Started:
				id = ringactor.IdentityOf(ctx)
				row := &rows[id.Partition]
				row.token = max(row.token, id.Token)
				count = row.count
			case *wrapperspb.StringValue:
				count++
				ctx.Respond(wrapperspb.Bool(!m.savesEachReading || save()))
			case *wrapperspb.Int64Value:
				ctx.Respond(wrapperspb.Int64(int64(count)))
			case *actor.Stopping:
				if m.savesWhenStopping {
					save()
				}
			}
		})
	}))
}

type receiver func(actor.Context)

func (r receiver) Receive(ctx actor.Context) { r(ctx) }

// scenario requires that every acknowledged reading is still counted in the end.
func (m meters) scenario() testkit.Scenario {
	return testkit.AppScenario(func(w *testkit.World) testkit.App {
		var rows [meterPartitions]meterRow
		var acknowledged [meterPartitions]int
		kind := m.kind(w, &rows)
		app := testkit.App{Kinds: []ringactor.Kind{kind}}
		if m.isDeployed {
			app.Next = app.Kinds
		}
		app.Client = func(ctx context.Context, c *testkit.Caller) error {
			p := c.Rand.Uint32N(meterPartitions)
			key, reading := ringactor.PartitionKey(p), wrapperspb.String("reading")
			isStored, err := ringactor.Request[*wrapperspb.BoolValue](ctx, c, kind, key, reading)
			if isStored.GetValue() {
				acknowledged[p]++
			}
			return err
		}
		app.Check = func(ctx context.Context, c *testkit.Caller) error {
			for p, want := range acknowledged {
				key := ringactor.PartitionKey(uint32(p))
				got, err := ringactor.Request[*wrapperspb.Int64Value](ctx, c, kind, key, &wrapperspb.Int64Value{})
				if err != nil {
					return err
				}
				if m.savesEachReading {
					got.Value = min(got.Value, int64(rows[p].count))
				}
				if got.Value < int64(want) {
					return fmt.Errorf("readings are lost: partition %d has %d of %d", p, got.Value, want)
				}
			}
			return nil
		}
		return app
	})
}

func wantLostReadings(t *testing.T, bug string, s testkit.Scenario) {
	t.Helper()
	const defaultSeeds = 3
	if err := testkit.Find(s, defaultSeeds); !strings.Contains(fmt.Sprint(err), "readings are lost") {
		t.Errorf("%s gives %v", bug, err)
	}
}

func TestDefaultsFindAMissingFenceAndAMissingSave(t *testing.T) {
	await.Medium(t)
	wantLostReadings(t, "a missing fence", meters{savesEachReading: true}.scenario())
	wantLostReadings(t, "a missing save", meters{savesWhenStopping: true, isFenced: true}.scenario())
	testkit.Run(t, meters{savesEachReading: true, savesWhenStopping: true, isFenced: true}.scenario())
}

func TestDeploymentStopsOneNodeAtATimeInOrder(t *testing.T) {
	await.Medium(t)
	s := meters{savesWhenStopping: true, isFenced: true, isDeployed: true}.scenario()
	s.Chaos = testkit.Plan{}
	s.Setup = func(w *testkit.World) {
		drains := 0
		w.On(testkit.Match{Kind: "leave"}, func(e testkit.Event) {
			drains++
			for _, n := range w.Nodes() {
				w.Require("the others run", n.Up() && n.Running() != nil, "node %d drains without node %d", e.Node, n.ID())
			}
		})
		w.Eventually("each node has drained three times", time.Second, func(testkit.View) error {
			if drains != 9 {
				return fmt.Errorf("there were %d drains", drains)
			}
			return nil
		})
	}
	testkit.Run(t, s)

	s = meters{isFenced: true, isDeployed: true}.scenario()
	s.Chaos = testkit.Plan{}
	wantLostReadings(t, "a missing save in Stopping", s)
}
