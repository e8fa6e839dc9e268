//go:build long

package scenarios_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// This is the recipe of docs/cluster/saving-state.md.

// Device is what is stored for each device.
type Device struct {
	Token  uint64 // the highest that has loaded or saved it
	Pulses int64
}

var (
	devices   = ringactor.Define[Device]("device")
	errFenced = ringactor.Refuse("fenced", "a newer actor has the device")
)

var loadDevice = ringactor.Handle(devices, "Load", func(_ *ringactor.Turn, d *Device, token uint64) (Device, error) {
	if token < d.Token {
		return Device{}, errFenced
	}
	d.Token = token // from now on, the saves of older actors are refused
	return *d, nil
})

var saveDevice = ringactor.Handle(devices, "Save", func(_ *ringactor.Turn, d *Device, next Device) (struct{}, error) {
	if next.Token < d.Token {
		return struct{}{}, errFenced
	}
	*d = next
	return struct{}{}, nil
})

var gateways = ringactor.PerPartition("gateway", 12, actor.PropsFromProducer(func() actor.Actor {
	return &gateway{devices: map[string]*Device{}}
}), ringactor.Resizable(), ringactor.StopTimeout(10*time.Second))

// gateway counts the pulses of its devices in memory. A pulse is a message with the name of its device.
type gateway struct{ devices map[string]*Device }

func (g *gateway) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *wrapperspb.StringValue:
		d := g.devices[m.Value]
		if d == nil {
			g.load(ctx, m.Value)
			return
		}
		d.Pulses++
		if ctx.Sender() != nil {
			g.confirm(ctx, m.Value, *d)
		}
	case *actor.Stopping:
		ringactor.Await(ctx, g.save, nil) // the next actors wait for this
	}
}

// load gets a device, and then handles the present message again. Later messages wait meanwhile.
func (g *gateway) load(ctx actor.Context, name string) {
	var d Device
	token := ringactor.IdentityOf(ctx).Token
	ringactor.Await(ctx, func(c context.Context, n ringactor.Node) (err error) {
		d, err = loadDevice.Request(c, n, name, token)
		return err
	}, func(err error) {
		if err != nil {
			ctx.Logger().Warn("a pulse isn't counted", "device", name, "error", err)
			return
		}
		g.devices[name] = &d
		g.Receive(ctx)
	})
}

// confirm answers a request with the device's count, once that is saved.
func (g *gateway) confirm(ctx actor.Context, name string, d Device) {
	ringactor.Await(ctx, func(c context.Context, n ringactor.Node) error {
		_, err := saveDevice.Request(c, n, name, d)
		return err
	}, func(err error) {
		if err != nil {
			ctx.Respond(err)
			return
		}
		ctx.Respond(wrapperspb.Int64(d.Pulses))
	})
}

func (g *gateway) save(c context.Context, n ringactor.Node) error {
	for _, name := range slices.Sorted(maps.Keys(g.devices)) {
		if _, err := saveDevice.Request(c, n, name, *g.devices[name]); err != nil {
			n.System().Logger().Warn("a device isn't saved", "device", name, "error", err)
		}
	}
	return nil
}

func TestScenarioSavedStateSurvivesMoves(t *testing.T) {
	play(t, testkit.Scenario{Nodes: 4, Kinds: []ringactor.Kind{gateways, devices.Kind}}, func(w *testkit.World) {
		w.Await("the kind is placed", 30*time.Second, placed(gateways, w.Nodes()...))
		var pulses int64
		pulseFor := func(d time.Duration) {
			for range d / (100 * time.Millisecond) {
				pulses++
				for i := range 24 {
					w.Node(4).System().Root.Send(gateways.PID(fmt.Sprint(i)), wrapperspb.String(fmt.Sprint(i)))
				}
				w.RunFor(100 * time.Millisecond)
			}
		}
		resize := func(partitions uint32) {
			err := ringactor.Resize(t.Context(), w.Node(4), gateways, partitions)
			w.Require("the kind is resized", err == nil, "%v", err)
		}
		for _, n := range w.Nodes()[:3] {
			pulseFor(2 * time.Second)
			n.Leave(30 * time.Second)
			for n.Up() && w.Failure() == nil {
				pulseFor(100 * time.Millisecond)
			}
			n.Restart()
		}
		resize(24)
		pulseFor(3 * time.Second)
		resize(6) // the actors save once more
		w.RunFor(5 * time.Second)
		for i := range 24 {
			d, err := loadDevice.Request(t.Context(), w.Node(1), fmt.Sprint(i), 1<<53)
			w.Require("each pulse is counted", err == nil && d.Pulses == pulses, "device %d has %d of %d: %v", i, d.Pulses, pulses, err)
		}
	})
}

// The owners of removed partitions are frozen during the resize, and save when they thaw.
func TestScenarioResizeFencesAFrozenOwner(t *testing.T) {
	play(t, testkit.Scenario{Nodes: 4, Kinds: []ringactor.Kind{gateways, devices.Kind}}, func(w *testkit.World) {
		w.Await("the kind is placed", 30*time.Second, placed(gateways, w.Nodes()...))
		w.RunFor(30 * time.Second)
		from := w.AwaitLeader(time.Minute)
		pulse := func(count int) {
			for i := range 24 * count {
				from.System().Root.Send(gateways.PID(fmt.Sprint(i%24)), wrapperspb.String(fmt.Sprint(i%24)))
			}
		}
		pulse(100)
		w.RunFor(time.Second)
		w.NodesWithout(from)[0].Pause(20 * time.Second)
		err := ringactor.Resize(t.Context(), from, gateways, 2)
		w.RunFor(10 * time.Second)
		pulse(1)
		w.RunFor(20 * time.Second)
		w.Require("the kind is resized", err == nil && ringactor.Resize(t.Context(), from, gateways, 3) == nil, "%v", err)
		w.RunFor(5 * time.Second)
		counts := map[int64]int{}
		for i := range 24 {
			d, _ := loadDevice.Request(t.Context(), from, fmt.Sprint(i), 1<<53)
			counts[d.Pulses]++
		}
		ok := counts[1] > 0 && counts[101] > 0 && counts[1]+counts[101] == 24
		w.Require("resize: every key is served, and the frozen owner is fenced", ok, "devices by their pulses: %v", counts)
	})
}

func TestScenarioActorHearsOfAMachine(t *testing.T) {
	kind := ringactor.Machine("register", func() consensus.Machine { return &register{} })
	play(t, testkit.Scenario{Nodes: 4, Kinds: []ringactor.Kind{kind}}, func(w *testkit.World) {
		w.Await("the kind is placed", 30*time.Second, placed(kind, w.Nodes()...))
		heard := map[int][]int64{}
		for _, n := range w.Nodes() { // one has no replica
			spawnOn(w, n, "subscriber", func(ctx actor.Context) {
				switch m := ctx.Message().(type) {
				case *actor.Started:
					_, err := ringactor.SubscribeMachine(ctx, kind, "", &emptypb.Empty{})
					w.Require("an actor subscribes", err == nil, "%v", err)
				case *ringactor.MachineResult:
					value, _ := m.Result.(*wrapperspb.Int64Value)
					heard[n.ID()] = append(heard[n.ID()], value.GetValue())
				}
			})
		}
		for _, value := range []int64{5, 5, 7} {
			w.RunFor(2 * time.Second)
			_, err := ringactor.Apply[*wrapperspb.Int64Value](t.Context(), w.Node(1), kind, "", wrapperspb.Int64(value))
			w.Require("a command is applied", err == nil, "%v", err)
		}
		w.RunFor(200 * time.Millisecond)
		atOnce := len(slices.DeleteFunc(slices.Collect(maps.Values(heard)), func(values []int64) bool { return len(values) < 3 }))
		w.Require("nodes with a replica hear of it at once", atOnce >= 3, "%v", heard)
		w.RunFor(2 * time.Second)
		for _, n := range w.Nodes() {
			w.Require("a subscriber hears each change once", slices.Equal(heard[n.ID()], []int64{0, 5, 7}), "%v", heard)
		}
	})
}

func TestScenarioManyActorsHearOfAMachine(t *testing.T) {
	kind := ringactor.Machine("register", func() consensus.Machine { return &register{} })
	play(t, testkit.Scenario{Nodes: 3, Kinds: []ringactor.Kind{kind}}, func(w *testkit.World) {
		w.Await("the kind is placed", 30*time.Second, placed(kind, w.Nodes()...))
		const subscribers = 1100 // more than a replica takes
		heard := 0
		for i := range subscribers {
			spawnOn(w, w.Node(1), fmt.Sprint("subscriber-", i), func(ctx actor.Context) {
				switch m := ctx.Message().(type) {
				case *actor.Started:
					_, err := ringactor.SubscribeMachine(ctx, kind, "", &emptypb.Empty{})
					w.Require("an actor subscribes", err == nil, "%v", err)
				case *ringactor.MachineResult:
					if proto.Equal(m.Result, wrapperspb.Int64(5)) {
						heard++
						ctx.Stop(ctx.Self())
					}
				}
			})
		}
		w.RunFor(3 * time.Second)
		_, err := ringactor.Apply[*wrapperspb.Int64Value](t.Context(), w.Node(1), kind, "", wrapperspb.Int64(5))
		w.RunFor(2 * time.Second)
		w.Require("each subscriber hears of a change", err == nil && heard == subscribers, "%d have: %v", heard, err)
	})
}

// The actor stashes two messages and panics. It awaits something when it starts, and for each message.
func TestScenarioStashWaitsForAwait(t *testing.T) {
	var steps []string
	hasPanicked := false
	kind := ringactor.Actors("loader", actor.PropsFromFunc(func(ctx actor.Context) {
		await := func(name string) {
			steps = append(steps, name)
			work := func(ctx context.Context, _ ringactor.Node) error { return testkit.Sleep(ctx, time.Second) }
			ringactor.Await(ctx, work, func(error) { steps = append(steps, "done") })
		}
		switch m := ctx.Message().(type) {
		case *actor.Started:
			await("start")
		case *wrapperspb.StringValue:
			if hasPanicked {
				await(m.GetValue())
				return
			}
			ctx.Stash()
			if m.GetValue() == "b" {
				hasPanicked = true
				panic("the test restarts the actor")
			}
		}
	}), ringactor.Partitions(1))
	play(t, testkit.Scenario{Nodes: 3, Kinds: []ringactor.Kind{kind}, AllowPanics: true}, func(w *testkit.World) {
		steps, hasPanicked = nil, false
		w.Await("the kind is placed", 30*time.Second, placed(kind, w.Nodes()...))
		for _, text := range []string{"a", "b", "c"} {
			w.Node(1).System().Root.Send(kind.PID("key"), wrapperspb.String(text))
		}
		w.RunFor(10 * time.Second)
		want := []string{"start", "done", "start", "done", "a", "done", "b", "done", "c", "done"}
		w.Require("no message comes between an Await and its continuation", slices.Equal(steps, want), "%v", steps)
	})
}

// register is a state machine that keeps its last command.
type register struct{ value wrapperspb.Int64Value }

func (r *register) Apply(e consensus.Entry) (proto.Message, error) {
	command, _ := e.Command.(*wrapperspb.Int64Value)
	r.value.Value = command.GetValue()
	return command, nil
}

func (r *register) Query(proto.Message) (proto.Message, error) { return proto.Clone(&r.value), nil }

func (r *register) Snapshot() (io.WriterTo, error) {
	encoded, err := proto.Marshal(&r.value)
	return bytes.NewReader(encoded), err
}

func (r *register) Restore(from io.Reader) error {
	encoded, err := io.ReadAll(from)
	return errors.Join(err, proto.Unmarshal(encoded, &r.value))
}
