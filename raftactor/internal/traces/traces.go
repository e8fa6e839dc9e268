package traces

import (
	"slices"
	"strconv"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
)

// Max is how many entries of traced requests a replica follows at a time. Further ones have no spans here.
const Max = actors.TracesMax

// Stage is how far an entry has come on this replica. Each stage has a span.
type Stage uint8

// The stages, in their order.
const (
	Append    Stage = iota // from its arrival until it is durable here
	Commit                 // until this replica knows that it is committed, and gives it to the state machine
	Apply                  // until the state machine has applied it
	completed              // it is kept for messages to slower replicas
)

// keepCompleted is how long the leader still names a completed entry to replicas that get it late.
const keepCompleted = 5 * time.Second

var names = [...]string{Append: "raft append", Commit: "raft commit", Apply: "raft apply"}

// Recorder records the spans of traced requests on a replica. The leader tells the followers which entries belong to them.
type Recorder struct {
	group    string
	now      func() time.Time
	tracer   actors.Tracer
	instance uint64           // of the replica
	proposed []tracedProposal // in the order of their numbers
	entries  []tracedEntry    // by index
}

// tracedProposal is a proposal whose entry has no index yet, because RawNode doesn't say which it gets.
type tracedProposal struct {
	number  uint64
	request actors.TraceContext
	since   time.Time
}

type tracedEntry struct {
	term, index uint64
	request     actors.TraceContext
	stage       Stage
	since       time.Time
}

// NewRecorder returns the recorder of a replica of a group.
func NewRecorder(group string, now func() time.Time, tracer actors.Tracer) *Recorder {
	return &Recorder{group: group, now: now, tracer: tracer}
}

// Reset forgets everything when the replica starts again, as another instance.
func (t *Recorder) Reset(instance uint64) { t.instance, t.proposed, t.entries = instance, nil, nil }

// Propose begins to record a proposal of this replica, which leads the group.
func (t *Recorder) Propose(request actors.TraceContext, number uint64) {
	if request.Span() != "" && len(t.proposed) < Max {
		t.proposed = append(t.proposed, tracedProposal{number, request.Span(), t.now()})
	}
}

// Appended finds the entries of traced proposals among those that RawNode has appended.
func (t *Recorder) Appended(entries []*raftpb.Entry) {
	for _, e := range entries {
		if len(t.proposed) == 0 {
			return
		}
		decoded, err := wire.DecodeEntry(e.GetData())
		if err != nil || e.GetType() != raftpb.EntryNormal || decoded.Origin != t.instance {
			continue
		}
		for len(t.proposed) > 0 && t.proposed[0].number <= decoded.Number {
			if p := t.proposed[0]; p.number == decoded.Number {
				t.follow(tracedEntry{term: e.GetTerm(), index: e.GetIndex(), request: p.request, since: p.since})
			}
			t.proposed = t.proposed[1:]
		}
	}
}

// follow begins to record an entry. A new term ends the recording, because the entry may have been replaced.
func (t *Recorder) follow(e tracedEntry) {
	if len(t.entries) == Max && t.entries[0].stage == completed {
		t.entries = slices.Delete(t.entries, 0, 1)
	}
	n := len(t.entries)
	if n < Max && (n == 0 || t.entries[n-1].term != e.term || t.entries[n-1].index < e.index) {
		t.entries = append(t.entries, e)
	}
}

// Reached records the spans of the entries up to index that have completed a stage. term is the current one.
func (t *Recorder) Reached(stage Stage, index, term uint64) {
	if len(t.entries) == 0 {
		return
	}
	now := t.now()
	t.entries = slices.DeleteFunc(t.entries, func(e tracedEntry) bool {
		return e.term < term || e.stage == completed && now.Sub(e.since) > keepCompleted
	})
	for i := range t.entries {
		switch e := &t.entries[i]; {
		case e.index > index || e.stage > stage:
		case e.stage < stage:
			e.stage, e.since = completed, now // a snapshot replaced the entry
		default:
			t.tracer.Record(e.request, names[stage], e.since, now, "rivven.group", t.group, "rivven.index", strconv.FormatUint(e.index, 10))
			e.stage, e.since = stage+1, now
		}
	}
}

// Envelope returns the envelope of a message to another replica, whose headers name the traced entries in it.
func (t *Recorder) Envelope(step *wire.Step) *actor.MessageEnvelope {
	if len(t.entries) == 0 {
		return &actor.MessageEnvelope{Message: step}
	}
	var traced actors.Traces
	for _, e := range t.entries {
		for _, m := range step.Messages {
			if contains(m, e.index) {
				traced.Add(e.index, e.request)
				break
			}
		}
	}
	return traced.Envelope(step)
}

func contains(m *raftpb.Message, index uint64) bool {
	n := len(m.GetEntries())
	return n > 0 && m.GetEntries()[0].GetIndex() <= index && index <= m.GetEntries()[n-1].GetIndex()
}

// Receive begins to record the traced entries of a leader's message.
func (t *Recorder) Receive(header actor.ReadonlyMessageHeader, step *wire.Step) {
	for index, trace := range actors.TracesOf(header) {
		for _, m := range step.GetMessages() {
			if contains(m, index) {
				t.follow(tracedEntry{term: m.GetTerm(), index: index, request: trace, since: t.now()})
				break
			}
		}
	}
}
