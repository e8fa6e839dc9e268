package applier

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/disk/prefetch"
	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
	"github.com/hupe1980/rivven-cluster/testkit/world"
)

const (
	readTime    = 5 * time.Millisecond
	ownInstance = 7
)

// coldMachine has commands that list the keys which they read.
type coldMachine struct {
	warm      map[string]bool
	waited    int // reads of Apply that were not fetched
	fetched   int
	used      int
	mostAhead int
	applied   []string
}

func keysOf(command proto.Message) []string {
	return strings.Fields(command.(*wrapperspb.StringValue).GetValue())
}

func (m *coldMachine) ColdReads(command proto.Message) (reads []prefetch.Read) {
	for _, key := range keysOf(command) {
		reads = append(reads, func() {
			if key == "damaged" {
				panic(&stored.Fault{Err: errors.New("damaged")})
			}
			m.warm[key], m.fetched = true, m.fetched+1
			m.mostAhead = max(m.mostAhead, m.fetched-m.used)
		})
	}
	return reads
}

func (m *coldMachine) Apply(e consensus.Entry) (proto.Message, error) {
	for _, key := range keysOf(e.Command) {
		if key == "damaged" {
			return nil, consensus.ErrHalt
		}
		if m.used++; !m.warm[key] {
			m.waited++
		}
		m.applied = append(m.applied, key)
	}
	return nil, nil
}

func (m *coldMachine) Query(proto.Message) (proto.Message, error) {
	return wrapperspb.Int64(int64(m.used)), nil
}
func (*coldMachine) Snapshot() (io.WriterTo, error) { return strings.NewReader(""), nil }
func (*coldMachine) Restore(io.Reader) error        { return nil }

// outcome is what the parent of an applier has received.
type outcome struct {
	machine   *coldMachine
	indexes   []uint64
	responses []uint64 // the index of the last result that came with each
	queried   []int    // the number of results before each answer to a query
	stopped   bool
	took      time.Duration
}

// runApplier sends messages to an applier whose children take readTime.
func runApplier(messages ...any) *outcome {
	w := world.New(world.Config{Seed: 1, TurnTime: func(_ *world.Host, id string) time.Duration {
		if strings.Contains(id, "/apply/") {
			return readTime
		}
		return 0
	}})
	o := &outcome{machine: &coldMachine{warm: map[string]bool{}}}
	w.NewHost("n1:1").Boot().Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		switch m := ctx.Message().(type) {
		case *actor.Started:
			a := &applier{instance: ownInstance, machine: o.machine, sessions: newSessions(), used: usedFields{}, evicted: actors.NoMetrics.Counter("", "")}
			a.checkpoints.base, a.ahead.pool.Width = &stored.Version{}, fetchWidth
			pid, _ := ctx.SpawnNamed(actor.PropsFromProducer(func() actor.Actor { return a }), "apply")
			for _, message := range messages {
				ctx.Send(pid, message)
			}
		case *Applied:
			for _, r := range m.Results {
				o.indexes, o.took = append(o.indexes, r.Entry.GetIndex()), w.Now()
			}
			if len(m.Responses) > 0 {
				o.responses = append(o.responses, o.indexes[len(o.indexes)-1])
			}
		case *QueriesAnswered:
			o.queried = append(o.queried, len(o.indexes))
		case *Stopped:
			o.stopped = true
		}
	}))
	w.RunFor(time.Minute)
	return o
}

// batchOf returns a batch of commands from an index on.
func batchOf(origin uint64, first int, commands ...string) *Batch {
	b := &Batch{Instance: ownInstance, Responses: []*raftpb.Message{{}}}
	for i, command := range commands {
		data := wire.AppendEntry(nil, origin, 1, nil, consensus.Pack(wrapperspb.String(command)))
		b.Entries = append(b.Entries, &raftpb.Entry{Index: new(uint64(first + i)), Term: new(uint64(1)), Data: data})
	}
	return b
}

func TestFollowerFetchesAcrossBatchesInParallelAndWithinBounds(t *testing.T) {
	const batches, entries = 100, 5
	for _, keys := range []int{1, 20} { // each fills another bound first
		var messages []any
		var want []string
		for b := range batches {
			commands := make([]string, entries)
			for i := range entries * keys {
				want = append(want, fmt.Sprint(len(want)))
				commands[i/keys] += " " + want[len(want)-1]
			}
			messages = append(messages, batchOf(ownInstance+1, 1+b*entries, commands...), &AnswerQueries{})
		}
		o := runApplier(messages...)
		if !slices.Equal(o.machine.applied, want) || o.machine.waited > 0 {
			t.Fatalf("%d of %d keys were applied, and %d of them were not fetched", len(o.machine.applied), len(want), o.machine.waited)
		}
		if rounds := (len(want) + fetchWidth - 1) / fetchWidth; o.took != time.Duration(rounds)*readTime {
			t.Errorf("%d reads took %v, want %d rounds", len(want), o.took, rounds)
		}
		if most := min(aheadEntries*keys, aheadReads+keys); o.machine.mostAhead > most {
			t.Errorf("%d records were fetched ahead, want at most %d", o.machine.mostAhead, most)
		}
		for b := range batches {
			if end := (b + 1) * entries; o.responses[b] != uint64(end) || o.queried[b] != end {
				t.Fatalf("batch %d ends at %d; its responses came after %d, and the next query after %d", b, end, o.responses[b], o.queried[b])
			}
		}
	}
}

func TestLeaderFetchesNothingForItsOwnEntries(t *testing.T) {
	if o := runApplier(batchOf(ownInstance, 1, "a", "b")); o.machine.fetched > 0 || len(o.indexes) != 2 {
		t.Errorf("%d reads were made for the entries %v", o.machine.fetched, o.indexes)
	}
}

func TestFailedFetchStopsTheApplierAtItsOwnEntry(t *testing.T) {
	o := runApplier(batchOf(ownInstance+1, 1, "a", "damaged", "b"), batchOf(ownInstance+1, 4, "c"), &AnswerQueries{})
	if !o.stopped || !slices.Equal(o.indexes, []uint64{1}) || len(o.responses) > 0 || len(o.queried) != 1 {
		t.Errorf("%+v", o)
	}
}
