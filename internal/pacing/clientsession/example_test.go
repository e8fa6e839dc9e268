package clientsession_test

import (
	"fmt"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/pacing/clientsession"
)

func Example() {
	var sessions clientsession.Sessions
	var answer func(any, error) // of the attempt that is under way
	call := &clientsession.Call{Command: consensus.Pack(wrapperspb.String("add 1"))}
	call.Ask = func(message proto.Message, then func(any, error)) {
		if proposal, ok := message.(*consensus.Propose); ok {
			fmt.Println("number", proposal.GetId().GetSequence())
		}
		answer = then
	}
	var resume func() // after a pause
	call.Retry = func(again func()) bool {
		fmt.Println("again after:", call.Err)
		resume = again
		return true
	}
	call.Done = func() { fmt.Println("done with the error", call.Err) }

	sessions.Send(call)
	answer(&consensus.Session{Id: 7}, nil)
	answer(consensus.NewFailed(consensus.CodeUnknownOutcome, "", nil), nil)
	resume()
	answer(&consensus.Proposed{}, nil)
	// Output:
	// number 1
	// again after: outcome unknown
	// number 1
	// done with the error <nil>
}
