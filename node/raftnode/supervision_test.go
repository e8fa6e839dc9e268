package raftnode

import (
	"errors"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
)

// fragile is a counter whose Apply panics while broken is set.
type fragile struct {
	counter
	broken *bool
}

func (f *fragile) Apply(e consensus.Entry) (proto.Message, error) {
	if *f.broken {
		panic("out of tea")
	}
	return f.counter.Apply(e)
}

// reportsFault waits for the fault of a node, and checks that it is reported once, and that the node keeps running.
func (h *host) reportsFault(faults <-chan error, want error, within time.Duration) error {
	w := h.w
	w.t.Helper()
	w.RunUntil(func() bool { return h.Fault() != nil }, within)
	w.want(h.Fault(), want)
	fault := await.Value(w.t, faults)
	w.want(fault, want)
	w.RunFor(time.Minute)
	w.want(h.Fault(), want)
	if h.node.Stopped() || h.Err() != nil || len(faults) > 0 {
		w.t.Fatalf("stopped: %v, with %v; %d further reports", h.node.Stopped(), h.Err(), len(faults))
	}
	for _, other := range w.members {
		if other != h {
			w.must(other.Fault())
		}
	}
	return fault
}

func TestHaltIsReported(t *testing.T) {
	simulate(t, Config{}, func(w *world) {
		h, faults, broken := w.members[2], make(chan error, 100), false
		w.must(h.change((*Node).TransferLeadership, 1))
		w.config.OnFault = func(err error) { faults <- err }
		w.config.Machine = func() consensus.Machine { return &fragile{broken: &broken} }
		h.crash()
		h.start()
		h.works()
		w.must(h.Fault())

		broken = true
		w.members[0].works()
		if fault := h.reportsFault(faults, consensus.ErrHalted, 2*time.Second); !strings.Contains(fault.Error(), "out of tea") {
			w.t.Errorf("%q lacks the reason", fault)
		}
		h.crash()
		h.start()
		_ = h.reportsFault(faults, consensus.ErrHalted, patience)

		broken = false
		h.crash()
		h.start()
		h.works()
		w.must(h.Fault())
	})
}

func TestDamageIsAFaultOnlyWithoutARebuild(t *testing.T) {
	faults := make(chan error, 100)
	simulate(t, Config{OnFault: func(err error) { faults <- err }}, func(w *world) {
		h := w.members[2]
		restartDamaged := func() {
			w.allWork()
			last := h.report().GetLastIndex()
			w.RunFor(time.Second)
			h.crash()
			h.start()
			w.RunUntil(func() bool { return h.replica.group.Store != nil }, patience) // a damaged disk wouldn't open
			h.disk.DamageEntry(w.config.Group, last)
		}
		restartDamaged()
		w.net.Isolate(h.machine.ID())
		w.RunFor(55 * time.Second)
		if status := h.report(); !status.GetDamaged() || h.Fault() != nil || len(faults) > 0 {
			w.t.Fatalf("got the fault %v with %v, want damage and no fault yet", h.Fault(), status)
		}
		_ = h.reportsFault(faults, consensus.ErrHalted, 10*time.Second)
		w.net.ClearFaults()
		w.RunUntil(func() bool { return h.Fault() == nil }, 2*time.Minute)
		w.must(h.Fault())

		restartDamaged()
		h.works()
		if len(faults) > 0 {
			w.t.Errorf("a replica that was rebuilt at once has reported %v", <-faults)
		}
	})
}

func TestRemovalIsReported(t *testing.T) {
	for name, cfg := range map[string]Config{"alone": {}, "membership": withMembership()} {
		t.Run(name, func(t *testing.T) {
			faults := make(chan error, 100)
			cfg.OnFault = func(err error) { faults <- err }
			simulate(t, cfg, func(w *world) {
				w.join()
				running, stopped, other := w.members[0], w.members[1], w.members[2]
				other.remove(running)
				_ = running.reportsFault(faults, ErrRemoved, 15*time.Second)

				stopped.crash()
				other.works()
				other.remove(stopped)
				stopped.start()
				_ = stopped.reportsFault(faults, ErrRemoved, 15*time.Second)

				w.must(other.tell(other, &consensus.ChangeMembership{Changes: []*consensus.Change{{Kind: consensus.ChangeAddLearner, Peer: stopped.report().GetSelf()}}}))
				stopped.works()
				w.RunFor(2 * time.Second)
				w.must(stopped.Fault())
			})
		})
	}
}

// A supervisor may end its process at the first fault, so a node that is only new, behind or alone must have none.
func TestMembersReportNoFault(t *testing.T) {
	simulate(t, Config{}, func(w *world) {
		var watch func()
		watch = func() {
			for _, h := range w.members {
				if h.Node != nil && errors.Is(h.Fault(), ErrRemoved) {
					w.Fail("only a removed node says so", "node %d", h.ID())
				}
			}
			w.After(200*time.Millisecond, watch)
		}
		watch()
		away := w.join()
		away.crash()
		wiped := w.join()
		wiped.crash()
		wiped.disk.Format()
		wiped.start()
		wiped.works()
		w.net.Isolate(1)
		w.RunFor(75 * time.Second)
		w.net.ClearFaults()
		away.start()
		w.allWork()
		w.restartAll()
		w.allWork()
		w.move(w.members...)
	})
}
