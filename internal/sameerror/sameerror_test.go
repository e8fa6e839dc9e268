package sameerror_test

import (
	"errors"
	"fmt"
	"testing"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node/coord"
)

func TestErrorsMatchByTheirMeaning(t *testing.T) {
	ofGroup := func(code consensus.Code) error { return &consensus.Error{Code: code} }
	ofManager := func(code partition.Code) error { return &partition.Error{Code: code} }
	meanings := []struct{ sentinels, answers []error }{
		{
			[]error{consensus.ErrUnknownOutcome, partition.ErrUnknownOutcome, coord.ErrUnknownOutcome},
			[]error{ofGroup(consensus.CodeUnknownOutcome), ofManager(partition.CodeUnknownOutcome)},
		},
		{[]error{consensus.ErrInvalid, partition.ErrInvalid, coord.ErrInvalid}, []error{ofGroup(consensus.CodeInvalid), ofManager(partition.CodeInvalid)}},
		{[]error{consensus.ErrTooLarge, partition.ErrTooLarge}, []error{ofGroup(consensus.CodeTooLarge), ofManager(partition.CodeTooLarge)}},
		{[]error{consensus.ErrBusy, partition.ErrBusy}, []error{ofGroup(consensus.CodeBusy), ofManager(partition.CodeBusy)}},
		{[]error{consensus.ErrOverBudget, partition.ErrOverBudget}, nil},
		{[]error{partition.ErrNotFound, coord.ErrNotFound}, []error{ofManager(partition.CodeNotFound)}},
		{[]error{partition.ErrUnavailable, coord.ErrUnavailable}, []error{ofManager(partition.CodeUnavailable)}},
		{[]error{consensus.ErrRefused}, []error{ofGroup(consensus.CodeRefused)}},
		{[]error{partition.ErrRefused}, []error{ofManager(partition.CodeRefused)}},
		{[]error{coord.ErrLimit}, nil},
	}
	for i, of := range meanings {
		for k, err := range append(of.answers, of.sentinels...) {
			for j, other := range meanings {
				for _, target := range other.sentinels {
					if got := errors.Is(fmt.Errorf("wrapped: %w", err), target); got != (i == j) {
						t.Errorf("error %d of meaning %d matches %q of meaning %d: %t", k, i, target, j, got)
					}
				}
			}
		}
	}
}

func TestAnAnswerAtTheBudgetMatchesInBothPackages(t *testing.T) {
	for _, err := range []error{
		&consensus.Error{Code: consensus.CodeBusy, Reason: consensus.ReasonOverBudget},
		&partition.Error{Code: partition.CodeBusy, Reason: consensus.ReasonOverBudget},
	} {
		for _, target := range []error{consensus.ErrOverBudget, partition.ErrOverBudget, consensus.ErrBusy, partition.ErrBusy} {
			if !errors.Is(err, target) {
				t.Errorf("%T doesn't match %q", err, target)
			}
		}
	}
}

func TestAResultOfAnotherTypeDeniesNoEffect(t *testing.T) {
	_, err := consensus.Reply[*wrapperspb.StringValue](&consensus.Proposed{Result: consensus.Pack(wrapperspb.Int64(1))}, nil)
	if !errors.Is(err, consensus.ErrInvalid) || errors.Is(err, partition.ErrInvalid) || errors.Is(err, coord.ErrInvalid) {
		t.Errorf("%v must match only the ErrInvalid of package consensus", err)
	}
}

func TestEachErrorKeepsItsText(t *testing.T) {
	got := fmt.Sprintf("%v; %v", consensus.ErrUnknownOutcome, coord.ErrUnknownOutcome)
	if want := "outcome unknown; the request may or may not take effect"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
