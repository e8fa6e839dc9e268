package kafkagroups

import (
	"fmt"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// CheckedKinds is Kinds with a handler that panics if the cache or an index has made a difference.
func CheckedKinds() []ringactor.Kind {
	cache := new(stateCache)
	handler := func(t *ringactor.Turn, stored []byte, message proto.Message) ([]byte, proto.Message, error) {
		original := proto.Clone(message)
		next, answer, err := cache.handle(t, stored, message)
		if err != nil {
			return nil, nil, err
		}
		cached, err := cache.take(t.Key(), next)
		if err != nil || !proto.Equal(cached.decoded, decode(next)) {
			panic(fmt.Sprintf("a calm turn for %v has changed the state to %v", message, cached.decoded))
		}
		cache.put(cached)
		switch message.(type) {
		case *groupspb.Heartbeat, *groupspb.ConsumerHeartbeat: // they are safe to repeat if they have changed nothing
			if cached.index == nil {
				break
			}
			plain := group{Group: decode(stored), turn: t}
			want, _ := plain.dispatch(original)
			if !proto.Equal(answer, want) || !proto.Equal(plain.Group, cached.decoded) {
				panic(fmt.Sprintf("a calm turn answers %v with %v, want %v and the state %v", message, answer, want, plain.Group))
			}
		}
		return next, answer, nil
	}
	return []ringactor.Kind{groupsKindWith(handler), trackerKind()}
}

func decode(stored []byte) *groupspb.Group {
	g := &groupspb.Group{}
	if err := proto.Unmarshal(stored, g); err != nil {
		panic(err)
	}
	return g
}

var HasUserData = hasUserData

// WithLedger makes the client ask a test's ledger.
func (c *Client) WithLedger(l ledger.Client) *Client {
	c.ledger = func(*actor.ActorSystem) ledger.Client { return l }
	return c
}
