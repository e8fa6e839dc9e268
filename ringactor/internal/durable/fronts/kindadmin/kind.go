package kindadmin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/inspection"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/pacing/fanout"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/fronts/kindclient"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

const (
	defaultLimit = 100
	maxLimit     = 1000
	// A page that spans partitions ends after this many bytes, or this many requests to partitions.
	pageBytes    = 1 << 20
	pageRequests = 64
	// atOnce is how many partitions are asked at the same time.
	atOnce = 32
)

// Kind is a handle through which operators inspect and change a durable kind from one node.
type Kind struct{ reach kindclient.Kind }

// Open returns a handle for the durable kind with the given name.
func Open(ctx context.Context, as *actor.ActorSystem, name string) (Kind, error) {
	k, err := kindclient.Open(ctx, as, name)
	return Kind{k}, err
}

// payloadOf converts a state to its form in the admin API. It returns nil if the key has no state.
func payloadOf(p *protocol.Payload) *inspection.Payload {
	if p == nil || len(p.GetJson()) == 0 && p.Binary == nil {
		return nil
	}
	return &inspection.Payload{Type: p.GetType(), Value: p.GetJson(), Base64: p.Binary}
}

// messageOf converts a message to its form in the admin API. If the content is missing, the result has only the type.
func messageOf(p *protocol.Payload) *inspection.Payload {
	if p == nil {
		return nil
	}
	return cmp.Or(payloadOf(p), &inspection.Payload{Type: p.GetType()})
}

// Keys returns in order the next keys that have a state, items or reminders.
func (k Kind) Keys(ctx context.Context, prefix, after string, limit uint32) (*inspection.Keys, error) {
	if err := cmp.Or(checkText("prefix", prefix), checkText("after", after)); err != nil {
		return nil, err
	}
	limit = pageLimit(limit)
	lists, err := readAll[*protocol.KeyList](ctx, &k, func(partitions int) proto.Message {
		return &protocol.ListKeys{Prefix: prefix, After: after, Limit: shareOf(limit, partitions)}
	})
	if err != nil {
		return nil, err
	}
	keys, more := merge(lists, (*protocol.KeyList).GetKeys, limit)
	sizeOf := func(key *protocol.KeySize) inspection.KeySize {
		return inspection.KeySize{Key: key.GetKey(), Bytes: int(key.GetBytes()), Items: key.GetItems()}
	}
	return &inspection.Keys{Keys: listOf(keys, sizeOf), More: more}, nil
}

// readAll sends the same read to all partitions, and fails if any of them fails. request builds the read from the
// number of partitions.
func readAll[T proto.Message](ctx context.Context, k *Kind, request func(partitions int) proto.Message) ([]T, error) {
	return kindclient.Retry(ctx, &k.reach, func() ([]T, error) {
		m := request(len(k.reach.All()))
		answers, faults := askEach(k.reach.All(), func(index uint32) (T, error) { return kindclient.Read[T](ctx, k.reach, index, m) })
		return answers, cmp.Or(faults...)
	})
}

// merge combines one page from each partition into a page of at most limit entries, sorted by key.
func merge[L interface{ GetMore() bool }, E interface{ GetKey() string }](lists []L, entriesOf func(L) []E, limit uint32) (all []E, more bool) {
	known := "" // beyond this key, some partition's entries may be missing
	for _, list := range lists {
		entries := entriesOf(list)
		all = append(all, entries...)
		if n := len(entries); list.GetMore() && n > 0 && (!more || entries[n-1].GetKey() < known) {
			more, known = true, entries[n-1].GetKey()
		}
	}
	all = slices.DeleteFunc(all, func(e E) bool { return more && e.GetKey() > known })
	slices.SortFunc(all, func(a, b E) int { return strings.Compare(a.GetKey(), b.GetKey()) })
	if len(all) > int(limit) {
		return all[:limit], true
	}
	return all, more
}

// Key describes a key. It fails with partition.ErrNotFound if nothing is stored for the key.
func (k Kind) Key(ctx context.Context, key string) (*inspection.Key, error) {
	if err := checkText("key", key); err != nil {
		return nil, err
	}
	state, err := readAt[*protocol.Payload](ctx, &k, key, &protocol.ShowState{Key: key})
	if err != nil {
		return nil, err
	}
	list, err := readAt[*protocol.CollectionList](ctx, &k, key, &protocol.ShowCollections{Key: key})
	if err != nil {
		return nil, err
	}
	pending, err := k.Select(key, "", "").Pending(ctx, false, "", 0)
	if err != nil {
		return nil, err
	}
	out := &inspection.Key{
		Key: key, Partition: k.reach.Of(key), State: payloadOf(state),
		Collections: listOf(list.GetCollections(), collectionOf), Pending: pending.Pending, Next: pending.Next,
	}
	if err := k.addWork(ctx, out); err != nil {
		return nil, err
	}
	if out.State == nil && len(out.Collections)+len(out.Pending) == 0 && out.Next == "" && hasNoWork(out) {
		return nil, failf(partition.CodeNotFound, "key %.100q of kind %s has no state, items, reminders, messages or activities", key, k.reach.Name)
	}
	return out, nil
}

// Delete removes the state, the items and the reminders of a key.
func (k Kind) Delete(ctx context.Context, key string) error {
	if err := checkText("key", key); err != nil {
		return err
	}
	err := k.change(ctx, func() uint32 { return k.reach.Of(key) }, &protocol.DeleteKey{Key: key})
	if needsKey(err) {
		_, err = kindclient.AskKey[proto.Message](ctx, k.reach, key, &protocol.ForKey{Change: &protocol.ForKey_Delete{Delete: &protocol.DeleteKey{}}})
	}
	return err
}

// Erase takes the next steps of erasing a key. cursor is "" at first, and then the Next of the previous result.
func (k Kind) Erase(ctx context.Context, key, cursor string) (*Erasing, error) {
	next, waitsFor, err := k.reach.ContinueErasing(ctx, key, cursor)
	if err != nil {
		return nil, err
	}
	return &Erasing{WaitsFor: waitsFor, Next: next}, nil
}

// readAt reads from the partition of a key.
func readAt[T proto.Message](ctx context.Context, k *Kind, key string, request proto.Message) (T, error) {
	return kindclient.Retry(ctx, &k.reach, func() (T, error) { return kindclient.Read[T](ctx, k.reach, k.reach.Of(key), request) })
}

// askEach calls ask for the partitions, several at once, and returns the answer and the error of each.
func askEach[T any](partitions []uint32, ask func(index uint32) (T, error)) ([]T, []error) {
	answers := make([]T, len(partitions))
	return answers, fanout.Wait(len(partitions), atOnce, func(i int) (err error) {
		answers[i], err = ask(partitions[i])
		return err
	})
}

// listOf applies convert to each element of views. The result is never nil, so its JSON is an array.
func listOf[V, T any](views []V, convert func(V) T) []T {
	list := make([]T, len(views))
	for i, view := range views {
		list[i] = convert(view)
	}
	return list
}

// shareOf returns how many keys of a page one partition is asked for.
func shareOf(limit uint32, partitions int) uint32 { return min(2*limit/uint32(partitions)+8, limit) }

func pageLimit(asked uint32) uint32 { return min(cmp.Or(asked, defaultLimit), maxLimit) }

func checkText(name, text string) error {
	if len(text) > durable.MaxKey || !utf8.ValidString(text) {
		return invalid("%s has %d bytes or is not UTF-8, allowed are %d bytes of UTF-8", name, len(text), durable.MaxKey)
	}
	return nil
}

// timeOf converts Unix milliseconds to a time, clamped to the years 0 to 9999, which RFC 3339 can express.
func timeOf(ms int64) time.Time {
	const first, last = -62167219200000, 253402300799999
	return time.UnixMilli(min(max(ms, first), last)).UTC()
}

func invalid(format string, args ...any) error { return failf(partition.CodeInvalid, format, args...) }

func failf(code partition.Code, format string, args ...any) error {
	return &partition.Error{Code: code, Message: fmt.Sprintf(format, args...)}
}
