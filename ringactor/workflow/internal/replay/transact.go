package replay

import (
	"encoding/json"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/transactions"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/plain"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/effects"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/stored"
)

// Transact takes a transaction as one call to its first key.
func (w *Run) Transact(steps []ringactor.Step) *Future {
	t, err := transactions.Build(steps)
	if err != nil { // the keys may come from the run's input, so no deployment would help
		w.enter()
		f := w.refused(stored.Step{Sort: stored.Called}, stored.NewFailure("invalid", err.Error()))
		if c := w.current; c != nil {
			c.steps = append(c.steps, undoStep{Future: f})
		}
		return f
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
	f := w.Take(stored.Step{Sort: stored.Called, Name: strings.Join(names, "+"), Key: first.GetKey()}, effects.Work{Kind: first.GetKind(), BuildInput: func() proto.Message { return t }})
	f.distribute = func(value []byte) error {
		var kept stored.KeptResults
		if err := json.Unmarshal(value, &kept); err != nil {
			w.Park("the journal doesn't have the results of a transaction: %v", err)
		}
		for i, answer := range kept.Answers[:min(len(kept.Answers), len(steps))] {
			if forms[i] != nil && answer.Value != nil {
				w.checkAnswer(names[i], forms[i], answer.Value)
			}
		}
		if err := t.Distribute(kept.Results(), steps); err != nil {
			return w.errorFor(stored.NewFailure(stored.ReasonBadResult, err.Error()))
		}
		return nil
	}
	return f
}

// checkAnswer parks the run if it can't read an answer. An error would have it compensate a transaction that succeeded.
func (w *Run) checkAnswer(method string, form plain.Form, answer []byte) {
	if _, err := form.Complete(answer); err != nil {
		w.Park("%s can't be read as %v: %v", stored.SourceText(method), form.GoType(), err)
	}
	w.checkValue(method, form, answer)
}
