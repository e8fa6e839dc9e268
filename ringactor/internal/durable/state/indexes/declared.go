package indexes

import (
	"errors"
	"fmt"
	"slices"

	"github.com/hupe1980/rivven-cluster/internal/text/lazyregexp"
)

// Limits of indexes.
const (
	// MaxDeclared is how many indexes a kind may have.
	MaxDeclared = 16
	// MaxEntries is how many entries a key may have in one index.
	MaxEntries = 256
	// MaxTuple limits one encoded tuple, and MaxBytes all tuples of a key in one index. Both are in bytes.
	MaxTuple = 2 << 10
	MaxBytes = 16 << 10
)

// Declared lists the indexes that this program declares for a kind. It may be nil. Package variables add to it after
// the kind is made, so all copies of the kind share one Declared.
type Declared struct {
	// Decode decodes a stored state for the index functions, and returns a pointer to it.
	Decode func(state []byte) (any, error)
	All    []*Definition
	// Migrated is the highest version of the state that the program has a migration from, 0 if there is none.
	Migrated uint32
}

// StateVersion returns the version of the states that Decode returns.
func (d *Declared) StateVersion() uint32 {
	if d == nil {
		return 1
	}
	return d.Migrated + 1
}

// Definition is one version of an index.
type Definition struct {
	Name    string
	Version uint32
	// Tuples calls add with the tuple of each index entry that a state has. value is the state as Declared.Decode returns it.
	Tuples func(value any, add func(tuple []any))
	// Fault says why the declaration is wrong. It may be nil.
	Fault error
}

// List returns all declared indexes. d may be nil.
func (d *Declared) List() []*Definition {
	if d == nil {
		return nil
	}
	return d.All
}

// Find returns the definition of an index, or nil unless the program declares exactly this version.
func (d *Declared) Find(name string, version uint32) *Definition {
	for _, def := range d.List() {
		if def.Name == name && def.Version == version {
			return def
		}
	}
	return nil
}

// Of returns the definition of an index in a catalog, nil if it is unknown or being removed.
func (d *Declared) Of(x *Index) *Definition {
	if x.GetRemoving() || !x.isFor(d.StateVersion()) {
		return nil
	}
	return d.Find(x.GetName(), x.GetVersion())
}

var validName = lazyregexp.New(`^[a-zA-Z0-9_-]{1,64}$`)

// Validate checks the declared indexes, and returns all their faults as one error.
func (d *Declared) Validate() error {
	var faults []error
	all := d.List()
	if len(all) > MaxDeclared {
		faults = append(faults, fmt.Errorf("it has %d indexes, allowed are %d", len(all), MaxDeclared))
	}
	for i, def := range all {
		switch {
		case !validName().MatchString(def.Name):
			faults = append(faults, fmt.Errorf("%.100q is no name for an index: want 1 to 64 letters, digits, underscores or dashes", def.Name))
		case def.Fault != nil:
			faults = append(faults, fmt.Errorf("index %q: %w", def.Name, def.Fault))
		case slices.ContainsFunc(all[:i], func(other *Definition) bool { return other.Name == def.Name }):
			faults = append(faults, fmt.Errorf("it has two indexes named %q", def.Name))
		}
	}
	return errors.Join(faults...)
}
