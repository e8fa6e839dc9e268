package users

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

const (
	// maxUsers includes revoked names, and leaves half of the configuration keys to apps.
	maxUsers = metadata.MaxConfigKeys / 2
	// These two keep a user within one value, so that a revocation always fits.
	maxCredentialBytes, maxRevokedKeys = 40 << 10, 256
	// maxRate is exact as a number of JSON, and as a quota of Kafka.
	maxRate = 1 << 53
)

// Registry is a draft of the cluster's users. It must be dropped after one of its methods has failed. Their errors are
// of the type *client.Error.
type Registry struct {
	state   metadata.State
	cluster string
	// file has the lines of this node's token file.
	file []access.Line
	now  time.Time

	head     head
	users    map[string]*access.User
	resolver access.Resolver
	// owners has the user of each credential by its keys, and revoked the keys that were revoked before the draft.
	owners  map[string]string
	revoked map[string]bool
	// changed has names. ended has those whose rotated credentials have ended, which the next command also writes.
	changed, ended map[string]bool
}

// Read takes the id of the cluster, and the lines of this node's token file.
func Read(state metadata.State, cluster string, file []access.Line, now time.Time) (*Registry, error) {
	h, err := decodeHead(state)
	if err != nil {
		return nil, err
	}
	if !IsInUse(state) {
		h = head{Format: format, Cluster: cluster}
	}
	r := &Registry{
		state: state, cluster: cluster, file: file, now: now, head: h,
		users:    map[string]*access.User{},
		resolver: access.Resolver{},
		owners:   map[string]string{},
		revoked:  map[string]bool{},
		changed:  map[string]bool{},
	}
	for entry := range entries(state, userPrefix) {
		user, err := decodeUser(entry)
		if err != nil {
			return nil, err
		}
		r.users[user.Name] = &user
		for _, c := range user.Credentials {
			for _, k := range r.resolver.Keys(c) {
				r.owners[k] = user.Name
			}
		}
		r.remove(&user, func(c access.Credential) bool { return c.HasEnded(now) })
		for _, k := range user.Revoked {
			r.revoked[k] = true
		}
	}
	r.ended = r.changed
	r.changed = map[string]bool{}
	return r, nil
}

func refuse(code client.Code, format string, args ...any) error {
	return &client.Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

// user adds a name to the draft if that lacks it.
func (r *Registry) user(name string) *access.User {
	if r.users[name] == nil {
		r.users[name] = &access.User{Name: name}
	}
	return r.users[name]
}

// remove revokes the credentials of a user that match, and reports whether there were any.
func (r *Registry) remove(user *access.User, matches func(access.Credential) bool) (isFound bool) {
	user.Credentials = slices.DeleteFunc(user.Credentials, func(c access.Credential) bool {
		if !matches(c) {
			return false
		}
		for _, k := range r.resolver.Keys(c) {
			delete(r.owners, k)
		}
		r.bury(user, c)
		isFound = true
		return true
	})
	return isFound
}

// bury keeps the keys of a credential, so that no token file brings it back. When the oldest keys have to make room,
// the user's name stands in for them.
func (r *Registry) bury(user *access.User, c access.Credential) {
	for _, k := range r.resolver.Keys(c) {
		if !slices.Contains(user.Revoked, k) {
			user.Revoked = append(user.Revoked, k)
		}
	}
	if excess := len(user.Revoked) - maxRevokedKeys; excess > 0 {
		user.Revoked = user.Revoked[excess:]
		user.ClosesFiles = true
	}
	r.changed[user.Name] = true
}

// add takes a checked credential.
func (r *Registry) add(user *access.User, c access.Credential) error {
	keys := r.resolver.Keys(c)
	for _, k := range keys {
		if owner := r.owners[k]; owner != "" {
			return refuse(client.CodeAlreadyExists, "a credential for %s belongs to %s already: give each their own",
				user.Name, owner)
		}
	}
	for _, k := range keys {
		r.owners[k] = user.Name
	}
	user.Credentials = append(user.Credentials, c)
	user.Revoked = slices.DeleteFunc(user.Revoked, func(k string) bool { return slices.Contains(keys, k) })
	r.changed[user.Name] = true
	if len(r.users) > maxUsers {
		return refuse(client.CodeLimitExceeded, "the cluster knows %d names, which is the limit: use a revoked one", maxUsers)
	}
	return nil
}

// isRevoked is false for a subject that an admin has admitted again.
func (r *Registry) isRevoked(c access.Credential) bool {
	return slices.ContainsFunc(r.resolver.Keys(c), func(k string) bool { return r.revoked[k] && r.owners[k] == "" })
}

func (r *Registry) sorted() (all []access.User) {
	for _, name := range slices.Sorted(maps.Keys(r.users)) {
		all = append(all, *r.users[name])
	}
	return all
}

// hasAdmin counts the admins who can change users for good. The admin API takes no certificates.
func (r *Registry) hasAdmin() bool {
	all := r.sorted()
	administers := func(c access.Credential) bool {
		return c.Role == access.Admin && c.Method() != access.ByCertificate && c.UntilMs == 0
	}
	if slices.ContainsFunc(all, func(u access.User) bool { return slices.ContainsFunc(u.Credentials, administers) }) {
		return true
	}
	return slices.ContainsFunc(r.fileOnly(access.NewDirectory(all)), func(l access.Line) bool {
		return administers(l.Credential)
	})
}

// fileOnly returns the lines that count, and which the cluster doesn't have.
func (r *Registry) fileOnly(d *access.Directory) []access.Line {
	return slices.DeleteFunc(slices.Clone(r.file), func(l access.Line) bool {
		return r.ownerOf(l.Credential) != "" || d.RoleOf(l) == ""
	})
}

func (r *Registry) ownerOf(c access.Credential) string {
	for _, k := range r.resolver.Keys(c) {
		if owner := r.owners[k]; owner != "" {
			return owner
		}
	}
	return ""
}

// Changed returns the names that the draft changes.
func (r *Registry) Changed() []string {
	return append([]string{}, slices.Sorted(maps.Keys(r.changed))...)
}

// Command returns the command that stores the draft. The metadata refuses it with a revision mismatch if the users have
// changed since [Read]. Its last result has the new revision.
func (r *Registry) Command() (*metadata.Batch, error) {
	if r.state.MinFeatureLevel() < featurelevel.ClusterUsers {
		return nil, refuse(client.CodeUnsupported, "a node of an older version would ignore the cluster's users and "+
			"revocations: upgrade all nodes first, and edit their token files until then")
	}
	if !r.hasAdmin() {
		return nil, refuse(client.CodeRefused, "this would leave no admin with a token or OAuth: "+
			`first make one with "rivven-node access create NAME"`)
	}
	batch := &metadata.Batch{}
	written := maps.Clone(r.ended)
	maps.Copy(written, r.changed)
	for _, name := range slices.Sorted(maps.Keys(written)) {
		user := r.users[name]
		if size := len(encode(user.Credentials)); size > maxCredentialBytes {
			return nil, refuse(client.CodeLimitExceeded, "the credentials of %s would have %d bytes, want at most %d",
				name, size, maxCredentialBytes)
		}
		set := &metadata.SetConfig{Key: userPrefix + name, Value: encode(user)}
		batch.Commands = append(batch.Commands, consensus.Pack(set))
	}
	if len(batch.Commands) >= metadata.MaxBatch {
		return nil, refuse(client.CodeLimitExceeded, "this would change %d users, want fewer than %d",
			len(batch.Commands), metadata.MaxBatch)
	}
	set := &metadata.SetConfig{Key: headKey, Value: encode(r.head), ExpectedRevision: new(revisionOf(r.state))}
	batch.Commands = append(batch.Commands, consensus.Pack(set))
	return batch, nil
}

// RevisionIn returns the revision of the users from the result of [Registry.Command].
func RevisionIn(applied *metadata.BatchApplied) (uint64, error) {
	var changed metadata.ConfigChanged
	results := applied.GetResults()
	if len(results) == 0 {
		return 0, refuse(client.CodeInternal, "the change of the users has no result")
	}
	err := results[len(results)-1].UnmarshalTo(&changed)
	return changed.GetRevision(), err
}

// Lagging returns the nodes that haven't reported a revision yet, and whether any of them is alive.
func Lagging(state metadata.State, revision uint64) (nodes []uint64, isAnyAlive bool) {
	for n := range state.Nodes() {
		if ReportIn(state.Config(ReportKey(n.GetNodeId()))).Revision < revision {
			nodes = append(nodes, n.GetNodeId())
			isAnyAlive = isAnyAlive || n.GetState() == metadata.NodeState_NODE_STATE_ALIVE
		}
	}
	return nodes, isAnyAlive
}

// List returns the users who have a credential in the cluster or in this node's file, by name.
func (r *Registry) List() (list []client.User) {
	byName := map[string][]client.Credential{}
	all := r.sorted()
	for _, user := range all {
		for _, c := range user.Credentials {
			byName[user.Name] = append(byName[user.Name], r.describe(c))
		}
	}
	for _, line := range r.fileOnly(access.NewDirectory(all)) {
		c := r.describe(line.Credential)
		c.Line = line.Number
		byName[line.Name] = append(byName[line.Name], c)
	}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		listed := client.User{Name: name, Credentials: byName[name]}
		if user := r.users[name]; user != nil {
			listed.ProduceRate = user.Rates.Produce
			listed.ConsumeRate = user.Rates.Consume
		}
		list = append(list, listed)
	}
	return list
}

// describe leaves out the hash, because that of an imported token may be one of a weak password.
func (r *Registry) describe(c access.Credential) client.Credential {
	out := client.Credential{ID: r.resolver.ID(c), Role: string(c.Role), Issuer: c.Issuer, Subject: c.Subject}
	if c.UntilMs != 0 {
		out.Until = time.UnixMilli(c.UntilMs).UTC()
	}
	return out
}

// State returns the state from which the draft was read.
func (r *Registry) State() metadata.State { return r.state }

// IsConfirmed is false after a restore or a recovery, until [Registry.Confirm].
func (r *Registry) IsConfirmed() bool { return r.head.Cluster == r.cluster }
