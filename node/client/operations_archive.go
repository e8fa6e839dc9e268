package client

import "github.com/hupe1980/rivven-cluster/node/internal/api/operation"

func (operations) GetArchives() (op operation.Of[none, *Archives]) {
	op.Spec = declare(spec{
		Route:   "GET /v1/archive",
		Needs:   operation.ReadOnly,
		Summary: "How much of each tiered topic is on the disks, in the archive, and on its way there.",
		Answer:  "The topics, and the state of the archive.",
		Errors:  []int{409, 504},
	})
	return op
}

func (operations) ResumeArchive() (op operation.Of[none, none]) {
	op.Spec = declare(spec{
		Route:    "POST /v1/archive/resume",
		Needs:    operation.Admin,
		Destroys: true,
		Summary:  "Let the disks drop archived records again after the destination has lost some, and check the archive.",
		Parameters: []parameter{
			{Name: "accept_missing", Type: operation.Flag, Description: "Go on at a destination that lacks the archive."},
		},
		Answer: "The cluster has noted the request.",
		Errors: []int{409, 504},
	})
	return op
}

func (operations) AdoptArchive() (op operation.Of[none, none]) {
	op.Spec = declare(spec{
		Route:    "POST /v1/archive/adopt",
		Needs:    operation.Admin,
		Destroys: true,
		Summary:  "Let a restored cluster delete from the archive that it has inherited.",
		Answer:   "The archive is adopted.",
		Errors:   []int{409, 504},
	})
	return op
}
