package partition_test

import (
	"errors"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
)

func TestReply(t *testing.T) {
	for name, tc := range map[string]struct {
		res  any
		err  error
		want error
	}{
		"answer":        {res: &partition.TopicCreated{}},
		"no leader":     {res: &partition.Failed{Code: partition.CodeNoLeader, Message: "no"}, want: partition.ErrNoLeader},
		"exists":        {res: &partition.Failed{Code: partition.CodeAlreadyExists}, want: partition.ErrAlreadyExists},
		"time-out":      {err: actors.ErrTimeout, want: partition.ErrUnknownOutcome},
		"answer lost":   {err: actors.ErrLost, want: partition.ErrUnknownOutcome},
		"no such actor": {err: actors.ErrDeadLetter, want: partition.ErrUnavailable},
		"other type":    {res: &partition.TopicDeleted{}, want: partition.ErrUnknownOutcome},
		"foreign":       {res: 1, want: partition.ErrInvalid},
	} {
		if _, err := partition.Reply[*partition.TopicCreated](tc.res, tc.err); !errors.Is(err, tc.want) {
			t.Errorf("%s: %v, want %v", name, err, tc.want)
		}
	}
}

func TestFailureIsNoAnswerOfAnyType(t *testing.T) {
	answer, err := partition.Reply[proto.Message](&partition.Failed{Code: partition.CodeBusy}, nil)
	if answer != nil || !errors.Is(err, partition.ErrBusy) {
		t.Errorf("got %v, %v", answer, err)
	}
}
