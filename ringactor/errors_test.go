package ringactor_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

func TestRefusalReason(t *testing.T) {
	answer := func(code partition.Code, reason string) error {
		return (&ringactor.Failed{Code: code, Reason: reason}).AsError()
	}
	for _, tc := range []struct {
		name string
		err  error
		want string
	}{
		{"from a handler", ringactor.Refuse("overdraft", "too little"), "overdraft"},
		{"from a request", answer(partition.CodeRefused, "overdraft"), "overdraft"},
		{"a handler's own Error", &ringactor.Error{Reason: "overdraft"}, "overdraft"},
		{"timeout", answer(partition.CodeUnknownOutcome, partition.ReasonDeadline), ""},
		{"budget", answer(partition.CodeBusy, "over_budget"), ""},
		{"plain error", errors.New("overdraft"), ""},
		{"no error", nil, ""},
	} {
		for _, err := range []error{tc.err, fmt.Errorf("pay: %w", tc.err)} {
			if got := ringactor.RefusalReason(err); got != tc.want {
				t.Errorf("%s: the reason of %v is %q, want %q", tc.name, err, got, tc.want)
			}
		}
	}
}

func TestARefusalMatchesItsSentinel(t *testing.T) {
	errFull := ringactor.Refuse("full", "the room is full")
	rooms := ringactor.Define[int]("room")
	enter := ringactor.Handle(rooms, "Enter", func(t *ringactor.Turn, _ *int, how string) (int, error) {
		switch how {
		case "now":
			return 0, fmt.Errorf("enter: %w", errFull)
		case "later":
			t.Reject(t.Defer(), errFull)
		case "badly":
			return 0, errors.New("full")
		}
		return 0, nil
	})
	h := ringactor.NewHarness(t, rooms.Kind)
	request := func(how string) error {
		_, err := enter.Request(t.Context(), h, "a", how)
		return err
	}
	for name, c := range map[string]struct {
		err  error
		want bool
	}{
		"request":              {request("now"), true},
		"rejection":            {request("later"), true},
		"transaction":          {ringactor.Transact(t.Context(), h, enter.On("a", ""), enter.On("b", "now")), true},
		"state machine":        {consensus.FailedFrom(errFull).AsError(), true},
		"no reason":            {request("badly"), false},
		"the runtime's reason": {&ringactor.Error{Code: partition.CodeBusy, Reason: "full"}, false},
		"a group's reason":     {&consensus.Error{Code: consensus.CodeBusy, Reason: "full"}, false},
		"another sentinel":     {ringactor.Refuse("full", "the hall is full"), false},
	} {
		if got := errors.Is(c.err, errFull); got != c.want {
			t.Errorf("%s: %v matches: %t, want %t", name, c.err, got, c.want)
		}
		for _, other := range []error{ringactor.Refuse("", ""), ringactor.Refuse("shut", "the room is full"), (*consensus.Refusal)(nil)} {
			if errors.Is(c.err, other) {
				t.Errorf("%s: %v matches %#v", name, c.err, other)
			}
		}
	}
}
