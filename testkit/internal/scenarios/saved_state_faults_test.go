//go:build long

package scenarios_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// gatewayScenario tests a version of the recipe in saved_state_test.go as its user would. It sets no option.
func gatewayScenario(gateways, devices ringactor.Kind) testkit.Scenario {
	const deviceCount = 6
	count := func(ctx context.Context, c *testkit.Caller, name string) (int64, error) {
		answer, err := ringactor.Request[*wrapperspb.Int64Value](ctx, c, gateways, name, wrapperspb.String(name))
		return answer.GetValue(), err
	}
	return testkit.AppScenario(func(*testkit.World) testkit.App {
		var confirmed [deviceCount]int64
		return testkit.App{
			Kinds: []ringactor.Kind{gateways, devices},
			Client: func(ctx context.Context, c *testkit.Caller) error {
				i := c.Rand.IntN(deviceCount)
				_, err := count(ctx, c, fmt.Sprint(i))
				if err == nil {
					confirmed[i]++
				}
				if errors.Is(err, errFenced) {
					return nil // the pulse has reached an actor that was replaced
				}
				return err
			},
			Check: func(ctx context.Context, c *testkit.Caller) error {
				for i, want := range confirmed {
					got, err := count(ctx, c, fmt.Sprint(i))
					if err != nil {
						return err
					}
					if got <= want {
						return fmt.Errorf("pulses are lost: device %d had %d of %d", i, got-1, want)
					}
				}
				return nil
			},
		}
	})
}

// unfencedDevices stores what any actor saves.
func unfencedDevices() ringactor.Kind {
	kind := ringactor.Define[Device]("device")
	ringactor.Handle(kind, "Load", func(_ *ringactor.Turn, d *Device, token uint64) (Device, error) {
		d.Token = token
		return *d, nil
	})
	ringactor.Handle(kind, "Save", func(_ *ringactor.Turn, d *Device, next Device) (struct{}, error) {
		*d = next
		return struct{}{}, nil
	})
	return kind.Kind
}

// hastyGateways answer without a save once they have loaded a device.
func hastyGateways() ringactor.Kind {
	return ringactor.PerPartition("gateway", 12, actor.PropsFromProducer(func() actor.Actor {
		g := &gateway{devices: map[string]*Device{}}
		return actor.ReceiveFunc(func(ctx actor.Context) {
			pulse, _ := ctx.Message().(*wrapperspb.StringValue)
			d := g.devices[pulse.GetValue()]
			if d == nil {
				g.Receive(ctx)
				return
			}
			d.Pulses++
			ctx.Respond(wrapperspb.Int64(d.Pulses))
		})
	}), ringactor.Resizable(), ringactor.StopTimeout(10*time.Second))
}

func TestScenarioRecipeUnderDefaultFaults(t *testing.T) {
	testkit.Run(t, gatewayScenario(gateways, devices.Kind))
}

func TestScenarioDefaultFaultsFindBugsInTheRecipe(t *testing.T) {
	for bug, c := range map[string]struct {
		scenario testkit.Scenario
		seeds    int
	}{
		"no fence": {gatewayScenario(gateways, unfencedDevices()), 20}, // about one seed of four shows it
		"no save":  {gatewayScenario(hastyGateways(), devices.Kind), 3},
	} {
		t.Run(bug, func(t *testing.T) {
			if err := testkit.Find(c.scenario, c.seeds); !strings.Contains(fmt.Sprint(err), "pulses are lost") {
				t.Errorf("the kit finds %v", err)
			}
		})
	}
}

// The pulses are sends, so only the saves in Stopping keep them.
func TestScenarioRecipeLosesNoSendInADeployment(t *testing.T) {
	const deviceCount, clients, burst = 30, 100, 30
	s := testkit.AppScenario(func(*testkit.World) testkit.App {
		kinds := []ringactor.Kind{gateways, devices.Kind}
		return testkit.App{
			Kinds: kinds, Next: kinds, Clients: clients,
			Client: func(_ context.Context, c *testkit.Caller) error {
				for range burst {
					name := fmt.Sprint("device-", c.Rand.IntN(deviceCount))
					c.System().Root.Send(gateways.PID(name), wrapperspb.String(name))
				}
				return nil
			},
			Check: func(ctx context.Context, c *testkit.Caller) error {
				var sum int64
				for i := range deviceCount {
					name := fmt.Sprint("device-", i)
					count, err := ringactor.Request[*wrapperspb.Int64Value](ctx, c, gateways, name, wrapperspb.String(name))
					if err != nil {
						return err
					}
					sum += count.GetValue() - 1
				}
				if sum != clients*burst {
					return fmt.Errorf("pulses are lost: %d of %d are counted", sum, clients*burst)
				}
				return nil
			},
		}
	})
	s.Chaos = testkit.Plan{}
	testkit.Run(t, s)
}
