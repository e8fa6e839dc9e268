package kindclient

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/unique"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// AskKey sends a request to a key, as an app does. It waits for at most 10 seconds.
func AskKey[T proto.Message, M any](ctx context.Context, k Kind, key string, request *M) (T, error) {
	return ask[T](ctx, k, key, request)
}

// Uniques returns what each partition says of the kind's unique indexes.
func (k Kind) Uniques(ctx context.Context) ([]*protocol.UniqueList, error) {
	return Retry(ctx, &k, func() (lists []*protocol.UniqueList, _ error) {
		var answers []func() (*protocol.UniqueList, error)
		for _, index := range k.All() {
			k := k // copied, because Retry may change k while an abandoned request still reads it
			answers = append(answers, live.Ahead(k.system, func() (*protocol.UniqueList, error) {
				return Read[*protocol.UniqueList](ctx, k, index, &protocol.ListUniques{})
			}))
		}
		for _, wait := range answers {
			list, err := wait()
			if err != nil {
				return nil, err
			}
			lists = append(lists, list)
		}
		return lists, nil
	})
}

// Owner returns the key that has a value in a unique index, or "" if there is none and the index is complete. caller
// has the versions of the index and the state in the caller's program. If they don't fit the stored index, a value
// without an owner is an error. A zero caller skips that check.
func (k Kind) Owner(ctx context.Context, index, value string, caller unique.Edition) (string, error) {
	address := unique.Address{Kind: k.Name, KindID: k.ID, Index: index, Value: value}
	if owner, err := k.ownerAt(ctx, address); owner != "" || err != nil {
		return owner, err
	}
	lists, err := k.Uniques(ctx)
	if err == nil {
		err = StateOf(index, lists).notReady(caller)
	}
	if err != nil {
		return "", err
	}
	return k.ownerAt(ctx, address) // ask again: the index may have become complete since the first lookup
}

func (k Kind) ownerAt(ctx context.Context, address unique.Address) (string, error) {
	owner, err := AskKey[*unique.Owner](ctx, Kind{Name: unique.Kind, system: k.system}, address.String(), &unique.Lookup{})
	if errors.Is(err, partition.ErrNotFound) {
		return "", nil
	}
	return owner.GetKey(), withoutEffect(err)
}

// UniqueState sums up the state of a unique index over all partitions.
type UniqueState struct {
	Index                 string
	Version, StateVersion uint32 // the highest in any partition
	// Of all Partitions, Declared counts those that list the index, Known those whose leader's program has it, Filled
	// those that have added all existing keys to it, and Retired those that are removing it.
	Partitions, Declared, Known, Filled, Retired int
	Keys, Examined, Conflicts                    uint64
}

// StateOf sums up what the partitions say of an index.
func StateOf(index string, lists []*protocol.UniqueList) UniqueState {
	s := UniqueState{Index: index, Partitions: len(lists)}
	count := func(n *int, holds bool) {
		if holds {
			*n++
		}
	}
	for _, list := range lists {
		var u *protocol.UniqueView
		if i := slices.IndexFunc(list.GetUniques(), func(u *protocol.UniqueView) bool { return u.GetIndex() == index }); i >= 0 {
			u = list.GetUniques()[i]
		}
		count(&s.Declared, u != nil)
		count(&s.Known, u.GetKnown())
		count(&s.Filled, u.GetFilled())
		count(&s.Retired, u.GetRetired())
		s.Version, s.Keys, s.Conflicts = max(s.Version, u.GetVersion()), s.Keys+list.GetKeys(), s.Conflicts+uint64(u.GetConflicts())
		s.StateVersion = max(s.StateVersion, u.GetStateVersion())
		if u.GetFilled() || unique.Stage(u.GetStage()) == unique.Claimed {
			s.Examined += list.GetKeys()
		} else {
			s.Examined += min(u.GetExamined(), list.GetKeys())
		}
	}
	return s
}

// notReady returns an error if the unique index is incomplete or doesn't fit the caller's version. A key may then have
// a value for which the index shows no owner.
func (s UniqueState) notReady(caller unique.Edition) error {
	notReady := func(reason, format string, args ...any) error {
		return &partition.Error{Code: partition.CodeUnavailable, Reason: reason, Message: fmt.Sprintf("the unique index %q ", s.Index) + fmt.Sprintf(format, args...)}
	}
	switch {
	case s.Declared < s.Partitions || s.Retired > 0:
		return notReady(protocol.ReasonIndexUnknown, "is missing in %d of %d partitions, because their leaders' programs don't have it", s.Partitions-s.Declared+s.Retired, s.Partitions)
	case s.Filled < s.Partitions:
		return notReady(protocol.ReasonIndexFilling, "is being filled, and has been through %d of %d keys", s.Examined, s.Keys)
	case caller.Version != 0 && !(&unique.Declaration{Version: s.Version, StateVersion: s.StateVersion}).Fits(caller):
		return notReady(protocol.ReasonIndexUnknown, "has version %d over states of version %d, but this program has %d and %d", s.Version, max(s.StateVersion, 1), caller.Version, caller.StateVersion)
	case s.Conflicts > 0:
		return notReady(protocol.ReasonIndexFailing, "has failed, because %d keys that are older than it have the value of another key, or none that it can take", s.Conflicts)
	}
	return nil
}
