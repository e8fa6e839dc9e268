package kindadmin

import (
	"cmp"
	"context"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/inspection"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/fronts/kindclient"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

func pendingOf(index uint32, v *protocol.PendingView) inspection.Pending {
	it := inspection.Pending{
		ID: cmp.Or(v.GetId(), idOf(index, v.GetRef())), Place: inspection.Place(v.GetPlace()), Key: v.GetKey(),
		Message: *cmp.Or(messageOf(v.GetMessage()), &inspection.Payload{}), Call: v.GetCall(),
		State: inspection.WorkState(v.GetState()), Node: v.GetNode(), Tenant: v.GetTenant(), RequestID: v.GetRequestId(),
		ActivityID: v.GetActivityId(), Name: v.GetName(), EveryMs: v.GetEveryMs(), Cron: v.GetCron(),
		Stuck: v.GetStuck(), Failures: int(v.GetFailures()), Error: v.GetError(),
	}
	if other := (&inspection.KeyAddress{Kind: v.GetOtherKind(), Key: v.GetOtherKey()}); v.GetOutgoing() {
		it.To = other
	} else if other.Kind != "" {
		it.From = other
	}
	if v.GetSinceMs() != 0 {
		it.Since = new(timeOf(v.GetSinceMs()))
	}
	if v.DueMs != nil {
		it.Due = new(timeOf(v.GetDueMs()))
	}
	if v.DeadlineMs != nil {
		it.Deadline = new(timeOf(v.GetDeadlineMs()))
	}
	if v.GetWaitsFor() != 0 {
		it.WaitsFor = cmp.Or(v.GetWaitsForId(), idOf(index, &protocol.Ref{Number: v.GetWaitsFor()}))
	}
	return it
}

// Selection is a filter on a kind's pending work, with which operators list, retry or drop that work.
type Selection struct {
	kind                    Kind
	key, place, messageType string
}

// Select filters the pending work by key, by place (such as the outbox) and by type of message. "" matches everything.
func (k Kind) Select(key, place, messageType string) Selection {
	return Selection{k, key, place, messageType}
}

// begin validates the selection, and decodes the cursor at which the page begins.
func (s Selection) begin(cursor string) (*protocol.Bookmark, error) {
	if s.place != "" && messages.IndexOfPlace(s.place) < 0 {
		return nil, invalid("place is %.50q, want one of %s", s.place, strings.Join(messages.AllPlaceNames, ", "))
	}
	from, err := s.kind.bookmarkOf(cursor)
	if err = cmp.Or(err, checkText("key", s.key), checkText("type", s.messageType)); err != nil {
		return nil, err
	}
	return from, nil
}

// askSelected is askAt, but for a selection of one key it asks the partition of that key.
func askSelected[T proto.Message](ctx context.Context, s *Selection, at *protocol.Bookmark, ask func(from *protocol.Bookmark) (T, error)) (T, error) {
	if s.key == "" {
		return askAt(ctx, &s.kind, at, ask)
	}
	return kindclient.Retry(ctx, &s.kind.reach, func() (T, error) {
		at.Partition = s.kind.reach.Of(s.key)
		at.Modulus = s.kind.reach.Modulus(at.Partition)
		return ask(at)
	})
}

func (s Selection) advance(at, next *protocol.Bookmark) *protocol.Bookmark {
	if s.key != "" && next == nil {
		return nil
	}
	return s.kind.advance(at, next)
}

func (s Selection) encode(stuck bool) *protocol.Selection {
	return &protocol.Selection{Key: s.key, Place: s.place, Type: s.messageType, Stuck: stuck}
}

// Pending returns a page of the selected work. With stuck, it lists only work that is stuck.
func (s Selection) Pending(ctx context.Context, stuck bool, cursor string, limit uint32) (*inspection.PendingPage, error) {
	at, err := s.begin(cursor)
	if err != nil {
		return nil, err
	}
	out, left, size := &inspection.PendingPage{Pending: []inspection.Pending{}}, int(pageLimit(limit)), 0
	for n := 0; n < pageRequests && at != nil && left > 0 && size < pageBytes; n++ {
		list, err := askSelected(ctx, &s, at, func(from *protocol.Bookmark) (*protocol.PendingList, error) {
			request := &protocol.ListPending{Selection: s.encode(stuck), After: from.GetAfter(), Limit: uint32(left)}
			return kindclient.Read[*protocol.PendingList](ctx, s.kind.reach, from.Partition, request)
		})
		if err != nil {
			return nil, err
		}
		for _, view := range list.GetPending() {
			out.Pending = append(out.Pending, pendingOf(at.Partition, view))
		}
		left -= len(list.GetPending())
		size += proto.Size(list)
		if at.After = list.GetNext(); at.After == nil {
			at = s.advance(at, nil)
		}
	}
	out.Next = cursorOf(at)
	return out, nil
}

// Resolve retries or drops the next batch of selected work that is stuck. Each call makes at most one change, in one
// partition, so an error other than an unknown outcome means that the call had no effect.
func (s Selection) Resolve(ctx context.Context, drop bool, cursor string) (*Resolved, error) {
	at, err := s.begin(cursor)
	if err != nil {
		return nil, err
	}
	out := &Resolved{}
	for n := 0; n < pageRequests && at != nil && out.Count == 0; n++ {
		done, err := askSelected(ctx, &s, at, func(from *protocol.Bookmark) (*protocol.ResolvedPending, error) {
			request := &protocol.ResolvePending{Selection: s.encode(true), From: from, Drop: drop}
			return kindclient.Change[*protocol.ResolvedPending](ctx, s.kind.reach, from.Partition, request)
		})
		if err != nil {
			return nil, err
		}
		out.Count, at = done.GetCount(), s.advance(at, done.GetNext())
	}
	out.Next = cursorOf(at)
	return out, nil
}

// change sends a request to a partition, again after a split, and returns only its error.
func (k *Kind) change(ctx context.Context, index func() uint32, request proto.Message) error {
	_, err := kindclient.Retry(ctx, &k.reach, func() (proto.Message, error) { return kindclient.Change[proto.Message](ctx, k.reach, index(), request) })
	return err
}
