package client

import "github.com/hupe1980/rivven-cluster/node/internal/api/operation"

const usersChanged = "A majority has stored the change, and all nodes but the lagging ones authenticate with it."

func (operations) ListUsers() (op operation.Of[none, *Users]) {
	op.Spec = declare(spec{
		Route:      "GET /v1/users",
		Needs:      operation.Admin,
		Summary:    "List the users of the cluster and of this node's token file by name, without their hashes.",
		Parameters: []parameter{prefixParam, afterParam, limitParam},
		Answer:     "One page.",
		Errors:     []int{504},
	})
	return op
}

func (operations) CreateUser() (op operation.Of[*NewUser, *UsersChanged]) {
	op.Spec = declare(spec{
		Route:   "POST /v1/users",
		Needs:   operation.Admin,
		Creates: true,
		Summary: "Add a user to the cluster.",
		Body:    "The credential needs a role.",
		Answer:  usersChanged,
		Errors:  []int{409, 422, 504},
	})
	return op
}

func (operations) ApplyUsers() (op operation.Of[*UserLines, *UsersChanged]) {
	op.Spec = declare(spec{
		Route:    "PUT /v1/users",
		Needs:    operation.Admin,
		Destroys: true,
		Summary:  "Give each user that the lines name exactly their credentials and roles.",
		Body:     "Each line needs a hash or a subject.",
		Answer:   usersChanged,
		Errors:   []int{409, 422, 504},
	})
	return op
}

func (operations) ImportUsers() (op operation.Of[*UserLines, *UsersChanged]) {
	op.Spec = declare(spec{
		Route:   "POST /v1/users/import",
		Needs:   operation.Admin,
		Summary: "Add the lines that the cluster lacks, and skip revoked ones.",
		Body:    "Each line needs a hash or a subject.",
		Answer:  usersChanged,
		Errors:  []int{409, 422, 504},
	})
	return op
}

func (operations) ConfirmUsers() (op operation.Of[*UsersConfirmation, *UsersChanged]) {
	op.Spec = declare(spec{
		Route:   "POST /v1/users/confirm",
		Needs:   operation.Admin,
		Summary: "Let the users count after a restore or a recovery.",
		Body:    "The users who must not come back.",
		Answer:  usersChanged,
		Errors:  []int{404, 409, 504},
	})
	return op
}

func (operations) UpdateUser() (op operation.Of[*UserUpdate, *UsersChanged]) {
	op.Spec = declare(spec{
		Route:      "PATCH /v1/users/{name}",
		Needs:      operation.Admin,
		Destroys:   true,
		Summary:    "Change a user's role or rates, or add or rotate a credential.",
		Parameters: []parameter{nameParam},
		Body:       "At least one change.",
		Answer:     usersChanged,
		Errors:     []int{404, 409, 422, 504},
	})
	return op
}

func (operations) RevokeUser() (op operation.Of[none, *UsersChanged]) {
	op.Spec = declare(spec{
		Route:    "DELETE /v1/users/{name}",
		Needs:    operation.Admin,
		Destroys: true,
		Summary:  "Revoke all credentials of a name, in the cluster and in the token file of every node.",
		Parameters: []parameter{
			nameParam,
			{Name: "force", Type: operation.Flag, Description: "Accept a name that only another node's token file may have."},
		},
		Answer: usersChanged,
		Errors: []int{404, 409, 504},
	})
	return op
}

func (operations) RevokeCredential() (op operation.Of[none, *UsersChanged]) {
	op.Spec = declare(spec{
		Route:      "DELETE /v1/users/{name}/credentials/{id}",
		Needs:      operation.Admin,
		Destroys:   true,
		Summary:    "Revoke one credential, which may be a line of this node's token file.",
		Parameters: []parameter{nameParam, {Name: "id", In: operation.Path, Description: "From the list of users."}},
		Answer:     usersChanged,
		Errors:     []int{404, 409, 504},
	})
	return op
}
