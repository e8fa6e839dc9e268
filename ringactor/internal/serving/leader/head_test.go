package leader

import (
	"bytes"
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/replication/fixture"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/replication/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/sorts/keystates"
)

func TestALeaderHoldsItsRecordsOnce(t *testing.T) {
	var evaluated replica.State
	keystates.Set(evaluated.Tx(), &keystates.Key{Key: "a", State: []byte("applied")})
	p := &pipeline{shared: &shared{replica: &replica.Replica{}}}
	fixture.Must(t, p.replica.NewMachine(nil).Restore(bytes.NewReader(fixture.SnapshotBytes(t, evaluated))))
	e := &entry.Entry{Id: 1, Keys: []*keystates.Key{{Key: "b", State: []byte("in flight")}}}
	p.inFlight = []*batch{{Batch: &turn.Batch{Entry: e}}}
	p.head, _ = evaluated.Apply(0, e)
	want := p.head.Digest()
	for range shareAfter {
		p.shareState()
	}
	if p.head.Digest() != want || &keystates.Get(p.head.Tx(), "a")[0] != &keystates.Get(p.replica.State().Tx(), "a")[0] {
		t.Error("the head has changed, or has its own copy of an applied record")
	}
}
