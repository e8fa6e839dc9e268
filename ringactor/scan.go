package ringactor

import (
	"context"
	"fmt"
	"iter"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// KeyState is a key with its state.
type KeyState[S proto.Message] struct {
	Key   string
	State S
}

// ScanOption configures [Scan].
type ScanOption struct{ apply func(*scanRange) }

type scanRange struct{ prefix, after string }

// Prefix limits a scan to the keys that begin with prefix.
func Prefix(prefix string) ScanOption { return ScanOption{func(r *scanRange) { r.prefix = prefix }} }

// AfterKey begins a scan behind a key, such as the last one of the page before.
func AfterKey(key string) ScanOption { return ScanOption{func(r *scanRange) { r.after = key }} }

// Scan iterates over the keys of a durable kind whose state is not empty, in the order of their
// bytes. S is the type of the kind's states.
//
//	for order, err := range ringactor.Scan[*pb.Order](ctx, n, orders, ringactor.Prefix("eu/")) {
//
// It reads pages from all partitions, about 4 MiB in all or two states of each. So it has every change
// that was answered before it began, but is no snapshot. An error ends it, such as [ErrUnavailable]
// if a partition doesn't answer for 10 seconds; continue with [AfterKey]. Only after [ErrUnreadable] does it go on.
func Scan[S proto.Message](ctx context.Context, n Node, k Kind, options ...ScanOption) iter.Seq2[KeyState[S], error] {
	var within scanRange
	for _, option := range options {
		option.apply(&within)
	}
	return func(yield func(KeyState[S], error) bool) {
		for stored, err := range backendOf(n).reader().Scan(ctx, k.Name, within.prefix, within.after) {
			next := KeyState[S]{Key: stored.GetKey()}
			if err == nil {
				next.State, err = decodeState[S](k, stored)
			}
			if !yield(next, err) || endsIteration(err) {
				return
			}
		}
	}
}

func decodeState[S proto.Message](k Kind, stored *protocol.KeyState) (none S, _ error) {
	stateType := k.settings.State
	if stateType == nil {
		return none, fmt.Errorf("%w: kind %q was not made by Durable", ErrInvalid, k.Name)
	}
	state, ok := stateType.New().Interface().(S)
	if !ok {
		return none, fmt.Errorf("%w: the states of kind %q are %v, not %T", ErrInvalid, k.Name, stateType.Descriptor().FullName(), none)
	}
	if err := proto.Unmarshal(stored.GetState(), state); err != nil {
		return none, unreadable(stored.GetKey(), fmt.Errorf("%w: the state can't be decoded: %w", ErrInvalid, err))
	}
	return state, nil
}
