package raftnode

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/ringactor/ring"
)

func withMembership() Config {
	return Config{Membership: &Membership{Tags: map[string]string{"zone": "a"}}}
}

// ringOf waits until each of the hosts has exactly these hosts in its membership and its ring, at their present addresses.
func (w *world) ringOf(hosts ...*host) {
	w.t.Helper()
	var want []string
	for _, h := range hosts {
		want = append(want, fmt.Sprint(h.ID(), " ", h.address, " a"))
	}
	slices.Sort(want)
	for _, h := range hosts {
		h.eventually(func(ctx context.Context) error {
			members, err := h.SwimMembers(ctx)
			var up []string
			for _, m := range members {
				if m.Up() {
					up = append(up, fmt.Sprint(m.GetNodeId(), " ", m.GetAddress(), " ", m.Zone()))
				}
			}
			slices.Sort(up)
			if err == nil && (!slices.Equal(up, want) || h.HashRing().Len() != len(want)) {
				return fmt.Errorf("got the members %q and the ring %v, want %q", up, h.HashRing().Nodes(), want)
			}
			return err
		})
	}
}

func TestOwnActorsAreFoundThroughTheRing(t *testing.T) {
	simulate(t, withMembership(), func(w *world) {
		w.join()
		w.ringOf(w.members...)
		for _, h := range w.members {
			_, err := h.machine.System().Root.SpawnNamed(actor.PropsFromFunc(func(ctx actor.Context) {
				if _, ok := ctx.Message().(*wrapperspb.StringValue); ok {
					ctx.Respond(wrapperspb.UInt64(h.ID()))
				}
			}), "owner")
			w.must(err)
		}
		owners := map[uint64]bool{}
		for i := range 40 {
			key := fmt.Sprint("key", i)
			want, err := w.members[0].KeyOwner(key)
			w.must(err)
			owners[want.GetNodeId()] = true
			for _, h := range w.members {
				owner, err := h.KeyOwner(key)
				w.must(err)
				w.must(h.call(func(ctx context.Context) error {
					pid := actor.NewPID(owner.GetAddress(), "owner")
					id, err := consensus.Reply[*wrapperspb.UInt64Value](live.Ask(ctx, h.machine.System(), pid, wrapperspb.String(key)))
					if err == nil && id.GetValue() != want.GetNodeId() {
						return fmt.Errorf("node %d reaches node %d for %s, want %d", h.ID(), id.GetValue(), key, want.GetNodeId())
					}
					return err
				}))
			}
		}
		if len(owners) != len(w.members) {
			w.t.Errorf("only the nodes %v own keys", owners)
		}
	})
}

func TestRingFollowsTheNodes(t *testing.T) {
	simulate(t, withMembership(), func(w *world) {
		first, second, third := w.members[0], w.members[1], w.members[2]
		w.ringOf(w.members...)
		first.crash()
		w.ringOf(second, third)
		second.crash()
		w.ringOf(third) // without a majority
		first.start()
		second.start()
		w.RunUntil(first.isReady, patience)
		if _, err := first.KeyOwner("tea"); err != nil {
			w.t.Fatalf("a node that is ready has no ring: %v", err)
		}
		w.ringOf(w.members...)

		first.shutDown(time.Minute)
		w.must(second.call(func(ctx context.Context) error {
			members, err := second.SwimMembers(ctx)
			if err == nil && members[0].GetState() != membership.StateLeft {
				return fmt.Errorf("got %v, want that it has left", members[0])
			}
			return err
		}))
		first.start()
		w.ringOf(w.members...)

		w.join()
		removed := w.members[3]
		w.ringOf(w.members...)
		first.remove(removed)
		w.ringOf(first, second, third)
		removed.staysOut()
		w.ringOf(first, second, third)
	})
}

// The remote stops dialing the members that are dead. That must not keep the group apart.
func TestGroupAndMembershipMeetAgain(t *testing.T) {
	simulate(t, withMembership(), func(w *world) {
		w.join()
		for _, absence := range []time.Duration{20 * time.Second, 3 * time.Minute} {
			for _, h := range w.members {
				w.net.Isolate(h.machine.ID())
			}
			w.RunFor(absence)
			w.net.ClearFaults()
			w.allWork()
			w.ringOf(w.members...)
		}
		w.move(w.members[0])
		w.ringOf(w.members...)
		w.move(w.members...)
		w.ringOf(w.members...)

		gone := w.members[0]
		w.replace(gone)
		gone.crash()
		w.RunFor(15 * time.Second)
		w.peers = []*host{gone} // they remember where the others were
		w.restartAll()
		w.allWork()
		w.ringOf(w.members...)
	})
}

func TestMembershipIsSwitchedOnAndOffNodeByNode(t *testing.T) {
	simulate(t, Config{}, func(w *world) {
		_, err := w.members[0].KeyOwner("tea")
		w.want(err, ring.ErrEmptyRing)
		_, err = w.members[0].SwimMembers(w.t.Context())
		w.want(err, errNoMembership)

		restart := func(h *host) {
			h.crash()
			h.start()
			for range 20 { // long enough for the others to declare it dead
				w.allWork()
				w.RunFor(2 * time.Second)
			}
			for _, to := range w.members {
				w.must(h.change((*Node).TransferLeadership, to.ID()))
				w.allWork()
			}
		}
		w.config.Membership = withMembership().Membership
		for i, h := range w.members {
			restart(h)
			w.ringOf(w.members[:i+1]...)
		}
		w.config.Membership = nil
		for i, h := range w.members {
			restart(h)
			w.ringOf(w.members[i+1:]...)
		}
	})
}

func TestBadMembershipFailsTheStart(t *testing.T) {
	system, _ := loggedSystem()
	cfg := alone(t, certificate(t, 100*day, 1000*day))
	cfg.Membership = &Membership{Tags: map[string]string{"x": strings.Repeat("x", 3000)}}
	if _, err := Start(t.Context(), system, cfg); !strings.Contains(fmt.Sprint(err), "2048") {
		t.Fatalf("got %v, want the limit of tags", err)
	}
	cfg.Membership.Tags = nil
	n, err := Start(t.Context(), system, cfg)
	stopAtEnd(t, n, err)
}

func TestPIDsWaitUntilTheNodeIsReady(t *testing.T) {
	simulate(t, withMembership(), func(w *world) {
		h := w.add()
		h.start()
		w.RunUntil(func() bool { return h.replica.early != nil }, time.Second)
		var members, status any
		h.machine.System().Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
			switch m := ctx.Message().(type) {
			case *actor.Started:
				w.require("the node isn't ready yet", !h.isReady(), "it is")
				ctx.Request(h.Swim(), &membership.Subscribe{})
				ctx.Request(h.Group(), &consensus.GetStatus{})
			case *membership.Snapshot:
				members = m
			case *consensus.Status:
				status = m
			}
		}))
		h.works()
		w.require("early requests are answered", members != nil && status != nil, "got %v and %v", members, status)
	})
}
