package world

import (
	"fmt"
	"hash/fnv"
	"reflect"
	"slices"
	"strings"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/cespare/xxhash/v2"

	"github.com/hupe1980/rivven-cluster/actors"
)

// trace folds everything that happens into one hash: every turn, every frame with its bytes, every fault. It formats text only on
// demand, and keeps the last records for a failure.
type trace struct {
	digest *xxhash.Digest
	buf    []byte
	types  map[reflect.Type]uint64
	steps  uint64
	last   []record // a ring
	at     int
	print  func(string)
	marks  *[]Mark
}

// Mark is the hash of a trace after one step, and the actor whose step it was. Two runs of one seed have the same marks.
type Mark struct {
	Hash  uint64
	Node  int
	Actor string
}

// record is what a line of text is made of.
type record struct {
	step  uint64
	now   int64
	node  int
	actor string
	what  any
}

const lastRecords = 1024

func newTrace(c Config) *trace {
	return &trace{digest: xxhash.New(), types: make(map[reflect.Type]uint64), last: make([]record, 0, lastRecords), print: c.Print, marks: c.Marks}
}

func (t *trace) typeHash(typ reflect.Type) uint64 {
	h, ok := t.types[typ]
	if !ok {
		f := fnv.New64a()
		_, _ = f.Write([]byte(typ.String()))
		h = f.Sum64()
		t.types[typ] = h
	}
	return h
}

func (t *trace) keep(r record) {
	if t.marks != nil {
		*t.marks = append(*t.marks, Mark{t.sum(), r.node, r.actor})
	}
	if t.print != nil {
		t.print(r.String())
	}
	if len(t.last) < lastRecords {
		t.last = append(t.last, r)
		return
	}
	t.last[t.at] = r
	t.at = (t.at + 1) % lastRecords
}

// Last returns the last n lines of the trace, oldest first, of those nodes; of all where none are named.
func (w *World) Last(n int, nodes ...int) []string {
	t := w.trace
	var out []string
	for i := range t.last {
		r := t.last[(t.at+len(t.last)-1-i)%len(t.last)]
		if len(out) == n {
			break
		}
		if len(nodes) == 0 || slices.Contains(nodes, r.node) {
			out = append(out, r.String())
		}
	}
	slices.Reverse(out)
	return out
}

func (t *trace) number(v uint64) {
	t.buf = append(t.buf, byte(v), byte(v>>8), byte(v>>16), byte(v>>24), byte(v>>32), byte(v>>40), byte(v>>48), byte(v>>56))
}

// foldBytes is how much is gathered for the hash. It costs less in large pieces.
const foldBytes = 4 << 10

func (t *trace) fold() {
	if len(t.buf) >= foldBytes {
		_, _ = t.digest.Write(t.buf)
		t.buf = t.buf[:0]
	}
}

func (t *trace) sum() uint64 {
	_, _ = t.digest.Write(t.buf)
	t.buf = t.buf[:0]
	return t.digest.Sum64()
}

func (w *World) traceTurn(m *mailbox, message any) {
	t := w.trace
	t.steps++
	content := actor.UnwrapEnvelopeMessage(message)
	t.number(uint64(w.now))
	t.number(uint64(m.host.id))
	t.buf = append(t.buf, m.id...)
	if typ := reflect.TypeOf(content); typ != m.lastType {
		m.lastType, m.lastTypeHash = typ, t.typeHash(typ)
	}
	t.number(m.lastTypeHash)
	t.fold()
	t.keep(record{step: t.steps, now: int64(w.now), node: m.host.id, actor: m.id, what: content})
}

// traceTask adds to the trace that a task starts or goes on.
func (w *World) traceTask(task *task, what any) {
	t := w.trace
	t.number(uint64(w.now))
	t.number(task.number)
	t.fold()
	t.keep(record{step: t.steps, now: int64(w.now), node: task.env.host.id, actor: "task " + task.name, what: what})
}

// TraceFrame adds a frame that arrives to the hash.
func (w *World) TraceFrame(conn uint64, class actors.Class, frame []byte) {
	t := w.trace
	t.number(uint64(w.now))
	t.number(conn)
	t.number(uint64(class))
	t.buf = append(t.buf, frame...)
	t.fold()
}

func (w *World) traceEvent(e Event) {
	t := w.trace
	t.number(uint64(w.now))
	t.buf = append(t.buf, e.String()...)
	t.fold()
	t.keep(record{step: t.steps, now: int64(w.now), node: e.Node, actor: "fault", what: e})
}

// Hash is over everything that happened so far.
func (w *World) Hash() uint64 { return w.trace.sum() }

// Steps is the number of turns so far.
func (w *World) Steps() uint64 { return w.trace.steps }

func (r record) String() string {
	if e, ok := r.what.(Event); ok {
		return fmt.Sprintf("t=%.6fs #%d n%d %s", float64(r.now)/1e9, r.step, r.node, e)
	}
	if in, ok := r.what.(*actors.Inbound); ok {
		return fmt.Sprintf("t=%.6fs #%d n%d %s recv n%d %s", float64(r.now)/1e9, r.step, r.node, r.actor, in.Peer.NodeID, Describe(in.Message))
	}
	return fmt.Sprintf("t=%.6fs #%d n%d %s %s", float64(r.now)/1e9, r.step, r.node, r.actor, Describe(r.what))
}

// Describe returns a message's type and, where it has a String method, its content, shortened.
func Describe(v any) string {
	if v == nil {
		return "nil"
	}
	name := strings.TrimPrefix(reflect.TypeOf(v).String(), "*")
	if s, ok := v.(fmt.Stringer); ok {
		text := s.String()
		if len(text) > 160 {
			text = text[:160] + "…"
		}
		return name + "{" + text + "}"
	}
	return name
}
