package ringactor_test

import (
	"errors"
	"fmt"
	"testing"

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
