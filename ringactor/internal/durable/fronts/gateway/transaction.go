package gateway

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/internal/text/jsonsplit"
	"github.com/hupe1980/rivven-cluster/internal/web/relay"
)

const (
	// Transactions are posted to /v1/transactions, so a server that mounts only /v1/kinds/ doesn't serve them.
	transactionsName = "transactions"
	maxSteps         = relay.MaxSteps
)

// Transactions lets clients send several exposed messages as one transaction. The keys are in the request's body, so
// middleware that authorizes by URL path can't see them, and Allow must check them.
type Transactions struct {
	// Allow reports whether the client may send a message to a key. It is asked for each step before anything is sent.
	Allow func(r *http.Request, kind, key, message string) bool
	// Run runs a transaction, and returns the answers in the order of the steps. id is the request id, or "".
	Run func(ctx context.Context, id string, steps []Step) ([]proto.Message, error)
}

// Step is one message of a transaction.
type Step struct {
	Kind, Key string
	Message   proto.Message
}

// sentStep is one step of a transaction as the client has sent it, with its message still in JSON.
type sentStep struct {
	kind, key, name string
	body            []byte
}

func (h *handler) serveTransaction(w http.ResponseWriter, r *http.Request) *failure {
	if h.transactions == nil || h.transactions.Run == nil {
		return failf(codeNotFound, "this server takes no transactions: it needs ringactor.HandlerWithTransactions")
	}
	return h.servePost(w, r, func(id string, body []byte) ([]byte, *failure) {
		sent, f := parseSteps(body)
		if f != nil {
			return nil, f
		}
		messages, size := make([]message, len(sent)), 0
		for i, s := range sent {
			if messages[i], f = h.admit(r, s); f != nil {
				return nil, f.inStep(i)
			}
			size += messages[i].footprint(s.body)
		}
		reserved, f := h.reserve(size)
		if f != nil {
			return nil, f
		}
		defer h.limits.decodedBytes.release(reserved)
		ctx, cancel := waitingContext(w, r)
		defer cancel()
		return h.transact(ctx, id, sent, messages)
	})
}

// admit checks that a transaction's step is allowed and exposed. It calls Allow first, so a client learns nothing about
// the kinds that it may not use. Allow gets a message's name in URL paths, even if the client gave the full name.
func (h *handler) admit(r *http.Request, s sentStep) (message, *failure) {
	name := s.name
	if m, ok := h.kinds[s.kind].Exposed.message(name); ok {
		name = m.name
	}
	if !h.transactions.Allow(r, s.kind, s.key, name) {
		return message{}, forbidden(s.kind, s.key, s.name)
	}
	k, f := h.kind(s.kind)
	if f != nil {
		return message{}, f
	}
	if k.Sort != Durable {
		return message{}, failf(codeInvalid, "kind %s is not durable, so it can't be part of a transaction", k.Name)
	}
	return k.message(s.name)
}

func forbidden(kind, key, message string) *failure {
	return failf(codeForbidden, "you may not send %.100q to key %.100q of kind %.70q", message, key, kind)
}

func (h *handler) transact(ctx context.Context, id string, sent []sentStep, messages []message) ([]byte, *failure) {
	steps := make([]Step, len(sent))
	for i, s := range sent {
		request, f := decodeAs(messages[i].request, s.body)
		if f != nil {
			return nil, f.inStep(i)
		}
		steps[i] = Step{s.kind, s.key, request}
	}
	answers, err := h.transactions.Run(ctx, id, steps)
	if !isAnswered(err) {
		return nil, failureOf(err)
	}
	results := make([][]byte, len(steps))
	for i, answer := range answers {
		var f *failure
		if results[i], f = messages[i].encodeAnswer(steps[i].Kind, answer); f != nil {
			return nil, f.inStep(i)
		}
	}
	return outcomeOf(fmt.Appendf(nil, `{"results":[%s]}`, bytes.Join(results, []byte(","))), err)
}

func (f *failure) inStep(index int) *failure {
	f.Message = fmt.Sprintf("step %d: %s", index+1, f.Message)
	return f
}

// parseSteps reads {"steps": [{"kind": …, "key": …, "message": …, "body": …}, …]}, and leaves the bodies as they are.
func parseSteps(body []byte) (steps []sentStep, _ *failure) {
	if f := checkText(body); f != nil {
		return nil, f
	}
	if !json.Valid(body) {
		return nil, failf(codeInvalid, "the body is no JSON")
	}
	top, f := membersOf(body, "steps")
	if f != nil {
		return nil, f
	}
	for text := range jsonsplit.Elements(top[0]) {
		if len(steps) == maxSteps {
			return nil, failf(codeTooLarge, "the transaction has more than %d steps", maxSteps)
		}
		step, f := parseStep(text)
		if f != nil {
			return nil, f.inStep(len(steps))
		}
		steps = append(steps, step)
	}
	if len(steps) == 0 {
		return nil, failf(codeInvalid, `the field "steps" must be an array of 1 to %d steps`, maxSteps)
	}
	return steps, nil
}

var stepFields = []string{"kind", "key", "message", "body"}

func parseStep(text []byte) (s sentStep, _ *failure) {
	values, f := membersOf(text, stepFields...)
	if f != nil {
		return s, f
	}
	for i, into := range []*string{&s.kind, &s.key, &s.name} {
		if *into = stringOf(values[i]); *into == "" {
			return s, failf(codeInvalid, "the field %q must be a string that is not empty", stepFields[i])
		}
	}
	s.body = values[3]
	return s, checkKey(s.key)
}

// membersOf returns the values of a JSON object in the order of names. It fails on a missing, unknown or repeated field.
func membersOf(text []byte, names ...string) ([][]byte, *failure) {
	values := make([][]byte, len(names))
	for name, value := range jsonsplit.Members(text) {
		i := slices.Index(names, stringOf(name))
		if i < 0 || values[i] != nil {
			return nil, failf(codeInvalid, "the field %.50q is unknown or repeated, want an object with: %s", stringOf(name), listOf(names))
		}
		values[i] = value
	}
	if i := slices.IndexFunc(values, func(value []byte) bool { return value == nil }); i >= 0 {
		return nil, failf(codeInvalid, "the field %q is missing, want an object with: %s", names[i], listOf(names))
	}
	return values, nil
}

// stringOf decodes a JSON string, and returns "" for any other value. Package json would change half a
// surrogate pair silently.
func stringOf(value []byte) string {
	if plain, ok := jsonsplit.Plain(value); ok {
		return string(plain)
	}
	var s wrapperspb.StringValue
	if protojson.Unmarshal(value, &s) != nil {
		return ""
	}
	return s.GetValue()
}
