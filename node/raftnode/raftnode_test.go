package raftnode

import (
	"context"
	"errors"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/testkit/disk"
	sim "github.com/hupe1980/rivven-cluster/testkit/world"
)

func TestChangesByNodeID(t *testing.T) {
	simulate(t, Config{TargetVoters: -1}, func(w *world) {
		h := w.join()
		w.want(h.change((*Node).TransferLeadership, 4), consensus.ErrInvalid)
		w.want(h.change((*Node).Promote, 0), consensus.ErrInvalid)
		w.want(h.change((*Node).Remove, 9), consensus.ErrInvalid)
		for range 2 {
			w.must(h.change((*Node).Promote, 4))
		}
		h.sees("[1 2 3 4] []")

		h.crash()
		h.disk.Format()
		h.start()
		h.works()
		h.sees("[1 2 3 4] []")
		w.must(w.members[0].change((*Node).Promote, 4))
		for range 3 {
			h.remove(w.members[0])
		}
		h.sees("[4] []")
		w.want(h.change((*Node).Remove, 4), consensus.ErrInvalid)
	})
}

func TestNodeLeadsRightAfterItHasJoined(t *testing.T) {
	simulate(t, Config{}, func(w *world) {
		for range 4 {
			h := w.add()
			h.start()
			w.must(h.change((*Node).Promote, h.ID()))
			began := w.Now()
			w.must(h.change((*Node).TransferLeadership, h.ID()))
			if took := w.Now() - began; took >= time.Second {
				w.t.Fatalf("the transfer took %v, so its election has failed", took)
			}
		}
	})
}

func TestLeaderIsReported(t *testing.T) {
	simulate(t, Config{}, func(w *world) {
		w.move(w.members...)
		h := w.members[0]
		ctx, cancel := context.WithCancel(w.t.Context())
		defer cancel()
		changes, unread := h.WatchLeader(ctx), h.WatchLeader(ctx)
		for _, to := range w.members {
			w.must(h.change((*Node).TransferLeadership, to.ID()))
			h.works()
			var leader Leader
			w.must(h.call(func(ctx context.Context) (err error) {
				leader, err = h.Leader(ctx)
				return err
			}))
			if leader.ID != to.ID() || leader.Address != to.address {
				w.t.Fatalf("got %v, want node %d at %s", leader, to.ID(), to.address)
			}
			for await.Value(w.t, changes) != leader {
			}
		}
		cancel()
		for open := true; open; {
			_, open = await.Next(w.t, unread)
		}
	})
}

func TestStaleQueryNeedsNoLeader(t *testing.T) {
	simulate(t, Config{}, func(w *world) {
		h := w.members[2]
		w.net.Isolate(3)
		w.RunFor(10 * time.Second)
		w.must(h.call(func(ctx context.Context) error {
			sum, err := consensus.Reply[*wrapperspb.Int64Value](h.StaleQuery(ctx, wrapperspb.Int64(0)))
			if sum.GetValue() != w.highest {
				w.t.Errorf("got %v, want %d", sum, w.highest)
			}
			return err
		}))
		w.net.ClearFaults()
	})
}

// shutDown is Shutdown in virtual time, and returns how long it took.
func (h *host) shutDown(limit time.Duration) time.Duration {
	began := h.w.Now()
	h.beginShutdown(limit)
	h.node.Leave()
	h.w.RunUntil(h.node.Stopped, patience)
	took := h.w.Now() - began
	h.w.Settle()
	h.crash()
	return took
}

// Callers on all nodes propose without a pause, as actors do, while the leader or a follower stops.
func TestShutdownLeavesNoOutcomeUnknown(t *testing.T) {
	simulate(t, Config{}, func(w *world) {
		for _, h := range w.members {
			h.disk.SetModel(disk.Model{SyncLatency: sim.Dist{Min: 20 * time.Millisecond, Tail: 20 * time.Millisecond, Max: 60 * time.Millisecond}})
		}
		for _, stops := range w.members[:2] {
			w.must(stops.change((*Node).TransferLeadership, 1))
			until, refused := w.Now()+2*time.Second, 0
			for i := range 12 {
				h := w.members[i%3]
				h.machine.Go("propose", func(ctx context.Context) {
					var err error
					for err == nil && w.Now() < until {
						w.possible++
						_, err = consensus.Reply[*consensus.Proposed](live.Ask(ctx, h.machine.System(), h.Group(), consensus.NewPropose(wrapperspb.Int64(1))))
					}
					if h == stops && (errors.Is(err, consensus.ErrShuttingDown) || errors.Is(err, consensus.ErrDropped)) {
						refused++
					} else if err != nil {
						w.t.Errorf("node %d, while node %d stops: %v", h.ID(), stops.ID(), err)
					}
				})
			}
			w.RunFor(500 * time.Millisecond)
			if took := stops.shutDown(time.Minute); took >= drainMax || refused != 4 {
				w.t.Errorf("it took %v and refused %d of 4 callers", took, refused)
			}
			w.want(stops.count(w.t.Context()), consensus.ErrShuttingDown)
			w.RunFor(15 * time.Second)
			stops.start()
			w.allWork()
		}
	})
}

func TestShutdownLimitsItsWait(t *testing.T) {
	simulate(t, Config{}, func(w *world) {
		for _, c := range []struct{ limit, want time.Duration }{{time.Minute, 2 * time.Second}, {time.Second, 500 * time.Millisecond}} {
			h := w.members[1]
			w.must(h.change((*Node).TransferLeadership, 1))
			w.allWork()
			for _, m := range w.members {
				m.disk.Stall(true)
			}
			h.machine.Go("propose", func(ctx context.Context) { _ = h.count(ctx) })
			w.RunFor(50 * time.Millisecond)
			if took := h.shutDown(c.limit); took < c.want || took > c.want+200*time.Millisecond {
				w.t.Errorf("with %v, it took %v, want %v", c.limit, took, c.want)
			}
			for _, m := range w.members {
				m.disk.Stall(false)
			}
			h.start()
			w.allWork()
		}
	})
}
