package kindadmin

import (
	"cmp"
	"context"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/inspection"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/fronts/kindclient"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// SetPause pauses or resumes a key, or the whole kind if key is "". After an error, only some of the partitions may
// have changed. It is safe to repeat the call.
func (k Kind) SetPause(ctx context.Context, key string, paused bool) (*inspection.PauseSet, error) {
	return k.setPause(ctx, &protocol.SetPause{Key: key, Paused: paused})
}

// setPause sends m to the key's partition, or to all partitions. After a split it simply begins again, because the new
// partition inherits its parent's pauses.
func (k *Kind) setPause(ctx context.Context, m *protocol.SetPause) (*inspection.PauseSet, error) {
	if err := checkText("key", m.GetKey()); err != nil {
		return nil, err
	}
	out := &inspection.PauseSet{}
	_, err := kindclient.Retry(ctx, &k.reach, func() (*inspection.PauseSet, error) {
		partitions := k.reach.All()
		if m.GetKey() != "" {
			partitions = []uint32{k.reach.Of(m.GetKey())}
		}
		answers, faults := askEach(partitions, func(index uint32) (*protocol.PauseSet, error) {
			return kindclient.Change[*protocol.PauseSet](ctx, k.reach, index, m)
		})
		for _, answer := range answers {
			out.Changed, out.Paused = out.Changed || answer.GetChanged(), answer.GetPaused()
		}
		return out, cmp.Or(faults...)
	})
	switch {
	case err == nil:
		return out, nil
	case out.Changed:
		return nil, failf(partition.CodeUnknownOutcome, "only some partitions of kind %s have taken the change, so repeat it: %v", k.reach.Name, err)
	}
	return nil, err
}

func pauseOf(v *protocol.PauseView) inspection.Pause {
	return inspection.Pause{Key: v.GetKey(), Since: timeOf(v.GetSinceMs()), ForPurge: v.GetForPurge()}
}

// Pauses returns the next page of keys that were paused individually, and not with their whole kind, in order.
func (k Kind) Pauses(ctx context.Context, after string, limit uint32) (*inspection.Pauses, error) {
	if err := checkText("after", after); err != nil {
		return nil, err
	}
	limit = pageLimit(limit)
	lists, err := readAll[*protocol.PauseList](ctx, &k, func(int) proto.Message { return &protocol.ListPauses{After: after, Limit: limit} })
	if err != nil {
		return nil, err
	}
	views, more := merge(lists, (*protocol.PauseList).GetPauses, limit)
	return &inspection.Pauses{Pauses: listOf(views, pauseOf), More: more}, nil
}

func pausedOf(all []*protocol.Stats) (out inspection.KindPaused) {
	for _, p := range all {
		out.Keys += p.GetPausedKeys()
		if p == nil || p.PausedSinceMs == nil {
			continue
		}
		out.Partitions++
		if since := timeOf(p.GetPausedSinceMs()); out.Since == nil || since.Before(*out.Since) {
			out.Since = &since
		}
	}
	return out
}
