package client

import (
	"github.com/hupe1980/rivven-cluster/internal/web/adminwire"
	"github.com/hupe1980/rivven-cluster/node/internal/api/operation"
)

func (operations) ListIndexes() (op operation.Of[none, *Indexes]) {
	op.Spec = declare(spec{
		Route:      "GET /v1/kinds/{name}/indexes",
		Needs:      operation.DescribeKind,
		Summary:    "List the indexes of a kind, with their progress.",
		Parameters: []parameter{kindParam},
		Answer:     "Each version that a partition or the program of its leader has.",
		Errors:     []int{404},
	})
	return op
}

func (operations) QueryIndex() (op operation.Of[none, *IndexEntries]) {
	op.Spec = declare(spec{
		Route:       "GET /v1/kinds/{name}/indexes/{index}/entries",
		Needs:       operation.ReadStates,
		Summary:     "Query an index.",
		Description: "Needs the permission to read states, and is audited. An index that is not ready answers 503.",
		Parameters: []parameter{
			kindParam, indexParam, equalParam, atLeastParam, aboveParam, atMostParam, belowParam, startsWithParam,
			{Name: "descending", Type: operation.Flag, Description: "Reverses the order."},
			pageParam, limitParam,
		},
		Answer: "A page, by default of up to 100 entries.",
		Errors: []int{404},
	})
	return op
}

func (operations) CountIndex() (op operation.Of[none, *adminwire.IndexCount]) {
	op.Spec = declare(spec{
		Route:       "GET /v1/kinds/{name}/indexes/{index}/count",
		Needs:       operation.ReadStates,
		Summary:     "Count the entries that a query selects.",
		Description: "Needs the permission to read states, and is audited.",
		Parameters:  []parameter{kindParam, indexParam, equalParam, atLeastParam, aboveParam, atMostParam, belowParam, startsWithParam},
		Answer:      "Their number.",
		Errors:      []int{404},
	})
	return op
}

func (operations) VerifyIndex() (op operation.Of[none, *IndexVerified]) {
	op.Spec = declare(spec{
		Route:       "GET /v1/kinds/{name}/indexes/{index}/verify",
		Needs:       operation.ReadStates,
		Summary:     "Compare the entries of an index with the states of their keys.",
		Description: `Needs the permission to read states, and is audited. Repeat it until the answer has no "next".`,
		Parameters:  []parameter{kindParam, indexParam, pageParam},
		Answer:      "What was found in the next keys.",
		Errors:      []int{404},
	})
	return op
}

func (operations) RebuildIndex() (op operation.Of[none, none]) {
	op.Spec = declare(spec{
		Route:       "POST /v1/kinds/{name}/indexes/{index}/rebuild",
		Needs:       operation.AdministerKind,
		Summary:     "Compute all entries of an index again, in the background.",
		Description: "The index goes on answering. It is safe to repeat.",
		Parameters:  []parameter{kindParam, indexParam},
		Answer:      "All partitions have begun.",
		Errors:      []int{404, 504},
	})
	return op
}

func (operations) DropUnique() (op operation.Of[none, none]) {
	op.Spec = declare(spec{
		Route:       "DELETE /v1/kinds/{name}/uniques/{index}",
		Needs:       operation.AdministerKind,
		Destroys:    true,
		Summary:     "Remove a unique index that no leader's program has.",
		Description: "Its values are released in the background. It answers 409 if a leader would add the index again.",
		Parameters:  []parameter{kindParam, indexParam},
		Answer:      "All partitions have begun.",
		Errors:      []int{404, 409, 504},
	})
	return op
}

func (operations) GetUniqueOwner() (op operation.Of[none, *adminwire.Owner]) {
	op.Spec = declare(spec{
		Route:       "GET /v1/kinds/{name}/uniques/{index}/owner",
		Needs:       operation.ReadStates,
		Summary:     "Find the key that has a value in a unique index.",
		Description: "Needs the permission to read states, and is audited. While the index is not ready, it answers 503 instead of finding none.",
		Parameters: []parameter{
			kindParam, indexParam,
			{
				Name: "value", Required: true, Private: true, Limits: "minLength=1,maxLength=256",
				Description: "The value as the index's function returns it.",
			},
		},
		Answer: "The key, if there is one.",
		Errors: []int{404},
	})
	return op
}

func (operations) ListDuplicates() (op operation.Of[none, *Duplicates]) {
	op.Spec = declare(spec{
		Route:       "GET /v1/kinds/{name}/uniques/{index}/duplicates",
		Needs:       operation.ReadStates,
		Summary:     "List the keys that keep a unique index from becoming ready.",
		Description: "Needs the permission to read states, and is audited.",
		Parameters:  []parameter{kindParam, indexParam, afterKeyParam, limitParam},
		Answer:      "A page, by default of up to 100 keys.",
		Errors:      []int{404},
	})
	return op
}

func (operations) VerifyUnique() (op operation.Of[none, *UniqueCheck]) {
	op.Spec = declare(spec{
		Route:       "GET /v1/kinds/{name}/uniques/{index}/verify",
		Needs:       operation.ReadStates,
		Summary:     "Compare a unique index with the states of the keys.",
		Description: `Needs the permission to read states, and is audited. Repeat it until the answer has no "next".`,
		Parameters:  []parameter{kindParam, indexParam, pageParam},
		Answer:      "What was found in the next values or keys.",
		Errors:      []int{404},
	})
	return op
}

func (operations) RebuildUnique() (op operation.Of[none, *UniqueCheck]) {
	op.Spec = declare(spec{
		Route:       "POST /v1/kinds/{name}/uniques/{index}/rebuild",
		Needs:       operation.AdministerKind,
		Summary:     "Correct a unique index where it differs from the states.",
		Description: `Repeat it until the answer has no "next". It is safe to repeat a page.`,
		Parameters:  []parameter{kindParam, indexParam, pageParam},
		Answer:      "What was found in the next values or keys.",
		Errors:      []int{404, 504},
	})
	return op
}
