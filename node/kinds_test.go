package node_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

func addToSum(_ *ringactor.Turn, sum *wrapperspb.Int64Value, m proto.Message) (proto.Message, error) {
	amount, ok := m.(*wrapperspb.Int64Value)
	if !ok {
		return nil, ringactor.Unhandled(m)
	}
	sum.Value += amount.GetValue()
	return sum, nil
}

func sumKind(name string, options ...ringactor.KindOption) ringactor.Kind {
	return ringactor.Durable(name, addToSum, options...)
}

func ask(t *testing.T, n *node.Node, k ringactor.Kind, key string, m proto.Message, options ...ringactor.RequestOption) (proto.Message, error) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	return ringactor.Request[proto.Message](ctx, n, k, key, m, options...)
}

func wantSum(t *testing.T, n *node.Node, k ringactor.Kind, key string, add, want int64, options ...ringactor.RequestOption) {
	t.Helper()
	if got, err := ask(t, n, k, key, wrapperspb.Int64(add), options...); !proto.Equal(got, wrapperspb.Int64(want)) {
		t.Fatalf("adding %d to %s/%s: got %v, %v, want %d", add, k.Name, key, got, err, want)
	}
}

// The only voter of an app's own group may be removed, but not that of a partition.
func TestPartitionIsNotRemovedLikeAnOwnGroup(t *testing.T) {
	t.Parallel()
	kind := sumKind("sum", ringactor.Partitions(1))
	n := newFleet(t, 1).start(0, node.WithKinds(kind))
	wantSum(t, n, kind, "a", 1, 1)
	for _, group := range n.Store().Reader.Groups() {
		if n.RemoveGroup(t.Context(), group) == nil || n.ForceRemoveGroup(t.Context(), group) == nil {
			t.Fatalf("group %s was removed", group)
		}
	}
	wantSum(t, n, kind, "a", 1, 2)
}

func TestLaterOptionsOfAKindLeaveItsKeysAndIDs(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 1)
	for _, kind := range []ringactor.Kind{
		sumKind("sum", ringactor.Partitions(2)),
		sumKind("sum", ringactor.Partitions(3), ringactor.Replicas(5), ringactor.RequestIDRetention(time.Second)),
	} {
		n := f.start(0, node.WithKinds(kind))
		for i := range 20 {
			wantSum(t, n, kind, fmt.Sprint(i), 1, 1, ringactor.WithRequestID("first"))
		}
		for i := range 20 {
			wantSum(t, n, kind, fmt.Sprint(i), 0, 1)
			if kind.Partitions == 2 {
				wantSum(t, n, kind, fmt.Sprint("old-", i), 7, 7)
			}
			wantSum(t, n, kind, fmt.Sprint("old-", i), 0, 7)
		}
		if err := n.Shutdown(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
}

// ofSize returns a message whose encoding has about a mebibyte, and exactly so many bytes.
func ofSize(size int64) proto.Message { return wrapperspb.Bytes(make([]byte, size-4)) }

func TestLimitsOfATurn(t *testing.T) {
	t.Parallel()
	const mib = 1 << 20
	kind := ringactor.Durable("edges", func(turn *ringactor.Turn, state *wrapperspb.BytesValue, m proto.Message) (proto.Message, error) {
		number, _ := m.(*wrapperspb.Int64Value)
		switch size := number.GetValue(); turn.Key() {
		case "state":
			state.Value = make([]byte, size-4)
		case "answer":
			return ofSize(size), nil
		case "reminder":
			turn.After(math.MaxInt64, ofSize(size))
		case "refusal":
			return nil, ringactor.Refuse(strings.Repeat("r", int(size)/16), "%s", strings.Repeat("x", int(size)))
		case "unhandled":
			return nil, ringactor.Unhandled(m)
		}
		return nil, nil
	}, ringactor.Partitions(1))
	n := newFleet(t, 1).start(0, node.WithKinds(kind))
	for _, c := range []struct {
		key     string
		message proto.Message
		id      int
		want    error
	}{
		{"request", ofSize(mib), 0, nil},
		{"request", ofSize(mib + 1), 0, ringactor.ErrTooLarge},
		{"state", wrapperspb.Int64(mib), 0, nil},
		{"state", wrapperspb.Int64(mib + 1), 0, ringactor.ErrTooLarge},
		{"answer", wrapperspb.Int64(mib), 0, nil},
		{"answer", wrapperspb.Int64(mib + 1), 0, ringactor.ErrTooLarge},
		{"reminder", wrapperspb.Int64(mib), 0, nil},
		{"reminder", wrapperspb.Int64(mib + 1), 0, ringactor.ErrTooLarge},
		{"id", &emptypb.Empty{}, 64, nil},
		{"id", &emptypb.Empty{}, 65, ringactor.ErrInvalid},
		{"", &emptypb.Empty{}, 0, ringactor.ErrInvalid},
		{"unhandled", &emptypb.Empty{}, 0, ringactor.ErrInvalid},
	} {
		answer, err := ask(t, n, kind, c.key, c.message, ringactor.WithRequestID(strings.Repeat("i", c.id)))
		if !errors.Is(err, c.want) {
			t.Errorf("key %q, %d bytes, id of %d: got %v, want %v", c.key, proto.Size(c.message), c.id, err, c.want)
		}
		if err == nil && c.key != "answer" && !proto.Equal(answer, &emptypb.Empty{}) {
			t.Errorf("key %q: a nil answer arrives as %T", c.key, answer)
		}
	}
	for size, cut := range map[int64]string{16 << 10: "", 16<<10 + 16: "…"} {
		_, err := ask(t, n, kind, "refusal", wrapperspb.Int64(size))
		failure, ok := errors.AsType[*ringactor.Error](err)
		if !ok || failure.Message != strings.Repeat("x", 16<<10)+cut || ringactor.RefusalReason(err) != strings.Repeat("r", 1<<10)+cut {
			t.Errorf("a refusal of %d bytes arrives as %.100v", size, err)
		}
	}
}

// A Duration is an Int64Value with a second field.
func TestOldHandlerKeepsUnknownFieldsOfTheState(t *testing.T) {
	t.Parallel()
	newer := ringactor.Durable("sum", func(_ *ringactor.Turn, d *durationpb.Duration, _ proto.Message) (proto.Message, error) {
		d.Nanos += 10
		return wrapperspb.Int64(d.GetSeconds() + int64(d.GetNanos())), nil
	}, ringactor.Partitions(1))
	older := ringactor.Durable("sum", func(_ *ringactor.Turn, sum *wrapperspb.Int64Value, _ proto.Message) (proto.Message, error) {
		sum.Value++
		return wrapperspb.Int64(sum.GetValue()), nil
	}, ringactor.Partitions(1))
	f := newFleet(t, 1)
	for _, step := range []struct {
		kind ringactor.Kind
		want int64
	}{{newer, 10}, {older, 1}, {newer, 21}} {
		n := f.start(0, node.WithKinds(step.kind))
		wantSum(t, n, step.kind, "a", 0, step.want)
		if err := n.Shutdown(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
}
