package unique

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"unicode/utf8"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// Unique is a unique index as a program declares it.
type Unique struct {
	Name    string
	Version uint32
	// Value computes the unique value of an encoded state, or "" if the state has none. The function is nil if the
	// program removes the index.
	Value func(state []byte) (string, error)
	// Fault says what is wrong with the declaration.
	Fault error
}

// Uniques lists the unique indexes that a program declares for a kind. All copies of the kind share them, because
// package variables add to a kind after it is made. The methods work on nil.
type Uniques struct{ All []*Unique }

// List returns all unique indexes of the kind.
func (us *Uniques) List() []*Unique {
	if us == nil {
		return nil
	}
	return us.All
}

// Named returns the unique index with the given name, or nil.
func (us *Uniques) Named(name string) *Unique {
	if i := slices.IndexFunc(us.List(), func(u *Unique) bool { return u.Name == name }); i >= 0 {
		return us.All[i]
	}
	return nil
}

// IsActive reports whether the program maintains the index, as opposed to removing or not knowing it. u may be nil.
func (u *Unique) IsActive() bool { return u != nil && u.Value != nil }

// Of returns the unique value of a state. It runs the application's code.
func (u *Unique) Of(state []byte) (string, error) {
	value, err := u.Value(state)
	if err == nil && (len(value) > MaxValue || !utf8.ValidString(value)) {
		return "", protocol.Invalid("the value has %d bytes or is not UTF-8: want up to %d bytes of UTF-8", len(value), MaxValue)
	}
	return value, err
}

var uniqueName = regexp.MustCompile(`^[a-zA-Z0-9_-]{1,64}$`)

// Validate returns what is wrong with the declarations.
func (us *Uniques) Validate() error {
	var faults []error
	active := 0
	for _, u := range us.List() {
		switch {
		case !uniqueName.MatchString(u.Name):
			faults = append(faults, fmt.Errorf("a unique index has the name %.100q: want 1 to 64 of a-z, A-Z, 0-9, underscore and dash", u.Name))
		case us.Named(u.Name) != u:
			faults = append(faults, fmt.Errorf("the unique index %q is declared or removed twice", u.Name))
		case u.Fault != nil:
			faults = append(faults, fmt.Errorf("the unique index %q: %w", u.Name, u.Fault))
		case u.IsActive():
			active++
		}
	}
	if active > MaxIndexes {
		faults = append(faults, fmt.Errorf("%d unique indexes: want at most %d", active, MaxIndexes))
	}
	return errors.Join(faults...)
}
