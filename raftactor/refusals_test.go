package raftactor

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

func TestRequestThatIsNotUTF8IsRefused(t *testing.T) {
	w := cluster(t, 82, 3)
	bad := text("set a \xff")
	for _, n := range w.nodes {
		for _, request := range []proto.Message{
			consensus.NewPropose(bad), consensus.NewProposeOnce(2, 1, bad), consensus.NewQuery(bad), consensus.NewStaleQuery(bad),
		} {
			if f := code(t, n.await(request), consensus.ErrInvalid); !strings.Contains(f.GetMessage(), "UTF-8") {
				t.Errorf("%T on node %d: got %q", request, n.id, f.GetMessage())
			}
		}
	}
}

// sizedKV counts each key as a kilobyte.
type sizedKV struct{ *kv }

func (m sizedKV) StateBytes() uint64 { return uint64(len(m.values)) << 10 }

// growingKV also says which command is a delete.
type growingKV struct{ sizedKV }

func (growingKV) Grows(command proto.Message) bool { return !proto.Equal(command, text("set k0 gone")) }

func TestRefusalAtTheBudgetNamesWhatWorks(t *testing.T) {
	for name, row := range map[string]struct {
		machine     func(*kv) consensus.Machine
		want, avoid string
		deletesWork bool
	}{
		"without a Grower": {func(m *kv) consensus.Machine { return sizedKV{m} }, "consensus.Grower", "delete data", false},
		"with a Grower":    {func(m *kv) consensus.Machine { return growingKV{sizedKV{m}} }, "delete data", "consensus.Grower", true},
	} {
		t.Run(name, func(t *testing.T) {
			w := cluster(t, 83, 1, func(c *Config) {
				c.Store.Budget = NewBudget(1, 0, 16<<10, actors.NoMetrics)
				c.Machine = func() consensus.Machine { return row.machine(newKV(nil)) }
			})
			var refusal *consensus.Failed
			for i := 0; refusal == nil && i < 100; i++ {
				refusal, _ = w.leader().propose("set k%d v", i).(*consensus.Failed)
			}
			got := code(t, refusal, consensus.ErrOverBudget).GetMessage()
			if !strings.Contains(got, "StateBytes") || !strings.Contains(got, row.want) || strings.Contains(got, row.avoid) {
				t.Errorf("got %q", got)
			}
			if _, works := w.leader().propose("set k0 gone").(*consensus.Proposed); works != row.deletesWork {
				t.Errorf("a delete works: %t", works)
			}
		})
	}
}
