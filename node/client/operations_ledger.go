package client

import (
	"github.com/hupe1980/rivven-cluster/node/internal/api/operation"
)

var ledgerPageParam = parameter{Name: "from", Limits: "maxLength=512", Description: `The "next" of the previous page.`}

func (operations) ListTransactionalIDs() (op operation.Of[none, *TransactionalIDs]) {
	op.Spec = declare(spec{
		Route:       "GET /v1/ledger/ids",
		Needs:       operation.ReadOnly,
		Teams:       true,
		Summary:     "List the open transactions of logs, the oldest first.",
		Description: "A cluster that has never used transactions answers with an empty page.",
		Parameters: []parameter{
			{Name: "all", Type: operation.Flag, Description: "List all transactional ids in their order, even those without an open transaction."},
			ledgerPageParam,
		},
		Answer: "One page, of at most 1,000 ids.",
	})
	return op
}

func (operations) AbortLogTransaction() (op operation.Of[none, *TransactionalID]) {
	op.Spec = declare(spec{
		Route:    "POST /v1/ledger/abort",
		Needs:    operation.Admin,
		Destroys: true,
		Summary:  "Abort the open transaction of a transactional id, as its timeout would.",
		Parameters: []parameter{
			{Name: "id", Required: true, NotEmpty: true, Limits: "minLength=1,maxLength=512", Description: "The transactional id."},
			{Name: "number", Type: operation.Number, NotEmpty: true, Limits: "minimum=1", Description: "Abort only the transaction with this number."},
			{Name: "forget", Type: operation.Flag, Description: "Also remove the id, which then needn't have an open transaction."},
		},
		Answer: "The id as it was before.",
		Errors: []int{404, 409, 504},
	})
	return op
}

func (operations) ListLostTransactions() (op operation.Of[none, *LostTransactions]) {
	op.Spec = declare(spec{
		Route:      "GET /v1/ledger/losses",
		Needs:      operation.ReadOnly,
		Summary:    "List the topics with records whose transactions the ledger has lost.",
		Parameters: []parameter{ledgerPageParam},
		Answer:     "One page.",
	})
	return op
}

func (operations) DecideLostTransactions() (op operation.Of[*LossDecision, *LostTransactions]) {
	op.Spec = declare(spec{
		Route:       "POST /v1/ledger/losses/{name}",
		Needs:       operation.Admin,
		Destroys:    true,
		Summary:     "Reveal or discard the lost records of a topic, for good.",
		Description: "It is refused while the ledger searches the logs, unless the body allows that.",
		Parameters:  []parameter{topicParam},
		Answer:      "The losses that it has settled.",
		Errors:      []int{404, 409, 413, 415, 504},
	})
	return op
}
