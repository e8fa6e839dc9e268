package ringactor

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/settings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/indexes"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/unique"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// UniqueIndex is what [Unique] returns.
type UniqueIndex struct {
	kind, name string
	program    *settings.Settings
	declared   *unique.Unique
}

// Unique lets no two keys of a kind of [Define] or [Durable] have the same value, whichever partitions they are in.
// The function returns the value of a state, or "" if it has none:
//
//	var byEmail = ringactor.Unique(users, "email", func(u *User) string { return strings.ToLower(u.Email) })
//
// A turn that would take the value of another key is refused with the reason "duplicate_" and the name of the index,
// here "duplicate_email". It has no effect, as if its handler had called [Refuse]. A turn that changes a value becomes
// a transaction with that value, and so takes longer and has the limits of [Transact]. Other turns cost nothing more.
//
// A value has up to 256 bytes of UTF-8, and a kind up to 4 unique indexes. Names, versions and the function follow
// the rules of [Index]. An index that is added to a kind with keys is filled in the background. If some of those
// have the same value, it fails and lists them for operators, until they are changed. While another [IndexVersion]
// or a [Migrate] is deployed, and until the index is filled again, a change of a value may fail with [ErrUnavailable].
//
// While the index exists, a leader whose program lacks it refuses changes with [ErrUnavailable]. So remove it with
// [RemovedUnique].
func Unique[S any](k AnyKind, name string, value func(state *S) string, options ...IndexOption) *UniqueIndex {
	kind, def := k.kind(), indexes.Definition{Version: 1}
	for _, option := range options {
		if option.apply != nil {
			option.apply(&def)
		}
	}
	decode, fits := kind.decoder.(func([]byte) (*S, error))
	u := &unique.Unique{Name: name, Version: def.Version, Value: func(stored []byte) (string, error) {
		state, err := decode(stored)
		if err != nil {
			return "", err
		}
		return value(state), nil
	}}
	switch {
	case kind.settings.Uniques == nil: // nothing would tell that its values are not unique
		panic(fmt.Sprintf("ringactor: kind %q can't have the unique index %q, because it was not made by Durable or Define", kind.Name, name))
	case !fits:
		u.Fault = fmt.Errorf("its function takes a %v, which is not the state of the kind", reflect.TypeFor[*S]())
	case value == nil || def.Version == 0:
		u.Fault = errors.New("it needs a function, and a version of at least 1")
	}
	kind.settings.Uniques.All = append(kind.settings.Uniques.All, u)
	return &UniqueIndex{kind.Name, name, &kind.settings, u}
}

// RemovedUnique takes the place of a [Unique] index that a kind no longer has. The partitions then release its values
// in the background. You can delete the option once operators no longer see the index.
func RemovedUnique(name string) KindOption {
	return func(k *Kind) {
		k.settings.Uniques = &unique.Uniques{All: append(slices.Clip(k.settings.Uniques.List()), &unique.Unique{Name: name})}
	}
}

// Violated reports whether an error says that a value of the index is taken.
func (u *UniqueIndex) Violated(err error) bool { return RefusalReason(err) == unique.Reason(u.name) }

// Lookup returns the key that has a value, or "" if none has. It sees every change that was answered before it began.
// While the index is being filled, has duplicates or has another version than this program, it fails with
// [ErrIndexNotReady] instead of finding none.
func (u *UniqueIndex) Lookup(ctx context.Context, n Node, value string) (key string, _ error) {
	if value == "" || len(value) > unique.MaxValue || !utf8.ValidString(value) { // no key can have it
		return "", nil
	}
	key, err := backendOf(n).reader().Owner(ctx, u.kind, u.name, value, u.program.EditionOf(u.declared, 0))
	return key, explainQuery(err)
}

// valuesKind returns the hidden kind whose keys are unique values.
func valuesKind() Kind {
	values := Kind{Name: unique.Kind, Type: metadata.KindDurable, Partitions: 1, autoSplit: true}
	values.handler = func(_ *Turn, state []byte, message proto.Message) ([]byte, proto.Message, error) {
		return unique.Handle(state, message)
	}
	values.settings.State = typeOf[*unique.Owner]{}
	return values
}

// withValues adds the hidden kind, if a kind has unique values. It has as many replicas as the best replicated kind
// that depends on it.
func withValues(kinds []Kind) []Kind {
	values := valuesKind()
	for _, k := range kinds {
		if len(k.settings.Uniques.List()) > 0 {
			values.ReplicationFactor = max(values.ReplicationFactor, k.ReplicationFactor)
			values.neededBy = append(values.neededBy, k.Name)
		}
	}
	if values.ReplicationFactor == 0 {
		return kinds
	}
	return append(slices.Clip(kinds), values.With())
}
