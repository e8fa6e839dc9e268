package kindadmin

import (
	"cmp"
	"context"
	"encoding/base64"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/fronts/kindclient"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// A bookmark says where the next page of a listing begins. A listing visits the kind's initial partitions in order,
// each followed by the partitions that were split off it. A split between two pages repeats nothing and skips nothing,
// because both halves continue from the parent's position.

// cursorOf encodes a bookmark as the cursor of the next page. It returns "" for nil, which means the end.
func cursorOf(b *protocol.Bookmark) string {
	if b == nil {
		return ""
	}
	encoded, _ := proto.Marshal(b) // encoding a bookmark never fails
	return base64.RawURLEncoding.EncodeToString(encoded)
}

func (k Kind) bookmarkOf(cursor string) (*protocol.Bookmark, error) {
	b := &protocol.Bookmark{}
	encoded, err := base64.RawURLEncoding.DecodeString(cursor)
	if err != nil || proto.Unmarshal(encoded, b) != nil || !k.isValid(b) {
		return nil, invalid(`after is %.50q, want the "next" of the page before`, cursor)
	}
	return b, nil
}

func (k Kind) isValid(b *protocol.Bookmark) bool {
	for _, later := range b.GetLater() {
		if len(later.GetLater()) > 0 || !k.isValid(later) {
			return false
		}
	}
	return b.GetPartition() < cmp.Or(b.GetModulus(), k.reach.Partitions) && checkText("", b.GetKey()) == nil
}

// askAt sends a request to the partition of a bookmark. If the partition has split since the bookmark was made, it
// first adds the children to the bookmark, to be visited later. ask gets the bookmark without them.
func askAt[T proto.Message](ctx context.Context, k *Kind, at *protocol.Bookmark, ask func(from *protocol.Bookmark) (T, error)) (T, error) {
	return kindclient.Retry(ctx, &k.reach, func() (none T, _ error) {
		modulus := k.reach.Modulus(at.Partition)
		if !k.reach.Has(at.Partition) || modulus < at.Modulus {
			return none, &partition.Error{Code: partition.CodeUnavailable, Reason: keymap.ReasonSplit, Message: "the page before has a split that this node doesn't know"}
		}
		from := proto.CloneOf(at)
		from.Later = nil
		for m := cmp.Or(at.Modulus, k.reach.Partitions); m < modulus; m *= 2 {
			child := proto.CloneOf(from)
			child.Partition, child.Modulus = at.Partition+m, 2*m
			at.Later = append(at.Later, child)
		}
		at.Modulus = modulus
		return ask(from)
	})
}

// advance returns the bookmark that follows at. next is where the current partition continues, or nil if
// it is finished.
func (k Kind) advance(at, next *protocol.Bookmark) *protocol.Bookmark {
	switch n := len(at.Later); {
	case next != nil:
		next.Partition, next.Modulus, next.Later = at.Partition, at.Modulus, at.Later
		return next
	case n > 0:
		at.Later[n-1].Later = at.Later[:n-1]
		return at.Later[n-1]
	case at.Partition%k.reach.Partitions+1 < k.reach.Partitions:
		return &protocol.Bookmark{Partition: at.Partition%k.reach.Partitions + 1}
	}
	return nil
}
