package users

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
)

// checked also takes the user's name.
func checked(name string, c access.Credential) (access.Credential, error) {
	err := access.CheckName(name)
	if err == nil {
		c, err = c.Checked()
	}
	if err != nil {
		return c, refuse(client.CodeInvalid, "user %.70q: %v", name, err)
	}
	return c, nil
}

// Create adds a user, who may have the name of a revoked one.
func (r *Registry) Create(name string, c access.Credential) error {
	if len(r.user(name).Credentials) > 0 {
		return refuse(client.CodeAlreadyExists, `the user %s exists: change it with "rivven-node access update"`, name)
	}
	return r.admit(name, c)
}

// admit accepts a revoked subject, which a team may get back, but never a revoked secret.
func (r *Registry) admit(name string, c access.Credential) error {
	c, err := checked(name, c)
	if err != nil {
		return err
	}
	if c.Hash != "" && r.isRevoked(c) {
		return refuse(client.CodeRefused, "that token for %s was revoked: make a new one", name)
	}
	return r.add(r.user(name), c)
}

// existing returns a user who has a credential in the cluster.
func (r *Registry) existing(name string) (*access.User, error) {
	if user := r.users[name]; user != nil && len(user.Credentials) > 0 {
		return user, nil
	}
	return nil, refuse(client.CodeNotFound, `the cluster has no user %.70q: make it with "rivven-node access create", `+
		`or move it from a token file with "rivven-node access import"`, name)
}

// SetRole changes the role of the credential with an id, or of all of a user's if the id is empty.
func (r *Registry) SetRole(name, id string, role access.Role) error {
	user, err := r.existing(name)
	if err != nil {
		return err
	}
	if err := role.Check(); err != nil {
		return refuse(client.CodeInvalid, "%v", err)
	}
	isFound := false
	for i, c := range user.Credentials {
		if id == "" || id == r.resolver.ID(c) {
			user.Credentials[i].Role = role
			isFound = true
		}
	}
	if !isFound {
		return noSuchCredential(name, id)
	}
	r.changed[name] = true
	return nil
}

func noSuchCredential(name, id string) error {
	return refuse(client.CodeNotFound, `%.70q has no credential %.20q: see "rivven-node access list"`, name, id)
}

// SetRates takes nil for a rate that stays, and 0 for no limit. The user may be one of this node's token file.
func (r *Registry) SetRates(name string, produce, consume *uint64) error {
	if !slices.ContainsFunc(r.file, func(line access.Line) bool { return line.Name == name }) {
		if _, err := r.existing(name); err != nil {
			return err
		}
	}
	rates := &r.user(name).Rates
	rates.Produce = *cmp.Or(produce, &rates.Produce)
	rates.Consume = *cmp.Or(consume, &rates.Consume)
	if max(rates.Produce, rates.Consume) > maxRate {
		return refuse(client.CodeInvalid, "a rate may be at most %d bytes a second", uint64(maxRate))
	}
	r.changed[name] = true
	return nil
}

// Add gives a user a further credential. Without a role, it gets the one that all others have.
func (r *Registry) Add(name string, c access.Credential) error {
	user, err := r.existing(name)
	if err != nil {
		return err
	}
	if c.Role == "" {
		c.Role = user.Credentials[0].Role
		if slices.ContainsFunc(user.Credentials, func(other access.Credential) bool { return other.Role != c.Role }) {
			return refuse(client.CodeInvalid, "the credentials of %s have several roles: name that of the new one", name)
		}
	}
	return r.admit(name, c)
}

// Rotate is like Add, and ends the user's other credentials after a grace period, which may be 0. It never prolongs
// an earlier one. The user's lines in token files end too, and at once unless the cluster has them.
func (r *Registry) Rotate(name string, c access.Credential, grace time.Duration) error {
	if err := r.Add(name, c); err != nil {
		return err
	}
	user, until := r.users[name], r.now.Add(grace).UnixMilli()
	for i, old := range user.Credentials[:len(user.Credentials)-1] {
		if old.UntilMs == 0 || old.UntilMs > until {
			user.Credentials[i].UntilMs = until
		}
	}
	r.remove(user, func(old access.Credential) bool { return old.HasEnded(r.now) })
	r.closeFiles(user)
	return nil
}

// closeFiles also keeps the keys of the lines that this node knows, so that they don't count under another name.
func (r *Registry) closeFiles(user *access.User) {
	user.ClosesFiles = true
	r.changed[user.Name] = true
	for _, line := range r.file {
		if line.Name == user.Name && r.ownerOf(line.Credential) == "" {
			r.bury(user, line.Credential)
		}
	}
}

// Revoke ends all credentials of a name, in the cluster and in every token file. It takes a name that neither the
// cluster nor this node's file has for a typo, unless force is set.
func (r *Registry) Revoke(name string, force bool) error {
	if err := access.CheckName(name); err != nil {
		return refuse(client.CodeInvalid, "%v", err)
	}
	hasLine := slices.ContainsFunc(r.file, func(line access.Line) bool { return line.Name == name })
	if r.users[name] == nil && !hasLine && !force {
		return refuse(client.CodeNotFound, "neither the cluster nor this node's token file has the user %s: "+
			"if the file of another node has it, add --force", name)
	}
	user := r.user(name)
	user.Rates = access.Rates{}
	r.remove(user, func(access.Credential) bool { return true })
	r.closeFiles(user)
	return nil
}

// RevokeCredential ends one credential, which may be a line of this node's file.
func (r *Registry) RevokeCredential(name, id string) error {
	hasID := func(c access.Credential) bool { return r.resolver.ID(c) == id }
	isFound := r.remove(r.user(name), hasID)
	for _, line := range r.file {
		if line.Name == name && hasID(line.Credential) && r.ownerOf(line.Credential) == "" {
			r.bury(r.user(name), line.Credential)
			isFound = true
		}
	}
	if !isFound {
		return noSuchCredential(name, id)
	}
	return nil
}

// Import adds the lines of a token file that the cluster lacks. It changes nothing else, and returns the names of the
// lines that it has skipped because they are revoked.
func (r *Registry) Import(lines []access.Line) (skipped []string, _ error) {
	for _, line := range lines {
		c, err := checked(line.Name, line.Credential)
		if err != nil {
			return nil, err
		}
		switch user := r.user(line.Name); {
		case r.ownerOf(c) == line.Name:
		case r.isRevoked(c), user.ClosesFiles:
			skipped = append(skipped, line.Name)
		default:
			if err := r.add(user, c); err != nil {
				return nil, err
			}
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(skipped))), nil
}

// Apply gives each user that the lines name exactly the credentials and roles of its lines. With prune it also revokes
// the credentials of all other users of the cluster. It refuses a revoked line, so an old file brings nobody back.
func (r *Registry) Apply(lines []access.Line, prune bool) error {
	wanted := map[string][]access.Credential{}
	for _, line := range lines {
		c, err := checked(line.Name, line.Credential)
		if err != nil {
			return err
		}
		if user := r.user(line.Name); r.isRevoked(c) || user.ClosesFiles && len(user.Credentials) == 0 {
			return refuse(client.CodeRefused, `a credential of %s was revoked: remove its line, or admit a subject again `+
				`with "rivven-node access create" or "update"`, line.Name)
		}
		wanted[line.Name] = append(wanted[line.Name], c)
	}
	// All removals come first, because a credential may move to another user.
	for _, name := range slices.Sorted(maps.Keys(r.users)) {
		if wanted[name] == nil && !prune {
			continue
		}
		user := r.users[name]
		for _, c := range user.Credentials {
			if c.UntilMs != 0 { // its line doesn't prolong a rotated credential
				endWith(wanted[name], c)
			}
		}
		r.remove(user, func(c access.Credential) bool { return !slices.Contains(wanted[name], c) })
	}
	for _, name := range slices.Sorted(maps.Keys(wanted)) {
		for _, c := range wanted[name] {
			if user := r.users[name]; !slices.Contains(user.Credentials, c) {
				if err := r.add(user, c); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// endWith gives the end of a rotated credential to the same one in a list.
func endWith(list []access.Credential, rotated access.Credential) {
	for i, c := range list {
		if c.Hash == rotated.Hash && c.Issuer == rotated.Issuer && c.Subject == rotated.Subject {
			list[i].UntilMs = rotated.UntilMs
		}
	}
}

// Confirm lets restored users count, after revoking some.
func (r *Registry) Confirm(revoke []string) error {
	for _, name := range revoke {
		if err := r.Revoke(name, false); err != nil {
			return err
		}
	}
	r.head.Cluster = r.cluster
	return nil
}
