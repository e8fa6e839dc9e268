package raftactor

import (
	"strings"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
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

func TestFollowerWarnsOfFieldsThatItDoesNotKnow(t *testing.T) {
	core, logs := observer.New(zap.ErrorLevel)
	w := newWorld(t, 84)
	w.log = zap.New(core)
	peers := peersOf([]*node{w.newNode(), w.newNode(), w.newNode()})
	for _, n := range w.nodes {
		n.start(peers)
	}
	leader, old := w.leader(), w.followers()[0]
	w.filter = func(_, to int, m proto.Message) bool { return to != old.id }
	leader.set("a", "1")

	// The leader would refuse the field too, so the test adds it to the entries that the old replica is sent.
	newer := text("set a 1")
	newer.ProtoReflect().SetUnknown(protowire.AppendVarint(protowire.AppendTag(nil, 100, protowire.VarintType), 1))
	leader.set("a", "1")
	w.filter = func(from, to int, m proto.Message) bool {
		step, ok := proto.Clone(m).(*wire.Step)
		if !ok || to != old.id {
			return true
		}
		for _, message := range step.GetMessages() {
			for _, e := range message.GetEntries() {
				if entry, err := wire.DecodeEntry(e.GetData()); err == nil && entry.HasCommand {
					e.Data = wire.AppendEntry(nil, entry.Origin, entry.Number, nil, consensus.Pack(newer))
				}
			}
		}
		w.After(netLatency, func() { old.arrive(w.nodes[from-1], actors.Default, old.group.Id, step, nil) })
		return false
	}
	w.agree(w.nodes...)
	if warnings := logs.FilterMessageSnippet("fields that this program doesn't know").Len(); warnings != 1 {
		t.Errorf("got %d warnings, want one", warnings)
	}
}
