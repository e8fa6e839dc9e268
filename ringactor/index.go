package ringactor

import (
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/indexes"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/unique"
)

// Tuple is the values of one entry of an index. Entries are in the order of their first values, then of
// their second ones, and so on, and last of their keys.
//
// A value is a string, a slice or array of bytes, a number, a bool, a time.Time, a protobuf Timestamp or
// Duration, or nil. A type that is defined as a string, a number or a bool works too, such as an enum, and so
// do a pointer and an sql.NullTime or the like. All numbers compare by their value, whatever their types, and strings by their bytes.
type Tuple []any

// Values returns a tuple.
func Values(values ...any) Tuple { return values }

// AnyKind is a [Kind] or a [Typed] kind.
type AnyKind interface{ kind() Kind }

func (k Kind) kind() Kind { return k }

// DeclaredIndex finds the keys of a durable kind by their states, which have the type S. See [Index].
type DeclaredIndex[S any] struct {
	kind       string
	definition *indexes.Definition
	decode     func(state []byte) (*S, error)
	declared   *indexes.Declared
}

// IndexOption configures an index.
type IndexOption struct{ apply func(*indexes.Definition) }

// IndexVersion sets the version of an index, which is 1 by default. Raise it whenever the function may
// return other values for a state than before. The new version is filled like a new index.
func IndexVersion(version uint32) IndexOption {
	return IndexOption{func(def *indexes.Definition) { def.Version = version }}
}

// Index adds an index to a kind of [Define] or [Durable]. The function returns the values under which a
// state is found, or nil to leave it out:
//
//	var byCustomer = ringactor.Index(orders, "customer", func(o *Order) ringactor.Tuple {
//		if o.Closed {
//			return nil
//		}
//		return ringactor.Values(o.Customer, o.Placed)
//	})
//
// Declare indexes while the program initializes, before a node or a harness gets the kind. The name is
// stored, and has up to 64 letters, digits, underscores and dashes. A kind has at most 16 indexes.
//
// The entries are committed with the state, so a query sees every change that was answered before it began.
// The function must depend on nothing but the state, and must not change it. If it panics, or returns
// values of another type or of more than 2 KiB, the turn fails and has no effect.
//
// An index that is added to a kind with keys is filled in the background. Until then its queries fail with
// [ErrIndexNotReady]. One that the leaders' programs have lacked for an hour is removed.
func Index[S any](k AnyKind, name string, values func(state *S) Tuple, options ...IndexOption) *DeclaredIndex[S] {
	return declareIndex(k.kind(), name, values != nil, options, func(state *S, add func([]any)) { add(values(state)) })
}

// IndexEach is [Index] for keys that have several entries, such as one for each of their tags. A key has up
// to 256 entries with 16 KiB together. A query returns it once for each entry that matches.
func IndexEach[S any](k AnyKind, name string, entries func(state *S) []Tuple, options ...IndexOption) *DeclaredIndex[S] {
	return declareIndex(k.kind(), name, entries != nil, options, func(state *S, add func([]any)) {
		for _, tuple := range entries(state) {
			add(tuple)
		}
	})
}

func declareIndex[S any](k Kind, name string, hasFunction bool, options []IndexOption, each func(*S, func([]any))) *DeclaredIndex[S] {
	def := &indexes.Definition{Name: name, Version: 1, Tuples: func(state any, add func([]any)) { each(state.(*S), add) }}
	for _, option := range options {
		if option.apply != nil {
			option.apply(def)
		}
	}
	decode, fits := k.decoder.(func([]byte) (*S, error))
	switch {
	case k.settings.Indexes == nil: // no node will hear of it, so its queries tell
		def.Fault = fmt.Errorf("kind %q was not made by Durable or Define", k.Name)
	case !fits:
		def.Fault = fmt.Errorf("its function takes a %v, which is not the state of the kind", reflect.TypeFor[*S]())
	case !hasFunction || def.Version == 0:
		def.Fault = errors.New("it needs a function, and a version of at least 1")
	}
	if declared := k.settings.Indexes; declared != nil {
		declared.All = append(declared.All, def)
	}
	return &DeclaredIndex[S]{k.Name, def, decode, k.settings.Indexes}
}

// decodeWith lets a durable kind have indexes. P is a pointer to its state.
func decodeWith[P any](k *Kind, decode func(state []byte) (P, error)) {
	k.decoder, k.settings.Uniques = decode, &unique.Uniques{}
	k.settings.Indexes = &indexes.Declared{Decode: func(state []byte) (any, error) { return decode(state) }}
}

// ExpireAfter makes a durable kind delete each key that has not changed for d, which is at least a second.
// That is like Turn.Delete: the key loses its state, items, reminders and index entries. No handler runs.
//
// A change is a turn or an import that changes the key's state or items. Reads don't count. As for a reminder,
// the time counts while the cluster is down or the key is paused. Afterwards, the reminders and messages that
// came in time run first, and may renew the key. A key also stays while it waits for an activity or a call, or
// while its handler keeps failing. No handler sees an expired key, but scans and queries may for a moment.
//
// Keys that exist when a kind gets the option expire d after that. Another d applies to all keys at once,
// and without the option, or with 0, none expires any more.
func ExpireAfter(d time.Duration) KindOption { return func(k *Kind) { k.settings.ExpireAfter = d } }
