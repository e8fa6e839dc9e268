package traces

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
)

func traceNumber(i int) actors.TraceContext {
	return actors.TraceContext(fmt.Sprintf("00-%032x-%016x-01", i, i))
}

// The number of requests that a replica follows is bounded if they come from another node, too.
func TestReceivedEntriesAreBounded(t *testing.T) {
	r := NewRecorder("kv", time.Now, actors.NoTracer)
	m := appendOf(1, 1, 1000)
	var hostile []string
	for i := range 1000 {
		hostile = append(hostile, fmt.Sprintf("%d=%s", i+1, traceNumber(i+1)))
	}
	for _, header := range []string{strings.Join(hostile, ","), "=", ",", "1", "1=", "18446744073709551616=x", strings.Repeat(",", 1<<16), "5000=" + string(traceNumber(1))} {
		e := &actor.MessageEnvelope{}
		e.SetHeader("rivven-traces", header)
		r.Receive(e.Header, &wire.Step{Messages: m})
	}
	if len(r.entries) != Max {
		t.Errorf("%d entries are followed, want %d", len(r.entries), Max)
	}
}

// The leader names an entry to a replica that gets it after the others have applied it, but not for ever.
func TestSlowReplicasLearnOfTraces(t *testing.T) {
	now := time.Unix(0, 0)
	r := NewRecorder("kv", func() time.Time { return now }, actors.NoTracer)
	step := &wire.Step{Messages: appendOf(1, 1, 1)}
	r.follow(tracedEntry{term: 1, index: 1, request: traceNumber(1), since: now})
	for stage := Append; stage <= Apply; stage++ {
		r.Reached(stage, 1, 1)
	}
	slow := NewRecorder("kv", func() time.Time { return now }, actors.NoTracer)
	slow.Receive(r.Envelope(step).Header, step)
	if len(slow.entries) != 1 {
		t.Errorf("a slow replica follows %d entries, want 1", len(slow.entries))
	}
	now = now.Add(keepCompleted + 1)
	r.Reached(Append, 2, 1)
	if len(r.entries) != 0 {
		t.Errorf("%d entries are kept, want none", len(r.entries))
	}
}

// Requests without a trace pay nothing: no allocation, and no call of the tracer or the clock.
func TestNoTraceCostsNothing(t *testing.T) {
	r := NewRecorder("kv", nil, nil)
	step := &wire.Step{Messages: appendOf(1, 1, 10)}
	allocations := testing.AllocsPerRun(100, func() {
		r.Propose("", 1)
		r.Appended(step.Messages[0].Entries)
		r.Receive(nil, step)
		r.Reached(Append, 10, 1)
	})
	if allocations != 0 {
		t.Errorf("%v allocations, want none", allocations)
	}
}

// BenchmarkTraces measures what the way of one entry through a replica costs more with tracing, if its request has no trace and if it has one.
func BenchmarkTraces(b *testing.B) {
	trace := map[string]actors.TraceContext{"off": "", "on": traceNumber(1)}
	command := &anypb.Any{TypeUrl: "type.googleapis.com/google.protobuf.StringValue", Value: []byte("\n\x07set k v")}
	steps := make([]*wire.Step, 1024)
	for i := range uint64(len(steps)) {
		steps[i] = &wire.Step{Messages: appendOf(1, i+1, 1)}
		steps[i].Messages[0].Entries[0].Data = wire.AppendEntry(nil, 0, i+1, nil, command)
	}
	for _, name := range []string{"off", "on"} {
		b.Run(name, func(b *testing.B) {
			r := NewRecorder("kv", time.Now, actors.NoTracer)
			b.ReportAllocs()
			for i := range b.N {
				step, index := steps[i%len(steps)], uint64(i%len(steps))+1
				r.Propose(trace[name], index)
				r.Appended(step.Messages[0].Entries)
				r.Envelope(step)
				r.Reached(Append, index, 1)
				r.Reached(Commit, index, 1)
				r.Reached(Apply, index, 1)
			}
		})
	}
}

func appendOf(term, first uint64, entries int) []*raftpb.Message {
	m := &raftpb.Message{Type: raftpb.MsgApp.Enum(), Term: new(term)}
	for i := range uint64(entries) {
		m.Entries = append(m.Entries, &raftpb.Entry{Term: new(term), Index: new(first + i)})
	}
	return []*raftpb.Message{m}
}
