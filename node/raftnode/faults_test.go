package raftnode

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/testkit/disk"
)

func TestReplacedVoterReturns(t *testing.T) {
	simulate(t, Config{}, func(w *world) {
		w.join()
		away := w.members[2]
		for _, absence := range []time.Duration{75 * time.Second, await.Scale(time.Second, 11*time.Minute)} {
			away.crash()
			w.RunFor(absence)
			away.start()
			away.works()
			away.sees("[1 2 4] [3]")
		}
	})
}

// move restarts nodes together, at new addresses.
func (w *world) move(hosts ...*host) {
	w.t.Helper()
	for _, h := range hosts {
		h.crash()
		h.newAddress()
	}
	for _, h := range hosts {
		h.start()
	}
	w.allWork()
}

func (w *world) restartAll() {
	for _, h := range w.members {
		h.crash()
		h.start()
	}
}

func TestAllAddressesChange(t *testing.T) {
	simulate(t, Config{}, func(w *world) {
		w.join()
		for _, h := range w.members {
			w.move(h)
		}
		w.move(w.members...)
		w.peers = w.members[3:] // a learner is enough to meet at
		w.move(w.members...)

		w.RunFor(15 * time.Second)
		w.peers = nil // they remember where the others were
		w.restartAll()
	})
}

// replace follows the manual.
func (w *world) replace(old *host) {
	w.t.Helper()
	h := w.add()
	h.start()
	w.must(h.change((*Node).Promote, h.ID()))
	h.remove(old)
	w.peers = w.members
}

func TestNodeReturnsAfterAllItKnewWereReplaced(t *testing.T) {
	simulate(t, Config{}, func(w *world) {
		initial := slices.Clone(w.members)
		away := w.join()
		away.crash()
		for _, old := range initial {
			w.replace(old)
			old.crash()
		}
		away.newAddress()
		away.start()
		away.sees("[5 6 7] [4]")
	})
}

// staysOut checks that a removed node says so, and that no member lists it or takes its commands.
func (h *host) staysOut() {
	w := h.w
	w.t.Helper()
	w.RunFor(25 * time.Second)
	err, status := h.call(h.count), h.report()
	if !strings.Contains(fmt.Sprint(err), "was removed") || !strings.Contains(fmt.Sprint(status.GetProblems()), "was removed") || status.GetLeader() != nil {
		w.t.Fatalf("removed node %d: got %v and %v", h.ID(), err, status)
	}
	for _, m := range w.members {
		w.want(m.change((*Node).Promote, h.ID()), consensus.ErrInvalid)
		if h.tell(m, consensus.NewPropose(wrapperspb.Int64(1))) == nil {
			w.t.Fatalf("node %d takes a command from removed node %d", m.ID(), h.ID())
		}
	}
}

func TestRemovedNodeStaysOut(t *testing.T) {
	simulate(t, Config{}, func(w *world) {
		running, stopped, other := w.members[0], w.members[1], w.join()
		w.must(other.change((*Node).TransferLeadership, running.ID()))
		running.remove(running)
		running.staysOut()

		stopped.crash()
		other.works()
		other.remove(stopped)
		stopped.start()
		stopped.staysOut()

		// It comes back with an empty directory, or if the app adds it.
		running.crash()
		running.disk.Format()
		running.start()
		running.works()
		other.sees("[1 3 4] []")
		w.RunFor(time.Second)
		w.must(other.tell(other, &consensus.ChangeMembership{Changes: []*consensus.Change{{Kind: consensus.ChangeAddLearner, Peer: stopped.report().GetSelf()}}}))
		stopped.works()
	})
}

// oldCopy returns a copy of the node's disk that lacks a later start and an acknowledged command. The node is down afterwards.
func (h *host) oldCopy() *disk.Copy {
	h.crash()
	old := h.disk.Copy()
	h.start()
	h.w.allWork()
	h.w.RunFor(time.Second)
	h.crash()
	return old
}

// refusesItsDisk starts the node, and checks that it stops with the reason before it has served.
func (h *host) refusesItsDisk() {
	w := h.w
	w.t.Helper()
	h.start()
	w.RunUntil(func() bool { return h.node.Stopped() || h.isReady() }, patience)
	w.require("an old disk is refused", h.node.Stopped() && strings.Contains(fmt.Sprint(h.Err()), "old copy"),
		"node %d: ready %t, error %v", h.ID(), h.isReady(), h.Err())
	h.crash()
}

// A data directory is replaced with an earlier copy, which lacks commands that the node has acknowledged.
func TestOldDiskIsRefused(t *testing.T) {
	simulate(t, Config{}, func(w *world) {
		for _, h := range append(slices.Clone(w.members), w.join()) { // each voter, and a learner
			h.disk.PutBack(h.oldCopy())
			others := slices.DeleteFunc(slices.Clone(w.members), func(m *host) bool { return m == h })
			for _, m := range others { // they must remember on their disks which start of the node they have seen
				m.crash()
				m.start()
			}
			others[0].works()
			h.refusesItsDisk()

			w.net.Isolate(h.machine.ID()) // the node remembers the refusal
			h.refusesItsDisk()
			w.net.ClearFaults()

			h.disk.Format() // as the error advises
			h.known = memoryFile{}
			h.start()
			h.works()
			w.RunFor(75 * time.Second) // until the group has three running voters again
		}
	})
}

// With the only other node that is up, the old disk would form a majority that has lost an acknowledged command.
func TestOldDiskFormsNoMajority(t *testing.T) {
	simulate(t, Config{}, func(w *world) {
		h, complete, behind := w.members[0], w.members[1], w.members[2]
		old := h.oldCopy()
		h.start()
		w.allWork()
		behind.crash()
		h.works()
		h.crash()
		complete.crash()

		h.disk.PutBack(old)
		behind.start()
		h.refusesItsDisk()

		complete.start()
		h.disk.Format()
		h.known = memoryFile{}
		h.start()
	})
}

// No peer can tell a copy of a running node from that node after a crash. The leader notices what the log lacks.
func TestOldDiskOfARunningNodeHalts(t *testing.T) {
	simulate(t, Config{}, func(w *world) {
		leader, h := w.members[0], w.members[1]
		w.must(leader.change((*Node).TransferLeadership, leader.ID()))
		h.works()
		old := h.disk.Copy()
		for range 5 {
			h.works()
		}
		w.RunFor(time.Second)
		h.crash()
		h.disk.PutBack(old)
		h.start()
		w.RunFor(10 * time.Second)
		leader.works()
		status, err := consensus.Reply[*consensus.Status](live.AskWithin(w.t.Context(), h.machine.System(), h.Group(), &consensus.GetStatus{}, time.Second))
		w.require("an old disk is refused", status.GetHalted() != "", "node %d goes on: %v, %v", h.ID(), status, err)

		h.crash()
		h.disk.Format()
		h.known = memoryFile{}
		h.start()
	})
}

// TestRaftAlone takes a group through all these faults in a random order. Two of three seeds write meanwhile.
func TestRaftAlone(t *testing.T) {
	throughAllFaults(t, Config{})
}

func TestRaftWithMembership(t *testing.T) {
	throughAllFaults(t, withMembership())
}

func throughAllFaults(t *testing.T, cfg Config) {
	await.Medium(t)
	simulate(t, cfg, func(w *world) {
		random := w.SeededRand("faults")
		pick := func() *host { return w.members[random.IntN(len(w.members))] }
		w.join()
		var write func()
		write = func() {
			if h := pick(); h.isReady() {
				h.machine.Go("write", func(ctx context.Context) { _ = h.count(ctx) })
			}
			w.After(300*time.Millisecond, write)
		}
		if w.Seed()%3 != 0 {
			write()
		}
		absence := func() time.Duration { return time.Duration(55+random.IntN(30)) * time.Second }
		faults := []func(){
			func() {
				h := pick()
				h.crash()
				w.RunFor(absence())
				if random.IntN(2) == 0 {
					h.newAddress()
				}
				h.start()
			},
			func() {
				w.net.Isolate(pick().machine.ID())
				w.RunFor(absence())
				w.net.ClearFaults()
			},
			func() {
				for _, i := range random.Perm(len(w.members)) {
					w.move(w.members[i])
				}
			},
			func() { w.move(w.members...) },
			w.restartAll,
			func() {
				for _, old := range slices.Clone(w.members) {
					if random.IntN(2) == 0 {
						old.crash()
						w.replace(old)
					} else {
						w.replace(old)
						old.crash()
					}
				}
			},
			func() {
				w.join()
				old := pick()
				pick().remove(old)
				w.peers = w.members
				if random.IntN(2) == 0 {
					old.crash()
					old.start()
				}
				old.staysOut()
			},
		}
		for _, i := range random.Perm(len(faults)) {
			w.t.Logf("at %v: fault %d", w.Now(), i)
			faults[i]()
			w.allWork()
			if cfg.Membership != nil {
				w.ringOf(w.members...)
			}
		}
	})
}
