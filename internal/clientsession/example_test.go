package clientsession_test

import (
	"fmt"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/clientsession"
)

func Example() {
	var sessions clientsession.Pool
	sessions.Add(7) // from the answer to consensus.OpenSession

	var r clientsession.Request
	proposal := sessions.Number(&r, consensus.Pack(wrapperspb.String("add 1")))
	defer r.Release()
	for _, answer := range []any{consensus.NewFailed(consensus.CodeUnknownOutcome, "", nil), &consensus.Proposed{}} {
		next, err := r.Judge(answer, nil)
		fmt.Println("number", proposal.GetId().GetSequence(), "again:", next == clientsession.Retry, "error:", err)
	}
	// Output:
	// number 1 again: true error: outcome unknown
	// number 1 again: false error: <nil>
}
