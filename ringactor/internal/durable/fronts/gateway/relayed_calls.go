package gateway

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/web/relay"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/transactions"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/footprint"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/plain"
)

// relayedStep is a message from a client of ringactor.Via that has passed the permission check.
type relayedStep struct {
	relay.Step
	kind    Kind
	exposed message
	decoded proto.Message
}

func packed(m relay.Message) *anypb.Any {
	return protocol.Written(plain.Writer(m.Writer), protoreflect.FullName(m.Type), m.Value)
}

func relayed(m *anypb.Any) relay.Message {
	return relay.Message{Type: string(m.MessageName()), Value: m.GetValue(), Writer: string(protocol.WriterOf(m))}
}

// repacked encodes a message that this node has just decoded, and so ignores the error.
func repacked(m proto.Message) *anypb.Any {
	encoded, _ := protocol.Pack(m)
	return encoded
}

func (h *handler) relayCall(r *http.Request, call *relay.Call) (none relay.Answer, f *failure) {
	if len(call.Steps) == 0 || len(call.Steps) > 1 && !call.IsTransaction {
		return none, failf(codeInvalid, "the call has %d steps: want one, or a transaction", len(call.Steps))
	}
	steps, size := make([]relayedStep, len(call.Steps)), 0
	for i, sent := range call.Steps {
		if steps[i], f = h.admitRelayed(r, sent); f != nil {
			return none, f
		}
		size += steps[i].footprint()
	}
	reserved, f := h.reserve(size)
	if f != nil {
		return none, f
	}
	defer h.limits.decodedBytes.release(reserved)
	for i, s := range steps {
		var err error
		if steps[i].decoded, err = s.decode(); err != nil {
			return none, failf(codeInvalid, "the message is no %s of this node's program: %.300s", s.Type, causeOf(err))
		}
	}
	var answer *anypb.Any
	if call.IsTransaction {
		answer, f = relayTransaction(r.Context(), call, steps)
	} else {
		answer, f = steps[0].request(r.Context(), call)
	}
	if f != nil && f.Code == codeReusedID {
		f.Reply, _ = json.Marshal(relayed(answer)) // it has only strings and bytes
	}
	return relay.Answer{Message: relayed(answer)}, f
}

func (h *handler) admitRelayed(r *http.Request, sent relay.Step) (s relayedStep, f *failure) {
	s.Step = sent
	if !h.transactions.Allow(r, s.Kind, s.Key, s.Type) {
		return s, forbidden(s.Kind, s.Key, s.Type)
	}
	if s.kind, f = h.relayedKind(s.Kind); f != nil {
		return s, f
	}
	if s.exposed, f = s.kind.message(string(s.kind.Relayed.Renames.CurrentName(s.Type))); f != nil {
		return s, s.kind.notExposed("message", s.Type)
	}
	if !plain.Writer(s.Writer).IsValid() {
		return s, failf(codeInvalid, "the message has the malformed writer %.50q", s.Writer)
	}
	return s, checkKey(s.Key)
}

// notExposed returns the failure for a message or an event that isn't exposed. It uses the name that
// appears in the app's code.
func (k Kind) notExposed(what, name string) *failure {
	if w := k.Relayed.Workflow; w.Is() {
		name = w.Offer(protoreflect.FullName(name)).Name
	} else if strings.HasPrefix(name, "go.") { // a plain Go value
		name = string(protoreflect.FullName(name).Name())
	}
	return failf(codeNotFound, "kind %s exposes no %s %.100q", k.Name, what, name).because(relay.ReasonNotExposed)
}

func (s relayedStep) footprint() int {
	if typed, ok := s.exposed.request.(plainType); ok {
		return typed.Footprint(s.Value)
	}
	return footprint.OfBinary(s.exposed.request.Descriptor(), s.Value)
}

// decode decodes the step's message, and keeps the fields that only the client's program knows.
func (s relayedStep) decode() (_ proto.Message, err error) {
	if typed, ok := s.exposed.request.(plainType); ok {
		if s.Value, err = typed.Import(s.Value); err != nil {
			return nil, err
		}
	}
	m := s.exposed.request.New().Interface()
	err = proto.UnmarshalOptions{RecursionLimit: maxDepth}.Unmarshal(s.Value, m)
	return plain.WrittenBy(plain.Writer(s.Writer), m), err
}

func (s relayedStep) request(ctx context.Context, call *relay.Call) (*anypb.Any, *failure) {
	answer, f := s.send(ctx, call, s.decoded)
	if answer == nil {
		return nil, f
	}
	encoded, mismatch := s.forClient(repacked(answer))
	return encoded, cmp.Or(mismatch, f)
}

// forClient checks that an answer has the exposed type. If the client has sent its request under a type's former name,
// the answer gets its former name too.
func (s relayedStep) forClient(answer *anypb.Any) (*anypb.Any, *failure) {
	return s.kind.Relayed.Renames.AnswerTo(packed(s.Message), answer), s.exposed.checkAnswer(s.Kind, string(answer.MessageName()))
}

// send sends m to the step's key. With a request id, an attempt must begin within half of the time for which the kind
// keeps ids, and may take a third of that time. So a retry never arrives after the key has forgotten the id.
// A reused id gives both an answer and a failure.
func (s relayedStep) send(ctx context.Context, call *relay.Call, m proto.Message) (proto.Message, *failure) {
	if retention := s.kind.Relayed.IDRetention; len(call.ID) > 0 {
		if call.AgeMs > retention.Milliseconds()/2 {
			return nil, failf(codeUnknownOutcome, "the request to %s/%s may have taken effect %v ago, and was not repeated, because the kind keeps request ids for only %v",
				s.Kind, s.Key, time.Duration(call.AgeMs)*time.Millisecond, retention).because(relay.ReasonTooOld)
		}
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, retention/3)
		defer cancel()
	}
	answer, err := s.kind.Relayed.Request(ctx, s.Key, m, call)
	f := relayedFailure(err)
	if f != nil && f.Reason == relay.ReasonDeadline && strings.HasPrefix(f.Message, protocol.StillDeferred(s.Kind, s.Key)) {
		f.Reason = relay.ReasonDeferred
	}
	return answer, f
}

func relayTransaction(ctx context.Context, call *relay.Call, steps []relayedStep) (*anypb.Any, *failure) {
	parts := make([]transactions.Part, len(steps))
	for i, s := range steps {
		parts[i] = new(transactions.NewCaller(s.Kind, s.Key, s.decoded, func(proto.Message) bool { return true }))
	}
	t, err := transactions.Build(parts)
	if err != nil {
		return nil, relayedFailure(err)
	}
	answer, failed := steps[t.GetSteps()[0].GetPlace()].send(ctx, call, t)
	if answer == nil {
		return nil, failed
	}
	results, _ := answer.(*transactions.Results)
	if err := t.Distribute(results, parts); err != nil { // they may be of another transaction with the same request id
		return nil, relayedFailure(err)
	}
	for i, s := range steps {
		var f *failure
		if results.Answers[i], f = s.forClient(results.GetAnswers()[i]); f != nil {
			return nil, f.inStep(i)
		}
	}
	return consensus.Pack(results), failed
}
