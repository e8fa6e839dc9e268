// Package kindclient sends the runtime's requests to the partitions of durable kinds, for callers outside of actors. Its
// functions block, and their errors come from package partition.
package kindclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/fronts/watch"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/events"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

const (
	// timeout limits each request.
	timeout = 10 * time.Second
	// splitPause is the wait before a retry, in which the node can learn of a split or an index can catch up.
	splitPause = 20 * time.Millisecond
)

// Kind is a handle for sending requests to the partitions of a durable kind through one node. It knows
// the partitions from when it was opened. After a split, a request with that outdated view fails without
// effect, and [Retry] updates the view.
type Kind struct {
	keymap.Kind
	Name string
	// Patience shortens the timeout of each request to a partition. 0 means the default, which is also the maximum.
	Patience time.Duration
	system   *actor.ActorSystem
	// isOrdinary says that the kind has ordinary actors instead.
	isOrdinary bool
}

// Open asks this node's router for the partitions of a durable kind, and returns a handle for the kind.
func Open(ctx context.Context, as *actor.ActorSystem, name string) (Kind, error) {
	return Kind{Name: name, system: as}.open(ctx)
}

// OpenOrdinary is [Open] for a kind of ordinary actors.
func OpenOrdinary(ctx context.Context, as *actor.ActorSystem, name string) (Kind, error) {
	return Kind{Name: name, system: as, isOrdinary: true}.open(ctx)
}

func (k Kind) open(ctx context.Context) (Kind, error) {
	info, err := ask[*keymap.Kind](ctx, k, "", &protocol.ToPartition{Timeout: timeout, OfOrdinary: k.isOrdinary})
	if err != nil {
		return k, withoutEffect(err)
	}
	k.Kind = *info
	return k, nil
}

// Other looks another kind up through the same node.
func (k Kind) Other(ctx context.Context, name string) (Kind, error) { return Open(ctx, k.system, name) }

// Now reads the clock of the node.
func (k Kind) Now() time.Time { return actors.EnvOf(k.system.Root).Now() }

// Sleep waits on the clock of the node.
func (k Kind) Sleep(ctx context.Context, d time.Duration) error { return live.Sleep(ctx, k.system, d) }

// IsSplit reports whether a request had no effect because its Kind is outdated by a split.
func IsSplit(err error) bool { return ReasonOf(err) == keymap.ReasonSplit }

// Retry calls f, and again with the kind's new partitions while that fails because of a split.
func Retry[T any](ctx context.Context, k *Kind, f func() (T, error)) (T, error) {
	for waited := time.Duration(0); ; waited += splitPause {
		result, err := f()
		if !IsSplit(err) || waited >= timeout || live.Sleep(ctx, k.system, splitPause) != nil {
			return result, err
		}
		next, err := k.open(ctx)
		if err != nil {
			return result, err
		}
		if next.ID == k.ID { // if the kind was replaced, the next request reports it as deleted
			k.Kind = next.Kind
		}
	}
}

// Change sends a request that may have an effect to a partition. It takes effect at most once.
func Change[T proto.Message](ctx context.Context, k Kind, index uint32, request proto.Message) (T, error) {
	limit := min(live.Remaining(ctx, timeout), cmp.Or(k.Patience, timeout), timeout)
	return ask[T](ctx, k, "", &protocol.ToPartition{
		Kind: k.Kind, Partition: index, Request: request, Timeout: max(limit, time.Millisecond), OfOrdinary: k.isOrdinary,
	})
}

// Read sends a request that changes nothing to a partition. It reports an unknown outcome as partition.ErrUnavailable.
func Read[T proto.Message](ctx context.Context, k Kind, index uint32, request proto.Message) (T, error) {
	answer, err := Change[T](ctx, k, index, request)
	return answer, withoutEffect(err)
}

// ReadOwner is [Read] for the partition of ordinary actors that gets the messages to a key.
func ReadOwner[T proto.Message](ctx context.Context, k Kind, key string, request proto.Message) (T, error) {
	limit := max(min(live.Remaining(ctx, timeout), timeout), time.Millisecond)
	answer, err := ask[T](ctx, k, "", &protocol.ToPartition{
		Kind: k.Kind, Request: request, Timeout: limit, OfOrdinary: true, OwnerOf: key,
	})
	return answer, withoutEffect(err)
}

func withoutEffect(err error) error {
	if !errors.Is(err, partition.ErrUnknownOutcome) {
		return err
	}
	for _, cause := range []error{context.DeadlineExceeded, context.Canceled} {
		if errors.Is(err, cause) {
			return fmt.Errorf("%w: a partition has not answered: %w", partition.ErrUnavailable, cause)
		}
	}
	return fmt.Errorf("%w: a partition has not answered", partition.ErrUnavailable)
}

// ask sends a local message to a kind, and waits for an answer of type T.
func ask[T, M any](ctx context.Context, k Kind, key string, message *M) (none T, _ error) {
	if k.Name == "" {
		return none, fmt.Errorf("%w: the kind has no name", partition.ErrInvalid)
	}
	if err := ctx.Err(); err != nil {
		return none, fmt.Errorf("%w: the request to %s was not sent: %w", partition.ErrUnavailable, k.Name, err)
	}
	res, err := live.Ask(ctx, k.system, actor.NewPID(actors.KindAddressPrefix+k.Name, key), message)
	if errors.Is(err, actors.ErrLost) {
		return none, fmt.Errorf("%w: this node runs no router, or is stopping", partition.ErrUnavailable)
	}
	if err != nil {
		return none, fmt.Errorf("%w: the request to %s was not answered: %w", partition.ErrUnknownOutcome, k.Name, err)
	}
	if failed, ok := res.(*partition.Failed); ok {
		return none, failed.AsError()
	}
	answer, ok := res.(T)
	if !ok {
		return none, fmt.Errorf("%w: %s answered with %T", partition.ErrUnknownOutcome, k.Name, res)
	}
	return answer, nil
}

// NextEvents waits for the next page of events of a key, or of all keys.
func NextEvents[M watch.Next | watch.NextOrProgress](ctx context.Context, as *actor.ActorSystem, kind, key string, next M) (*watch.Page, error) {
	page, err := ask[*watch.Page](ctx, Kind{Name: kind, system: as}, key, &next)
	if err != nil && ctx.Err() != nil {
		return nil, ctx.Err()
	}
	return page, withoutEffect(err)
}

// CurrentCursor returns the position after all events of the kind.
func (k Kind) CurrentCursor(ctx context.Context) (watch.Cursor, error) {
	return Retry(ctx, &k, func() (watch.Cursor, error) {
		partitions := k.All()
		ends, err := gather(k, len(partitions), func(i int) (*events.Position, error) {
			page, err := Read[*events.EventPage](ctx, k, partitions[i], &events.ReadEvents{Latest: true})
			return page.GetEnd(), err
		})
		if err != nil {
			return "", err
		}
		return watch.CursorAt(k.Name, partitions, ends), nil
	})
}
