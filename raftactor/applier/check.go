package applier

import (
	"fmt"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

// CheckCommand decodes a command, or returns the reason why no replica could apply it. Such a command in the log would halt every replica, at every
// start. checker is the state machine's own check, and may be nil.
func CheckCommand(checker consensus.Checker, packed *anypb.Any) (command proto.Message, refusal *consensus.Failed) {
	command, err := consensus.Unpack(packed)
	switch {
	case err != nil:
		return nil, consensus.NewFailed(consensus.CodeInvalid, fmt.Sprintf("the leader can't decode the command: %v", err), nil)
	case consensus.HasUnknownFields(command):
		return nil, consensus.NewFailed(consensus.CodeInvalid, fmt.Sprintf("command %s has fields that the leader's version doesn't know", packed.GetTypeUrl()), nil)
	case checker == nil:
		return command, nil
	}
	defer func() {
		if p := recover(); p != nil {
			refusal = consensus.NewFailed(consensus.CodeRefused, fmt.Sprintf("check of the command panicked: %v", p), nil)
		}
	}()
	if err := checker.Check(command); err != nil {
		return nil, consensus.FailedFrom(err)
	}
	return command, nil
}
