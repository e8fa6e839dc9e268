package node_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// A key's state can have the documented size, together with an answer of the same size. A larger one is refused and changes nothing.
func TestLargestStateOfAKey(t *testing.T) {
	t.Parallel()
	const documented = 1 << 20
	blobs := ringactor.Durable("blob", func(_ *ringactor.Turn, blob *wrapperspb.BytesValue, message proto.Message) (proto.Message, error) {
		size := int(message.(*wrapperspb.Int64Value).GetValue())
		if size > 0 {
			blob.Value = bytes.Repeat([]byte{'x'}, size)
		}
		return blob, nil
	}, ringactor.Partitions(1))
	n := newFleet(t, 1).start(0, node.WithKinds(blobs))
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	resize := func(size int64) (int, error) {
		blob, err := ringactor.Request[*wrapperspb.BytesValue](ctx, n, blobs, "b", wrapperspb.Int64(size))
		return len(blob.GetValue()), err
	}
	largest := documented - proto.Size(wrapperspb.Bytes(make([]byte, documented))) + documented
	if got, err := resize(int64(largest)); err != nil || got != largest {
		t.Fatalf("a state of %d bytes: %d, %v", documented, got, err)
	}
	if _, err := resize(documented + 1); !errors.Is(err, partition.ErrTooLarge) {
		t.Errorf("a state of more than %d bytes: %v, want %v", documented, err, partition.ErrTooLarge)
	}
	if got, err := resize(0); err != nil || got != largest {
		t.Errorf("after the refused request the state has %d bytes, %v, want %d", got, err, largest)
	}
}

func brokenHandler(*ringactor.Turn, *wrapperspb.Int64Value, proto.Message) (proto.Message, error) {
	panic("broken")
}

// The log says where a handler has panicked. It has no line for the start of each replica, and one warning for all groups that the last node can't hand over.
func TestLogOfAKind(t *testing.T) {
	await.Medium(t)
	t.Parallel()
	kind := ringactor.Durable("broken", brokenHandler, ringactor.Partitions(4))
	out, f := &lockedBuffer{}, newFleet(t, 3)
	for i := range f.nodes {
		f.start(i, node.WithKinds(kind), node.WithSlog(slog.New(slog.NewTextHandler(out, nil)).With("at", i)))
	}
	f.ready(f.nodes...)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if _, err := ringactor.Request[*wrapperspb.Int64Value](ctx, f.nodes[0], kind, "a", wrapperspb.Int64(1)); !errors.Is(err, partition.ErrPanicked) {
		t.Fatalf("got %v, want %v", err, partition.ErrPanicked)
	}
	for _, n := range f.nodes {
		if err := n.Shutdown(ctx); err != nil {
			t.Fatal(err)
		}
	}
	if !strings.Contains(out.String(), "brokenHandler") {
		t.Errorf("the log has no stack of the handler:\n%s", out)
	}
	for pattern, most := range map[string]int{`replica running.*group=broken`: 0, `quorum is not active`: 0, `transfer failed.* at=2`: 1} {
		if lines := regexp.MustCompile(pattern).FindAllString(out.String(), -1); len(lines) > most {
			t.Errorf("got %q, want at most %d of them", lines, most)
		}
	}
}

func TestKindNamesTheReplicasThatAreDown(t *testing.T) {
	await.Medium(t)
	t.Parallel()
	f := newFleet(t, 3)
	for i := range f.nodes {
		f.start(i, node.WithKinds(ringactor.Durable("broken", brokenHandler, ringactor.Partitions(1))))
	}
	f.ready(f.nodes...)
	c, err := client.New(client.Config{Addresses: []string{f.nodes[0].AdminAddress()}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	awaitDown := func(want ...uint64) {
		until(t, fmt.Sprint("the nodes that are down are ", want), 30*time.Second, func() error {
			kind, err := c.Kind(t.Context(), "broken")
			if err == nil && !slices.Equal(kind.PartitionList[0].Down, want) {
				return fmt.Errorf("got %+v", kind.PartitionList[0])
			}
			return err
		})
	}
	awaitDown()
	if err := f.nodes[2].Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	awaitDown(3)
}
