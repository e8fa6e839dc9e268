//go:build long

package logstore_test

import (
	"bytes"
	"maps"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/internal/messages/wiping"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore/storetest"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
)

var marker = []byte("<erased>")

func TestWipeSurvivesPowerFailureAtEveryPoint(t *testing.T) {
	t.Parallel()
	await.Long(t)
	rng := rand.New(rand.NewPCG(5, 6))
	for lag, size := range []int{0, 50, 3000} { // of the writes between the steps
		opts := crashOptions()
		opts.Synchronous, opts.WriteBackLag = true, lag
		s := tapeBoltWith(t, true, opts)
		for i := range uint64(6) {
			erased := storetest.Entries(1+i, 1, 1, 0)
			erased[0].Data = bytes.Repeat(marker, 400)
			s.write(logstore.GroupWrite{Group: "gone", Entries: erased}, logstore.GroupWrite{Group: "g", Entries: storetest.Entries(1+i, 1, 1, 100)})
		}
		s.write(logstore.GroupWrite{Group: "gone", Remove: true})
		first := s.tape.Len()
		for begin, done := true, false; !done; begin = false {
			if size > 0 {
				s.write(logstore.GroupWrite{Group: "g", Entries: storetest.Entries(s.State("g").LastIndex+1, 1, 1, size)})
			}
			var err error
			if done, err = logstore.WipeStep(s.Store, begin); err != nil {
				t.Fatal(err)
			}
		}
		for name, content := range s.tape.Image(s.tape.Len(), func() bool { return false }) {
			if bytes.Contains(content, marker) {
				t.Errorf("a power failure brings the marker back to %s", name)
			}
		}
		for n := first; n <= s.tape.Len(); n++ {
			for range max(1, *crashImages/500) {
				if err := s.crash(n, func() bool { return rng.IntN(2) == 0 }); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
}

func (s *waitingStore) WipeStep(begin bool, notify func(bool, error)) {
	notify(logstore.WipeStep(s.Store, begin))
}

// wipe does what a node does to remove the data that was deleted up to an index.
func (r *soleReplica) wipe(t *testing.T, index uint64) {
	t.Helper()
	poll := func(name string, request any) {
		for end := r.world.Now() + time.Minute; ; {
			r.probe.Request(actor.NewPID(r.group.Address, name), request)
			r.run(200*time.Millisecond, func() bool { return false })
			progress := r.probe.Take()[0].(*wiping.Progress)
			if progress.Done {
				return
			}
			if r.world.Now() > end {
				t.Fatalf("%s: %s", name, progress.Waits)
			}
		}
	}
	poll(r.group.Id, &wiping.Replica{Index: index})
	poll(actors.NameSnapshots, &wiping.Node{Round: index})
	poll(actors.NameStore, &wiping.Node{Round: index})
}

func TestWipedReplicaLeavesNoMarkerInAnyFile(t *testing.T) {
	for name, onDisk := range map[string]bool{"snapshots": false, "checkpoints": true} {
		t.Run(name, func(t *testing.T) {
			opts := crashOptions()
			opts.Synchronous = true
			h := &replicaHistory{taped: tapeBoltWith(t, true, opts), states: [][]byte{nil}}
			r, err := startReplica(h.dir, h.Store, onDisk)
			if err != nil {
				t.Fatal(err)
			}
			defer r.close()
			r.ask(consensus.NewQuery(&durable.GetInfo{}))
			term := r.ask(&consensus.GetStatus{}).(*consensus.Status).GetTerm()
			var model durable.State
			set := func(key string, state []byte) (index uint64) {
				e := &durable.Entry{Id: model.Last() + 1, Base: model.Last(), Term: term, Keys: []*durable.Key{{Key: key, State: state}}}
				model, _ = model.Apply(term, e)
				h.states = append(h.states, snapshotOf(model))
				return r.ask(consensus.NewPropose(e)).(*consensus.Proposed).GetIndex()
			}
			for range 2 {
				set("customer", bytes.Repeat(marker, 2))
				for _, key := range "abcdefghij" {
					set(string(key), make([]byte, 300))
				}
				index := set("customer", []byte("nobody"))
				if files := logstore.FilesWith(t, h.dir, marker); len(files) < 2 {
					t.Fatalf("before the wipe, the marker is only in %q", files)
				}
				r.wipe(t, index)
				if files := logstore.FilesWith(t, h.dir, marker); len(files) > 0 {
					t.Fatalf("the marker is still in %q", files)
				}
				events := h.tape.Len()
				if r.wipe(t, index); h.tape.Len() != events {
					t.Error("the same wipe has written again")
				}
			}
			image := h.tape.Image(h.tape.Len(), func() bool { return false })
			maps.Copy(image, filesBelow(t, h.dir))
			if err := h.check(image, int(model.Last())); err != nil {
				t.Error(err)
			}
		})
	}
}
