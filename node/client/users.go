package client

import (
	"context"
	"net/url"
	"time"
)

// Users is a page of users.
type Users struct {
	Users []User `json:"users"` // by name
	More  bool   `json:"more"`
	// Confirmed is false after a restore or a recovery, while only the admins of token files are served.
	Confirmed bool `json:"confirmed"`
}

// User is a name that has credentials in the cluster, or in the token file of the node that was asked.
type User struct {
	Name        string       `json:"name"`
	Credentials []Credential `json:"credentials"`
	// ProduceRate and ConsumeRate are bytes a second in the whole cluster, or 0 for no limit.
	ProduceRate uint64 `json:"produce_rate,omitempty"`
	ConsumeRate uint64 `json:"consume_rate,omitempty"`
}

// Credential is one way to authenticate as a user. A token has no subject, and a certificate no issuer.
type Credential struct {
	ID      string `json:"id"`
	Role    string `json:"role"`
	Issuer  string `json:"issuer,omitempty"`
	Subject string `json:"subject,omitempty"`
	// Until is the end of a credential that was rotated.
	Until time.Time `json:"until,omitzero"`
	// Line is its number in the token file, if the cluster doesn't have it.
	Line int `json:"line,omitempty"`
}

// NewCredential has a hash, or a subject with its CAs or its issuer. If it has neither, the node makes a token.
type NewCredential struct {
	// Role is written as in a token file, such as admin, read-only or kafka:produce=orders.
	Role string `json:"role,omitempty"`
	// Hash is "sha256:" and the token's hash in hexadecimal.
	Hash string `json:"hash,omitempty"`
	// CAs has certificates in PEM.
	CAs     string `json:"cas,omitempty"`
	Issuer  string `json:"issuer,omitempty"`
	Subject string `json:"subject,omitempty"`
}

// NewUser is a name with one credential, like a line of a token file.
type NewUser struct {
	Name       string        `json:"name"`
	Credential NewCredential `json:"credential"`
}

// UserUpdate needs a role, a credential to add, or a rate.
type UserUpdate struct {
	// Role replaces that of all the user's credentials, or of the one whose id is in Only.
	Role string `json:"role,omitempty"`
	Only string `json:"only,omitempty"`
	// Add is a further credential. Without a role, it gets that of the others.
	Add *NewCredential `json:"add,omitempty"`
	// Rotate ends all other credentials after GraceMs, and the user's other lines in token files at once.
	Rotate  bool   `json:"rotate,omitempty"`
	GraceMs uint64 `json:"grace_ms,omitempty"`
	// ProduceRate and ConsumeRate are bytes a second in the whole cluster. 0 removes the limit.
	ProduceRate *uint64 `json:"produce_rate,omitempty"`
	ConsumeRate *uint64 `json:"consume_rate,omitempty"`
}

// UserLines has the lines of a token file.
type UserLines struct {
	Lines []NewUser `json:"lines"`
	// Prune revokes the cluster's users that have no line. An import refuses it.
	Prune bool `json:"prune,omitempty"`
}

// UsersConfirmation lets restored users count.
type UsersConfirmation struct {
	// Revoke has the names that are revoked first.
	Revoke []string `json:"revoke,omitempty"`
}

// UsersChanged is the result of a change, which a majority has stored.
type UsersChanged struct {
	// Token is set if the node has made one. It can't be read again.
	Token   string   `json:"token,omitempty"`
	Changed []string `json:"changed"` // the names
	// Skipped has the names whose revoked lines an import has left out.
	Skipped []string `json:"skipped,omitempty"`
	// Lagging has the nodes that haven't confirmed the change within five seconds, or are known to be away. All others
	// authenticate with it. A lagging node that still runs goes on with the users that it knows.
	Lagging []uint64 `json:"lagging,omitempty"`
}

// Users lists the users. It ignores [ListOptions.Stale].
func (c *Client) Users(ctx context.Context, o ListOptions) (*Users, error) {
	o.Stale = false
	return Invoke(ctx, c, Operations.ListUsers(), nil, o.query())
}

// CreateUser adds a user to the cluster. The first user of a cluster without tokens must be an admin.
func (c *Client) CreateUser(ctx context.Context, user NewUser) (*UsersChanged, error) {
	return Invoke(ctx, c, Operations.CreateUser(), &user, nil)
}

// UpdateUser changes a user's role or rates, or adds or rotates a credential.
func (c *Client) UpdateUser(ctx context.Context, name string, update UserUpdate) (*UsersChanged, error) {
	return Invoke(ctx, c, Operations.UpdateUser(), &update, nil, name)
}

// RevokeUser ends all credentials of a name, in the cluster and in the token file of every node. With force it accepts
// a name that neither the cluster nor the file of the node that is asked has.
func (c *Client) RevokeUser(ctx context.Context, name string, force bool) (*UsersChanged, error) {
	query := url.Values{}
	if force {
		query.Set("force", "true")
	}
	return Invoke(ctx, c, Operations.RevokeUser(), nil, query, name)
}

// RevokeCredential ends one credential of a user, by its id.
func (c *Client) RevokeCredential(ctx context.Context, name, id string) (*UsersChanged, error) {
	return Invoke(ctx, c, Operations.RevokeCredential(), nil, nil, name, id)
}

// ApplyUsers gives each user that the lines name exactly their credentials and roles.
func (c *Client) ApplyUsers(ctx context.Context, lines UserLines) (*UsersChanged, error) {
	return Invoke(ctx, c, Operations.ApplyUsers(), &lines, nil)
}

// ImportUsers adds the lines that the cluster lacks, and skips revoked ones.
func (c *Client) ImportUsers(ctx context.Context, lines []NewUser) (*UsersChanged, error) {
	return Invoke(ctx, c, Operations.ImportUsers(), &UserLines{Lines: lines}, nil)
}

// ConfirmUsers lets the users count after a restore or a recovery, except those that it revokes.
func (c *Client) ConfirmUsers(ctx context.Context, revoke ...string) (*UsersChanged, error) {
	return Invoke(ctx, c, Operations.ConfirmUsers(), &UsersConfirmation{Revoke: revoke}, nil)
}
