package access

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/hupe1980/rivven-cluster/internal/text/lazyregexp"
)

// Role says what a principal may do. It is one of the constants, a result of [Role.With], such
// as "caller+states:cart,order", one of [KeyRole], such as "keys:jobs/", or one of [KafkaRole].
type Role string

// The roles. ReadOnly allows requests that change nothing and return no users' data; Admin allows all
// requests. Caller allows calls to the kinds that [Role.With] names, and nothing else.
const (
	ReadOnly Role = "read-only"
	Admin    Role = "admin"
	Caller   Role = "caller"
)

// Permission is something that a role may do with a kind.
type Permission int

// The permissions, and who has them beside the role Admin. A role that names kinds has them for
// these kinds only.
const (
	// Describe shows what a kind exposes and its figures, but none of its data. Every role
	// has it.
	Describe Permission = iota + 1
	// Watch follows exposed events. Roles have it that name the kind or may read states.
	Watch
	// Call sends exposed messages. The role Caller has it.
	Call
	// ReadStates shows keys and their states. Roles with "+states" have it. A role that has it for all kinds, which
	// an empty kind asks for, may also read the cluster's configuration keys, locks and leases.
	ReadStates
)

// These are part of the format of token files. They extend the word of the role, because versions
// that don't know them then refuse the line, whatever its other words are.
const (
	statesSuffix   = "+states"
	kindsPrefix    = ":"
	kindsSeparator = ","
)

const maxRoleKinds = 64

var kindPattern = lazyregexp.New(`^[A-Za-z0-9_-]{1,64}$`)

// With returns ReadOnly or Caller with the permission [ReadStates] if states is true, and limited
// to at most 64 kinds if any are given. Caller needs kinds, and Admin can't be changed.
func (r Role) With(states bool, kinds []string) (Role, error) {
	switch {
	case r != Admin && r != ReadOnly && r != Caller:
		return "", fmt.Errorf("role %.40q is none of %s, %s, %s:KIND and %sPREFIX", r, Admin, ReadOnly, Caller, writeKeys)
	case r == Admin && (states || len(kinds) > 0):
		return "", fmt.Errorf("the role %s allows everything for all kinds: use %s or %s:KIND", r, ReadOnly, Caller)
	case r == Caller && len(kinds) == 0:
		return "", errors.New(`the role caller needs kinds, as in "caller:cart,order"`)
	case len(kinds) > maxRoleKinds:
		return "", fmt.Errorf("the role has %d kinds, at most %d are allowed", len(kinds), maxRoleKinds)
	}
	for _, kind := range kinds {
		if !kindPattern().MatchString(kind) {
			return "", fmt.Errorf("kind %.70q is not 1 to 64 letters, digits, '_' or '-': separate kinds by commas without spaces", kind)
		}
	}
	if states {
		r += statesSuffix
	}
	if len(kinds) > 0 {
		r += Role(kindsPrefix + strings.Join(kinds, kindsSeparator))
	}
	return r, nil
}

// split is the inverse of With.
func (r Role) split() (base Role, states bool, kinds []string) {
	head, list, limited := strings.Cut(string(r), kindsPrefix)
	if limited {
		kinds = strings.Split(list, kindsSeparator)
	}
	head, states = strings.CutSuffix(head, statesSuffix)
	return Role(head), states, kinds
}

// Check returns an error unless the role could stand in a token file.
func (r Role) Check() error {
	if strings.ContainsFunc(string(r), unicode.IsSpace) {
		return errors.New("a role has no spaces: write %20 for one in a name")
	}
	if lists, isKafka := strings.CutPrefix(string(r), kafkaRole); isKafka {
		return checkKafka(lists)
	}
	if _, limited, err := r.parseKeys(); limited {
		return err
	}
	base, states, kinds := r.split()
	_, err := base.With(states, kinds)
	if err != nil && base != Admin && base != ReadOnly && base != Caller {
		return fmt.Errorf("%w, nor a role for Kafka's clients, such as %s", err, kafkaRoleExample)
	}
	return err
}

// Allows reports whether a principal with this role may send a request that needs the given role.
// A role that names kinds or prefixes allows no such request: see [Role.Permits] and [Role.Keys].
func (r Role) Allows(needed Role) bool {
	return r == Admin || needed == ReadOnly && (r == ReadOnly || r == ReadOnly+statesSuffix)
}

// Permits reports whether a principal with this role has a permission for a kind. Only Admin has
// those that are none of the constants.
// With Call, an empty kind asks whether it may call any.
func (r Role) Permits(p Permission, kind string) bool {
	if r == Admin {
		return true
	}
	base, states, kinds := r.split()
	named := slices.Contains(kinds, kind) || p == Call && kind == "" && len(kinds) > 0
	if !r.Allows(ReadOnly) && (!named || base != ReadOnly && base != Caller) {
		return false
	}
	switch p {
	case Describe:
		return true
	case Watch:
		return named || states
	case Call:
		return base == Caller
	case ReadStates:
		return states
	}
	return false
}
