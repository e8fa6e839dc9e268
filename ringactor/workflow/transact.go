package workflow

import (
	"encoding/json"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/sorts/transactions"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/plain"
)

// Transact runs a transaction as one step, as ringactor.Transact describes it. Once Get has returned no error, each of
// the steps has its Result. A refusal of any key is the error of the future. After other errors the transaction is
// tried again, as a call is.
//
//	_, err := workflow.Transact(w, withdraw.On(o.Buyer, o.Cents), deposit.On(o.Seller, o.Cents)).Get()
func Transact(w *Run, steps ...ringactor.Step) Future[struct{}] {
	t, err := transactions.Build(steps)
	if err != nil { // the keys may come from the run's input, so no deployment would help
		w.enter()
		f := w.refused(step{Sort: Called}, newError("invalid", err.Error()))
		if c := w.current; c != nil {
			c.steps = append(c.steps, undoStep{future: f})
		}
		return Future[struct{}]{f}
	}
	names := make([]string, len(steps))
	for _, s := range t.GetSteps() {
		names[s.GetPlace()] = string(s.GetMessage().MessageName())
	}
	forms := make([]plain.Form, len(steps))
	for i, s := range steps {
		forms[i], _ = transactions.Expected(s).(plain.Form)
		w.expect(names[i], forms[i])
	}
	first := t.GetSteps()[0]
	f := w.take(step{Sort: Called, Name: strings.Join(names, "+"), Key: first.GetKey()}, work{kind: first.GetKind(), input: func() proto.Message { return t }})
	f.distribute = func(value []byte) error {
		var kept keptResults
		if err := json.Unmarshal(value, &kept); err != nil {
			w.park("the journal doesn't have the results of a transaction: %v", err)
		}
		for i, answer := range kept.Answers[:min(len(kept.Answers), len(steps))] {
			if forms[i] != nil && answer.Value != nil {
				w.checkAnswer(names[i], forms[i], answer.Value)
			}
		}
		if err := t.Distribute(kept.results(), steps); err != nil {
			return newError(badResult, err.Error())
		}
		return nil
	}
	return Future[struct{}]{f}
}

// checkAnswer parks the run if it can't read an answer. An error would have it compensate a transaction that succeeded.
func (w *Run) checkAnswer(method string, form plain.Form, answer []byte) {
	if _, err := form.Complete(answer); err != nil {
		w.park("%s can't be read as %v: %v", sourceText(method), form.GoType(), err)
	}
	w.checkValue(method, form, answer)
}

// keptResults is how a journal stores the answers of a transaction. Those of plain Go stay readable.
type keptResults struct {
	Shape   uint64 `json:",string"`
	Answers []keptAnswer
}

type keptAnswer struct {
	Type   string
	Value  json.RawMessage `json:",omitempty"`
	Binary []byte          `json:",omitempty"`
}

func keepResults(results *transactions.Results) []byte {
	kept := keptResults{Shape: results.GetShape()}
	for _, packed := range results.GetAnswers() {
		answer := keptAnswer{Type: packed.GetTypeUrl(), Binary: packed.GetValue()}
		if strings.HasPrefix(string(packed.MessageName()), string(plain.Name())+".") && json.Valid(answer.Binary) {
			answer.Value, answer.Binary = answer.Binary, nil
		}
		kept.Answers = append(kept.Answers, answer)
	}
	encoded, _ := json.Marshal(kept) // it has only valid JSON
	return encoded
}

func (k keptResults) results() *transactions.Results {
	results := &transactions.Results{Shape: k.Shape}
	for _, answer := range k.Answers {
		results.Answers = append(results.Answers, &anypb.Any{TypeUrl: answer.Type, Value: append(answer.Binary, answer.Value...)})
	}
	return results
}
