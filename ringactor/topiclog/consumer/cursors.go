package consumer

import (
	"context"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/internal/cursorpb"
)

// The keys are a stored format.
const subscriptionKey = "topic"

func keyOf(topic string, partition uint32) string { return fmt.Sprintf("%s/%d", topic, partition) }

var errRevoked = ringactor.Refuse("revoked", "the partition has another worker, or its cursor was reset")

// cursorsOf returns the kind that stores a consumer's cursors. Any node can send requests to it.
func cursorsOf(name string) ringactor.Kind {
	return ringactor.Durable(KindPrefix+name, func(t *ringactor.Turn, r *cursorpb.Record, message proto.Message) (proto.Message, error) {
		token := r.Token
		answer, err := apply(r, message)
		if token != "" && token != r.Token {
			t.Send(KindPrefix+name, subscriptionKey, &cursorpb.Revoked{Token: token})
		}
		return answer, err
	})
}

// apply lets only the latest claim move a cursor. Tokens are random, so that none is issued again after a restore.
//
// Say that worker A has committed the offset 100, and worker B then claims the partition and goes on from there. A's
// late commit of 120 has the old token, and is refused. So B handles the events from 100 to 119 again.
func apply(r *cursorpb.Record, message proto.Message) (proto.Message, error) {
	switch m := message.(type) {
	case *cursorpb.Read:
	case *cursorpb.Revoked:
		r.LastRevoked = m.Token
	case *cursorpb.Subscription:
		if r.Subscription.GetTopic() != m.Topic {
			r.Subscription = m
		}
	case *cursorpb.Claim:
		if m.Replaces != nil && *m.Replaces != r.Token { // two nodes have seen the same release, and the other one is at work
			return nil, errRevoked
		}
		r.Token, r.Sequence = m.Token, 0
	case *cursorpb.Commit:
		if m.Token != r.Token {
			return nil, errRevoked
		}
		if m.Sequence > r.Sequence { // a commit that has timed out may arrive after the next one
			r.Sequence, r.Progress = m.Sequence, m.Progress
		}
	case *cursorpb.Move:
		before, p := proto.CloneOf(r), r.Progress
		r.Token = ""
		r.Progress = &cursorpb.Progress{Cursor: m.Cursor, Error: p.GetError(), ErrorMs: p.GetErrorMs(), Skipped: p.GetSkipped()}
		return before, nil
	default:
		return nil, ringactor.Unhandled(message)
	}
	return r, nil
}

func request(ctx context.Context, n ringactor.Node, k ringactor.Kind, key string, m proto.Message) (*cursorpb.Record, error) {
	return ringactor.Request[*cursorpb.Record](ctx, n, k, key, m)
}

func readAll(ctx context.Context, n ringactor.Node, k ringactor.Kind) (map[string]*cursorpb.Record, error) {
	all := map[string]*cursorpb.Record{}
	for found, err := range ringactor.Scan[*cursorpb.Record](ctx, n, k) {
		if err != nil {
			return nil, err
		}
		all[found.Key] = found.State
	}
	return all, nil
}

// lagOf counts the events of a log that lie after a cursor.
func lagOf(at, start, end topiclog.Cursor) uint64 {
	if at.TopicID != end.TopicID || at.Offset < start.Offset {
		at = start
	}
	return end.Offset - min(at.Offset, end.Offset)
}
