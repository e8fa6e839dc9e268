package testkit

import (
	"errors"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/testkit/check"
)

// searchLimit is the real time that the search for an order may take if no log gives the order. Without a result by then the test fails.
const searchLimit = time.Minute

// Linearizable compares all recorded operations with a sequential model at the end of the run. If all answers come from one Raft group, its
// log gives the order, and the failure names the wrong operation; otherwise porcupine searches for an order.
func (w *World) Linearizable(model porcupine.Model) { w.checks.models = append(w.checks.models, model) }

func (ch *checks) checkLinearizable(model porcupine.Model) {
	w := ch.world
	histories := make(map[string][]check.Operation)
	slices.Sort(w.clientIDs)
	for _, id := range w.clientIDs {
		for _, o := range w.clients[id].history {
			histories[o.Group] = append(histories[o.Group], o)
		}
	}
	for _, group := range slices.Sorted(maps.Keys(histories)) {
		err := w.observed.group(group).Linearizable(model, histories[group])
		if errors.Is(err, check.ErrNoOrder) {
			err = search(model, histories[group])
		}
		if err != nil {
			w.Fail("linearizability", "%v", err)
		}
	}
}

// search checks histories of actors that are not Raft groups.
func search(model porcupine.Model, operations []check.Operation) error {
	var history []porcupine.Operation
	for _, o := range operations {
		if o.Outcome == Failed {
			continue
		}
		op := porcupine.Operation{ClientId: o.Client, Input: o.Input, Call: int64(o.Call), Output: o.Output, Return: int64(o.Return)}
		if o.Outcome == Unknown {
			op.Return = math.MaxInt64 // it may take effect at any time from its call on
		}
		history = append(history, op)
	}
	if result := porcupine.CheckOperationsTimeout(model, history, searchLimit); result != porcupine.Ok {
		return errors.New("the operations have no order that the model allows: " + string(result))
	}
	return nil
}

// OutcomeOf returns the outcome of a request to a Raft group, or to a key of a kind, that returned err. Only a refusal proves that it had no effect.
// ErrShuttingDown and ErrHalted are refusals, because a replica that stops reports the proposals in its log as unknown.
// An answer of the wrong type is WrongType, for which [Client.Do] fails the seed.
func OutcomeOf(err error) Outcome {
	var ofKind *partition.Error
	switch {
	case err == nil:
		return OK
	case errors.Is(err, actors.ErrAnswerType):
		return WrongType
	case errors.As(err, &ofKind) && ofKind.Code != partition.CodeUnknownOutcome:
		return Failed
	case errors.Is(err, actors.ErrLost), errors.Is(err, consensus.ErrUnknownOutcome): // whatever else it wraps
		return Unknown
	case errors.Is(err, consensus.ErrNotLeader), errors.Is(err, consensus.ErrDropped), errors.Is(err, consensus.ErrBusy),
		errors.Is(err, consensus.ErrTooLarge), errors.Is(err, consensus.ErrRefused), errors.Is(err, actors.ErrDeadLetter),
		errors.Is(err, consensus.ErrShuttingDown), errors.Is(err, consensus.ErrHalted):
		return Failed
	case errors.Is(err, partition.ErrInvalid): // matches consensus.ErrInvalid, except for a result that can't be decoded
		return Failed
	}
	return Unknown
}

func isNotFound(err error) bool {
	var refusal *consensus.Error
	return errors.As(err, &refusal) && refusal.Reason == "not_found"
}
