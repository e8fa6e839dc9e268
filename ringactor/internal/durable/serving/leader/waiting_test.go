package leader

import (
	"testing"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
)

// coldTree has no records, and takes the disk to find that out.
type coldTree struct {
	stored.Tree
	read func(key string)
}

func (coldTree) Warm(string) bool { return false }

func (t coldTree) Get(key string) (value []byte, ok bool, err error) {
	t.read(key[1:]) // without the id of its table
	return nil, false, nil
}

// Routers send their requests to a new leader at once, before it serves.
func TestRequestsThatWaitForANewLeaderAreFetchedToo(t *testing.T) {
	s := newSolo(t, options{Handler: add})
	s.expect("stored", "", 1, 1)
	fetched := map[string]bool{} // whether the first read of a key was made while it was parked
	machine := s.machine.(stored.Machine)
	machine.Freeze()
	machine.Rebase(stored.NewVersion(coldTree{read: func(key string) {
		if _, again := fetched[key]; !again {
			k := s.actor.waiting.byKey[key]
			fetched[key] = k != nil && k.parked
		}
	}}, nil))

	for _, node := range []uint64{2, 1} {
		s.system.Root.Send(s.server, &consensus.LeaderChanged{Term: 1, Leader: &consensus.Peer{NodeId: node}})
	}
	s.position = 0
	s.run(s.request("a", "", wrapperspb.Int64(1)), s.request("b", "", wrapperspb.Int64(1)), s.request("a", "", wrapperspb.Int64(1)))
	if !fetched["a"] || !fetched["b"] {
		t.Errorf("fetched: %v", fetched)
	}
}
