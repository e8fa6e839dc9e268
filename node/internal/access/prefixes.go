package access

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/hupe1980/rivven-cluster/actors"
)

// The beginnings of roles that are limited to key prefixes. They are part of the format of token
// files. Versions that don't know them refuse the line.
const (
	writeKeys = "keys:"
	readKeys  = "read-only+keys:"
)

const (
	maxRolePrefixes = 64
	maxPrefixBytes  = 256
)

// KeyRole returns a role that may use the configuration keys and locks whose names begin with one of
// at most 64 prefixes, and its principal's own leases. It may do nothing else. With readOnly, it may
// only read and watch these keys and locks.
func KeyRole(readOnly bool, prefixes []string) (Role, error) {
	if len(prefixes) == 0 || len(prefixes) > maxRolePrefixes {
		return "", fmt.Errorf("the role has %d prefixes, want 1 to %d", len(prefixes), maxRolePrefixes)
	}
	var words []string
	for _, prefix := range prefixes {
		if err := checkPrefix(prefix); err != nil {
			return "", err
		}
		words = append(words, escapePrefix(prefix))
	}
	if readOnly {
		return Role(readKeys + strings.Join(words, kindsSeparator)), nil
	}
	return Role(writeKeys + strings.Join(words, kindsSeparator)), nil
}

func checkPrefix(prefix string) error {
	switch {
	case prefix == "":
		return errors.New("a prefix is empty: separate prefixes by commas without spaces")
	case len(prefix) > maxPrefixBytes:
		return fmt.Errorf("prefix %.40q has %d bytes, at most %d are allowed", prefix, len(prefix), maxPrefixBytes)
	case !utf8.ValidString(prefix) || strings.ContainsFunc(prefix, func(r rune) bool { return !unicode.IsPrint(r) }):
		return fmt.Errorf("prefix %.70q has an invisible character or is not UTF-8", prefix)
	case strings.HasPrefix(actors.ReservedPrefix, prefix), strings.HasPrefix(prefix, actors.ReservedPrefix):
		return fmt.Errorf("prefix %.70q includes the cluster's own keys, which begin with %s", prefix, actors.ReservedPrefix)
	case strings.HasSuffix(prefix, "*"):
		return fmt.Errorf(`prefix %.70q is no pattern: leave out the "*"`, prefix)
	}
	return nil
}

// escapePrefix keeps a prefix within one item of one word.
var escapePrefix = strings.NewReplacer("%", "%25", ",", "%2C", " ", "%20").Replace

// Keys are the keys and locks that a role is limited to. The zero value has none.
type Keys struct {
	Prefixes []string
	Writable bool
}

// Contains reports whether a key or the name of a lock begins with one of the prefixes. So does
// every name that begins with it.
func (k Keys) Contains(name string) bool {
	return slices.ContainsFunc(k.Prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// Keys returns the limits of a result of [KeyRole], and false for all other roles.
func (r Role) Keys() (Keys, bool) {
	keys, limited, err := r.parseKeys()
	return keys, limited && err == nil
}

func (r Role) parseKeys() (keys Keys, limited bool, err error) {
	list, writable := strings.CutPrefix(string(r), writeKeys)
	if !writable {
		if list, limited = strings.CutPrefix(list, readKeys); !limited {
			return Keys{}, false, nil
		}
	}
	keys.Writable = writable
	for word := range strings.SplitSeq(list, kindsSeparator) {
		prefix, err := url.PathUnescape(word)
		if err != nil {
			return Keys{}, true, fmt.Errorf(`prefix %.70q has a "%%" without two hexadecimal digits: write %%25`, word)
		}
		if err := checkPrefix(prefix); err != nil {
			return Keys{}, true, err
		}
		keys.Prefixes = append(keys.Prefixes, prefix)
	}
	if len(keys.Prefixes) > maxRolePrefixes {
		return Keys{}, true, fmt.Errorf("the role has %d prefixes, want 1 to %d", len(keys.Prefixes), maxRolePrefixes)
	}
	return keys, true, nil
}
