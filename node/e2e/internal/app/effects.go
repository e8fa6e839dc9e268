package main

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

var endlessWork = ringactor.Activity(work, ringactor.AttemptTimeout(24*time.Hour), ringactor.Concurrency(1024))

// Since feature level 3, counters also send messages, run an activity, publish events and keep items.
func init() {
	kinds[0] = ringactor.Durable(counters.Name, countWithEffects, ringactor.Partitions(counters.Partitions), endlessWork)
	for name, message := range map[string]func(request) proto.Message{
		"transfer": func(request) proto.Message { return &Transfer{} },
		"align":    func(request) proto.Message { return &Align{} },
		"failing":  func(r request) proto.Message { return &Post{Parcel: &Parcel{Amount: r.Amount}} },
		"refused":  func(r request) proto.Message { return &Post{Parcel: &Parcel{Amount: r.Amount, Refuse: true}} },
		"unlock":   func(request) proto.Message { return &Unlock{} },
		"start":    func(request) proto.Message { return &Start{} },
		"schedule": func(request) proto.Message { return &Schedule{} },
		"append":   func(r request) proto.Message { return &Append{Amount: r.Amount} },
		"announce": func(r request) proto.Message { return &Announce{Value: r.Amount} },
	} {
		routes[name] = func(ctx context.Context, n *node.Node, r request) (number, error) {
			return ringactor.Request[number](ctx, n, counters, r.Key, message(r), r.options()...)
		}
	}
	routes["working"] = workingID
	routes["store-cursor"] = storeCursor
	routes["resume"] = resume
	routes["scan"] = scan
}

func countWithEffects(t *ringactor.Turn, counter number, message proto.Message) (proto.Message, error) {
	receiver := t.Key() + ".receiver"
	switch m := message.(type) {
	case *Transfer:
		counter.Value++
		t.Send(counters.Name, receiver, &Credit{Sum: counter.GetValue()})
	case *Credit:
		if counter.Value++; counter.GetValue() != m.GetSum() {
			counter.Value = -1
		}
	case *Align:
		t.Send(counters.Name, receiver, &Set{Value: counter.GetValue()})
	case *Set:
		counter.Value = m.GetValue()
	case *Post:
		t.Send(counters.Name, receiver, m.GetParcel())
	case *Parcel:
		if counter.GetValue() == 0 && m.GetRefuse() {
			return nil, ringactor.Refuse("locked", "the counter is locked")
		} else if counter.GetValue() == 0 {
			return nil, errors.New("the counter is locked")
		}
		counter.Value += m.GetAmount()
	case *Unlock:
		counter.Value = max(counter.GetValue(), 1)
	case *Start:
		t.Run(&Work{Key: t.Key()})
	case *Schedule:
		t.Every("often", tickInterval, wrapperspb.Int64(1))
		t.Cron("yearly", "@yearly", wrapperspb.Int64(0))
	case *Append:
		return counter, appendSteps(t, counter, m.GetAmount())
	case *wrapperspb.UInt64Value:
		return addPadded(counter, m.GetValue())
	case *Announce:
		t.Publish(m)
	default:
		return count(t, counter, message)
	}
	return counter, nil
}

// working has the ids of the activities that run in this process, as *string by key.
var working sync.Map

func work(ctx context.Context, id string, m *Work) (number, error) {
	working.Store(m.GetKey(), &id)
	defer working.CompareAndDelete(m.GetKey(), &id)
	<-ctx.Done()
	return nil, ctx.Err()
}

// workingID returns a checksum of the id with which a key's activity runs in this process, or 0.
func workingID(_ context.Context, _ *node.Node, r request) (number, error) {
	id, ok := working.Load(r.Key)
	if !ok {
		return wrapperspb.Int64(0), nil
	}
	return wrapperspb.Int64(1 + int64(crc32.ChecksumIEEE([]byte(*id.(*string))))), nil
}

// nextEvent waits for the event of a key that is behind a cursor.
func nextEvent(ctx context.Context, n *node.Node, key string, after ringactor.Cursor) (*Announce, ringactor.Cursor, error) {
	for e, err := range ringactor.Watch(ctx, n, counters, key, ringactor.Since(after)) {
		if err != nil {
			return nil, "", err
		}
		return e.Message.(*Announce), e.Cursor(), nil
	}
	return nil, "", errors.New("the watch has ended without an error")
}

// storeCursor returns the first event of a key. It stores the cursor behind it as an event of another.
func storeCursor(ctx context.Context, n *node.Node, r request) (number, error) {
	first, cursor, err := nextEvent(ctx, n, r.Key, "")
	if err == nil {
		_, err = ringactor.Request[number](ctx, n, counters, r.Key+".cursor", &Announce{Cursor: string(cursor)}, r.options()...)
	}
	return wrapperspb.Int64(first.GetValue()), err
}

// resume returns the event behind the stored cursor.
func resume(ctx context.Context, n *node.Node, r request) (number, error) {
	stored, _, err := nextEvent(ctx, n, r.Key+".cursor", "")
	if err != nil {
		return nil, err
	}
	next, _, err := nextEvent(ctx, n, r.Key, ringactor.Cursor(stored.GetCursor()))
	return wrapperspb.Int64(next.GetValue()), err
}

// scan returns how many counters have the key as their prefix. They must be 1, 2, … in that order.
func scan(ctx context.Context, n *node.Node, r request) (number, error) {
	var found int64
	for counter, err := range ringactor.Scan[number](ctx, n, counters, ringactor.Prefix(r.Key)) {
		if err != nil {
			return nil, err
		}
		if found++; counter.State.GetValue() != found {
			return nil, fmt.Errorf("key number %d is %s with %d", found, counter.Key, counter.State.GetValue())
		}
	}
	return wrapperspb.Int64(found), nil
}
