package access

import (
	"context"
	"crypto/x509"
	"errors"
	"slices"
	"time"
)

// The reasons why a node can't tell yet whether a credential is valid. Clients must be able to retry, so neither may
// reach them as a failed authentication.
var (
	ErrCatchingUp = errors.New("this node hasn't read the cluster's users from a majority since it started, " +
		"so it serves only the admins of its token file, and only for repairs: ask another node")
	ErrUnconfirmed = errors.New("the users come from a restore or a recovery, and may include revoked ones: " +
		`an admin of a token file must check them with "rivven-node access list", and run "rivven-node access confirm"`)
)

// Directory has the cluster's users as one node knows them, and overrides that node's token file. It never changes.
type Directory struct {
	// IsInUse is true from the cluster's first user or revocation on. A node without a token file then needs
	// credentials too.
	IsInUse bool
	// Doubt is nil, [ErrCatchingUp] or [ErrUnconfirmed]. Revocations count despite a doubt, but users don't.
	Doubt error

	// grants has the zero value for a revoked key.
	grants      map[key]grant
	closedNames map[string]bool
	rates       map[string]Rates
	issuers     []string
	cas         []*x509.Certificate
}

type grant struct {
	principal Principal
	untilMs   int64
}

// NewDirectory returns a directory that is in use.
func NewDirectory(users []User) *Directory {
	d := &Directory{IsInUse: true, grants: make(map[key]grant, len(users)), closedNames: map[string]bool{}}
	d.rates = map[string]Rates{}
	for _, u := range users {
		if u.Rates != (Rates{}) {
			d.rates[u.Name] = u.Rates
		}
		if u.ClosesFiles {
			d.closedNames[u.Name] = true
		}
		for _, text := range u.Revoked {
			if k, err := parseKey(text); err == nil {
				d.grants[k] = grant{}
			}
		}
	}
	// These come second, because an admin may give a revoked subject to another user.
	resolver := Resolver{}
	for _, u := range users {
		for _, c := range u.Credentials {
			for _, k := range resolver.keys(c) {
				d.grants[k] = grant{Principal{u.Name, c.Role}, c.UntilMs}
			}
			if c.Issuer != "" && !slices.Contains(d.issuers, c.Issuer) {
				d.issuers = append(d.issuers, c.Issuer)
			}
		}
	}
	for _, cas := range resolver {
		d.cas = append(d.cas, cas...)
	}
	return d
}

// decide reports false if the directory leaves a key to the token file.
func (d *Directory) decide(k key) (_ Principal, isDecided bool) {
	g, isDecided := d.grants[k]
	if g.untilMs != 0 && time.Now().UnixMilli() >= g.untilMs {
		return Principal{}, true
	}
	return g.principal, isDecided
}

// RoleOf returns the role that a line of a token file has in this cluster, or "" if the line is revoked.
func (d *Directory) RoleOf(line Line) Role {
	for _, k := range (Resolver{}).keys(line.Credential) {
		if principal, isDecided := d.decide(k); isDecided {
			return principal.Role
		}
	}
	if d.closedNames[line.Name] {
		return ""
	}
	return line.Role
}

// FollowCluster makes the tokens wait for [Tokens.SetDirectory]. It must be called before they are shared.
func (t *Tokens) FollowCluster() {
	t.caughtUp = make(chan struct{})
	t.trusted = make(chan struct{})
	t.directory.Store(&Directory{Doubt: ErrCatchingUp})
}

// SetDirectory replaces the cluster's users. It must follow FollowCluster, and a doubt that has ended never returns.
func (t *Tokens) SetDirectory(next *Directory) {
	t.mu.Lock()
	defer t.mu.Unlock()
	before := t.directory.Swap(next)
	t.trustAuthorities()
	if errors.Is(before.Doubt, ErrCatchingUp) && !errors.Is(next.Doubt, ErrCatchingUp) {
		close(t.caughtUp)
	}
	if before.Doubt != nil && next.Doubt == nil {
		close(t.trusted)
	}
}

// trustAuthorities combines the CAs and the issuers of the file and of the cluster. The caller holds mu.
func (t *Tokens) trustAuthorities() {
	d := t.directory.Load()
	t.issuers = slices.Clone(t.table.issuers)
	for _, url := range d.issuers {
		if issuer, err := t.table.issuerLines.find(url); err == nil && !slices.Contains(t.issuers, issuer) {
			t.issuers = append(t.issuers, issuer)
		}
	}
	if t.verifier != nil {
		t.verifier.Follow(t.issuers)
	}
	t.clientCAs = nil
	for _, ca := range slices.Concat(t.table.cas, d.cas) {
		if t.clientCAs == nil {
			t.clientCAs = x509.NewCertPool()
		}
		t.clientCAs.AddCert(ca)
	}
}

// AreRequired reports whether clients need a credential. Once it is true, it stays so. t may be nil.
func (t *Tokens) AreRequired() bool { return t != nil && (t.path != "" || t.directory.Load().IsInUse) }

// Doubt returns [Directory.Doubt]. t may be nil.
func (t *Tokens) Doubt() error {
	if t == nil {
		return nil
	}
	return t.directory.Load().Doubt
}

// AwaitCatchUp returns when the node has read the users from a majority, or when ctx ends. t may be nil.
func (t *Tokens) AwaitCatchUp(ctx context.Context) {
	if t.Doubt() != nil {
		await(ctx, t.caughtUp)
	}
}

// AwaitUsers returns when there is no doubt, or when ctx ends. t may be nil.
func (t *Tokens) AwaitUsers(ctx context.Context) {
	if t.Doubt() != nil {
		await(ctx, t.trusted)
	}
}

func await(ctx context.Context, closed <-chan struct{}) {
	select {
	case <-closed:
	case <-ctx.Done():
	}
}

// RevokedAdmins returns the numbers of the lines that the cluster has revoked or demoted, but which would be an admin's
// again on a node that doesn't know that, such as after a restore.
func (t *Tokens) RevokedAdmins() (numbers []int) {
	for _, line := range t.Lines() {
		if line.Role == Admin && t.directory.Load().RoleOf(line) != Admin {
			numbers = append(numbers, line.Number)
		}
	}
	return numbers
}
