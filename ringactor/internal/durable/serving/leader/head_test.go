package leader

import (
	"testing"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/fixture"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/keystates"
)

// The replica takes the server's state, also if a checkpoint has begun since the entry was proposed.
func TestALeaderHoldsItsRecordsOnce(t *testing.T) {
	for _, follows := range []bool{true, false} {
		p := &pipeline{shared: &shared{replica: &replica.Replica{}}}
		machine := p.replica.NewMachine(nil)
		first := &entry.Entry{Id: 1, Keys: []*keystates.Key{{Key: "a", State: []byte("applied")}}}
		second := &entry.Entry{Id: 2, Base: 1, Keys: []*keystates.Key{{Key: "b", State: []byte("in flight")}}}
		for _, e := range []*entry.Entry{first, second} {
			p.head, _ = p.head.Apply(0, e)
			b := &batch{Batch: &turn.Batch{}}
			b.Entry = e
			p.serving, p.inFlight = true, append(p.inFlight, b)
			p.replica.Offer(e, p.head)
		}
		_, err := machine.Apply(consensus.Entry{Command: first})
		fixture.Must(t, err)
		machine.(stored.Machine).Freeze()
		if follows {
			p.followCheckpoint()
		}
		_, err = machine.Apply(consensus.Entry{Command: second})
		fixture.Must(t, err)
		applied := p.replica.State()
		isShared := func(key string) bool {
			return &keystates.Get(p.head.Tx(), key)[0] == &keystates.Get(applied.Tx(), key)[0]
		}
		if _, changes := applied.Tx().Unwritten(); changes != 1 || applied.Digest() != p.head.Digest() || !isShared("a") || isShared("b") != follows {
			t.Errorf("follows %v: %d changes since the checkpoint began, a is shared: %v, b: %v", follows, changes, isShared("a"), isShared("b"))
		}
	}
}
