package kindadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/fronts/kindclient"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// findAttempts is how often ResolveOne looks up pending work whose record is renumbered before it can be resolved.
const findAttempts = 3

var activityIDPattern = regexp.MustCompile(`^[0-9a-f]{8}(-?[0-9a-f]{4}){4}[0-9a-f]{8}$`)

// idPattern matches the older form of the ids of pending work: the partition and the record's present number, and for a
// reminder also its clock (absolute or relative) and due time. It is the only
// id of a dead letter that reports the messages which a repair has lost.
var idPattern = regexp.MustCompile(`^(\d+)-(\d+)(?:([ar])(-?\d+))?$`)

func idOf(index uint32, ref *protocol.Ref) string {
	id := fmt.Sprintf("%d-%d", index, ref.GetNumber())
	switch ref.GetList() {
	case protocol.Ref_LIST_ABSOLUTE_REMINDERS:
		return fmt.Sprintf("%sa%d", id, ref.GetDueMs())
	case protocol.Ref_LIST_RELATIVE_REMINDERS:
		return fmt.Sprintf("%sr%d", id, ref.GetDueMs())
	}
	return id
}

func parseID(id string) (index uint32, ref *protocol.Ref, ok bool) {
	parts := idPattern.FindStringSubmatch(id)
	if parts == nil {
		return 0, nil, false
	}
	wide, badIndex := strconv.ParseUint(parts[1], 10, 32)
	number, badNumber := strconv.ParseUint(parts[2], 10, 64)
	due, badDue := strconv.ParseInt(cmp.Or(parts[4], "0"), 10, 64)
	ref = &protocol.Ref{List: protocol.Ref_LIST_PENDING, Number: number, DueMs: due}
	switch parts[3] {
	case "a":
		ref.List = protocol.Ref_LIST_ABSOLUTE_REMINDERS
	case "r":
		ref.List = protocol.Ref_LIST_RELATIVE_REMINDERS
	}
	return uint32(wide), ref, cmp.Or(badIndex, badNumber, badDue) == nil
}

// ResolveOne retries or drops the pending work with the given id.
func (k Kind) ResolveOne(ctx context.Context, drop bool, id string) (*Resolved, error) {
	_, isWork := protocol.ParseWorkID(id)
	var err error
	switch index, ref, ok := parseID(id); {
	case ok && k.reach.Has(index):
		err = k.resolveRef(ctx, func() uint32 { return index }, ref, drop)
	case isWork || activityIDPattern.MatchString(id):
		err = k.findAndResolve(ctx, id, drop)
	default:
		err = invalid("%.70q is not the id of anything that is pending in kind %s", id, k.reach.Name)
	}
	if err != nil {
		return nil, err
	}
	return &Resolved{Count: 1}, nil
}

func (k *Kind) findAndResolve(ctx context.Context, id string, drop bool) error {
	for attempt := 1; ; attempt++ {
		found, err := k.find(ctx, id)
		if err != nil {
			return err
		}
		err = k.resolveRef(ctx, func() uint32 { return k.reach.Of(found.GetKey()) }, found.GetRef(), drop)
		if attempt == findAttempts || !errors.Is(err, partition.ErrNotFound) {
			return err
		}
	}
}

func (k *Kind) resolveRef(ctx context.Context, index func() uint32, ref *protocol.Ref, drop bool) error {
	var request proto.Message
	switch ref.GetList() {
	case protocol.Ref_LIST_OUTBOX, protocol.Ref_LIST_PENDING:
		request = &protocol.Resolve{Number: ref.GetNumber(), Drop: drop}
	case protocol.Ref_LIST_CALLS, protocol.Ref_LIST_DEFERRED:
		if !drop {
			return invalid("it only waits for an answer, so there is nothing to retry")
		}
		request = &protocol.DropOpen{Ref: ref}
	default:
		request = &protocol.ResolveReminder{Ref: ref, Drop: drop}
	}
	return k.change(ctx, index, request)
}

var placesOfSorts = map[byte]string{
	protocol.SortReminder: messages.PlaceReminders, protocol.SortCall: messages.PlaceCalls, protocol.SortDeferred: messages.PlaceDeferred,
}

// find looks up pending work by its id. An activity's id doesn't reveal its partition, so for an activity it searches
// all partitions.
func (k *Kind) find(ctx context.Context, id string) (*protocol.PendingView, error) {
	work, isWork := protocol.ParseWorkID(id)
	selection := &protocol.Selection{Id: id, Place: placesOfSorts[work.Sort]}
	read := func(from *protocol.Bookmark) (*protocol.PendingList, error) {
		return kindclient.Read[*protocol.PendingList](ctx, k.reach, from.Partition, &protocol.ListPending{Selection: selection, After: from.GetAfter(), Limit: maxLimit})
	}
	for at := (&protocol.Bookmark{}); at != nil; {
		var list *protocol.PendingList
		var err error
		if isWork {
			list, err = kindclient.Retry(ctx, &k.reach, func() (*protocol.PendingList, error) {
				at.Partition = k.reach.OfHash(work.KeyHash)
				return read(at)
			})
		} else {
			list, err = askAt(ctx, k, at, read)
		}
		if err != nil {
			return nil, err
		}
		for _, view := range list.GetPending() {
			if view.GetId() == id || view.GetActivityId() == id {
				return view, nil
			}
		}
		at.After = list.GetNext()
		if at.After == nil && isWork {
			break
		} else if at.After == nil {
			at = k.advance(at, nil)
		}
	}
	return nil, failf(partition.CodeNotFound, "kind %s has nothing pending with the id %s: it may have ended", k.reach.Name, id)
}
