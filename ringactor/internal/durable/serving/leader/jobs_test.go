package leader

import (
	"fmt"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/fixture"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/harness"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/keystates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
)

// chores is a table that only this test knows. It lists the chores that are done.
var chores = store.Declare(store.Spec[*keystates.Key]{ID: 250, Key: (*keystates.Key).GetKey, Split: store.Both})

const choreCount = 20

// doChores is a job that does one chore every 100 ms.
type doChores struct{ steps int }

func (doChores) Due(s *turn.Survey) time.Duration {
	if chores.Len(s.Tx) == choreCount {
		return turn.Never
	}
	return 0
}

func (at doChores) Step(b *turn.Batch, _ *turn.Request) (turn.Progress, turn.Rest) {
	if n := chores.Len(b.Tx()); n < choreCount {
		chores.Put(b.Tx(), &keystates.Key{Key: fmt.Sprint(n)})
	}
	return doChores{at.steps + 1}, turn.Rest{Pause: 100 * ms}
}

func TestNewJob(t *testing.T) {
	withJob := options{Handler: add, Jobs: []turn.Job{{Needs: turn.NeedsKeys, Start: doChores{}}}}

	t.Run("in the harness", func(t *testing.T) {
		p, done := withJob.partition(), 0
		p.Handler = func(t *turn.Turn, state []byte, _ proto.Message) ([]byte, proto.Message, error) {
			done = chores.Len(turn.TxOf(t))
			return state, nil, nil
		}
		l := harness.NewLocal(time.UnixMilli(1000), []turn.Partition{p})
		for _, want := range []int{11, choreCount, choreCount} {
			fixture.Must(t, l.Advance(t.Context(), time.Second))
			l.Request(testGroup.Kind, "k", consensus.Pack(wrapperspb.Int64(0)), nil)
			if done != want {
				t.Errorf("%d chores are done at %v, want %d", done, l.Now().UTC(), want)
			}
		}
	})

	t.Run("through a failover", func(t *testing.T) {
		c := newClusterWith(t, 1, withJob)
		c.calm = true
		first, second := c.nodes[0], c.nodes[1]
		c.elect(first)
		c.RunFor(time.Second)
		if done := chores.Len(second.replica.State().Tx()); done == 0 || done == choreCount {
			t.Fatalf("the first leader has done %d chores", done)
		}
		first.Kill()
		c.elect(second)
		c.RunFor(3 * time.Second)
		for _, n := range c.nodes[1:] {
			if done := chores.Len(n.replica.State().Tx()); done != choreCount || c.Failure() != nil {
				t.Errorf("node %d has %d chores: %v", n.id, done, c.Failure())
			}
		}
	})

	t.Run("from its start in each term", func(t *testing.T) {
		s := newSolo(t, withJob)
		for term := range uint64(2) {
			s.RunFor(250 * ms)
			if at := turn.ProgressOf[doChores](&s.actor.p.Jobs); at.steps != 3 {
				t.Errorf("it has taken %d steps in term %d, want 3", at.steps, term+1)
			}
			s.system.Root.Send(s.server, &consensus.LeaderChanged{Term: 1})
			s.system.Root.Send(s.server, &consensus.LeaderChanged{Term: 1, Leader: &consensus.Peer{NodeId: 1}})
		}
	})
}
